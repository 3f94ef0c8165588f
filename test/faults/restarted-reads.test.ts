/**
 * Reads right after a restart, while the node is still applying its log. They must not be older than what the node has
 * already shown, or on the leader, than what was acknowledged.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { DebrosNode, ReadLevel } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

const TIMEOUT_MS = 180_000
const WAIT = { timeout: TIMEOUT_MS }
/** Slow entries, so that a log with some of them can be observed half applied. */
const SLOW = `INSERT INTO slow WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 300000)
  SELECT sum(n) FROM c`
const KEY = new TextEncoder().encode('key')

function nodeAt(cluster: TestCluster, position: number): DebrosNode {
  return cluster.nodes[position]!.node
}

/** Writes a slow log, which ends with a new table with one row, and a key. */
async function fill(cluster: TestCluster): Promise<void> {
  const { database, storage } = nodeAt(cluster, await cluster.leader())
  await database.execute(['CREATE TABLE slow (v)'])
  for (let i = 0; i < 3; i++) await database.execute([SLOW])
  await database.execute(['CREATE TABLE late (v)', 'INSERT INTO late VALUES (7)'])
  await storage.put(KEY, KEY)
  await cluster.converged()
}

async function killAll(cluster: TestCluster): Promise<void> {
  await Promise.all(cluster.nodes.map((_, position) => cluster.kill(position)))
}

const ROW = { results: [{ kind: 'rows', values: [[7]] }] }

test('restart - a single node answers from its own data, with everything it had applied', WAIT, async () => {
  await using cluster = await startCluster()
  await fill(cluster)
  await killAll(cluster)
  await cluster.restart(1)
  const { database, storage } = nodeAt(cluster, 1)
  // A caller that does not wait that long gets an error.
  const hasty = database.query(['SELECT v FROM late'], { level: 'none', timeoutMs: 1 })
  await expect(hasty).rejects.toMatchObject({
    code: 'NODE_CATCHING_UP',
    outcome: 'not-applied',
    retryable: true,
  })
  const [query, request, entry, backup] = await Promise.all([
    database.query(['SELECT v FROM late'], { level: 'none' }),
    database.request(['SELECT v FROM late'], { level: 'none' }),
    storage.get(KEY, { level: 'none' }),
    database.backup({ local: true, format: 'sql' }),
  ])
  expect([query, request]).toMatchObject([ROW, ROW])
  expect(entry?.value).toHaveLength(KEY.length)
  const dump: Uint8Array[] = []
  for await (const chunk of backup.chunks) dump.push(chunk)
  expect(Buffer.concat(dump).toString()).toContain('INSERT INTO "late" VALUES(7)')
})

test('restart - a new leader returns everything that was acknowledged', WAIT, async () => {
  await using cluster = await startCluster()
  await fill(cluster)
  await killAll(cluster)
  await Promise.all(cluster.nodes.map((_, position) => cluster.restart(position)))
  await Promise.all(
    cluster.nodes.map(async ({ node: { database, storage } }) => {
      for (const level of ['weak', 'auto'] satisfies ReadLevel[]) {
        expect(await eventually(() => database.query(['SELECT v FROM late'], { level }))).toMatchObject(ROW)
      }
      const entry = await eventually(() => storage.get(KEY, { level: 'weak' }))
      expect(entry?.value).toHaveLength(KEY.length)
    }),
  )
})

/** Repeats the request until there is an answer. Only a missing leader may delay it. */
async function eventually<T>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask()
    } catch (error) {
      expect(error).toMatchObject({ code: 'RAFT_NO_LEADER' })
      await sleep(10)
    }
  }
}

/** The number of rows that the node shows, or undefined if it does not answer. */
async function rowsAt(node: ProcessNode, level: string): Promise<number | undefined> {
  const response = await fetch(`${node.url}/db/query?level=${level}&q=SELECT+count(*)+FROM+t`).catch(() => {})
  const text = await response?.text().catch(() => '')
  if (response?.status !== 200) return undefined
  expect(text).toContain('"values"')
  return (JSON.parse(text as string) as { results: [{ values: [[number]] }] }).results[0].values[0][0]
}

test(
  'restart - a process killed under load returns nothing older, alone or with the others',
  WAIT,
  async () => {
    await using cluster = await ProcessCluster.start()
    const [victim, ...others] = cluster.nodes as [ProcessNode, ...ProcessNode[]]
    await victim.client.execute(['CREATE TABLE t (v)'])
    let acknowledged = 0
    let seen = 0
    let killed = false
    const write = async (): Promise<void> => {
      while (!killed) {
        const result = await victim.client.execute(['INSERT INTO t VALUES (1)']).catch(() => undefined)
        if (result !== undefined) acknowledged++
      }
    }
    const look = async (): Promise<void> => {
      while (!killed) seen = Math.max(seen, (await rowsAt(victim, 'none')) ?? 0)
    }
    const load = [...Array.from({ length: 16 }, write), look(), look()]
    await cluster.until(60_000, 'some thousand entries', async () => acknowledged >= 2_000)
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    killed = true
    await Promise.all(load)

    cluster.restart(victim)
    const alone: number[] = []
    await cluster.until(60_000, 'answers of a node alone', async () => {
      const answers = await Promise.all(
        ['none', 'weak', 'auto', '', 'linearizable'].map((level) => rowsAt(victim, level)),
      )
      expect(answers.slice(1)).toEqual([undefined, undefined, undefined, undefined])
      if (answers[0] !== undefined) alone.push(answers[0])
      return alone.length >= 20
    })
    expect(Math.min(...alone)).toBeGreaterThanOrEqual(seen)

    for (const node of others) cluster.restart(node)
    for (const level of ['none', 'weak', 'auto', '', 'linearizable', 'strong']) {
      let rows: number | undefined
      await cluster.until(60_000, `an answer at level ${level}`, async () => {
        rows = await rowsAt(victim, level)
        return rows !== undefined
      })
      expect(rows, level).toBeGreaterThanOrEqual(level === 'none' ? Math.max(...alone) : acknowledged)
    }
  },
)
