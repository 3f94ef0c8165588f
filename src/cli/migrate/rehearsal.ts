/**
 * Dry-runs migrations, and finds the damage that each would do. Problems that existed beforehand are ignored. So are
 * problems that a later migration repairs, which lets a folder's whole history be applied to a new database. However,
 * losing existing rows or triggers is reported even if a later migration recreates them.
 */

import { queryResultOfStep } from '../../api/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import { headOf, namesIn, tokenName, wordsOf } from '../../sql/portable/index.ts'
import { formatCount } from '../io.ts'
import type { MigrationConnection, MigrationStep } from './connection.ts'
import type { MigrationFinding } from './findings.ts'
import { recordingSteps } from './history.ts'
import { keepingCounters, keepingViews } from './rebuilds.ts'
import type { Migration } from './script.ts'
import { type DatabaseSurvey, surveyDatabase } from './survey.ts'
import { watchTables } from './table-changes.ts'

interface Rehearsed {
  /**
   * The migrations that were dry-run. If they do not all fit within the limits of one draft transaction, only the first
   * ones are included.
   */
  readonly migrations: readonly (Migration & { readonly rehearsalMs: number })[]
  readonly findings: readonly MigrationFinding[]
}

interface Change {
  readonly before: DatabaseSurvey
  readonly after: DatabaseSurvey
  /** Maps each table's old name to its new name, or to undefined if it was dropped and not rebuilt. */
  readonly successors: ReadonlyMap<string, string | undefined>
  /** The triggers and indexes that the migration drops explicitly, whose removal is therefore intended. */
  readonly dropped: ReadonlySet<string | undefined>
  readonly namesRules: boolean
}

interface Damage extends Omit<MigrationFinding, 'migration'> {
  /** Whether a later migration repairs the damage. `table` is the table's name after that migration. */
  readonly isRepaired?: (change: Change, table: string) => boolean
  readonly table: string
}

type Rename = readonly [from: string, to: string]

/** Lists the tables with their catalog rowids. A rename preserves the rowid, which is how renames are detected. */
const CATALOG: MigrationStep = { sql: "SELECT rowid, lower(name) FROM sqlite_schema WHERE type = 'table'" }

export async function rehearse(
  connection: MigrationConnection,
  pending: readonly Migration[],
  recorded: number,
): Promise<Rehearsed> {
  const migrations: Rehearsed['migrations'][number][] = []
  let found: (Damage & MigrationFinding)[] = []
  let before = await surveyDatabase(connection)
  let existing = [...before.rows.keys()]
  for (const [at, file] of pending.entries()) {
    const statements = before.hasCounters ? keepingCounters(file.statements, file.path) : file.statements
    const migration = { ...file, statements: keepingViews(statements) }
    const filled = existing.filter((table) => before.rows.get(table))
    const change = await runFile(connection, migration, recorded + at, before, filled).catch(
      (error: unknown) => {
        if (at === 0 || !hasErrorCode(error, 'SQL_TOO_LARGE')) throw error
      },
    )
    if (change === undefined) break
    found = found
      .map((one) => ({ ...one, table: change.successors.get(one.table) ?? one.table }))
      .filter(({ isRepaired, table }) => !isRepaired?.(change, table))
    for (const check of [losses, lostIndexes, lostVectorIndexes, brokenStatements, brokenRules, brokenKeys])
      for (const damage of check(change, existing)) found.push({ ...damage, migration: migration.name })
    for (const damage of change.tableDamage) found.push({ ...damage, migration: migration.name })
    migrations.push({ ...migration, rehearsalMs: change.rehearsalMs })
    existing = existing.flatMap((table) => change.successors.get(table) ?? [])
    before = change.after
  }
  return { migrations, findings: found }
}

