import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { debros } from '../fake-io.ts'

test("restore --at - does not take an app's page for a corrupt archive", async () => {
  const app = createServer((_, response) => response.setHeader('content-type', 'text/html').end('hi'))
  await once(app.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void app.close())
  expect(
    await debros([
      'restore',
      '--at',
      '7',
      '--namespace',
      'shop',
      '--yes',
      '--api',
      `127.0.0.1:${app.address().port}`,
    ]),
  ).toMatchObject({
    code: 2,
    error: expect.stringContaining("not an app's URL"),
  })
})
