/** The forms in which callers write statements. Callers may not use TypeScript, so their statements are checked. */
import { DebrosError } from '../base/index.ts'
import type { SqlParameter, SqlStatement } from '../sql/index.ts'
import { asTyped, isTyped } from '../sql/portable/index.ts'
import type { StatementInput, StatementParameters } from './database.ts'
import { hasParameter, IDENTITIES } from './known-options.ts'
import { type SqlTemplate, templateOf } from './sql-template.ts'

/**
 * Marks the fragments created by the `sql` tag. Only marked values are spliced in as SQL text. JSON has no symbols, so
 * a request body cannot pose as a fragment.
 */
const FRAGMENT = Symbol.for('debros.sql')

type Fragment = SqlStatement & { readonly [FRAGMENT]: Omit<SqlTemplate, 'before'> }
type TagValue = SqlParameter | SqlStatement | readonly TagValue[]

/**
 * A statement whose values are bound as parameters instead of being inserted into the text: `` sql`SELECT * FROM users
 * WHERE id = ${id}` ``. An array after IN or VALUES becomes a list, and another `sql` fragment is inserted with its values.
 */
export function sql(text: TemplateStringsArray, ...values: readonly TagValue[]): SqlStatement {
  // JavaScript passes undefined for a template segment with an invalid escape sequence. Reject the template, because
  // skipping that segment could drop a WHERE clause.
  if (!Array.isArray(text) || text.includes(undefined))
    throw invalid('write sql`…` without parentheses, and double its backslashes')
  return fragmentOf(text, values, templateOf(text))
}

/** Joins values or fragments, by default with commas: `` sql.join(conditions, sql` AND `) ``. */
sql.join = (values: readonly TagValue[], separator: SqlStatement = sql`, `): SqlStatement => {
  if (!Array.isArray(values) || !isFragment(separator))
    throw invalid('sql.join takes an array, and a separator such as sql` AND `')
  const parts = values.flatMap((value, i): TagValue[] => (i === 0 ? [value] : [separator, value]))
  return fragmentOf([], parts)
}

