/** Runs the statements of one seed on both of its databases, and compares everything that the caller can observe. */
import { setImmediate as turn } from 'node:timers/promises'
import { NEWEST_LEVEL } from '../../../src/base/index.ts'
import { FeedHistory } from '../../../src/feeds/core/history.ts'
import { AllowedFeed } from '../../../src/feeds/rows/allowed-feed.ts'
import { selectionOf } from '../../../src/feeds/rows/row-filter.ts'
import { RowSource } from '../../../src/feeds/rows/row-source.ts'
import { SchemaCache } from '../../../src/feeds/rows/schema-cache.ts'
import { monotonicMs, SqlEngine, type SqlResult, syncedEvents } from '../../../src/sql/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { resultsOf, stmt, TIME_MS, timeless } from '../../unit/sql/support.ts'
import { Dice } from './dice.ts'
import { COLUMNS, isSame, ME, type Row, type State, textOf, violationOf, without } from './model.ts'
import { Statements } from './statements.ts'
import { CLOSED_TABLES, OPEN_TABLES, worldOf } from './world.ts'

const binary = compileByLevel()

const STATEMENTS = 120
const READS = 150
const CALLER = { id: ME, claims: { name: ME } }
const TABLES = [...OPEN_TABLES, ...CLOSED_TABLES]
/** Time is a documented leak. */
const TOO_LONG = /timeout|interrupt|deadline|instructions|too long/i

export interface Finding {
  readonly seed: number
  readonly problem: string
  readonly sql: string
  /** The statements that lead to it in the first database and in the second. */
  readonly scripts: readonly (readonly string[])[]
}

export interface RunOptions {
  /** The feature level. */
  readonly level?: number
  /** Called with what each statement did, and with the steps of some query plans. */
  readonly count?: (what: string) => void
}

class Side {
  readonly script: string[] = []
  readonly events: unknown[] = []
  /** The rows that the feed has shown. */
  readonly followed: string[] = []
  readonly #engine: SqlEngine
  readonly #level: number
  #index = 0
  #state: State = {}
  #history: FeedHistory<never> | undefined
  #feed: AllowedFeed | undefined
  #reading: Promise<void> | undefined

  constructor(level: number, setup: readonly string[]) {
    this.#level = level
    this.#engine = new SqlEngine({ binary, elapsedMs: () => 0 })
    this.#engine.useFeatureLevel(level)
    for (const sql of setup) {
      const [result] = this.apply(sql)
      if (result?.kind === 'error') throw new Error(`${result.message}: ${sql}`)
    }
  }

