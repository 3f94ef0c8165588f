/**
 * Three objects in SQL: a counter whose additions must count exactly once, lists that transactions append to and read,
 * and a set whose rows also contain values that would reveal non-deterministic machines. The counter is repeated on many
 * pages, so that a stale one shows. A branch shares its pages, and grows and shrinks so that space is returned. Some
 * requests begin with a statement that fails under a budget, and must change nothing.
 */
import { NEWEST_LEVEL, type Prng } from '../../../src/base/index.ts'
import type { SqlResult, SqlStatement, SqlValue } from '../../../src/sql/index.ts'
import { type CounterInput, type CounterOutput, checkCounter } from '../../checkers/counter.ts'
import { HistoryRecorder, type OpenOperation } from '../../checkers/history.ts'
import { checkListAppend, type ListAppendInput, type ListAppendOutput } from '../../checkers/list-append.ts'
import type { SetInput, SetOutput } from '../../checkers/models.ts'
import { checkSet } from '../../checkers/set.ts'
import type { WriteBody } from './requests.ts'
import { sqlBody, statement } from './sql-body.ts'
import {
  type ClientOperation,
  judged,
  type ReadOperation,
  unexpected,
  type Workload,
  type WriteOperation,
} from './workload.ts'
import { DEVICE_TABLE } from './workload-devices.ts'

const NAMESPACE = 'default'
const LISTS = ['x', 'y', 'z']
const COUNTER_PAGES = 16
const BRANCH = 'branch'
/** Leaves enough free pages for a sweep. */
const CHURN = ['CREATE TABLE big AS SELECT zeroblob(1100000)', 'DROP TABLE big'].map((sql) => statement(sql))

export class SqlWorkload implements Workload {
  readonly setup = writeBody(
    [
      statement('CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, n INTEGER NOT NULL, padding)'),
      ...Array.from({ length: COUNTER_PAGES }, (_, id) =>
        statement('INSERT OR IGNORE INTO counter VALUES (?, 0, zeroblob(3900))', id),
      ),
      statement('CREATE TABLE IF NOT EXISTS lists (id INTEGER PRIMARY KEY, list TEXT, value INTEGER)'),
      statement(
        'CREATE TABLE IF NOT EXISTS elements (element TEXT PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP, draw INTEGER, padding)',
      ),
      statement(DEVICE_TABLE),
      statement('CREATE TABLE IF NOT EXISTS strict (n INTEGER) STRICT'),
    ],
    'execute',
  )
  readonly #counter: HistoryRecorder<CounterInput, CounterOutput>
  readonly #lists: HistoryRecorder<ListAppendInput, ListAppendOutput>
  readonly #set: HistoryRecorder<SetInput, SetOutput>
  #values = 0

  constructor(now: () => number) {
    this.#counter = new HistoryRecorder({ now })
    this.#lists = new HistoryRecorder({ now })
    this.#set = new HistoryRecorder({ now })
  }

  draw(client: string, prng: Prng): ClientOperation {
    if (prng.chance(0.1)) return changeBranch(prng)
    switch (prng.between(0, 9)) {
      case 0:
      case 7:
      case 8:
        return this.#add(client, prng.between(1, 5))
      case 1:
        return this.#readCounter(client)
      case 2:
      case 3:
        return this.#append(client, prng)
      case 4:
        return this.#readList(client, prng.pick(LISTS))
      case 5:
        return this.#insert(client)
      default:
        return this.#readSet(client)
    }
  }