async function runFile(
  connection: MigrationConnection,
  migration: Migration,
  recorded: number,
  before: DatabaseSurvey,
  filled: readonly string[],
): Promise<Change & { readonly rehearsalMs: number; readonly tableDamage: readonly Damage[] }> {
  const steps = [...recordingSteps(migration, recorded), ...migration.statements].flatMap((step) =>
    headOf(step.sql, 1)[0] === 'ALTER' ? [CATALOG, step, CATALOG] : step,
  )
  const checkTables = await watchTables(connection, migration, filled, () => connection.run(steps))
  const startedMs = performance.now()
  const results = await connection.run(steps)
  const rehearsalMs = Math.ceil(performance.now() - startedMs)
  const catalogs = results
    .filter((_, at) => steps[at] === CATALOG)
    .map((result) => new Map(queryResultOfStep(result).values.map(([id, name]) => [id, String(name)])))
  const renames: Rename[] = []
  for (let at = 0; at < catalogs.length; at += 2) {
    for (const [id, from] of catalogs[at] ?? []) {
      const to = catalogs[at + 1]?.get(id) ?? from
      if (to !== from) renames.push([from, to])
    }
  }
  await connection.reset()
  const after = await surveyDatabase(connection)
  const successors = new Map(
    [...before.rows.keys()].map((table) => [table, successorOf(table, renames, after)]),
  )
  const dropped = droppedBy(migration.statements, after)
  const namesRules = migration.statements.some(({ sql }) => namesIn(sql).has('debros_rules'))
  return {
    before,
    after,
    successors,
    dropped,
    namesRules,
    rehearsalMs,
    tableDamage: await checkTables(successors),
  }
}

/** An index or trigger that is created again is meant to stay, so a later rebuild can still lose it. */
function droppedBy(
  statements: readonly { readonly sql: string }[],
  after: DatabaseSurvey,
): Change['dropped'] {
  const dropped = new Set<string | undefined>()
  for (const { sql } of statements) {
    const head = headOf(sql, 7)
    const creates = /^CREATE (?:UNIQUE )?(?:TRIGGER|INDEX) (?:IF NOT EXISTS )?/.exec(head.join(' '))
    const name = creates && tokenName(head[creates[0].split(' ').length - 1])
    // An index that was redefined, and is still there, has lost its old columns on purpose.
    if (name && !after.vectorIndexes.has(name) && !after.indexes.some((index) => index.name === name))
      dropped.delete(name)
    else if (/^DROP (?:TRIGGER|INDEX) /.test(head.join(' ')))
      dropped.add(wordsOf(sql).findLast(({ name }) => name)?.name)
  }
  return dropped
}

/**
 * Finds a table's name after a migration: follows its renames, and returns the latest name that still exists. For
 * example, if a rebuild renames `t` to `t_old`, creates a new `t` and drops `t_old`, the result is `t`.
 */
function successorOf(table: string, renames: readonly Rename[], after: DatabaseSurvey): string | undefined {
  const names = [table]
  for (const [from, to] of renames) if (names.includes(from)) names.splice(names.lastIndexOf(from) + 1, 0, to)
  return names.findLast((name) => after.rows.has(name))
}

/**
 * Finds what a migration loses, such as rows and triggers. `existing` lists the tables that the database had before the
 * dry run.
 */
function* losses(
  { before, after, successors, dropped }: Change,
  existing: readonly string[],
): Generator<Damage> {
  for (const table of existing) {
    const successor = successors.get(table)
    const had = before.rows.get(table) ?? 0
    const lost = had - (after.rows.get(successor ?? '') ?? 0)
    const how = successor === undefined ? 'is dropped with' : `loses ${lost.toLocaleString('en')} of`
    if (lost > 0)
      yield { check: 'lost-rows', table, message: `${table} ${how} its ${formatCount(had, 'row')}` }
  }
  for (const [name, owner] of before.triggers) {
    const table = successors.get(owner)
    if (table === undefined || after.triggers.has(name) || dropped.has(name.toLowerCase())) continue
    const message = `${table} loses the trigger ${name}; create it again at the end of this migration`
    // Recreating the trigger in a later migration counts as a repair only for a new table. An existing table may
    // receive writes between the two migrations, and those would not fire the trigger.
    const isRepaired = (later: Change, now: string): boolean =>
      later.dropped.has(name.toLowerCase()) ||
      !later.after.rows.has(now) ||
      (!existing.includes(owner) && later.after.triggers.has(name))
    yield { check: 'lost-triggers', table, message, isRepaired }
  }
}

/**
 * Finds the indexes that a migration loses. They are matched by their columns, because a table rebuild may rename an
 * index, or turn it into a constraint.
 */
