/** Rehearses a delete with the caller's own rights, to find what foreign keys and triggers change along with it. */
import type { Cell, SqlAnswer, TransactionAnswer } from '../server/console/index.ts'
import { assertCount, BEGIN_REHEARSAL, namesIn, OTHER_EFFECTS } from '../sql/portable/index.ts'
import type { Connection } from './connection.ts'
import { EFFECTS, type Effect, recordingOf } from './effect-sql.ts'
import { countText } from './parts.tsx'
import { deleteAllOf, type ShownRow } from './row-sql.ts'
import { withStrictNames } from './statements.ts'
import { plain, readSchema, type Statement, type Table } from './table-sql.ts'

export interface DeletePlan {
  /** A sentence for each effect. */
  readonly effects: readonly string[]
  /** A transaction that has exactly these effects, or changes nothing. Absent if the delete would fail. */
  readonly statements?: readonly Statement[]
  readonly error?: string
}

const VERSION = '(SELECT * FROM pragma_schema_version)'
/** The triggers, and the virtual tables, which have no pages. */
const OBJECTS = `SELECT type, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' OR (type = 'table' AND rootpage = 0)`

export async function planDelete(
  connection: Connection,
  table: Table,
  rows: readonly ShownRow[],
): Promise<DeletePlan> {
  const { version, isAlone, stored, virtual, mayReplace } = await reachOf(connection, table)
  const sameSchema = assertSame(VERSION, version)
  const deleting = deleteAllOf(table, rows)
  if (isAlone) return { effects: [], statements: [sameSchema, ...deleting] }

  const { before, after } = recordingOf(stored)
  const recorded = [...before.map(plain), ...deleting, ...after.map(plain)]
  const { json, error } = await rehearse(connection, recorded)
  // A foreign key fails before the rows that it protects can be counted, unless it is deferred.
  const deferred =
    error && (await rehearse(connection, [plain('PRAGMA defer_foreign_keys = ON'), ...recorded]))
  const all: readonly Effect[] = JSON.parse(deferred ? deferred.json : json)
  const blockers = all.filter(([, kind]) => kind === 'blocker')
  if (error || blockers.length > 0)
    return {
      effects: blockers.map(sentenceOf),
      error: error ?? 'FOREIGN KEY constraint failed',
    }

  const counted = all.flatMap(([name, kind, column, total]) => {
    const count = name === table.name && kind === 'delete' ? total - rows.length : total
    return count > 0 ? sentenceOf([name, kind, column, count]) : []
  })
  const uncounted = virtual.map(
    ({ name }) => `A trigger may change the virtual table ${name}, where changes cannot be counted.`,
  )
  if (mayReplace && all.some(([, kind]) => kind === 'insert' || kind === 'update' || kind === 'null'))
    uncounted.push('These changes may replace other rows, which cannot be counted.')
  return {
    effects: [...counted, ...uncounted],
    statements: [sameSchema, ...recorded, assertSame(`(${EFFECTS})`, json)],
  }
}

interface Reach {
  readonly version: Cell
  /** Whether no foreign key or trigger reacts to the delete. */
  readonly isAlone: boolean
  readonly stored: readonly Table[]
  readonly virtual: readonly Table[]
  /** REPLACE fires no trigger for the row that it removes. */
  readonly mayReplace: boolean
}

/** Finds the tables worth watching: the children of each, and all that its triggers name. */
async function reachOf(connection: Connection, start: Table): Promise<Reach> {
  const statements = [`SELECT ${VERSION}`, OBJECTS].map(plain)
  const { results } = await connection.call<SqlAnswer>('sql', { statements })
  const [versions, objects = []] = results.map((result) => {
    if (result.kind === 'error') throw new Error(result.message)
    return result.kind === 'rows' ? result.rows : []
  })
  const tables = await readSchema(connection)
  const sqlOf = (wanted: string, { name }: Table): string =>
    objects
      .flatMap(([type, on, sql]) =>
        type === wanted && String(on).toLowerCase() === name.toLowerCase() ? sql : [],
      )
      .join('\n')
  const reached = new Set(tables.filter(({ name }) => name === start.name))
  let [isAlone, mayReplace] = [true, false]
  for (const one of reached) {
    const named = namesIn(sqlOf('trigger', one))
    const next = tables.filter(
      ({ name, references }) =>
        named.has(name.toLowerCase()) || references.some(({ table }) => table === one.name),
    )
    for (const table of next) reached.add(table)
    isAlone &&= next.length === 0
    mayReplace ||= named.has('replace') || one.mayReplace === true
  }
  const { stored = [], virtual = [] } = Object.groupBy(reached, (one) =>
    one.isView ? 'view' : sqlOf('table', one) ? 'virtual' : 'stored',
  )
  return { version: versions?.[0]?.[0] ?? null, isAlone, stored, virtual, mayReplace }
}

/** A rehearsal cannot commit, and delays no other write. */
async function rehearse(
  connection: Connection,
  steps: readonly Statement[],
): Promise<{ json: string; error?: string }> {
  const statements = [plain(BEGIN_REHEARSAL), ...steps, plain(EFFECTS)].map((one) => ({
    ...one,
    sql: withStrictNames(one.sql),
  }))
  const { results, transaction } = await connection.call<TransactionAnswer>(
    'transaction',
    { statements },
    { slow: true },
  )
  // A failure can be ignored, because the transaction then times out.
  if (transaction) connection.call('transaction', { transaction, ends: true }).catch(() => {})
  const last = results.at(-1)
  if (last?.kind === 'rows') return { json: String(last.rows[0]?.[0]) }
  return { json: '[]', error: last?.kind === 'error' ? last.message : 'the rehearsal ended early' }
}

function assertSame(expression: string, value: Cell): Statement {
  return { sql: `${assertCount(1, OTHER_EFFECTS)} WHERE ${expression} = ?`, args: [value] }
}

function sentenceOf([table, kind, column, count]: Effect): string {
  const rows = countText(count, 'row')
  return {
    delete: `This also deletes ${rows} from ${table}.`,
    insert: `This inserts ${rows} in ${table}.`,
    null: `This sets ${table}.${column} to NULL in ${rows}.`,
    update: `This changes ${table}.${column} in ${rows}.`,
    orphan: `${rows} will lose ${count === 1 ? 'its' : 'their'} parent in ${table} (${column}), because foreign keys are off.`,
    blocker: `The delete is blocked by ${rows} in ${table} (${column}).`,
  }[kind]
}