/** Quotes a table or column name. Uses backticks, because SQLite reads an unknown name in double quotes as a string. */
sql.identifier = (name: string): SqlStatement => fragmentOf([`\`${name.replaceAll('`', '``')}\``], [])

function fragmentOf(
  texts: readonly string[],
  values: readonly TagValue[],
  template?: SqlTemplate,
): SqlStatement {
  let placeholders = template?.placeholders
  const positional: SqlParameter[] = []
  const listOf = (items: readonly TagValue[], rowLengthMin = Infinity): string =>
    Array.from(items, (item) =>
      Array.isArray(item) && item.length >= rowLengthMin ? `(${listOf(item)})` : textOf(item),
    ).join(', ')
  const textOf = (value: TagValue, before?: string | null): string => {
    // A hand-written `?2` refers to the second interpolated value only if each value binds exactly one parameter. An
    // array, a fragment or a commented-out value can bind more or fewer, which shifts the numbering.
    if (placeholders && (before === null || Array.isArray(value) || isFragment(value)))
      placeholders = 'shifting'
    if (before === null) return '?' // commented out, so nothing is bound
    // Expand an array only where the SQL expects a list. Otherwise an attacker could send ["admin"] in place of a
    // string: it would pass an application's check for 'admin', and then expand to ('admin'), which equals 'admin'.
    if (Array.isArray(value)) {
      if (before === 'in') return `(${listOf(value, 2)})`
      if (before === 'in(') return listOf(value, 2)
      if (before === 'values') return listOf(value, 1)
    }
    if (!isFragment(value)) {
      positional.push(value as SqlParameter) // checked when the statement runs
      return '?'
    }
    for (const parameter of value.positional) positional.push(parameter)
    if (value[FRAGMENT].isOpen) throw invalid('an sql fragment must close its quotes and comments')
    if (value[FRAGMENT].placeholders) placeholders = 'shifting'
    // Pad the fragment, so that it cannot merge with adjacent text into `--`, `/*` or `?1`, and so that a trailing line
    // comment cannot swallow the SQL after it.
    const start = /^(?:[-*\d]|$)/.test(value.sql) ? ' ' : ''
    return start + value.sql + (/--|[-/]$/.test(value.sql) ? '\n' : '')
  }
  let text = texts[0] ?? ''
  for (const [i, value] of values.entries()) text += textOf(value, template?.before[i]) + (texts[i + 1] ?? '')
  const value = { placeholders, isOpen: template?.isOpen }
  return Object.defineProperty({ sql: text, positional, named: {} }, FRAGMENT, { value })
}

function isFragment(value: unknown): value is Fragment {
  return typeof value === 'object' && value !== null && FRAGMENT in value
}

/** Options that select whose rows a call reaches. In a statement or among its parameters, they would be ignored. */
const SCOPES = /* @__PURE__ */ IDENTITIES.concat('user', 'namespace')
const CALL_FIELDS = /* @__PURE__ */ SCOPES.concat('level', 'requestId', 'timeoutMs', 'signal')

/** Combines a single statement with its parameters. Throws `REQUEST_INVALID` for invalid input, including empty SQL. */
export function statementOf(input: StatementInput, parameters?: StatementParameters): SqlStatement {
  const statement = withParameters(nativeOf(input), parameters)
  if (statement.sql === '') throw invalid('the text of the statement is empty')
  const unused = parameters && SCOPES.find((name) => name in parameters && !hasParameter(statement.sql, name))
  if (unused) throw invalid(`the statement has no parameter "${unused}", and parameters cannot hold options`)
  return withAlias(statement, input)
}

function withParameters(statement: SqlStatement, parameters: object | undefined): SqlStatement {
  if (parameters === undefined) return statement
  const isList = Array.isArray(parameters)
  if (!isList && !isObject(parameters)) {
    throw invalid(`parameters are a list for ?, or an object for :name, not ${nameOf(parameters)}`)
  }
  if (Object.keys(parameters).length === 0) return statement
  if (hasParameters(statement)) {
    throw invalid('the statement has parameters of its own, so it takes no others')
  }
  return isList
    ? { ...statement, positional: parameters }
    : { ...statement, named: parameters as SqlStatement['named'] } // it is not a list
}

/** Validates and normalizes a request's statements. Empty SQL is allowed, and is a no-op. Throws `REQUEST_INVALID`. */
export function toStatements(inputs: readonly StatementInput[]): SqlStatement[] {
  if (Array.isArray(inputs)) return inputs.map(toStatement)
  const hint = typeof inputs === 'string' ? ' (for one statement, there is `query`)' : ''
  throw invalid(`statements are an array, not ${nameOf(inputs)}${hint}`)
}

export function toStatement(input: StatementInput): SqlStatement {
  return withAlias(nativeOf(input), input)
}

/**
 * Takes the statement's parameters from the input's `params` or `args` field. Those fields are ignored if the statement
 * already has parameters, because existing applications pass them twice: `query(q, q.params)`.
 */
function withAlias(statement: SqlStatement, input: StatementInput): SqlStatement {
  if (typeof input === 'string') return statement
  const alias = input.params ?? input.args ?? undefined
  if (alias === undefined || hasParameters(statement)) return statement
  if (input.params && input.args) throw invalid('a statement has `params` or `args`, not both')
  return withParameters(statement, alias)
}

function hasParameters({ positional, named }: SqlStatement): boolean {
  return positional.length > 0 || Object.keys(named).length > 0
}

function nativeOf(input: StatementInput): SqlStatement {
  if (typeof input === 'string') return { sql: input, positional: [], named: {} }
  if (typeof input?.sql !== 'string') {
    const hint = Array.isArray(input) ? ' (for several statements, there is `transaction`)' : ''
    throw invalid(`a statement is text, or an object with the text in \`sql\`, not ${nameOf(input)}${hint}`)
  }
  const option = CALL_FIELDS.find((name) => name in input)
  if (option) throw invalid(`\`${option}\` is an option of the call, not of one statement`)
  const { sql, positional = [], named = {} } = input
  // Reject a mix of hand-written placeholders and interpolated values. The `sql` tag cannot check this itself, because
  // the caller may supply the missing parameters afterwards, as in `{ ...statement, named }`.
  if (isFragment(input) && input[FRAGMENT].placeholders === 'shifting' && positional.length > 0)
    throw invalid('the sql tag cannot mix its values with ? or :name: interpolate every value')
  const statement = { sql, positional, named }
  return isTyped(input) ? asTyped(statement) : statement
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
}

function nameOf(value: unknown): string {
  if (value === null || value === undefined) return String(value)
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'such an object' : `a ${typeof value}`
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
