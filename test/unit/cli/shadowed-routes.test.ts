import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { shadowedRoutesAdvice } from '../../../src/cli/deploy/shadowed-routes.ts'
import { temporaryDirectory } from './temporary-directory.ts'

test('deploy - names the routes of the code that the gateway gets, until debros.json lists them', () => {
  const dir = temporaryDirectory()
  mkdirSync(join(dir, 'chart.js'))
  writeFileSync(
    join(dir, 'server.js'),
    "app.get('/v1/orders', a)\n// app.get('/v1/old', b)\napp.get('/cart', c)",
  )
  expect(shadowedRoutesAdvice(dir, ['/'])).toEqual([
    'The gateway gets /v1/orders, unless debros.json has "routes": ["/", "/v1/orders"]',
  ])
  expect(shadowedRoutesAdvice(dir, ['/', '/v1/orders'])).toEqual([])
})

test.each([
  ["app.get('/v1/users/list', a)", ['/', '/v1/users/list']],
  ["app.use('/v1', router)", ['/', '/v1/users']],
  ["app.get('/status.json', a)", ['/']],
  ["app.get('/v1/users.json', a)", ['/']],
])('deploy - has no advice for %s with the routes %j', (code, routes) => {
  const dir = temporaryDirectory()
  writeFileSync(join(dir, 'server.js'), code)
  expect(shadowedRoutesAdvice(dir, routes)).toEqual([])
})