  apply(sql: string, caller?: typeof CALLER): SqlResult[] {
    const index = ++this.#index
    const command = {
      ...({ namespace: 'n', mode: 'request', transaction: false, statements: [stmt(sql)] } as const),
      ...{ timeMs: TIME_MS, seed: index, stepsMax: 5_000_000, featureLevel: this.#level, caller },
    }
    this.script.push(caller === undefined ? sql : `/* as ${ME} */ ${sql}`)
    return resultsOf(this.#engine.apply([{ index, command, wantResults: true }])[0]).map(timeless)
  }

  read(sql: string, caller?: typeof CALLER): SqlResult[] {
    // The clock counts how often it is read, so that a stall cannot end a read in only one of two runs.
    const { bigint } = process.hrtime
    let nanoseconds = 0n
    process.hrtime.bigint = () => (nanoseconds += 50_000n)
    try {
      return this.#engine.query('n', [stmt(sql)], { caller, deadlineMs: monotonicMs() + 2_000 }).map(timeless)
    } finally {
      process.hrtime.bigint = bigint
    }
  }

  state(): State {
    const results = this.#engine.query(
      'n',
      TABLES.map((table) => stmt(`SELECT ${COLUMNS} FROM ${table} NOT INDEXED`)),
    )
    const rowOf = (values) => Object.fromEntries(COLUMNS.map((column, i) => [column, values[i]])) as Row
    const known = this.#state
    const rowsOf = (table: string, values) => {
      const isKept =
        values.length === known[table]?.length &&
        values.every((row, at) =>
          COLUMNS.every(
            (column, i) =>
              row[i] === known[table][at][column] || textOf(row[i]) === textOf(known[table][at][column]),
          ),
        )
      return isKept ? known[table] : values.map(rowOf)
    }
    this.#state = Object.fromEntries(TABLES.map((table, i) => [table, rowsOf(table, valuesOf(results[i]))]))
    return this.#state
  }

  async follow(): Promise<void> {
    const engine = this.#engine
    engine.followRows('n', this.#index, TIME_MS)
    const applied = () => this.#index
    const sql = {
      queryAt: async (...args) => engine.queryAt(...args),
      rowHistory: async (...args) => engine.rowHistory(...args),
    }
    const schema = new SchemaCache({ sql, applied }, 'n')
    const source = new RowSource({ sql, applied, onEnded: () => {} }, 'n', syncedEvents)
    const history = new FeedHistory({ source })
    const feed = new AllowedFeed({
      ...{ sql, applied, namespace: 'n', schema, caller: CALLER, log: '0123abcd', named: OPEN_TABLES },
      ...{ wantsState: true, continues: false, check: () => {} },
      selection: selectionOf({ tables: OPEN_TABLES }, () => schema.current),
      changes: async (watch) => history.subscribe({ since: this.#index, ...watch }),
    })
    this.#history = history
    this.#feed = feed
    await feed.start()
    this.#reading = (async () => {
      for await (const event of feed) this.#replay(event)
    })().catch((error) => void this.events.push(error.message))
  }

  #replay(event): void {
    this.events.push(event)
    for (const { table, values } of event.items ?? []) this.followed.push(followedText(table, values))
    for (const { table, before, after } of event.changes ?? []) {
      if (before !== undefined) this.followed.splice(this.followed.indexOf(followedText(table, before)), 1)
      if (after !== undefined) this.followed.push(followedText(table, after))
    }
  }

  wake(): void {
    this.#history?.applyThrough(this.#index)
  }

  async close(): Promise<void> {
    await this.#feed?.close()
    await this.#reading
    this.#engine.dropSessions()
  }
}

function followedText(table: string, row: Row): string {
  return textOf([table, ...COLUMNS.map((column) => row[column])])
}

function valuesOf(result: SqlResult | undefined) {
  if (result?.kind !== 'rows') throw new Error(`no rows: ${textOf(result)}`)
  return result.values
}

/** Returns the first finding. */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<Finding | undefined> {
  const { level = NEWEST_LEVEL, count = () => {} } = options
  const dice = new Dice(seed)
  const world = worldOf(dice, level < 5)
  const statements = new Statements(dice, world)
  const sides = world.setups.map((setup) => new Side(level, setup))
  const explained: string[] = []
  const isFollowed = seed % 4 === 0
  let states = sides.map((side) => side.state())
  const visible = (state: State, table: string) =>
    state[table].filter((row) => world.rules[table].read?.holds(row, state))
  const difference = (what: string, [first, second]: readonly unknown[]) =>
    textOf(first) === textOf(second) ? undefined : `${what} differ:\n${textOf(first)}\n${textOf(second)}`

  async function checkFeeds(): Promise<string | undefined> {
    if (!isFollowed) return undefined
    for (const side of sides) side.wake()
    for (let i = 0; i < 6; i++) await turn()
    const events = sides.map((side) => side.events.splice(0))
    if (events[0].length > 0) count('feed events')
    const expected = OPEN_TABLES.flatMap((table) =>
      visible(states[0], table).map((row) => followedText(table, row)),
    )
    return (
      difference('feed events', events) ??
      difference('the feed and the model', [sides[0].followed.toSorted(), expected.sort()])
    )
  }

  async function check(sql: string, writes: boolean): Promise<string | undefined> {
    // Only log entries have seeded random values.
    const isLogged = writes || /random/i.test(sql) || dice.oneIn(8)
    const results = sides.map((side) => (isLogged ? side.apply(sql, CALLER) : side.read(sql, CALLER)))
    const errors = results.map((all) => all.find((result) => result.kind === 'error')?.message)
    if (errors.some((message) => TOO_LONG.test(message ?? ''))) {
      count('too long')
      return errors.includes(undefined) && writes ? STOP : undefined
    }
    count(
      errors[0] === undefined
        ? writes
          ? 'writes'
          : 'reads'
        : /^the rules of|^no rule/.test(errors[0])
          ? 'denials'
          : 'errors',
    )
    if (!writes && errors[0] === undefined && dice.oneIn(3)) explained.push(sql)
    const leak = difference('results', results)
    // Each switch between the caller and the owner opens a connection. A later state would still show a change.
    if (!writes || errors.every((message) => /syntax error|^no such/.test(message ?? ''))) return leak
    const before = states
    states = sides.map((side) => side.state())
    if (!isSame(before[0], states[0])) count('changes')
    // A mutation can make two statements of one.
    const hasFailed = (i: number) => errors[i] !== undefined && !sql.includes(';')
    const violations = states.map((after, i) =>
      violationOf({ sql, hasFailed: hasFailed(i), before: before[i], after }, world.rules),
    )
    const changes = states.map((after, i) =>
      TABLES.map((table) => [
        without(before[i][table], after[table]),
        without(after[table], before[i][table]),
      ]),
    )
    return violations.find(Boolean) ?? leak ?? difference('changes', changes) ?? (await checkFeeds())
  }

  let sql = ''
  const finding = (problem: string) => ({ seed, problem, sql, scripts: sides.map(({ script }) => script) })
  try {
    if (isFollowed) for (const side of sides) await side.follow()
    for (let i = 0; i < STATEMENTS; i++) {
      let problem: string | undefined
      if (dice.oneIn(30)) {
        sql = 'the owner changes hidden rows'
        for (const [at, side] of sides.entries()) side.apply(world.hiddenChange(at))
        states = sides.map((side) => side.state())
        problem = await checkFeeds()
      } else {
        const next = statements.next()
        sql = next.sql
        problem = await check(sql, next.writes)
      }
      if (problem === STOP) return undefined
      if (problem !== undefined) return finding(problem)
    }
    // Reads are cheap, and the planner has many paths.
    for (let i = 0; i < READS; i++) {
      sql = statements.next({ writes: false }).sql
      const problem = await check(sql, false)
      if (problem !== undefined) return finding(problem)
    }
    for (const table of OPEN_TABLES) {
      sql = `SELECT ${COLUMNS} FROM ${table}`
      const found = valuesOf(sides[0].read(sql, CALLER)[0]).map(textOf)
      const expected = visible(states[0], table).map((row) => textOf(Object.values(row)))
      const problem = difference('SQLite and the model', [found.sort(), expected.sort()])
      if (problem !== undefined) return finding(problem)
    }
    // The owner's plans, because the caller may not ask. They lack the rules, but show what the statements provoke.
    for (const query of explained) {
      const [plan] = sides[0].read(`EXPLAIN QUERY PLAN ${query}`)
      if (plan?.kind === 'rows') for (const step of plan.values) count(`plan: ${step[3]}`)
    }
    return undefined
  } catch (error) {
    return finding(`${(error as Error).stack}`)
  } finally {
    for (const side of sides) await side.close()
  }
}

/** Only one of the databases has finished a write in time, so they can no longer be compared. */
const STOP = 'stop'
