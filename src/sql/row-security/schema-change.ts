/**
 * Preserves the meaning of row-level security rules across schema changes. If a subquery's table loses a column, an
 * unqualified reference to that column binds to the outer table instead, which can make the rule always true.
 *
 * A rule whose names would bind differently is therefore rewritten with qualified column names, so that it keeps its
 * meaning or fails closed. Where qualifying is not enough, as with NATURAL JOIN, the rule is invalidated. During a
 * rename, each rule is wrapped in a temporary view, so that SQLite updates the names in it.
 */
import { RESULT_BUDGET_LEVEL } from '../../base/index.ts'
import { DamagedVirtualTable, StatementError } from '../errors.ts'
import { namesIn, quoteIdentifier, stringExpression, wordsOf } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import { RULES_TABLE, type SqlSegment } from '../text/sql-filter.ts'
import { isSameName, type Pinned, pinnedRule, type Rule, RulesTooLarge, readRules } from './rules-table.ts'

/** Delimits a rule within a view's SQL. */
const MARK = '\n/* debros_rule */'

/** A nonexistent column, used to invalidate a rule. Its name appears in the resulting error message as the explanation. */
const INVALID = '[a schema change has altered the meaning of this rule: rewrite it]'

type PinnedRule = Rule & Pinned

export function keepingRules<T>(connection: Connection, { verb, explain, sql }: SqlSegment, run: () => T): T {
  if ((verb !== 'alter' && verb !== 'drop') || explain || !connection.hasRowSecurity) return run()
  const dropsRules = verb === 'drop' && namesIn(sql).has(RULES_TABLE)
  const compiled = rulesToKeep(connection, dropsRules).map((rule) => ({
    ...rule,
    ...pinnedRule(connection, rule),
  }))
  const rules = compiled.filter((rule) => 'pinned' in rule)
  const oldName = verb === 'alter' ? renamedBy(sql) : undefined
  const isRename = oldName !== undefined
  // Find broken rules that mention the old name. SQLite cannot apply the rename to a rule that does not compile, so the
  // rule could later bind to something else that reuses the name.
  const outdated = compiled.filter(
    (rule) =>
      isRename && 'problem' in rule && namesIn(`${quoteIdentifier(rule.table)} ${rule.allow}`).has(oldName),
  )
  try {
    if (isRename) for (const [i, rule] of rules.entries()) createView(connection, i, rule)
    const result = run()
    if (rulesToKeep(connection, dropsRules).length === 0) return result
    const { sticky } = connection
    const renamed = isRename ? rules.map((rule, i) => readView(connection, i, rule)) : rules
    for (const rule of outdated) store(connection, rule, { ...rule, allow: invalid(rule) })
    const moved = renamed.find(({ table }, i) => !isSameName(table, rules[i]?.table ?? table))
    // Delete rules left over from a dropped table with the new name, or they would apply to the renamed table.
    if (moved !== undefined)
      connection.run(`DELETE FROM main.${RULES_TABLE} WHERE on_table = ${stringExpression(moved.table)}`)
    for (const [i, after] of renamed.entries()) {
      store(connection, rules[i] as Rule, { ...after, allow: textAfter(connection, after) }) // parallel arrays
    }
    connection.sticky = sticky
    return result
  } catch (error) {
    const rule =
      error instanceof StatementError && rules[Number(/ debros_rule_(\d+) /.exec(error.message)?.[1])]
    if (!rule) throw error
    const why = error.message.slice(error.message.indexOf(':'))
    throw new StatementError(
      `this would break the rule for ${rule.action} on ${rule.table}, so delete that first${why}`,
      { isOrFail: false },
    )
  } finally {
    if (isRename) for (const i of rules.keys()) connection.run(`DROP VIEW IF EXISTS temp.${viewName(i)}`)
  }
}

/** Rules that cannot be read now may be read again later, so a change of the schema that could alter their meaning fails. */
function rulesToKeep(connection: Connection, dropsRules: boolean): readonly Rule[] {
  const rules = readRules(connection)
  if (rules instanceof RulesTooLarge && !dropsRules) throw rules
  if (rules instanceof DamagedVirtualTable && !dropsRules) {
    if (connection.featureLevel < RESULT_BUDGET_LEVEL) throw rules
    throw new DamagedVirtualTable(new Error(`repair or drop ${RULES_TABLE} first: ${rules.message}`))
  }
  return rules instanceof StatementError ? [] : rules
}

/** The old name of the table or column, in lower case. Undefined if the statement is not a rename. */
function renamedBy(sql: string): string | undefined {
  const words = wordsOf(sql)
  const to = words.findLastIndex(({ word }) => word === 'to')
  const rename = words.findIndex(({ word }, i) => word === 'rename' && i > 2)
  if (rename === -1 || to < rename) return undefined
  return words[to === rename + 1 ? rename - 1 : to - 1]?.name
}

function invalid({ allow }: Rule): string {
  return allow.startsWith(INVALID) ? allow : `${INVALID} AND (${allow}\n)`
}

function viewName(i: number): string {
  return `debros_rule_${i}`
}

function createView(connection: Connection, i: number, { table, allow, pinned }: PinnedRule): void {
  const name = quoteIdentifier(table)
  const from = `main.${name}`
  connection.run(
    `CREATE TEMP VIEW ${viewName(i)} AS SELECT (SELECT 1 FROM main.${MARK}${name}${MARK}
      WHERE (${MARK}${allow}${MARK}) AND (${MARK}${pinned}${MARK})) FROM ${from} AS old, ${from} AS new`,
  )
}

function readView(connection: Connection, i: number, rule: PinnedRule): PinnedRule {
  const [[sql = ''] = []] = connection.texts(
    `SELECT sql FROM temp.sqlite_schema WHERE name = '${viewName(i)}'`,
  )
  const [, name = '', , allow = '', , pinned = ''] = sql.split(MARK)
  return { ...rule, table: name.slice(1, -1).replaceAll('""', '"'), allow, pinned }
}

/**
 * Chooses a rule's SQL after a schema change: the original if its meaning is unchanged, else the version with qualified
 * columns (`pinned`) if that is safe, else SQL that fails closed.
 */
function textAfter(connection: Connection, rule: PinnedRule): string {
  // Ignore quotes when comparing, because SQLite quotes a renamed identifier only in some places.
  const meaningOf = ({ bindings, pinned }: Pinned): string => bindings + pinned.replaceAll('"', '')
  const [plain, pinned] = [rule.allow, rule.pinned].map((allow) => pinnedRule(connection, { ...rule, allow }))
  if (plain && 'pinned' in plain && meaningOf(plain) === meaningOf(rule)) return rule.allow
  const isSafe =
    pinned && 'pinned' in pinned ? meaningOf(pinned) === meaningOf(rule) : !rule.bindings.includes('?')
  return isSafe ? rule.pinned : invalid(rule)
}

function store(connection: Connection, before: Rule, { table, allow }: Rule): void {
  if (allow === before.allow && table === before.table) return
  connection.run(
    `UPDATE OR REPLACE main.${RULES_TABLE} SET on_table = ${stringExpression(table)}, allow = ${stringExpression(allow)}
      WHERE on_table = ${stringExpression(before.table)} AND action = ${stringExpression(before.action)}`,
  )
}
