/**
 * The pool of reader threads against a model of the rows. However far a thread falls behind, a read must return one
 * complete state: that of the moment it was made, or a later one, and say which.
 */
import { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { type SqlCommand, SqlEngine, type SqlLoad, type SqlResult } from '../../src/sql/index.ts'
import { ReadEngine, ReaderHost, type ReaderHostInit } from '../../src/sql/threads/reader-host.ts'
import { ReaderPool } from '../../src/sql/threads/reader-pool.ts'
import type { ReadGroup } from '../../src/sql/threads/reader-protocol.ts'
import { runs } from '../runs.ts'
import { binary, restoreInto, snapshotOf, stmt } from '../unit/sql/support.ts'

const ROWS = 40
/** So large that each row has its own page. */
const FILLER = 2_500
const NAMESPACES = ['n', 'm'] as const
type Namespace = (typeof NAMESPACES)[number]

/** A reader thread that only works when the test tells it to. */
class ManualWorker extends EventEmitter {
  readonly #init: ReaderHostInit
  readonly #inbox: ReadGroup[] = []
  #host: ReaderHost | undefined

  constructor(init: ReaderHostInit) {
    super()
    this.#init = init
  }

  postMessage(batch: ReadGroup): void {
    this.#inbox.push(batch)
  }

  /** Starts the thread, or handles its next batch. Returns false if there was nothing to do. */
  work(): boolean {
    if (this.#host === undefined) {
      const engine = new ReadEngine(binary, { timeBudgetMs: 0 })
      this.#host = new ReaderHost(engine, (message) => this.emit('message', message), this.#init)
      return true
    }
    const batch = this.#inbox.shift()
    if (batch !== undefined) this.#host.handle(batch)
    return batch !== undefined
  }

  async terminate(): Promise<number> {
    this.#inbox.length = 0
    return 0
  }
}

/** Both databases at one version: the last number written to each row, and the count of changes. */
type State = Readonly<Record<Namespace, { readonly rows: readonly number[]; readonly changes: number }>>

const EMPTY = { rows: [], changes: 0 }

class World implements AsyncDisposable {
  readonly #writer = new SqlEngine({ binary, isShared: true })
  readonly #workers: ManualWorker[] = []
  readonly #pool = new ReaderPool(
    { logger: silentLogger, spawn: (init) => this.#spawn(init) },
    { readersMax: 3, timeBudgetMs: 0 },
  )
  readonly #history: State[] = [{ n: EMPTY, m: EMPTY }]
  /** The index of the last log entry in each. */
  readonly #indexes = [0]
  #saved:
    | { readonly snapshot: Uint8Array; readonly files: Record<Namespace, Uint8Array>; readonly state: State }
    | undefined
  readonly #reads: Promise<void>[] = []
  #index = 0

  #spawn(init: ReaderHostInit): Worker {
    const worker = new ManualWorker(init)
    this.#workers.push(worker)
    return worker as unknown as Worker // the members that the pool uses
  }

  get #state(): State {
    return this.#history.at(-1) as State // it starts with one
  }

  #publish(state: State): void {
    const publication = this.#writer.publish()
    if (publication !== undefined) this.#pool.publish(publication)
    this.#history.push(state)
    this.#indexes.push(publication?.index ?? (this.#indexes.at(-1) as number)) // it starts with one
  }

  create(namespace: Namespace): void {
    if (this.#state[namespace].rows.length > 0) return
    const fill = `WITH RECURSIVE r (id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM r LIMIT ${ROWS})
      INSERT INTO t SELECT id, 0, zeroblob(${FILLER}) FROM r`
    this.#apply(namespace, 'CREATE TABLE t (id INTEGER PRIMARY KEY, x, filler)', fill)
    const changes = this.#state[namespace].changes + ROWS
    this.#publish({ ...this.#state, [namespace]: { rows: new Array(ROWS).fill(0), changes } })
  }

  /** The first version changes a row that the others leave alone. A reader that skips that version shows it. */
  write(namespace: Namespace, versions: number): void {
    this.create(namespace)
    for (let i = 0; i < versions; i++) {
      const row = ((this.#index * 7) % (ROWS / 2)) + (i === 0 ? ROWS / 2 : 0)
      const x = this.#index
      this.#apply(namespace, `UPDATE t SET x = ${x} WHERE id = ${row}`)
      const { rows, changes } = this.#state[namespace]
      this.#publish({ ...this.#state, [namespace]: { rows: rows.with(row, x), changes: changes + 1 } })
    }
  }

  #apply(namespace: Namespace, ...sql: string[]): void {
    const statements = sql.map((text) => stmt(text))
    this.#command({
      namespace,
      mode: 'execute',
      statements,
      transaction: false,
      timeMs: 0,
      seed: this.#index,
    })
  }

  #command(command: SqlCommand | SqlLoad): void {
    this.#writer.apply([{ index: ++this.#index, command, wantResults: false }], this.#pool.versions)
  }

  save(): void {
    const files = { n: fileOf(this.#writer, 'n'), m: fileOf(this.#writer, 'm') }
    this.#saved = { snapshot: snapshotOf(this.#writer), files, state: this.#state }
  }

  /** Replaces a database with a file. */
  load(namespace: Namespace): void {
    if (this.#saved === undefined) return
    const data = this.#saved.files[namespace]
    const load = {
      mode: 'load',
      step: 'commit',
      content: 'file',
      loadId: 'a load'.padEnd(16),
      offset: 0,
    } as const
    this.#command({ ...load, namespace, data, timeMs: 0, seed: this.#index })
    this.#publish({ ...this.#state, [namespace]: { ...this.#saved.state[namespace], changes: 0 } })
  }

  /** Replaces everything, as a received snapshot does. */
  restore(): void {
    if (this.#saved === undefined) return
    restoreInto(this.#writer, this.#saved.snapshot)
    this.#publish(this.#saved.state)
  }

  read(namespace: Namespace): void {
    const from = this.#history.length - 1
    const sql = ['SELECT x FROM t ORDER BY id', 'SELECT total_changes()', 'PRAGMA integrity_check']
    const statements = sql.map((text) => stmt(text))
    const answer = this.#pool.askAt({ kind: 'query', namespace, statements, options: {} })
    this.#reads.push(
      answer.then(({ index, results: [rows, changes, check] }) => {
        const seen = JSON.stringify({ rows: valuesOf(rows), changes: valuesOf(changes)[0] })
        const states = this.#history.filter((_, i) => i >= from && this.#indexes[i] === index)
        const possible = states.map((state) => JSON.stringify(state[namespace]))
        expect(possible, `the state at index ${index}, which is not older than the read`).toContain(seen)
        expect(valuesOf(check)).toEqual(['ok'])
      }),
    )
  }

  async work(worker: number): Promise<boolean> {
    const hasWorked = this.#workers[worker % Math.max(1, this.#workers.length)]?.work()
    await settled()
    return hasWorked ?? false
  }

  /** Advances the clock until running reads count as long, and another thread is started. */
  async wait(): Promise<void> {
    await settled()
    await vi.advanceTimersByTimeAsync(100)
  }

  /** Lets the threads work until all reads are answered. */
  async answered(): Promise<void> {
    let isDone = false
    const all = Promise.all(this.#reads).finally(() => {
      isDone = true
    })
    all.catch(() => {}) // handled below
    while (!isDone) {
      const worked = this.#workers.filter((worker) => worker.work())
      if (worked.length === 0) await this.wait()
      else await settled()
    }
    await all
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pool.stop()
  }
}

function fileOf(engine: SqlEngine, namespace: Namespace): Uint8Array {
  const snapshot = engine.snapshotDatabase(namespace)
  const chunks: Uint8Array[] = []
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
  snapshot.release()
  return Buffer.concat(chunks)
}

function valuesOf(result: SqlResult | undefined): unknown[] {
  if (result?.kind === 'rows') return result.values.flat()
  return result?.kind === 'error' && /no such table/.test(result.message) ? [] : [result]
}

/** Lets pending promise callbacks run, and what waits for the next turn of the event loop. */
async function settled(): Promise<void> {
  for (let i = 0; i < 5; i++) await Promise.resolve()
  await vi.advanceTimersByTimeAsync(0)
}

const namespace = fc.constantFrom(...NAMESPACES)
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.tuple(fc.constant('write' as const), namespace, fc.integer({ min: 1, max: 9 })),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(fc.constant('write' as const), namespace, fc.integer({ min: 250, max: 300 })),
  },
  { weight: 6, arbitrary: fc.tuple(fc.constant('read' as const), namespace, fc.constant(0)) },
  { weight: 6, arbitrary: fc.tuple(fc.constant('work' as const), namespace, fc.nat(2)) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('wait' as const), namespace, fc.constant(0)) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('save' as const), namespace, fc.constant(0)) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('restore' as const), namespace, fc.constant(0)) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('load' as const), namespace, fc.constant(0)) },
)

