/**
 * Runs point reads in the calling thread: the node's main thread, or an I/O worker. A round trip to a reader thread takes
 * several times as long as finding a row by its key. With many concurrent reads that does not matter: they share the
 * messages, and the other thread's time is free.
 *
 * The node's main thread must never be blocked. So a SQL text only qualifies after
 * - reader threads have run it quickly several times in a row,
 * - EXPLAIN has shown, in a reader thread, that it finds at most one row by a unique key, and
 * - the schema is small, because SQLite has to parse it first.
 * A read that needs many pages after all (for a large value) is abandoned, and runs in a reader thread.
 */
import { hasSettings } from '../batches/plan.ts'
import { PublishedState } from '../engine/publication.ts'
import { PageFile, type SharedPageFile } from '../pages/page-disk.ts'
import type { ReadCost } from '../portable/index.ts'
import type { SqliteCode } from '../shipped-sqlite.ts'
import { compileSqlite } from '../sqlite/sqlite-binary.ts'
import { Recent } from '../text/recent.ts'
import { analyzeSql } from '../text/sql-filter.ts'
import type { SqlQueryOptions, SqlResult, SqlStatement } from '../types.ts'
import type { PointReadEngine } from './point-read-engine.ts'
import type { VersionUpdate } from './version-feed.ts'

/** The number of remembered texts. */
const TEXTS = 128
const TEXT_LENGTH_MAX = 1_000
/** A text qualifies after this many consecutive runs that took at most this long. */
const FAST_RUNS_MIN = 16
const FAST_SECONDS = 0.000_5
/** Length of all statements of the schema. */
const SCHEMA_LENGTH_MAX = 32 * 1024
const PER_TURN_MAX = 2
const CROWDED_MS = 100
/** Each has an instance of SQLite in this thread. */
const DATABASES_MAX = 4
/** An engine without reads for this long is dropped. */
const IDLE_MS = 30_000

const SCHEMA_LENGTH = 'SELECT total(length(sql)) FROM sqlite_schema'

export interface PointReadsComponents {
  readonly state: PublishedState
  /** @default {@link loadEngine} */
  readonly load?: () => Promise<PointReadEngine>
  /** Passes a read to a reader thread. */
  readonly ask: (namespace: string, statements: readonly SqlStatement[]) => Promise<readonly SqlResult[]>
}

export interface PointRead {
  readonly namespace: string
  readonly statements: readonly SqlStatement[]
  readonly options: Omit<SqlQueryOptions, 'signal'>
}

interface Text {
  /** Consecutive fast runs. */
  fastRuns: number
  /** The open database for which it has qualified. */
  database: number | undefined
  /** The text is being examined, or has turned out to be unsuitable. */
  isExcluded: boolean
}

export class PointReads {
  readonly #components: PointReadsComponents
  readonly #perTurnMax: number
  readonly #texts = new Recent<Text>(TEXTS)
  #engine: PointReadEngine | undefined
  #thisTurn = 0
  #crowdedUntilMs = 0
  #lastUsedMs = 0
  #idle: NodeJS.Timeout | undefined
  #isStopped = false

  /** With more than `perTurnMax` reads in one turn of the event loop, all go to the reader threads for a while. */
  constructor(components: PointReadsComponents, perTurnMax = PER_TURN_MAX) {
    this.#components = components
    this.#perTurnMax = perTurnMax
  }

  /** Undefined if a reader thread has to run it. */
  answer(read: PointRead): readonly SqlResult[] | undefined {
    const nowMs = performance.now()
    if (this.#isCrowded(nowMs) || this.#engine === undefined) return undefined
    const { namespace, statements } = read
    const text = this.#textOf(read)
    const view = this.#components.state.file(namespace)
    if (text?.database === undefined || view === undefined) return undefined
    if (this.#engine.idOf(namespace, view) !== text.database) return undefined
    this.#lastUsedMs = nowMs
    const result = this.#engine.read(namespace, statements[0] as SqlStatement, read.options.batch) // there is one
    if (result !== undefined) return [result]
    if (this.#engine.idOf(namespace, view) === undefined) text.isExcluded = true
    return undefined
  }

  /** Whether the text has qualified, as far as is known without looking at the database. */
  knows(read: PointRead): boolean {
    const text = this.#engine && this.#textOf(read)
    return text?.database !== undefined && !text.isExcluded
  }

  /** Call this when a reader thread has responded. `took` is undefined if the response is not a query's only result. */
  answered(read: PointRead, took: ReadCost | undefined): void {
    if (performance.now() < this.#crowdedUntilMs) return
    const text = this.#textOf(read)
    if (text === undefined || text.isExcluded) return
    const isFast = took !== undefined && took.seconds <= FAST_SECONDS && took.rows <= 1
    text.fastRuns = isFast ? text.fastRuns + 1 : 0
    if (text.fastRuns < FAST_RUNS_MIN) return
    text.isExcluded = true
    text.fastRuns = 0
    this.#examine(read, text).catch(() => {}) // such a text stays with the reader threads
  }

  /** Call this when files were replaced, so that their memory can be freed. */
  replaced(): void {
    this.#engine?.closeReplaced((namespace) => this.#components.state.file(namespace))
  }

  stop(): void {
    this.#isStopped = true
    this.#drop()
  }

  async #examine({ namespace, statements }: PointRead, text: Text): Promise<void> {
    const [statement] = statements as readonly [SqlStatement]
    const view = this.#components.state.file(namespace)
    const schema = view?.schema
    // EXPLAIN covers only the first statement, and a batch may have skipped the text instead of running it.
    if (analyzeSql(statement.sql).segments.length !== 1) return
    const [program, length] = await this.#components.ask(namespace, [
      { ...statement, sql: `EXPLAIN ${statement.sql}` },
      { sql: SCHEMA_LENGTH, positional: [], named: {} },
    ])
    if (!isPointRead(program)) return
    if (length?.kind !== 'rows' || Number(length.values[0]?.[0]) > SCHEMA_LENGTH_MAX) return
    this.#engine ??= await (this.#components.load ?? loadEngine)()
    if (this.#isStopped) this.#drop()
    text.isExcluded = false
    // If the schema has changed meanwhile, the text has to qualify again.
    const isSame = this.#components.state.file(namespace) === view && view?.schema === schema
    if (isSame) text.database = this.#databaseOf(namespace)
  }

  /** Opens it if necessary. */
  #databaseOf(namespace: string): number | undefined {
    const view = this.#components.state.file(namespace)
    const engine = this.#engine
    if (view === undefined || engine === undefined) return undefined
    this.#lastUsedMs = performance.now()
    this.#idle ??= setInterval(() => this.#dropIfIdle(), IDLE_MS).unref()
    if (engine.idOf(namespace, view) === undefined) {
      engine.close(namespace)
      if (engine.databases >= DATABASES_MAX) return undefined
      engine.open(namespace, view)
    }
    return engine.idOf(namespace, view)
  }

  #textOf({ namespace, statements, options }: PointRead): Text | undefined {
    const [statement] = statements
    if (statement === undefined || statements.length > 1 || options.qualifyColumns === true) return undefined
    if (options.caller !== undefined || hasSettings(options)) return undefined // these need their own connection
    if (statement.sql.length > TEXT_LENGTH_MAX) return undefined
    const key = `${namespace}\0${statement.sql}`
    let text = this.#texts.get(key)
    if (text === undefined) {
      text = { fastRuns: 0, database: undefined, isExcluded: false }
      this.#texts.set(key, text)
    }
    return text
  }

