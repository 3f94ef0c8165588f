/** Reports what row-level security lets a caller see and do. Read-only. */
import type { Claims } from '../api/access/index.ts'
import type { DatabaseService, ReadOptions } from '../api/index.ts'
import { sqlFailed } from '../base/index.ts'
import type { SqlResult } from '../sql/index.ts'
import {
  foldCase,
  PROBE_COMMENT,
  quoteIdentifier,
  type RowCaller,
  stringExpression,
  tryRules,
  usedRowids,
  VISITOR,
} from '../sql/portable/index.ts'
import { parseWallet } from './wallets/wallet.ts'

/** A restricted caller's access to the rows of a table. */
export interface TableAccess {
  readonly table: string
  /** How many of the table's `rows` the caller can see. */
  readonly sees: number
  readonly rows: number
  readonly may: readonly string[]
  /** The errors found in the table's rules. */
  readonly problems: readonly string[]
  /** Rules that scan a table, with the missing indexes. Absent if there are none. */
  readonly scans?: readonly string[]
  /** Set if the table has no INTEGER PRIMARY KEY, but this view, trigger, rule or index relies on its rowid. */
  readonly rowidUsedBy?: string | undefined
  /** The rules as they were written, by action. */
  readonly rules: Readonly<Record<string, string>>
}

const TABLES = `SELECT name FROM pragma_table_list
  WHERE schema = 'main' AND type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name NOT LIKE 'debros\\_%' ESCAPE '\\'`
const ETHEREUM = /^0x[\da-f]{40}$/i

/** Tables per request, kept low so that other requests are not held up. */
const AT_ONCE = 20

/** Lists all tables, and the views that have rules. Other views show what the rules of their tables allow. */
export async function checkRules(
  database: Pick<DatabaseService, 'query'>,
  caller: RowCaller,
  options: ReadOptions = {},
): Promise<readonly TableAccess[]> {
  const query = async (statements: readonly string[], as?: RowCaller): Promise<readonly SqlResult[]> =>
    (
      await database.query(
        statements.map((sql) => PROBE_COMMENT + sql),
        { ...options, ...(as && { caller: as }) },
      )
    ).results
  const restricted = asLoggedIn(caller)
  const tables = rowsOf((await query([TABLES]))[0]).map(([name]) => String(name))
  const ruled = new Map((await tryRules(query, restricted)).map((one) => [one.table, one]))
  const names = [...new Set([...tables, ...ruled.keys()])].sort()
  const rowids = await usedRowids(query)
  const checked: TableAccess[] = []
  for (let from = 0; from < names.length; from += AT_ONCE) {
    const some = names.slice(from, from + AT_ONCE)
    const counts = some.map((table) => `SELECT count(*) FROM ${quoteIdentifier(table)}`)
    const all = await query(counts)
    const seen = some.some((table) => ruled.has(table)) ? await query(counts, restricted) : []
    for (const [i, table] of some.entries()) {
      const { may = [], problems = [], rules = {} } = ruled.get(table) ?? {}
      // A rule that compiles can still fail when it is evaluated on a row.
      const failed = may.includes('read') ? seen[i] : undefined
      const found = failed?.kind === 'error' ? [...problems, failed.message] : problems
      const rows = tables.includes(table) ? Number(rowsOf(all[i])[0]?.[0]) : countOf(all[i])
      const scans = await scansOf(query, table, rules)
      checked.push({
        table,
        rows,
        sees: countOf(seen[i]),
        may,
        problems: found,
        rules,
        ...(scans.length > 0 && { scans }),
        ...(rowids.has(foldCase(table)) && { rowidUsedBy: rowids.get(foldCase(table)) }),
      })
    }
  }
  return checked
}

/**
 * Finds the rules that cause table scans, using SQLite's planner (sqlite/row-security/rule-scans.c). Older nodes report
 * none.
 */
async function scansOf(
  query: (statements: readonly string[]) => Promise<readonly SqlResult[]>,
  table: string,
  rules: TableAccess['rules'],
): Promise<string[]> {
  const entries = Object.entries(rules)
  if (entries.length === 0) return []
  const results = await query(
    entries.map((rule) => `SELECT debros_rule_scans(${[table, ...rule].map(stringExpression).join()})`),
  )
  return entries.flatMap(([action], i) => {
    const scans: string[][] = JSON.parse(String(valuesOf(results[i])[0]?.[0] ?? '[]'))
    return [...Map.groupBy(scans, ([scanned = '']) => scanned)].map(([scanned, all]) => {
      const indexes = [...new Set(all.flatMap((scan) => scan.slice(1)))].map(
        (column) =>
          `CREATE INDEX ${quoteIdentifier(`${scanned}_by_${column}`)} ON ${quoteIdentifier(scanned)} (${quoteIdentifier(column)});`,
      )
      const advice =
        indexes.length > 0
          ? `Missing: ${indexes.join(' ')}`
          : 'Compare an indexed column with = or IN, to a value of the same type and collation.'
      return `the rule for ${action} on ${table} scans all rows of ${scanned}. ${advice}`
    })
  })
}

function countOf(result: SqlResult | undefined): number {
  return Number(valuesOf(result)[0]?.[0] ?? 0)
}

/** Parses `name=value`. Numbers, true and false keep their type, unless they are in quotes. */
export function readClaim(text: string): Claims {
  const [name = '', ...rest] = text.split('=')
  const value = rest.join('=')
  // Phones type curly quotes.
  if (/^(?:".*"|'.*'|“.*”)$/s.test(value)) return { [name]: value.slice(1, -1) }
  const isPlain = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?|true|false)$/.test(value)
  return { [name]: isPlain ? JSON.parse(value) : value }
}

/** Normalizes a caller as a login would: a wallet address gets its canonical form, and a visitor has no id. */
export function asLoggedIn(caller: RowCaller): RowCaller {
  if (caller.id === VISITOR) return { id: undefined }
  return caller.id !== undefined && ETHEREUM.test(caller.id)
    ? { ...caller, id: parseWallet(caller.id).address }
    : caller
}

function rowsOf(result: SqlResult | undefined) {
  if (result?.kind === 'error') throw sqlFailed(result)
  return valuesOf(result)
}

function valuesOf(result: SqlResult | undefined) {
  return result?.kind === 'rows' ? result.values : []
}
