/** People on a real cluster whose nodes store their data on disk. */

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NetworkClient } from 'debros/client'
import { startCluster, type TestCluster } from 'debros/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { Line } from '../src/core/lines.ts'
import { Session } from '../src/core/session.ts'
import { newWallet, type Wallet } from '../src/core/wallet.ts'
import { setUp } from '../src/setup.ts'

const WAIT = { timeout: 60_000 }

let directory: string
let cluster: TestCluster

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'anchat-'))
  cluster = await startCluster({ directory })
  await setUp(clientAt(0))
})

afterAll(async () => {
  await cluster?.close()
  await rm(directory, { recursive: true, force: true })
})

/** A client that prefers one nodeand knows the others. */
function clientAt(position: number): NetworkClient {
  const { bootstrapPeers } = cluster.client().config()
  const inOrder = [...bootstrapPeers.slice(position), ...bootstrapPeers.slice(0, position)]
  return cluster.client({ appName: 'anchat', bootstrapPeers: inOrder })
}

interface PersonInit {
  readonly nick: string
  readonly node: number
  readonly wallet?: Wallet
}

async function person({ nick, node, wallet = newWallet() }: PersonInit) {
  const lines: Line[] = []
  const session = new Session({
    ...{ client: clientAt(node), wallet, nick, display: 'pipe' },
    onLine: (line) => void lines.push(line),
  })
  await session.start()
  onTestFinished(() => session.stop())
  /** The messages, in order. */
  const heard = (): string[] =>
    lines.flatMap(({ kind, from, text }) => (kind === 'message' ? [`${from?.name}: ${text}`] : []))
  return { session, wallet, lines, heard, type: (text: string) => session.type(text) }
}

test('people on different nodes talk, and keep talking when a node dies', { tags: 'ci' }, async () => {
  const anna = await person({ nick: 'anna', node: 0 })
  await anna.type('/create tea Everything about tea')
  const bert = await person({ nick: 'bert', node: 1 })
  await bert.type('/join tea')
  await anna.type('which one today?')
  await bert.type('Assam')
  await expect.poll(anna.heard, WAIT).toEqual(['anna: which one today?', 'bert: Assam'])
  await expect.poll(bert.heard, WAIT).toEqual(['anna: which one today?', 'bert: Assam'])

  await bert.session.stop()
  await cluster.kill(1)
  await anna.type('you have missed this')
  const again = await person({ nick: 'bert', node: 1, wallet: bert.wallet })
  await again.type('I am back')
  const expected = ['anna: you have missed this', 'bert: I am back']
  await expect.poll(again.heard, WAIT).toEqual(expected)
  await expect.poll(() => anna.heard().slice(2), WAIT).toEqual(expected)
  await cluster.restart(1)

  // The node that one of the people is using.
  await cluster.kill(0)
  await again.type('and now?')
  await expect.poll(() => anna.heard().at(-1), WAIT).toBe('bert: and now?')
  await anna.type('still here')
  await expect.poll(() => again.heard().at(-1), WAIT).toBe('anna: still here')
  await cluster.restart(0)
})

test('a message for one person arrives, even if that person comes later', { tags: 'ci' }, async () => {
  const carl = await person({ nick: 'carl', node: 0 })
  const dora = newWallet()
  await carl.type(`/msg ${dora.address} psst`)
  const here = await person({ nick: 'dora', node: 2, wallet: dora })
  await expect.poll(here.heard, WAIT).toEqual(['carl: psst'])
  await here.type('/msg carl yes?')
  await expect.poll(carl.heard, WAIT).toEqual(['carl: psst', 'dora: yes?'])
})

test('nodes store the messages but cannot read them', async () => {
  const secret = 'Darjeeling-4711-Darjeeling'
  const emil = await person({ nick: 'emil-the-secretive', node: 0 })
  await emil.type('/create cellar Description-that-nodes-can-read')
  await emil.type(secret)
  expect(emil.heard()).toEqual([`emil-the-secretive: ${secret}`])
  await emil.session.stop()
  await cluster.converged()

  const members = await clientAt(0).pubsub().presence('here/tea')
  expect(JSON.stringify(members)).not.toMatch(/Darjeeling|secretive/)

  const files = await readdir(directory, { recursive: true, withFileTypes: true })
  const nodes = await readdir(directory)
  for (const node of nodes) {
    const own = files.filter((file) => file.isFile() && file.parentPath.startsWith(join(directory, node)))
    const all = Buffer.concat(
      await Promise.all(own.map((file) => readFile(join(file.parentPath, file.name)))),
    )
    expect(all.includes('Description-that-nodes-can-read')).toBe(true)
    expect(all.includes('Darjeeling')).toBe(false)
    expect(all.includes('secretive')).toBe(false)
  }
  expect(nodes).toHaveLength(3)
})