  #isCrowded(nowMs: number): boolean {
    if (this.#thisTurn++ === 0) setImmediate(() => (this.#thisTurn = 0))
    if (this.#thisTurn > this.#perTurnMax) this.#crowdedUntilMs = nowMs + CROWDED_MS
    return nowMs < this.#crowdedUntilMs
  }

  #dropIfIdle(): void {
    if (performance.now() - this.#lastUsedMs >= IDLE_MS) this.#drop()
  }

  #drop(): void {
    clearInterval(this.#idle)
    this.#idle = undefined
    this.#engine = undefined
  }
}

/** Takes some milliseconds, and most processes never need it. */
async function loadEngine(): Promise<PointReadEngine> {
  const { PointReadEngine } = await import('./point-read-engine.ts')
  const binary = compileSqlite()
  await new Promise(setImmediate)
  return new PointReadEngine(binary)
}

/**
 * The opcodes that a point read may consist of. None of them loops, sorts or calls a function. `Goto` and `Init` only occur
 * once each.
 */
const HARMLESS = new Set(
  `Init Transaction Goto Halt Noop Explain OpenRead Close Variable Integer Int64 Real String8 Null Copy SCopy
   Add Subtract Affinity RealAffinity MustBeInt IsNull NotNull Eq Ne Lt Le Gt Ge
   SeekRowid NotExists SeekGE IdxGT DeferredSeek IdxRowid Rowid Column DecrJumpZero ResultRow`.split(/\s+/),
)
const INSTRUCTIONS_MAX = 100

/** Whether a program, as EXPLAIN lists it, finds at most one row, by a unique key. */
export function isPointRead(program: SqlResult | undefined): boolean {
  if (program?.kind !== 'rows' || program.values.length > INSTRUCTIONS_MAX) return false
  const opcodes = program.values.map(([, opcode]) => String(opcode))
  const jumps = opcodes.filter((opcode) => opcode === 'Goto').length
  return jumps === 1 && opcodes.includes('OpenRead') && opcodes.every((opcode) => HARMLESS.has(opcode))
}

/** Start-up data of an I/O worker, from the main thread. */
export interface WorkerPointReadsInit {
  readonly sqlite: SqliteCode
  /** See {@link VersionUpdate.place}. */
  readonly finished: SharedArrayBuffer
  readonly pageFile: SharedPageFile | undefined
}

/** Point reads in an I/O worker, on versions that it gets from the main thread. Call `answer` in the same turn as `move`. */
export class WorkerPointReads extends PointReads {
  readonly #state: PublishedState
  readonly #finished: Int32Array

  /** `ask` reads in the main thread. Call {@link move} with a newer version just before it resolves. */
  constructor(
    { ask }: Pick<PointReadsComponents, 'ask'>,
    { sqlite, finished, pageFile }: WorkerPointReadsInit,
  ) {
    const state = new PublishedState(pageFile && new PageFile(pageFile))
    // The main thread's bundle contains this class too, but never needs the engine.
    const module = import('./point-read-engine.ts')
    let engine: PointReadEngine | undefined
    // Must not really wait, because the version is only readable until the next turn of the event loop.
    const load = async (): Promise<PointReadEngine> => {
      const { PointReadEngine } = await module // resolved long ago
      engine ??= new PointReadEngine(compileSqlite(sqlite))
      return engine
    }
    super({ state, load, ask }, Number.POSITIVE_INFINITY)
    this.#state = state
    this.#finished = new Int32Array(finished)
  }

  /** Moves to the next version. It can be read until the next turn of the event loop. */
  move({ place, publications }: VersionUpdate): void {
    let freesMemory = false
    for (const publication of publications) freesMemory = this.#state.apply(publication) || freesMemory
    if (freesMemory) this.replaced()
    setImmediate(() => Atomics.store(this.#finished, 0, place))
  }
}
