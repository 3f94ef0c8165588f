import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { createPrng, NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { RETRY_MS } from '../../../../src/cluster/failed-entry/guard.ts'
import { ALIKE_DEATHS_MAX, DEATHS_MAX } from '../../../../src/cluster/failed-entry/replay-watch.ts'
import { SPLIT, skipsOf, WHOLE } from '../../../../src/cluster/failed-entry/skipped-entry.ts'
import {
  encodeCommand,
  FailedEntryGuard,
  memoryStore,
  ReplayWatch,
  readNotes,
} from '../../../../src/cluster/index.ts'
import { type Entry, promised, type StateMachine } from '../../../../src/raft/index.ts'
import { NAMESPACE, stmt, tag } from '../../sql/support.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const INSERT = stmt('INSERT INTO t VALUES (1)')

function sqlEntry(index: number, more = {}): Entry {
  const sql = {
    ...({ namespace: NAMESPACE, mode: 'execute', transaction: false, timeMs: 1, seed: 1 } as const),
    ...{ featureLevel: NEWEST_LEVEL, statements: [INSERT], ...more },
  }
  const data = encodeCommand({ kind: 'sql', request: tag(`request ${index}`), sql })
  return { index, term: 1, kind: 'command', config: undefined, data }
}

const LOG = Array.from({ length: 12 }, (_, i) => sqlEntry(i + 1))
const BATCH = 4

/** Each start replays the log. Whatever takes time is a timer, so a process dies by losing its timers. */
class Node {
  readonly notes = memoryStore()
  record: string | undefined
  writes = 0
  isDiskFull = false
  log = LOG
  scope = 'version 1'
  entryMs = (_index: number) => 1
  aborts = (entry: Entry, _batch: readonly Entry[]) => entry.index === 6 && skipsOf(entry).length === 0
  applied = 0
  hasAborted = false
  watch!: ReplayWatch
  guard!: FailedEntryGuard
  machine!: StateMachine

  /** Kills any running process, and runs the next one for this long. */
  async run(ms = 60_000): Promise<'aborted' | 'waiting' | 'done' | 'running'> {
    vi.clearAllTimers()
    Object.assign(this, { applied: 0, hasAborted: false, guard: undefined })
    void this.#main()
    await vi.advanceTimersByTimeAsync(ms)
    if (this.hasAborted) return 'aborted'
    return this.guard?.isWaiting ? 'waiting' : this.applied >= this.log.length ? 'done' : 'running'
  }

  /** Restarts the node until it no longer aborts, and returns how often it has. */
  async untilWaiting(): Promise<number> {
    let deaths = 0
    while (deaths < 50 && (await this.run()) === 'aborted') deaths++
    expect(this.guard.isWaiting).toBe(true)
    return deaths
  }

  async stop(): Promise<void> {
    this.guard.stop()
    await Promise.all([this.watch.close(), vi.advanceTimersByTimeAsync(100)])
  }

  async #main(): Promise<void> {
    const write = async (text: string) => {
      if (this.isDiskFull) throw new Error('ENOSPC')
      await sleep(2)
      this.record = text
      this.writes++
      await sleep(2)
    }
    const replaysThrough = () => this.log.length
    const store = { read: async () => this.record, write }
    const watch = await ReplayWatch.open({ store, scope: this.scope, replaysThrough })
    const init = { store: this.notes, version: '1', replaysThrough, advice: () => '', watch }
    this.watch = watch
    this.guard = new FailedEntryGuard(await readNotes(this.notes), init)
    const apply: StateMachine['apply'] = async (batch, done) => {
      for (const entry of batch) {
        await sleep(this.entryMs(entry.index))
        this.hasAborted = this.aborts(entry, batch)
        if (this.hasAborted) return void vi.clearAllTimers()
      }
      done(undefined, batch)
    }
    this.machine = this.guard.wrap({ apply } as StateMachine)
    const { entries } = this.guard.withoutSkipped({ entries: this.log })
    for (let from = 0; from < entries.length; from += BATCH) {
      const batch = entries.slice(from, from + BATCH)
      if (!(await promised((done) => this.machine.apply(batch, done)).catch(() => false))) return
      this.applied = from + batch.length
    }
  }
}

test('an entry that ends every process is found, and can be skipped', async () => {
  const node = new Node()
  expect(await node.untilWaiting()).toBe(1 + ALIKE_DEATHS_MAX)
  expect(node.guard.stuck).toMatchObject({ index: 6, nextSkip: WHOLE, wasReplay: true })
  expect(node.guard.stuck.error.message).toContain('died 6 times in a row in log entry 6 (SQL of an')
  await node.guard.skip([WHOLE], async () => {})
  await vi.advanceTimersByTimeAsync(2 * RETRY_MS)
  expect(node.applied).toBe(12)
  expect(await node.run()).toBe('done')
})

test('it is found even if the time until the death varies', async () => {
  const node = new Node()
  let starts = 0
  node.entryMs = (index) => (index === 6 ? 1_000 * (1 + (starts++ % 3)) : 1)
  expect(await node.untilWaiting()).toBe(1 + DEATHS_MAX)
})