describe('sql reader pool', () => {
  beforeEach(() => {
    vi.useFakeTimers()
  })
  afterEach(() => {
    vi.useRealTimers()
  })

  it.each([1, 255, 256, 257, 600])(
    'a thread that missed %i versions reads the newest one',
    async (versions) => {
      await using world = new World()
      world.write('n', 1)
      world.read('n')
      await world.answered()
      world.write('n', versions)
      world.read('n')
      await world.answered()
    },
  )

  it('a busy thread can still read its versions after many more are written', async () => {
    await using world = new World()
    world.write('n', 1)
    world.read('n')
    await world.answered()
    for (const versions of [20, 300]) {
      world.read('n')
      await settled()
      world.write('n', versions)
    }
    await world.answered()
  })

  it('an idle thread releases a database that was replaced', async () => {
    await using world = new World()
    world.write('n', 1)
    world.save()
    world.read('n')
    await world.answered()
    world.write('n', 1)
    expect(await world.work(0)).toBe(false)
    world.load('n')
    expect(await world.work(0)).toBe(true)
    expect(await world.work(0)).toBe(false)
    world.read('n')
    await world.answered()
  })

  it('reads return one complete state', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
        await using world = new World()
        for (const [kind, namespace, n] of steps) {
          if (kind === 'write') world.write(namespace, n)
          else if (kind === 'read') world.read(namespace)
          else if (kind === 'work') await world.work(n)
          else if (kind === 'load') world.load(namespace)
          else await world[kind]()
        }
        await world.answered()
      }),
      { numRuns: runs(20) },
    )
  })
})
