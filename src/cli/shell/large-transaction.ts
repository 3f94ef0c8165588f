/** Decides which of the shell's transactions go to `/db/load`. */
import { headOf, tokenName } from '../../sql/portable/index.ts'
import { loadStatements, TransactionSize } from '../sql/load-statements.ts'
import { settingOf } from '../sql/pragmas.ts'
import type { PlacedStatement } from '../sql/requests.ts'
import type { ShellSession } from './session.ts'

const LOADABLE = new Set(['ALTER', 'ANALYZE', 'CREATE', 'DELETE', 'DROP', 'INSERT', 'REPLACE', 'UPDATE'])

/**
 * Sends a large transaction to `/db/load`. Returns undefined if that endpoint cannot run it, or the user lacks
 * permission.
 */
export async function loadLargeTransaction(
  session: ShellSession,
  statements: readonly PlacedStatement[],
): ReturnType<typeof loadStatements> {
  const { connection, isDebrosServer } = session
  const settings = connection.statements
  if (
    !isDebrosServer ||
    !(isLarge(statements) || statements.some(opensSchema) || statements.some(addsSample)) ||
    settings.some((sql) => settingOf(sql) !== 'foreign_keys')
  )
    return undefined
  if (!statements.every((statement) => isLoadable(statement.sql) || opensSchema(statement))) return undefined
  return await loadStatements(session.sqlCall, () => statements)
}

function isLarge(statements: readonly PlacedStatement[]): boolean {
  const size = new TransactionSize()
  for (const statement of statements) size.add(statement)
  return size.isLarge
}

/** Detects `PRAGMA writable_schema`, which sqlite3 uses to dump virtual tables such as full-text indexes. */
function opensSchema({ sql }: PlacedStatement): boolean {
  const [verb, name] = headOf(sql, 2)
  return verb === 'PRAGMA' && tokenName(name) === 'writable_schema'
}

/** Detects a dump's rows of `sqlite_stat4`. Nodes have no such table, and an import leaves them out. */
function addsSample({ sql }: PlacedStatement): boolean {
  const [verb, , table] = headOf(sql, 3)
  return verb === 'INSERT' && /^sqlite_stat[234]$/.test(tokenName(table))
}

function isLoadable(sql: string): boolean {
  const [verb = '', kind = ''] = headOf(sql, 2)
  return LOADABLE.has(verb) && !['TEMP', 'TEMPORARY'].includes(kind) && !/\bRETURNING\b/i.test(sql)
}
