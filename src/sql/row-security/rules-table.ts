/** The table `debros_rules`, in which the owner of a database defines its row-level security. */
import { RESULT_BUDGET_LEVEL } from '../../base/index.ts'
import { StatementError } from '../errors.ts'
import { SQL_RULES_BYTES_MAX } from '../limits.ts'
import { foldCase, namesIn } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { Texts } from '../text/analysis-cache.ts'
import { RULES_TABLE } from '../text/sql-filter.ts'
import type { SqlCommand } from '../types.ts'
import { type Reliance, relianceOf } from './reliance.ts'

const RULE_LENGTH_MAX = 10_000
/** SQLITE_NOMEM. */
const NO_MEMORY = 7

/** The actions that a rule can allow. The order must match row-security.c. */
export const ACTIONS = ['read', 'insert', 'update', 'delete'] as const
export type RuleAction = (typeof ACTIONS)[number]

/** Creates the rules table. Runs automatically before the first INSERT into that table. */
export const CREATE_RULES_TABLE = `CREATE TABLE IF NOT EXISTS ${RULES_TABLE} (
  on_table TEXT NOT NULL COLLATE NOCASE,
  action TEXT NOT NULL CHECK (action IN ('read', 'insert', 'update', 'delete')),
  allow TEXT NOT NULL,
  PRIMARY KEY (on_table, action)
)`

const READ_RULES = `SELECT on_table, action, allow FROM main.${RULES_TABLE} ORDER BY on_table, action`
const HAS_RULES = `SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = '${RULES_TABLE}' COLLATE NOCASE`

export interface Rule {
  readonly table: string
  readonly action: string
  readonly allow: string
}

/** Reads all rules. If they cannot be read, there are none, so restricted callers are denied everything. */
export function rulesIn(connection: Connection): readonly Rule[] {
  const rules = readRules(connection)
  return rules instanceof StatementError ? [] : rules
}

/** Returns the error if the rules table has unexpected columns, is too large, or is a damaged virtual table. */
export function readRules(connection: Connection): readonly Rule[] | StatementError {
  if (connection.texts(HAS_RULES).length === 0) return []
  const bytesMax = connection.featureLevel < RESULT_BUDGET_LEVEL ? Infinity : SQL_RULES_BYTES_MAX
  try {
    return connection
      .texts(READ_RULES, bytesMax)
      .map(([table = '', action = '', allow = '']) => ({ table, action, allow }))
  } catch (error) {
    if (!(error instanceof StatementError)) throw error
    return error.reason === 'results-too-large' ? new RulesTooLarge() : error
  }
}

export class RulesTooLarge extends StatementError {
  constructor() {
    super(`the rules in ${RULES_TABLE} must not exceed ${SQL_RULES_BYTES_MAX} bytes`, {
      reason: 'rule-broken',
    })
  }
}

/**
 * Passes a rule to a function of row-security.c. If the rule's action is unknown, the rule allows nothing, so this
 * skips the call and returns undefined.
 */
export function passRule<T>(
  connection: Connection,
  { table, action, allow }: Rule,
  call: (handle: number, table: number, action: number, text: number) => T,
): T | undefined {
  const number = (ACTIONS as readonly string[]).indexOf(action)
  if (number === -1 || table.includes('\0')) return undefined
  // A NUL would truncate the rule, so replace it with a character that SQLite rejects.
  const texts = [table, allow.replaceAll('\0', '\x01')]
  return connection.withTexts(texts, (handle, [name = 0, text = 0]) => call(handle, name, number, text))
}

export interface Pinned {
  /** The rule's SQL, with every column in its subqueries qualified by table name. */
  readonly pinned: string
  /**
   * The tables and columns that the rule's identifiers resolve to. Contains a `?` if the qualified SQL in `pinned` is
   * not enough to keep every identifier resolving to the same thing.
   */
  readonly bindings: string
}

/** Compiles a rule. */
export function pinnedRule(connection: Connection, rule: Rule): Pinned | { readonly problem: string } {
  const wrong = (why: string) => ({
    problem: `the rule for ${rule.action} on ${rule.table} is wrong: ${why}`,
  })
  if (rule.allow.length > RULE_LENGTH_MAX) return wrong(`it has more than ${RULE_LENGTH_MAX} characters`)
  const { api, memory } = connection.instance
  const result = passRule(connection, rule, (...args) => api._debros_pin_rule?.(...args))
  if (result === undefined) return wrong('there is no such table or action')
  if (result === 0) connection.fail(NO_MEMORY)
  const text = memory.string(result)
  if (!text.startsWith('+')) return { problem: text.slice(1) }
  const end = text.indexOf(' ')
  return { bindings: text.slice(1, end), pinned: text.slice(end + 1) }
}

/** Compares names as SQLite does. */
export function isSameName(a: string, b: string): boolean {
  return foldCase(a) === foldCase(b)
}

/**
 * Whether a request may add the first rule. The rules table is then created first, unless the request creates it
 * itself.
 */
export function addsRules({ statements }: Pick<SqlCommand, 'statements'>, texts: Texts): boolean {
  const verbs = statements
    .map(({ sql }) => texts.get(sql))
    .filter(({ writesRules }) => writesRules)
    .flatMap(({ segments }) => segments.filter(({ sql }) => namesIn(sql).has(RULES_TABLE)))
    .map(({ verb }) => verb)
  return verbs.some((verb) => ADDING.has(verb)) && !verbs.includes('create')
}

const ADDING = new Set(['insert', 'replace', 'with'])

const SCHEMA =
  "SELECT type, name, sql, tbl_name FROM main.sqlite_schema WHERE type IN ('table', 'view', 'trigger')"

/** The rules of a database for one version of its schema. It outlives the connections that need it. */
export class RuleSet {
  readonly rules: readonly Rule[]
  /** One row per table, view and trigger: its type, name, CREATE statement and table name. */
  readonly schema: readonly (readonly string[])[]
  readonly #version: string
  #reliesOn: Reliance | undefined

  constructor(connection: Connection) {
    this.#version = versionOf(connection)
    this.rules = rulesIn(connection)
    this.schema = connection.texts(SCHEMA)
  }

  get reliesOn(): Reliance {
    this.#reliesOn ??= relianceOf(this.rules, this.schema)
    return this.#reliesOn
  }

  /** Whether this rule set is still current, meaning that the connection's schema and rules have not changed. */
  isOf(connection: Connection): boolean {
    const isSame = versionOf(connection) === this.#version
    return isSame && JSON.stringify(rulesIn(connection)) === JSON.stringify(this.rules)
  }
}

/** The schema version, which changes with every schema change. */
function versionOf(connection: Connection): string {
  return connection.texts('PRAGMA main.schema_version')[0]?.[0] ?? ''
}
