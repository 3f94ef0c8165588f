import { describe, expect, it, vi } from 'vitest'
import { failedPartOf, NEWEST_LEVEL } from '../../../../src/base/index.ts'
import {
  describeEntry,
  nextSkipOf,
  SPLIT,
  skipsOf,
  WHOLE,
} from '../../../../src/cluster/failed-entry/skipped-entry.ts'
import {
  encodeCommand,
  FailedEntryGuard,
  memoryStore,
  readCommand,
  readNotes,
  withoutSkipped,
} from '../../../../src/cluster/index.ts'
import { effectsOf } from '../../../../src/cluster/state-machine/effects.ts'
import { type Entry, promised, type StateMachine } from '../../../../src/raft/index.ts'
import { deviceAnswerOf, type SqlCommand, SqlEntryDecoder, wasSkipped } from '../../../../src/sql/index.ts'
import { Connection } from '../../../../src/sql/sqlite/connection.ts'
import { NAMESPACE, resultsOf, stmt, TestEngine, tag } from '../../sql/support.ts'

function sqlEntry(index: number, more: Partial<SqlCommand> = {}): Entry {
  const sql = {
    ...({ namespace: NAMESPACE, mode: 'execute', transaction: false, timeMs: 1, seed: 1 } as const),
    ...{ featureLevel: NEWEST_LEVEL, statements: [stmt('INSERT INTO t VALUES (1)')], ...more },
  }
  const data = encodeCommand({ kind: 'sql', request: tag(`request ${index}`), sql })
  return { index, term: 1, kind: 'command', config: undefined, data }
}

const LOG = [1, 2, 3, 4].map((index) => sqlEntry(index, { caller: { id: 'anna' } }))

/** A node whose state machine fails at entry 3. Each start replays the log. */
class Node {
  readonly store = memoryStore()
  failure: Error | undefined = new Error('trapped')
  failsAt = [3]
  applied: number[] = []
  guard!: FailedEntryGuard

  async start({ version = '1', replaysThrough = 0 } = {}) {
    this.applied = []
    const init = {
      store: this.store,
      version,
      replaysThrough: () => replaysThrough,
      advice: (index) => `Skip ${index}`,
    }
    this.guard = new FailedEntryGuard(await readNotes(this.store), init)
    const apply: StateMachine['apply'] = (entries, done) => {
      const fails = entries.some((entry) => this.failsAt.includes(entry.index) && skipsOf(entry).length === 0)
      if (fails && this.failure) return done(this.failure, [])
      this.applied.push(...entries.map(({ index }) => index))
      done(
        undefined,
        entries.map(({ index }) => index),
      )
    }
    const { entries } = this.guard.withoutSkipped({ hardState: undefined, snapshot: undefined, entries: LOG })
    return await promised((done) => this.guard.wrap({ apply } as StateMachine).apply(entries, done))
  }

  async failTwice(first = {}): Promise<void> {
    await expect(this.start(first)).rejects.toThrow(/^trapped$/)
    await expect(this.start({ replaysThrough: 4 })).rejects.toThrow(
      'log entry 3 (SQL of the caller "anna" in the namespace default) has failed twice: trapped. Skip 3',
    )
  }

  async getStuck(init = {}) {
    const applying = this.start(init)
    applying.catch(() => {})
    await vi.waitFor(() => expect([this.applied, this.guard.isWaiting]).toEqual([[1, 2], true]))
    return { applying }
  }
}

