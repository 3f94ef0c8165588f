/** Commands find the node whose data is here, wherever it listens. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DebrosError } from '../../../../src/base/index.ts'
import { defaultApis } from '../../../../src/cli/connect/api-options.ts'
import { openClient } from '../../../../src/cli/connect/open-client.ts'
import { HttpClient } from '../../../../src/cli/http/client.ts'
import { newClient } from '../../../../src/client/index.ts'
import { debrosWith } from '../fake-io.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

// So that a process id alone shows that a node runs.
vi.mock('../../../../src/cli/connect/listening-sockets.ts', async (original) => ({
  ...(await original()),
  hasLinuxTables: () => false,
}))

const ID = '12D3KooWBcvyJw1T8YQmYuJpbWYX4yB4WNCG6vLdcvnfmF9CZcoM'
const USUAL = [4001, 4002, 4003].map((port) => `/ip4/127.0.0.1/tcp/${port}`)

async function peersWith(info: string, bootstrapPeers?: readonly string[]): Promise<readonly string[]> {
  const directory = temporaryDirectory()
  mkdirSync(join(directory, 'data'))
  writeFileSync(join(directory, 'data/peer.info'), info)
  const before = process.cwd()
  process.chdir(directory)
  onTestFinished(() => process.chdir(before))
  vi.stubEnv('BOOTSTRAP_PEERS', '')
  vi.stubEnv('RQLITE_NODES', '')
  onTestFinished(() => void vi.unstubAllEnvs())
  await using client = await openClient({ appName: 'a', ...(bootstrapPeers && { bootstrapPeers }) })
  return client.config().bootstrapPeers
}

test('clients - try only the node whose data is here, even if it seems to be stopped', async () => {
  const address = `/ip4/10.0.0.9/tcp/4001/p2p/${ID}`
  expect(await peersWith(`${address}\n`)).toEqual([`/ip4/127.0.0.1/tcp/7001/p2p/${ID}`, address])
})

test('a command for the HTTP API does not use the default ports while the node whose data is here is stopped', async () => {
  await peersWith(`/ip4/127.0.0.1/tcp/1/p2p/${ID}\n`)
  const stopped = new DebrosError('PEER_UNREACHABLE', 'not dialed')
  vi.spyOn(Object.getPrototypeOf(newClient({ appName: 'a' })), 'connect').mockRejectedValue(stopped)
  const send = vi.spyOn(HttpClient.prototype, 'send').mockRejectedValue(stopped)
  onTestFinished(() => void vi.restoreAllMocks())
  writeFileSync('new.sql', 'CREATE TABLE a (x);')
  expect(await debrosWith('', ['restore', 'new.sql', '--replace'], {})).toMatchObject({
    code: 1,
    error: expect.stringContaining('the cluster whose data is here'),
  })
  expect(send).not.toHaveBeenCalled()
})

test('of the nodes in one data folder, a running one is the default', async () => {
  await peersWith('')
  for (const name of ['node', 'dev/node1']) {
    mkdirSync(`data/${name}`, { recursive: true })
    writeFileSync(`data/${name}/peer.info`, `/ip4/127.0.0.1/tcp/4011/p2p/${ID}\n`)
  }
  writeFileSync('data/dev/node1/api.info', `${process.pid} 127.0.0.1:5011`)
  expect(defaultApis()).toEqual(['http://127.0.0.1:5011'])
})

test("a running node without apps is used at its own ports, also from its project's subfolder", async () => {
  const address = `/ip4/127.0.0.1/tcp/4011/p2p/${ID}`
  await peersWith(`${address}\n`)
  writeFileSync('data/api.info', `${process.pid} 127.0.0.1:5011`)
  writeFileSync('debros.json', '{}')
  mkdirSync('scripts')
  for (const folder of ['.', 'scripts']) {
    process.chdir(folder)
    expect(defaultApis()).toEqual(['http://127.0.0.1:5011'])
    await using client = await openClient({ appName: 'a' })
    expect(client.config().bootstrapPeers).toEqual([address, `/ip4/127.0.0.1/tcp/7001/p2p/${ID}`])
  }
})

test('clients - only use the nodes that the user names', async () => {
  expect(await peersWith(`/ip4/10.0.0.9/tcp/4001/p2p/${ID}\n`, USUAL.slice(1))).toEqual(USUAL.slice(1))
})
