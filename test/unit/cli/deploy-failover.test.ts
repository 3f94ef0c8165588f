import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DeployClient } from '../../../src/cli/deploy/deploy-client.ts'
import { freePorts } from '../../../src/testing/free-ports.ts'

vi.mock('../../../src/cli/deploy/project.ts', () => ({ readProject: () => ({ namespace: 'shop' }) }))

test.runIf(process.platform === 'linux').each([503, 404, 401])(
  "deploy - tries the domain's next address if a node is cut off or lacks the app: %i",
  async (status) => {
    const [port] = await freePorts(1)
    const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }))
    for (const [at, { address }] of addresses.entries()) {
      const server = createServer((_, response) =>
        response.writeHead(at ? 200 : status).end('{"current": 1}'),
      )
      await once(server.listen(port, address), 'listening')
      onTestFinished(() => server.close().closeAllConnections())
    }
    using _lookup = vi
      .spyOn(dns, 'lookup')
      .mockImplementation((_host, _options, done) => done(null, addresses))
    const io = { env: { DEBROS_DEPLOY_KEY: 'dk_1_a' }, error() {} }
    const client = new DeployClient({ url: `http://localhost:${port}`, timeout: 10_000 }, io)
    expect(await client.call('list', {})).toEqual({ current: 1 })
  },
)

test('deploy - suggests http:// for a server without TLS, and does not retry', async () => {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const url = `127.0.0.1:${server.address().port}`
  const io = { env: { DEBROS_DEPLOY_KEY: 'dk_1_a' }, error: vi.fn() }
  await expect(new DeployClient({ url, timeout: 4_000 }, io).call('list', {})).rejects.toThrow(
    `--url http://${url}`,
  )
  expect(io.error).not.toHaveBeenCalled()
})