function* lostIndexes(change: Change, existing: readonly string[]): Generator<Damage> {
  for (const { table: owner, name, origin, unique, partial, columns } of change.before.indexes) {
    const table = change.successors.get(owner)
    if (table === undefined || origin === 'pk' || !existing.includes(owner)) continue
    const isRepaired = ({ after, dropped }: Change, now: string): boolean =>
      dropped.has(name) ||
      columns.some((column) => column !== null && !after.columns.get(now)?.includes(column)) ||
      after.indexes.some(
        (other) =>
          other.table === now &&
          other.unique >= unique &&
          other.partial <= partial &&
          other.columns.toSorted().join() === columns.toSorted().join(),
      )
    if (isRepaired(change, table)) continue
    const what =
      origin === 'u' ? `UNIQUE (${columns.join(', ')})` : `the ${unique ? 'unique ' : ''}index ${name}`
    const message = `${table} loses ${what}; create it again if you still need it`
    yield { check: unique ? 'lost-unique' : 'lost-indexes', table, message, isRepaired }
  }
}

/** A vector index must keep its name, which searches use, and its column and metric, which decide their results. */
function* lostVectorIndexes(change: Change, existing: readonly string[]): Generator<Damage> {
  for (const [name, { table: owner, column, metric }] of change.before.vectorIndexes) {
    const table = change.successors.get(owner)
    const isRepaired = ({ after, dropped }: Change, now: string): boolean => {
      if (dropped.has(name) || !after.rows.has(now)) return true
      const index = after.vectorIndexes.get(name)
      if (index?.table !== now || index.metric !== metric) return false
      const isRenamed =
        !after.columns.get(now)?.includes(column) && !change.before.columns.get(owner)?.includes(index.column)
      return index.column === column || isRenamed
    }
    if (table === undefined || !existing.includes(owner) || isRepaired(change, table)) continue
    const other = change.after.vectorIndexes.get(name)
    const message =
      other?.table === table
        ? `the vector index ${name} of ${table} changes from ${column} (${metric}) to ${other.column} (${other.metric}), ` +
          'so vector_top_k would find other rows; if that is intended, use DROP INDEX first'
        : `${table} loses the vector index ${name}, so vector_top_k would fail; create it again`
    yield { check: 'lost-vector', table, message, isRepaired }
  }
}

function* brokenStatements({ before, after, successors }: Change): Generator<Damage> {
  for (const { table, verb, problem } of after.failures) {
    if (before.failures.some((old) => successors.get(old.table) === table && old.verb === verb)) continue
    const isRepaired = (later: Change, now: string): boolean =>
      !later.after.failures.some((other) => other.table === now && other.verb === verb)
    const kind = verb === 'SELECT' ? 'view' : 'trigger'
    const message = `${verb} on ${table} would fail with "${problem}"; replace or drop the ${kind}`
    yield { check: `broken-${kind}s`, table, message, isRepaired }
  }
}

function* brokenRules(change: Change): Generator<Damage> {
  for (const { table, action, problem } of change.after.brokenRules) {
    const isBroken = (survey: DatabaseSurvey, name: string): boolean =>
      survey.brokenRules.some((rule) => rule.table === name && rule.action === action)
    // Dropping the table counts as a repair: its row-level security rules remain, but do no harm.
    const isRepaired = ({ after, successors }: Change, now: string): boolean =>
      successors.has(now) && successors.get(now) === undefined
        ? true
        : !isBroken(after, now) && !isBroken(after, table)
    if (isBroken(change.before, table) || isRepaired(change, table)) continue
    // If the migration itself writes an invalid rule, its commit is rejected, so no later migration can repair it.
    yield { check: 'broken-rules', table, message: problem, ...(!change.namesRules && { isRepaired }) }
  }
}

function* brokenKeys({ before, after, successors }: Change): Generator<Damage> {
  const earlier = new Map([...before.violations].map(([table, count]) => [successors.get(table), count]))
  for (const [table, count] of after.violations) {
    const had = earlier.get(table) ?? 0
    const isWorse = (now: number | string = 0): boolean =>
      typeof now === 'string' ? typeof had !== 'string' : now > (Number(had) || 0)
    if (!isWorse(count)) continue
    const what = typeof count === 'string' ? count : `${formatCount(count, 'reference')} to missing rows`
    const isRepaired = (later: Change, now: string): boolean => !isWorse(later.after.violations.get(now))
    const message = `foreign_key_check fails for ${table}: ${what}`
    yield { check: 'foreign-keys', table, message, isRepaired }
  }
}
