/** The fault suite's transaction workloads, through a deployed app on three nodes. Needs a package registry. */
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildSync } from 'esbuild'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type WebServer, WebServers } from '../../bench/systems/web-servers.ts'
import { createPrng } from '../../src/base/index.ts'
import { checkBank } from '../checkers/bank.ts'
import { checkListAppend } from '../checkers/list-append.ts'
import { Project } from '../conformance/libsql/harness.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import {
  INITIAL_BALANCES,
  InteractiveBank,
  InteractiveLists,
  type Stream,
  StreamFailure,
} from '../transaction-workloads.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 })

let project: Project
let directory: string
let servers: WebServers
let nodes: WebServer[]

beforeAll(async () => {
  project = await Project.install()
  directory = await temporaryDirectory('app-transactions')
  servers = new WebServers(directory)
  nodes = [...(await servers.startCluster()).all]
  const [entry, outfile] = ['workloads.ts', 'server.mjs'].map((name) => join(project.directory, name))
  buildSync({ entryPoints: [entry], outfile, format: 'esm', platform: 'node' })
  await servers.deploy(nodes[0], project.directory, { server: 'server.mjs', routes: ['/'], health: false })
})

afterAll(async () => {
  await servers?.stop()
  await Promise.all([project?.remove(), removeDirectory(directory)])
})

const NOT_APPLIED = /^(?:SQLITE_|STREAM_EXPIRED|TRANSACTION_)/

/** `onRows` gets all that the app's callback sees, whatever becomes of the transaction. */
function streamAt({ port }: WebServer, onRows = (_sql, _rows) => {}): Stream {
  const id = randomUUID()
  let isOpen = false
  const send = async (sql: string) => {
    const body = JSON.stringify({ id, sql, isOpen })
    const { rows, code, message } = await fetch(`http://localhost:${port}/`, { method: 'POST', body })
      .then((response) => response.json())
      .catch((error) => ({ code: 'NO_RESPONSE', message: String(error) }))
    if (!rows) throw new StreamFailure(code, message, NOT_APPLIED.test(code) ? 'not-applied' : 'unknown')
    isOpen = sql.startsWith('BEGIN') || (isOpen && !/^(?:COMMIT|ROLLBACK)$/.test(sql))
    onRows(sql, rows)
    return rows
  }
  return { send, close: async () => void (isOpen && (await send('close').catch(() => {}))) }
}

async function leaderAt(): Promise<number> {
  const id = await vi.waitUntil(async () => (await servers.storeStatus()).leader.node_id, 30_000)
  return Number(id.at(-1)) - 1
}

async function restart(at: number, signal: NodeJS.Signals): Promise<void> {
  nodes[at] = await servers.restart(nodes[at], signal)
}

/** Runs both workloads at these nodes during `faults`, and checks them. Returns how often what has happened. */
async function during(positions: readonly number[], pauses: number, faults: () => Promise<void>) {
  const setUp = ['DROP TABLE IF EXISTS tx_lists', 'DROP TABLE IF EXISTS tx_accounts']
  for (const sql of [...setUp, ...InteractiveLists.SETUP, ...InteractiveBank.SETUP])
    await streamAt(nodes[0]).send(sql)
  const now = () => performance.now()
  const [lists, bank] = [new InteractiveLists(now), new InteractiveBank(now)]
  const counts: Record<string, number> = {}
  const happened = (what: string) => {
    counts[what] = (counts[what] ?? 0) + 1
  }
  const seen = new Set()
  const turnOf = (client: string, at: number, prng) => {
    const own = new Set()
    const stream = streamAt(nodes[at], (sql, rows) => {
      if (sql.startsWith('INSERT')) own.add(Number(/', (\d+),/.exec(sql)[1]))
      if (sql.startsWith('SELECT value')) for (const [value] of rows) if (!own.has(value)) seen.add(value)
    })
    return { client, prng, stream, sleep, pauses, happened }
  }
  let isOver = false
  const clients = Array.from({ length: 18 }, async (_, i) => {
    const prng = createPrng(i + 1)
    for (let n = 0; !isOver; n++) {
      const unanswered = counts['transaction failed: NO_RESPONSE']
      await (i % 2 ? bank : lists).step(turnOf(`${i}.${n}`, positions[i % positions.length], prng))
      if (counts['transaction failed: NO_RESPONSE'] !== unanswered) await sleep(100)
    }
  })
  await faults().finally(() => {
    isOver = true
  })
  await Promise.all(clients)
  const stored = () => streamAt(nodes[0]).send('SELECT value FROM tx_lists')
  await expect.poll(stored).toBeDefined()
  for (const script of [lists, bank]) await script.finish(turnOf('last', 0, createPrng(0)))
  expect(checkListAppend(lists.recorder.history())).toMatchObject({ verdict: 'ok' })
  expect(checkBank(bank.recorder.history(), { initial: INITIAL_BALANCES })).toMatchObject({
    verdict: 'ok',
  })
  expect(seen.difference(new Set((await stored()).flat())), 'rows that never committed').toEqual(new Set())
  expect(counts['transaction committed']).toBeGreaterThan(100)
  console.log(counts)
  return counts
}

test('transactions of an app - are strictly serializable while apps crash, and holders and leaders are killed', async () => {
  const counts = await during([0, 1, 2], 0.01, async () => {
    for (const round of [0, 1, 2]) {
      await sleep(3_000)
      await streamAt(nodes[round])
        .send('exit')
        .catch(() => {})
      await sleep(3_000)
      await restart(await leaderAt(), 'SIGKILL')
      await sleep(3_000)
      await restart(((await leaderAt()) + 1) % 3, 'SIGKILL')
    }
  })
  for (const what of ['transaction rolled back', 'transaction paused'])
    expect(counts[what]).toBeGreaterThan(0)
})

test("transactions of an app - see no error from a leader's clean stop", async () => {
  for (let round = 0; round < 3; round++) {
    const leader = await leaderAt()
    const counts = await during([(leader + 1) % 3, (leader + 2) % 3], 0, async () => {
      await sleep(4_000)
      await restart(leader, 'SIGTERM')
    })
    expect(Object.keys(counts).filter((what) => what.includes('failed'))).toEqual([])
  }
})

test('transactions of an app - 400 writers cause no election, and delay no read', async () => {
  const node = nodes[await leaderAt()]
  const { term } = await servers.raftStatus()
  const holder = streamAt(node)
  for (const sql of ['CREATE TABLE many (n)', 'BEGIN', 'INSERT INTO many VALUES (0)']) await holder.send(sql)
  const writers = Array.from({ length: 400 }, async (_, i) => {
    const stream = streamAt(node)
    const insert = `INSERT INTO many VALUES (${i})`
    for (let n = 0; n < 5; n++)
      for (const sql of i % 4 ? ['BEGIN', insert, 'COMMIT'] : [insert]) await stream.send(sql)
  })
  await sleep(1_000)
  expect(await streamAt(node).send('SELECT count(*) FROM many')).toEqual([[0]])
  await holder.send('COMMIT')
  await Promise.all(writers)
  expect(await streamAt(node).send('SELECT count(*) FROM many')).toEqual([[2_001]])
  expect((await servers.raftStatus()).term).toBe(term)
})
