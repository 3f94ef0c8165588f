/** Nothing here connects: the keys are rejected, or accepted, before that. */
import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { clientConfig } from '../../../../src/cli/connect/client-options.ts'
import { DeployClient } from '../../../../src/cli/deploy/deploy-client.ts'
import { fakeIo } from '../fake-io.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

test.each([
  ['a deploy key', (options) => new DeployClient(options, fakeIo({ DEBROS_DEPLOY_KEY: 'dk_1_x' }))],
  ['an API key', (options) => clientConfig(options, fakeIo({ DEBROS_API_KEY: 'ak_x:shop' }))],
])('%s - goes over plain HTTP only to this machine, or with --allow-http', (_, prepare) => {
  const before = process.cwd()
  process.chdir(temporaryDirectory())
  onTestFinished(() => process.chdir(before))
  writeFileSync('debros.json', '{ "namespace": "shop", "server": "server.js" }')
  for (const url of ['http://shop.test', 'http://127.0.0.1.test', 'HTTP://shop.test:443'])
    expect(() => prepare({ url })).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }))
  for (const url of ['https://shop.test', 'http://shop.localhost', 'http://[::1]:8080']) prepare({ url })
  prepare({ url: 'http://shop.test', allowHttp: true })
})