  drawLast(client: string): readonly ReadOperation[] {
    return [
      this.#readCounter(client),
      this.#readSet(client),
      ...LISTS.map((list) => this.#readList(`${client} ${list}`, list)),
    ]
  }

  judge(): number {
    return (
      judged('counter history', checkCounter(this.#counter.history())) +
      judged('list-append history', checkListAppend(this.#lists.history())) +
      judged('set history', checkSet(this.#set.history()))
    )
  }

  #add(client: string, amount: number): WriteOperation {
    const body = writeBody([statement('UPDATE counter SET n = n + ?', amount)], 'execute')
    return write(this.#counter.invoke(client, { type: 'add', amount }), body, () => null)
  }

  #readCounter(client: string): ReadOperation {
    const open = this.#counter.invoke(client, { type: 'read' })
    return read(open, [statement('SELECT n, count(*) FROM counter GROUP BY n')], ([rows]) =>
      rows?.[0]?.[1] === COUNTER_PAGES ? Number(rows[0][0]) : unexpected(rows),
    )
  }

  /** Appends to one or two lists and reads them, in one transaction. */
  #append(client: string, prng: Prng): WriteOperation {
    const lists = prng.chance(0.5) ? [prng.pick(LISTS)] : LISTS.filter(() => prng.chance(0.6))
    const steps: ListAppendInput = (lists.length > 0 ? lists : LISTS).flatMap((key) => [
      { type: 'append', key, value: ++this.#values },
      { type: 'read', key },
    ])
    const statements = steps.map((step) =>
      step.type === 'append'
        ? statement('INSERT INTO lists (list, value) VALUES (?, ?)', step.key, step.value)
        : listOf(step.key),
    )
    return write(this.#lists.invoke(client, steps), writeBody(statements, 'request'), (results) =>
      steps.map((step, i) => (step.type === 'append' ? null : column(rowsOf(results[i])).map(Number))),
    )
  }

  #readList(client: string, key: string): ReadOperation {
    const open = this.#lists.invoke(client, [{ type: 'read', key }])
    return read(open, [listOf(key)], ([rows = []]) => [column(rows).map(Number)])
  }

  #insert(client: string): WriteOperation {
    const element = `${client}.${++this.#values}`
    const insert = (value: string): SqlStatement =>
      statement('INSERT INTO elements (element, draw, padding) VALUES (?, random(), zeroblob(3000))', value)
    const open = this.#set.invoke(client, { type: 'add', element })
    if (this.#values % 3 === 1) return afterFailure(open, insert(element), this.#values)
    const body =
      this.#values % 3 === 0
        ? sessionBody([insert(`${element} rolled back`), insert(element)])
        : writeBody([insert(element)], 'execute')
    return write(open, body, () => null)
  }

  #readSet(client: string): ReadOperation {
    const open = this.#set.invoke(client, { type: 'read' })
    return read(open, [statement('SELECT element FROM elements')], ([rows = []]) => column(rows).map(String))
  }
}

/** Nobody reads the branch, but in the end its bytes must be the same on all nodes. */
function changeBranch(prng: Prng): WriteOperation {
  const body: WriteBody = prng.chance(0.5)
    ? { kind: 'branch', namespace: BRANCH, branch: { from: NAMESPACE, replace: true } }
    : sqlBody(BRANCH, prng.chance(0.2) ? CHURN : [statement('UPDATE counter SET n = -n WHERE id % 2')])
  return { type: 'write', body, ok: () => {}, fail: () => {}, unknown: () => {} }
}

type Rows = readonly (readonly SqlValue[])[]

function listOf(list: string): SqlStatement {
  return statement('SELECT value FROM lists WHERE list = ? ORDER BY id', list)
}

function writeBody(statements: readonly SqlStatement[], mode: 'execute' | 'request'): WriteBody {
  return { kind: 'sql', sql: { namespace: NAMESPACE, mode, statements, transaction: true } }
}

/** Uses a session: the first write is rolled back, and the second goes through a temporary table. */
function sessionBody([undone, done]: readonly [SqlStatement, SqlStatement]): WriteBody {
  const statements = [
    ...[statement('BEGIN'), undone, statement('ROLLBACK'), statement('SAVEPOINT kept')],
    ...[statement('CREATE TEMP TABLE passed AS SELECT random() AS draw'), done],
    statement('UPDATE elements SET draw = (SELECT draw FROM passed) WHERE element = ?', ...done.positional),
    statement('RELEASE kept'),
  ]
  const sql = {
    namespace: NAMESPACE,
    mode: 'execute',
    statements,
    transaction: false,
    featureLevel: NEWEST_LEVEL,
  } as const
  return { kind: 'sql', sql }
}

/** Counted exactly, estimated, and metered so that the estimate is enough for only some of the sizes. */
const BUDGETS = [{ stepsMax: 800_000 }, { stepsMax: 400_000_000 }, { stepsMax: 80_000, countsWork: true }]

/** SQLite has no statement journal for the statement that fails. Nodes that were restarted apply it on a cold connection. */
function afterFailure(open: OpenOperation<SetOutput>, insert: SqlStatement, variant: number): WriteOperation {
  const failing = statement(`INSERT INTO strict VALUES ${'(1), '.repeat(50 + ((variant * 37) % 200))}('x')`)
  const statements = [failing, statement('SELECT count(*) FROM strict'), insert]
  const budget = BUDGETS[Math.floor(variant / 3) % BUDGETS.length]
  const sql = {
    ...sqlBody(NAMESPACE, statements).sql,
    ...budget,
    mode: 'request',
    transaction: false,
  } as const
  const operation = write(open, { kind: 'sql', sql }, ([count]) =>
    rowsOf(count)[0]?.[0] === 0 ? null : unexpected(count),
  )
  return {
    ...operation,
    ok: (answer, ...rest) => {
      const hasFailed = answer.kind === 'sql' && answer.results[0]?.kind === 'error'
      operation.ok(hasFailed ? { ...answer, results: answer.results.slice(1) } : answer, ...rest)
    },
  }
}

function write<Output>(
  open: OpenOperation<Output>,
  body: WriteBody,
  outputOf: (results: readonly SqlResult[]) => Output,
): WriteOperation {
  return {
    type: 'write',
    body,
    ok: (answer) => {
      if (answer.kind === 'forgotten') {
        open.unknown()
        return
      }
      if (answer.kind !== 'sql' || answer.results.some(({ kind }) => kind === 'error')) unexpected(answer)
      open.ok(outputOf(answer.results))
    },
    fail: () => open.fail(),
    unknown: () => open.unknown(),
  }
}

function read<Output>(
  open: OpenOperation<Output>,
  statements: readonly SqlStatement[],
  outputOf: (results: readonly Rows[]) => Output,
): ReadOperation {
  return {
    type: 'read',
    read: async ({ sql }) => outputOf((await sql.query(NAMESPACE, statements)).map(rowsOf)),
    ok: (value) => open.ok(value as Output), // the result of `read`
    fail: () => open.fail(),
  }
}

function rowsOf(result: SqlResult | undefined): Rows {
  return result?.kind === 'rows' ? result.values : unexpected(result)
}

function column(rows: Rows): SqlValue[] {
  return rows.map(([value]) => value as SqlValue) // every query here has one column
}
