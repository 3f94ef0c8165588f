/**
 * SQLite accepts a 'string' wherever its grammar needs a name. The authorizer alone cannot keep such a name from a
 * PRAGMA table: it is not asked about a table that only a USING clause reads, nor about the body of a new view. And a
 * client's table that took the name could be neither read nor dumped.
 */
import { SqlTokens } from '../portable/index.ts'

/** The tokens after which a table is read, written, created or renamed. */
const BEFORE_TABLE = new Set(['join', 'in', 'into', 'update', 'table', 'view', 'exists', 'to', '.'])
/** As in `UPDATE OR IGNORE table`. */
const CONFLICT_CLAUSES = new Set(['abort', 'fail', 'ignore', 'replace', 'rollback'])
/** The keywords that end a FROM clause and can begin a list of values. All are reserved, so none can be an alias. */
const AFTER_FROM = new Set(['select', 'values', 'where', 'group', 'order', 'limit', 'set', 'returning'])

/** Returns the positions of the strings that stand where SQLite may expect the name of a table. */
export function tableStrings(sql: string): ReadonlySet<number> {
  const found = new Set<number>()
  /** For each open parenthesis, whether it is part of a FROM clause. */
  const outer: boolean[] = []
  let isInFrom = false
  let expectsTable = false
  let previous = ''
  for (const tokens = new SqlTokens(sql); tokens.next(); ) {
    const text = tokens.kind === 'word' || tokens.kind === 'symbol' ? tokens.name() : ''
    if (tokens.kind === 'string' && expectsTable) found.add(tokens.start)
    const beginsFrom = text === 'from' && previous !== 'distinct'
    if (text === '(') {
      outer.push(isInFrom)
      isInFrom &&= expectsTable && previous !== 'in' // `FROM (a, b)` joins, but `IN (a, b)` lists values
    } else if (text === ')') isInFrom = outer.pop() ?? false
    else if (beginsFrom) isInFrom = true
    else if (text === ';' || AFTER_FROM.has(text)) isInFrom = false
    const isAfterOr = previous === 'or' && CONFLICT_CLAUSES.has(text)
    expectsTable =
      beginsFrom || isAfterOr || BEFORE_TABLE.has(text) || (isInFrom && (text === ',' || text === '('))
    previous = text
  }
  return found
}
