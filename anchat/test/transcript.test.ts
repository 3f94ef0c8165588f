/** On a cluster that requires a login, as wallets. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newClient } from 'debros/client'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import type { Line } from '../src/core/lines.ts'
import { Session } from '../src/core/session.ts'
import { newWallet } from '../src/core/wallet.ts'
import { setUp } from '../src/setup.ts'
import { Transcript } from '../src/transcript.ts'

const WAIT = { timeout: 60_000 }

let cluster: TestCluster

beforeAll(async () => {
  const authorizer = createAuthorizer('[{"username": "ops", "password": "secret", "perms": ["all"]}]')
  cluster = await startCluster({ nodes: 1, authorizer })
  await setUp(operator())
})

const operator = () =>
  newClient({
    appName: 'anchat',
    bootstrapPeers: cluster.nodes[0]?.node.multiaddrs,
    credentials: { username: 'ops', password: 'secret' },
  })

afterAll(() => cluster?.close())

async function device(wallet = newWallet()) {
  const directory = await mkdtemp(join(tmpdir(), 'anchat-'))
  const client = newClient({ appName: 'anchat', bootstrapPeers: cluster.nodes[0]?.node.multiaddrs ?? [] })
  const session = new Session({ client, wallet, display: 'page' })
  await session.start()
  const transcript = await Transcript.open(client, wallet, { directory })
  onTestFinished(async () => {
    await transcript.close()
    await session.stop()
    await client.disconnect()
    await rm(directory, { recursive: true, force: true })
  })
  const texts = async () => (await transcript.read()).flatMap(({ lines }) => lines.map(({ text }) => text))
  return { wallet, transcript, texts }
}

const said = (room: string, n: number): Line => {
  return { kind: 'message', room, place: [n, 0], text: `secret ${n}`, timeMs: n }
}

test('a wallet has its last lines on each device, and nobody else can read them', {
  tags: 'ci',
}, async () => {
  const [anna, bert] = [await device(), await device()]
  for (let n = 1; n <= 230; n++) bert.transcript.add(said('tea', n))
  bert.transcript.add({ kind: 'notice', room: 'tea', text: 'not kept', timeMs: 0 })
  const last = Array.from({ length: 200 }, (_, i) => `secret ${31 + i}`)
  await expect.poll(bert.texts, WAIT).toEqual(last)
  await expect.poll((await device(bert.wallet)).texts, WAIT).toEqual(last)
  expect(await anna.texts()).toEqual([])
  expect(JSON.stringify(await operator().database().query('SELECT * FROM transcripts'))).not.toContain(
    'secret',
  )

  await bert.transcript.forget('tea')
  expect(await bert.texts()).toEqual([])
})

test('rows that somebody has moved or made up are left out', { tags: 'ci' }, async () => {
  const [anna, db] = [await device(), operator().database()]
  for (const n of [1, 2, 3, 4]) anna.transcript.add(said('cake', n))
  const count = "SELECT count(*) FROM transcripts WHERE room = 'cake'"
  await expect.poll(async () => (await db.query(count)).values, WAIT).toEqual([[4]])
  await db.query("UPDATE transcripts SET message = 9 WHERE room = 'cake' AND message = 1")
  await db.query("UPDATE transcripts SET sealed = '%' WHERE room = 'cake' AND message = 2")
  await db.query("UPDATE transcripts SET sealed = NULL WHERE room = 'cake' AND message = 3")
  await expect.poll(anna.texts, WAIT).toEqual(['secret 4'])
})