describe('the guard against failed entries', () => {
  it('continues after a skipped entry, also after a restart', async () => {
    const node = new Node()
    await node.failTwice()
    const { applying } = await node.getStuck()
    await node.guard.skip([WHOLE], async () => {})
    expect(await applying).toEqual([1, 2, 3, 4])
    expect(await node.start()).toEqual([1, 2, 3, 4])
  })

  it('gives the error of a failed skip to later commands too', async () => {
    const node = new Node()
    await node.failTwice()
    await node.getStuck()
    await expect(node.guard.skip([WHOLE], () => Promise.reject(new Error('EROFS')))).rejects.toThrow('EROFS')
    expect(node.guard.hasAbandoned).toBe(false)
    await expect(node.guard.skip([WHOLE], async () => {})).rejects.toThrow('EROFS')
  })

  it('keeps a promised entry out of the archive, and takes the promise as consent to that skip only', async () => {
    const node = new Node()
    node.failure = undefined
    await node.start({ replaysThrough: 4 })
    const position = { index: 3, term: 1, skips: [] }
    await node.guard.promise(position, SPLIT)
    await node.getStuck({ replaysThrough: 4 })
    expect(node.guard.suspectFrom).toBe(3)
    const positions = [position, { ...position, skips: [SPLIT] }, { ...position, term: 2 }]
    expect(positions.map((one) => node.guard.wasReplay(one))).toEqual([false, true, true])
  })

  it('tries the entry again after a restart of the stuck node, and after an upgrade', async () => {
    const [restarted, upgraded] = [new Node(), new Node()]
    for (const node of [restarted, upgraded]) await node.failTwice()
    await restarted.getStuck()
    restarted.failure = upgraded.failure = undefined
    expect(await restarted.start()).toEqual([1, 2, 3, 4])
    expect(await upgraded.start({ version: '2' })).toEqual([1, 2, 3, 4])
    expect(await readNotes(upgraded.store)).toEqual({ skipped: [] })
  })

  it('never tries an entry again that another member may have skipped', async () => {
    const node = new Node()
    await node.failTwice()
    await node.getStuck()
    await node.guard.promise(node.guard.stuck, WHOLE)
    node.failure = undefined
    for (const version of ['1', '1', '2']) await node.getStuck({ version })
  })

  it('keeps a promise when an earlier entry fails, and makes one for an entry that it has never tried', async () => {
    const node = new Node()
    node.failsAt = [1]
    await expect(node.start()).rejects.toThrow(/^trapped$/)
    await node.guard.promise({ index: 3, term: 1, skips: [] }, WHOLE)
    await expect(node.start()).rejects.toThrow('log entry 1 ')
    node.failsAt = []
    await node.getStuck({ version: '2' })
  })

  it('does not take an entry for acknowledged that only a stuck process has begun', async () => {
    const node = new Node()
    await node.store.write(
      JSON.stringify({ skipped: [], suspect: { from: 1, through: 1, replaysThrough: 0 } }),
    )
    await node.failTwice({ replaysThrough: 4 })
    await node.getStuck({ replaysThrough: 4 })
    expect(node.guard.stuck.wasReplay).toBe(false)
  })

  it.each([
    [2, false],
    [4, true],
  ])(
    'knows whether a process that reached %i may have acknowledged the entry',
    async (reached, wasReplay) => {
      const node = new Node()
      await node.failTwice({ replaysThrough: reached })
      await node.getStuck({ replaysThrough: 4 })
      expect(node.guard.stuck.wasReplay).toBe(wasReplay)
    },
  )

  it('promises the lowest of concurrent skips, until it has begun one', async () => {
    const node = new Node()
    await node.failTwice()
    await node.getStuck()
    const { stuck } = node.guard
    for (const part of [5, 3, 4]) await node.guard.promise(stuck, part)
    await node.getStuck()
    expect(node.guard.promisedAfter(stuck)).toBe(3)
    await node.guard.skip([3], async () => {
      await node.guard.promise(stuck, WHOLE)
      expect(node.guard.promisedAfter(stuck)).toBe(3)
    })
  })

  it('does not try a replacement that it has promised to skip too', async () => {
    const node = new Node()
    await node.failTwice()
    await node.guard.promise({ index: 3, term: 1, skips: [WHOLE] }, WHOLE)
    const { applying } = await node.getStuck()
    await node.guard.skip([WHOLE], async () => {})
    await vi.waitFor(() => expect(node.guard.stuck?.skips).toEqual([WHOLE]))
    expect(node.applied).toEqual([1, 2])
    await node.guard.skip([WHOLE, WHOLE], async () => {})
    expect(await applying).toEqual([1, 2, 3, 4])
  })

  it('keeps a promise against a late query, and does not count one of another term', async () => {
    const node = new Node()
    await node.failTwice()
    await node.guard.promise({ index: 9, term: 1, skips: [2] }, 3)
    await node.guard.promise({ index: 9, term: 1, skips: [] }, WHOLE)
    expect([1, 2].map((term) => node.guard.promisedAfter({ index: 9, term, skips: [2] }))).toEqual([
      3,
      undefined,
    ])
  })

  it('says if it cannot record a failure', async () => {
    const node = new Node()
    vi.spyOn(node.store, 'write').mockRejectedValue(new Error('read-only'))
    await expect(node.start()).rejects.toThrow(/^trapped. Could not record that in .*: read-only$/)
  })

  it('does not blame an entry for a full disk', async () => {
    const node = new Node()
    node.failure = new Error('cannot write', {
      cause: Object.assign(new Error('ENOSPC'), { syscall: 'write' }),
    })
    for (let i = 0; i < 3; i++) await expect(node.start()).rejects.toThrow(/^cannot write$/)
  })

  it('does not start with a file that it cannot read', async () => {
    await expect(readNotes({ read: async () => '{"skipped": [' })).rejects.toMatchObject({
      code: 'DATA_DIR_UNREADABLE',
    })
  })
})

