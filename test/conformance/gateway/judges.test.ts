/** Tools that test any server: Schemathesis uses the OpenAPI document, and Autobahn has test cases for WebSockets. */
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Counters, silentLogger } from '../../../src/base/index.ts'
import { Sockets } from '../../../src/server/gateway/sockets/connection.ts'
import { createHttpServer } from '../../../src/server/http/index.ts'
import { startCluster } from '../../../src/testing/index.ts'
import { startGateway } from '../../cluster/gateway.ts'

const PACKAGES = ['schemathesis==4.32.5', 'kosoku==0.1.0']
const run = promisify(execFile)

let directory = ''
const program = (name: string): string => join(directory, 'bin', name)

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'debros-judges-'))
  await run('python3', ['-m', 'venv', directory])
  const pip = ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check']
  await run(program('python'), [...pip, ...PACKAGES])
}, 300_000)

afterAll(() => rm(directory, { recursive: true, force: true }))

/** The output contains the errors and how to reproduce them. */
async function judge(name: string, args: readonly string[]): Promise<string> {
  const env = { ...process.env, SCHEMATHESIS_HOOKS: 'checks', PYTHONPATH: import.meta.dirname }
  const result = await run(program(name), args, { cwd: directory, env, maxBuffer: 2 ** 26 }).catch(
    (error) => error,
  )
  return result.code === undefined ? '' : result.stdout + result.stderr
}

test('gateway conformance - Schemathesis finds nothing', { timeout: 600_000 }, async () => {
  const cluster = await startCluster({ nodes: 1, openToWallets: true })
  onTestFinished(() => cluster.close())
  const { url } = await startGateway(() => cluster.nodes[0]!.node)
  // Excluded: requests to invented addresses, WebSockets, which it does not speak, locks, which wait for up to a
  // minute, and feeds, which do not end.
  const addresses = ['/v1/proxy/anon', '/v1/network/connect']
  const feeds = ['/v1/storage/watch', '/v1/db/changes', '/v1/db/live']
  const left = [...addresses, ...feeds, '/v1/pubsub/ws', '/v1/ws', '/v1/lock/acquire']
  const found = await judge('schemathesis', [
    ...['--config-file', join(import.meta.dirname, 'schemathesis.toml')],
    ...['run', `${url}/v1/openapi.json`, '--checks', 'all', '--phases', 'examples,coverage,fuzzing'],
    // Replaced by checks.py.
    ...['--exclude-checks', 'positive_data_acceptance', '--max-examples', '25', '--no-color'],
    ...left.flatMap((path) => ['--exclude-path', path]),
  ])
  expect(found).toBe('')
})

test("gateway conformance - Autobahn's cases pass on the same WebSockets", { timeout: 600_000 }, async () => {
  const sockets = new Sockets()
  const server = createHttpServer(
    {
      ...{ logger: silentLogger, counters: new Counters() },
      createApplication: () => ({
        headers: {},
        answer: () => ({ status: 404 }),
        stop: () => sockets.stop(),
        upgrade: async (upgrade) => {
          sockets.check(upgrade)
          sockets.accept(upgrade, {
            cancel: () => {},
            serve: (connection) =>
              connection.onMessage(async (data, isText) => {
                connection.send(isText ? data.toString() : data)
                await connection.hasRoom()
              }),
          })
          return undefined
        },
      }),
    },
    { host: '127.0.0.1', port: 0, build: { version: '', commit: '' } },
  )
  await server.start()
  onTestFinished(() => server.stop())
  // 9: messages beyond our limit. 12 and 13: compression, which the gateway does not offer.
  const left = ['9.*', '12.*', '13.*'].flatMap((cases) => ['--exclude', cases])
  const address = `127.0.0.1:${server.address?.port}`
  await judge('kosoku', [address, '--outdir', 'report', '--parallelism', '4', ...left])
  const report = JSON.parse(await readFile(join(directory, 'report', 'index.json'), 'utf8'))
  const cases = Object.entries(Object.values(report)[0] as Record<string, { behavior: string }>)
  expect(cases.length).toBeGreaterThan(200)
  const good = ['OK', 'NON-STRICT', 'INFORMATIONAL']
  expect(cases.filter(([, { behavior }]) => !good.includes(behavior))).toEqual([])
})
