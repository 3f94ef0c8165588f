/** When a node may read its databases for each level. Reading earlier gives old data in almost no test, and no error. */
import { expect, test } from 'vitest'
import { OWN_WORK } from '../../../../src/api/access/index.ts'
import type { ReadOptions } from '../../../../src/api/index.ts'
import { LocalReads, type Reading } from '../../../../src/services/sql/local-reads.ts'

const LIMITS = { timeoutMs: 1_000 }
const REQUEST = { namespace: 'n', statements: [], transaction: false }
const READING = { request: REQUEST, executionTimeoutMs: 0, authorization: OWN_WORK } as unknown as Reading

/** A node that only answers when the test lets it. */
function waitingNode() {
  const ready = Promise.withResolvers<number>()
  const consensus = {
    ...{ isLeader: true, inherited: true, leaseMs: 0, readable: false, resumed: true },
    status: { lastContactMs: 0 as number | undefined, commit: 5, applied: 5 },
    config: { learners: ['learner'] },
    readIndex: () => ready.promise,
    resume: () => ready.promise,
  }
  const counts = { reads: 0 }
  const components = {
    consensus,
    router: { attempt: (run: (limits: object) => unknown) => run(LIMITS) },
    sql: {
      query: async () => {
        counts.reads++
        return []
      },
      async *stream() {
        counts.reads++
        yield []
      },
    },
    stateMachine: { lastAppliedTimeMs: 0, lastCommandTimeMs: 0 },
  }
  const timeLimits = { ofRead: () => ({}), explained: (_, results) => results }
  const readsOf = (selfId: string) => new LocalReads(components as never, { selfId, timeLimits })
  return { reads: readsOf('voter'), readsOf, consensus, counts, ready }
}

/** Reads all rows of a statement. */
function streamed(reads: LocalReads, level: 'none' | 'weak' | 'linearizable'): Promise<unknown> {
  const request = { ...REQUEST, statements: [{ sql: 'SELECT 1' }] }
  return Array.fromAsync(reads.stream({ ...READING, request } as never, level, {}))
}

const turn = () => new Promise(setImmediate)

test.each<[string, (reads: LocalReads, ready: Promise<number>) => Promise<unknown>]>([
  ['linearizable: a quorum has confirmed an index', (reads) => reads.linearizable(READING, {}, LIMITS)],
  ['weak: the leader has everything from before its election', (reads) => reads.asLeader(READING, LIMITS)],
  ['none: the node has what it had before its restart', (reads) => reads.readStale(READING, {})],
  [
    'strong: its place in the log is applied',
    (reads, ready) =>
      reads.throughLog(READING, 0, LIMITS, async () => ({ results: [], raftIndex: await ready })),
  ],
  ['linearizable rows: a quorum has confirmed an index', (reads) => streamed(reads, 'linearizable')],
  ['weak rows: the leader has everything from before its election', (reads) => streamed(reads, 'weak')],
  ['none, rows: the node has what it had before its restart', (reads) => streamed(reads, 'none')],
])('reads - nothing is read until, for %s', async (_, read) => {
  const { reads, counts, ready } = waitingNode()
  const answer = read(reads, ready.promise)
  await turn()
  expect(counts.reads).toBe(0)
  ready.resolve(7)
  await answer
  expect(counts.reads).toBe(1)
})

test.each<[string, number | undefined, boolean]>([
  ['has just heard from the leader answers', 1_000, true],
  ['lost the leader while it caught up refuses', 1_001, false],
  ['has never heard from a leader refuses', undefined, false],
])('reads - with `freshness`, a node that %s', async (_, lastContactMs, isFresh) => {
  const { reads, consensus, counts, ready } = waitingNode()
  consensus.isLeader = false
  const options: ReadOptions = { freshnessMs: 1_000 }
  const answer = reads.readStale(READING, options)
  consensus.status.lastContactMs = lastContactMs
  ready.resolve(7)
  if (isFresh) await answer
  else await expect(answer).rejects.toMatchObject({ code: 'SQL_STALE_READ', retryable: true })
  expect(counts.reads).toBe(isFresh ? 1 : 0)
})

test('reads - `auto` asks the leader, except on a read replica', () => {
  const { readsOf } = waitingNode()
  expect(readsOf('voter').effectiveLevel('auto')).toBe('weak')
  expect(readsOf('learner').effectiveLevel('auto')).toBe('none')
  expect(readsOf('learner').effectiveLevel()).toBe('linearizable')
})
