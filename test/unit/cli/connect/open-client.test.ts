/** Commands find the node whose data is here, wherever it listens. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defaultApis } from '../../../../src/cli/connect/api-options.ts'
import { openClient } from '../../../../src/cli/connect/open-client.ts'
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

test('clients - also try a node that listens at one address only, and no other that has its address', async () => {
  const address = `/ip4/10.0.0.9/tcp/4001/p2p/${ID}`
  expect(await peersWith(`${address}\n`)).toEqual([...USUAL, `/ip4/127.0.0.1/tcp/7001/p2p/${ID}`, address])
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