describe('a skipped entry', () => {
  function applyTo({ engine }: TestEngine, entry: Entry) {
    const { item } = effectsOf(entry, readCommand(entry.data), NEWEST_LEVEL).sql
    const decoded = 'entry' in item ? new SqlEntryDecoder().decode(item.entry, true) : item
    return resultsOf(engine.apply([{ ...decoded, index: entry.index, wantResults: true }])[0])
  }

  it('is not offered for an entry of a later version', () => {
    expect(describeEntry(sqlEntry(1, { featureLevel: NEWEST_LEVEL + 1 }))).toBeUndefined()
  })

  it('leaves an entry of another term at its index alone', () => {
    expect(withoutSkipped(LOG, [{ index: 3, term: 2, skips: [WHOLE] }])).toEqual(LOG)
  })

  const inserts = (...values: unknown[]) => values.map((value) => stmt(`INSERT INTO t VALUES (${value})`))
  const without = (entry: Entry, ...skips: number[]) =>
    withoutSkipped([entry], [{ index: entry.index, skips }])[0]

  /** The part that the engine blames if compiling a statement with this text throws. */
  function partAt(text: string, db: TestEngine, entry: Entry): number | undefined {
    const { prepareToKeep } = Connection.prototype
    using _ = vi.spyOn(Connection.prototype, 'prepareToKeep').mockImplementation(function (...args) {
      if (args[0].includes(text)) throw new TypeError('a bug')
      return prepareToKeep.apply(this, args)
    })
    try {
      applyTo(db, entry)
    } catch (error) {
      return failedPartOf(error)
    }
  }

  it.each([{ transaction: false }, { transaction: true }, { transaction: true, featureLevel: 5 }])(
    'keeps the other queued requests, with %o',
    (more) => {
      const parts = { counts: [1, 2, 1, 1] }
      const entry = sqlEntry(10, { statements: inserts(1, 2, 666, 'missing', 5), parts, ...more })
      const [failing, db] = [new TestEngine(), new TestEngine()]
      for (const one of [failing, db]) one.execute('CREATE TABLE t (a)')
      expect(partAt('666', failing, entry)).toBe(2)
      expect(describeEntry(entry, 2)).toContain('number 2 of 4 queued writes')
      expect(wasSkipped(applyTo(db, without(entry, 2)))).toBe(true)
      expect(wasSkipped(applyTo(db, { ...entry, index: 11 }))).toBe(true)
      expect(db.rows('SELECT * FROM t')).toEqual([[1], [5]])
    },
  )

  it('gives the other queued requests their full budget, also after a trial run', () => {
    const db = new TestEngine()
    db.execute('CREATE TABLE t (a)')
    const count = '(WITH r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT 20000) SELECT count(*) FROM r)'
    const trial = {
      isTrial: true,
      countsWork: true,
      stepsMax: 40_000,
      parts: { counts: [1, 1], stepsMax: 1e9 },
    }
    applyTo(db, without(sqlEntry(10, { statements: inserts(666, count), ...trial }), 1))
    expect(db.rows('SELECT * FROM t')).toEqual([[20_000]])
  })

  it('blames a queued request for its commit, once the batch is split', () => {
    const db = new TestEngine()
    db.execute('CREATE TABLE t (a)')
    const entry = sqlEntry(10, {
      statements: inserts(1, 2, 3),
      parts: { counts: [1, 1, 1] },
      transaction: true,
    })
    const { control } = Connection.prototype
    let commits = 0
    using _ = vi.spyOn(Connection.prototype, 'control').mockImplementation(function (...args) {
      if (args[0] === 'COMMIT' && ++commits === 2) throw new TypeError('a bug')
      return control.apply(this, args)
    })
    expect(partAt('nothing', db, without(entry, SPLIT))).toBe(2)
    expect(nextSkipOf(without(entry, SPLIT), undefined)).toBeUndefined()
  })

  it('is the same whether its skips are made at once or one by one', () => {
    const entry = sqlEntry(10, { statements: inserts(1, 2, 3), parts: { counts: [1, 1, 1] } })
    expect(without(without(entry, 2), 2, 3)).toEqual(without(entry, 2, 3))
    expect(skipsOf(without(without(entry, 2), 2, WHOLE))).toEqual([2, WHOLE])
    expect([nextSkipOf(entry, 2), nextSkipOf(entry, undefined), nextSkipOf(LOG[0], 1)]).toEqual([
      2,
      SPLIT,
      WHOLE,
    ])
  })

  it('keeps the other offline writes', () => {
    const batch = (numbers: number[], count: number) => ({
      ...{ id: 'a'.repeat(32), owner: 'anna', known: 0 },
      writes: numbers.map((number) => ({
        number,
        after: number - 1,
        timeMs: 1,
        seed: new Uint8Array(16),
        count,
      })),
    })
    const [failing, db] = [new TestEngine(), new TestEngine()]
    for (const one of [failing, db]) {
      one.execute('CREATE TABLE t (a)')
      applyTo(one, sqlEntry(10, { statements: [], device: batch([1], 0) }))
    }
    const entry = sqlEntry(11, { statements: inserts(1, 666, 3), device: batch([2, 3, 4], 1) })
    expect(partAt('666', failing, entry)).toBe(2)
    expect(deviceAnswerOf(applyTo(db, without(entry, 2))[0])).toEqual({ last: 4, problem: undefined })
    expect(db.rows('SELECT * FROM t')).toEqual([[1], [3]])
    expect(JSON.parse(db.value('SELECT refused FROM debros_devices'))).toHaveLength(1)
  })

  it("rejects a sync client's writes, which then do not run under another request id", () => {
    const db = new TestEngine()
    db.execute('CREATE TABLE t (a)')
    const batch = (number: number, count: number) => {
      const writes = [{ number, after: number - 1, timeMs: 1, seed: new Uint8Array(16), count }]
      return { id: 'a'.repeat(32), owner: 'anna', known: 0, writes }
    }
    applyTo(db, sqlEntry(10, { statements: [], device: batch(1, 0) }))
    const [skipped] = withoutSkipped([sqlEntry(11, { device: batch(2, 1) })], [{ index: 11, skips: [WHOLE] }])
    for (const entry of [skipped, sqlEntry(12, { device: batch(2, 1) })])
      expect(deviceAnswerOf(applyTo(db, entry)[0])).toEqual({ last: 2, problem: undefined })
    expect(db.rows('SELECT * FROM t')).toEqual([])
    expect(db.value('SELECT refused FROM debros_devices')).toContain('an operator has skipped it')
  })
})