test('the replacement of an entry is not blamed for the deaths in the original', async () => {
  const node = new Node()
  node.log = LOG.with(5, sqlEntry(6, { statements: [INSERT, INSERT], parts: { counts: [1, 1] } }))
  node.aborts = (entry) => entry.index === 6
  await node.untilWaiting()
  expect(node.guard.stuck.nextSkip).toBe(SPLIT)
  await node.guard.skip([SPLIT], async () => {})
  await vi.advanceTimersByTimeAsync(1_000)
  expect(await node.untilWaiting()).toBe(ALIKE_DEATHS_MAX - 1)
  expect(node.guard.stuck).toMatchObject({ skips: [SPLIT], nextSkip: undefined })
})

test('batches that are fatal only as a whole are applied entry by entry', async () => {
  const node = new Node()
  node.aborts = (entry, batch) => batch.length > 1 && [2, 10].includes(entry.index)
  expect([await node.run(), await node.run(), await node.run()]).toEqual(['aborted', 'aborted', 'done'])
})

test('an entry that this node has applied before is never blamed', async () => {
  const node = new Node()
  const { aborts } = node
  node.aborts = () => false
  await node.run()
  node.aborts = aborts
  for (let i = 0; i < 2 * DEATHS_MAX; i++) expect(await node.run()).toBe('aborted')
})

test('a death elsewhere breaks the series', async () => {
  const node = new Node()
  for (let i = 0; i < DEATHS_MAX; i++) {
    for (let j = 1; j < ALIKE_DEATHS_MAX; j++) expect(await node.run()).toBe('aborted')
    expect(await node.run(5)).toBe('running')
  }
})

test.each(['kill', 'stop'])(
  'after a %s, a waiting node tries the entry once, and waits again',
  async (how) => {
    const node = new Node()
    await node.untilWaiting()
    if (how === 'stop') await node.stop()
    expect(await node.untilWaiting()).toBe(1)
  },
)

test('an upgrade tries the entry again', async () => {
  const node = new Node()
  for (let i = 0; i <= ALIKE_DEATHS_MAX; i++) await node.run()
  Object.assign(node, { scope: 'version 2', aborts: () => false })
  expect(await node.run()).toBe('done')
})

test('kills that look like an abort need no operator', async () => {
  const node = new Node()
  Object.assign(node, { aborts: () => false, entryMs: (index) => (index === 6 ? 90_000 : 1) })
  for (let i = 0; i <= ALIKE_DEATHS_MAX; i++) expect(await node.run()).toBe('running')
  expect(await node.run()).toBe('waiting')
  await vi.advanceTimersByTimeAsync(RETRY_MS - 30_000)
  expect(node.guard.stuck).toBeUndefined() // so it promises nothing while it is in the entry
  await vi.advanceTimersByTimeAsync(90_000)
  expect(node.applied).toBe(12)
})

test('a node that has promised a skip does not try the entry again', async () => {
  const node = new Node()
  await node.untilWaiting()
  await node.guard.promise(node.guard.stuck, WHOLE)
  await vi.advanceTimersByTimeAsync(3 * RETRY_MS)
  expect([node.hasAborted, node.guard.isWaiting]).toEqual([false, true])
})

test('the entry is kept out of the archive once a replay has died in it', async () => {
  const node = new Node()
  const suspects = []
  for (let i = 0; i < 3; i++) {
    await node.run(5)
    suspects.push(node.guard.suspectFrom)
    await node.run()
  }
  expect(suspects).toEqual([Number.POSITIVE_INFINITY, 5, 6])
})

test('nothing is written after the replay, or during the one after a clean stop', async () => {
  const node = new Node()
  node.aborts = () => false
  await node.run()
  node.writes = 0
  await Promise.all([
    promised((done) => node.machine.apply([sqlEntry(13)], done)),
    vi.advanceTimersByTimeAsync(60_000),
  ])
  expect(node.writes).toBe(0)
  await node.stop()
  expect(await node.run()).toBe('done')
  expect([node.writes, node.guard.suspectFrom]).toEqual([2, Number.POSITIVE_INFINITY])
})

test('a record that cannot be written stops nothing, and blames nothing', async () => {
  const node = new Node()
  for (let i = 0; i <= ALIKE_DEATHS_MAX; i++) await node.run()
  Object.assign(node, { isDiskFull: true, aborts: () => false })
  expect(await node.run()).toBe('done')
  await node.stop()
})

test.each(['', '{"scope": ', 'null', '7'])('the record %j counts as an unclean exit', async (record) => {
  const node = Object.assign(new Node(), { record })
  expect(await node.untilWaiting()).toBe(1 + ALIKE_DEATHS_MAX)
})

test('thousands of random kills never make a node wait', async () => {
  let kills = 0
  for (let seed = 1; kills < 10_000; seed++) {
    const prng = createPrng(seed)
    // Two entries take nearly all of the time, so most kills land in them.
    const slow = [prng.between(1, 13), prng.between(1, 13)]
    const slowMs = prng.pick([300, 1_000, 3_000, 10_000])
    const node = new Node()
    Object.assign(node, { aborts: () => false, entryMs: (index) => (slow.includes(index) ? slowMs : 1) })
    for (let end = 'running'; end !== 'done'; kills++) {
      end = await node.run(prng.between(0, 4 * slowMs))
      expect(end, `seed ${seed}`).not.toBe('waiting')
    }
    kills-- // the last process has finished
  }
})
