/** Brings a database up to date: compares its history with the files, dry-runs the pending ones, and applies them. */
import { DebrosError, TIMER_MS_MAX } from '../../base/index.ts'
import type { NetworkClient } from '../../client/index.ts'
import { MigrationConnection } from './connection.ts'
import { DRIZZLE_TABLE, drizzleSteps } from './drizzle-table.ts'
import { type MigrationFinding, STRICT_CHECKS } from './findings.ts'
import { invalidMigration, type MigrationFile } from './folder.ts'
import { acceptingSteps, readMigrationHistory, recordingSteps } from './history.ts'
import { rehearse } from './rehearsal.ts'
import type { MigrationReport } from './report.ts'
import { type Migration, parseMigration } from './script.ts'

export interface MigrateOptions {
  readonly timeout: number
  readonly allow?: readonly string[]
  readonly strict?: boolean
  readonly dryRun?: boolean
  readonly baseline?: string
  /** The tables in which Drizzle may look for applied migrations. */
  readonly drizzleTables?: readonly string[]
}

/**
 * A migration's timeout is extended by this multiple of its dry-run time. Applying is slower than the dry run, and
 * timing out early would only leave the outcome unknown.
 */
const SLOWDOWN_MAX = 5

type Services = Pick<ReturnType<NetworkClient['services']>, 'batches' | 'database'>

/** Applies the pending migrations. Resolves with false if a safety check stopped them. */
export async function migrateDatabase(
  { batches, database }: Services,
  files: readonly MigrationFile[],
  { timeout, allow = [], dryRun, strict = true, baseline, drizzleTables = [DRIZZLE_TABLE] }: MigrateOptions,
  observer: Omit<MigrationReport, 'end'>,
): Promise<boolean> {
  // Turn off strict quotes for dbmate files, because dbmate's SQLite accepts double-quoted strings.
  const connection = new MigrationConnection(batches, !files.some(({ isDbmate }) => isDbmate))
  const last = files.findIndex(({ name }) => name === baseline || `${name}.sql` === baseline)
  if (baseline !== undefined && last < 0)
    throw invalidMigration(`--baseline: there is no migration ${baseline}`)
  const baselined = new Set(files.slice(0, last + 1).map(({ name }) => name))

  for (;;) {
    const plan = await connection.onDraft(prepare)
    if (plan === undefined) return false
    const { migrations, recorded, next, edited, backfill } = plan
    if (next !== undefined) {
      const message = `${next.name} exceeds the limits of this rehearsal, and needs its own once the earlier migrations are applied`
      if (dryRun) throw new DebrosError('SQL_TOO_LARGE', message)
      observer.warn(message)
    }
    if (dryRun) return true
    if (backfill.length > 0) await connection.commit(backfill, drizzleTables.join(), timeout)
    let isCurrent = true
    for (const [at, migration] of migrations.entries()) isCurrent &&= await apply(migration, recorded + at)
    if (!isCurrent || next !== undefined) continue
    for (const file of edited) {
      await connection.commit(acceptingSteps(file), file.path, timeout)
      observer.say(`Accepted the edit of ${file.name} without running it`)
    }
    return true
  }

  function passes(findings: readonly MigrationFinding[], allowed: readonly string[]): boolean {
    for (const finding of findings) observer.found(finding, allowed.includes(finding.check))
    return findings.every(({ check }) => allowed.includes(check))
  }

  async function prepare() {
    const {
      pending,
      findings: all,
      recorded,
      hasTables,
      drizzle,
    } = await readMigrationHistory(connection, files, drizzleTables, observer.warn)
    if (last >= 0 && !hasTables)
      throw invalidMigration('--baseline: the database is empty; omit the option, or check --namespace')
    const findings = all.filter(
      ({ check, migration }) =>
        (check !== 'out-of-order' && check !== 'unknown-history') || !baselined.has(migration),
    )
    // If nothing is pending, tolerate applied migrations that have no file. During a rollout, the application's
    // previous version lacks the newest files, but must still start.
    if (!passes(findings, pending.length === 0 ? [...allow, 'missing'] : allow)) return undefined
    const edited = files.filter(({ name }) =>
      findings.some(({ check, migration }) => check === 'changed' && migration === name),
    )
    const backfill = drizzle.flatMap((table) => table.lacks.flatMap((file) => drizzleSteps(file, table)))
    if (pending.length === 0) return { migrations: [], recorded, edited, backfill }
    const parsed = pending.map((file) => {
      const { statements } = baselined.has(file.name)
        ? { statements: [] }
        : parseMigration(file, observer.warn)
      return { ...file, statements, records: drizzle.flatMap((table) => drizzleSteps(file, table)) }
    })
    const { migrations, findings: damage } = await rehearse(connection, parsed, recorded)
    for (const { name, rehearsalMs: ms } of migrations)
      if (!baselined.has(name)) observer.progress({ name, status: 'rehearsed', ms })
    // Losing an ordinary index is always allowed: migration generators remove indexes by rebuilding the table, and such
    // an index can always be recreated.
    if (!passes(damage, [...allow, 'lost-indexes', ...(strict ? [] : STRICT_CHECKS)])) return undefined
    return { migrations, recorded, edited, backfill, next: pending[migrations.length] }
  }

  /**
   * Applies one migration. Resolves with false if another runner applied a different migration first, which invalidates
   * the dry run.
   */
  async function apply(migration: Migration & { rehearsalMs: number }, recorded: number): Promise<boolean> {
    const { name, path, statements, rehearsalMs } = migration
    const timeoutMs = Math.min(timeout + SLOWDOWN_MAX * rehearsalMs, TIMER_MS_MAX)
    // A strong read goes through the log, so its index serves as a restore point.
    const { raftIndex: restorePoint } = await database.query(['SELECT 1'], { level: 'strong' })
    // Print the restore point before applying, because the migration continues even if this command is interrupted.
    if (!baselined.has(name)) observer.say(`Applying ${name} (restore point ${restorePoint})`)
    const startedMs = performance.now()
    try {
      await connection.commit([...recordingSteps(migration, recorded), ...statements], path, timeoutMs)
    } catch (error) {
      if (!(error instanceof DebrosError)) throw error
      const history = await readMigrationHistory(connection, files, drizzleTables).catch(() => undefined)
      const isApplied =
        history?.pending.every((file) => file.name !== name) &&
        history.findings.every((finding) => finding.migration !== name)
      if (error.outcome === 'not-applied') {
        if (history === undefined || history.recorded === recorded) throw error
        if (isApplied) observer.progress({ name, status: 'skipped' })
        return isApplied === true && history.findings.length === 0
      }
      if (!isApplied) {
        // The log entry may still be committed.
        observer.progress({ name, status: 'unknown', restorePoint })
        throw error
      }
    }
    const ms = Math.ceil(performance.now() - startedMs)
    observer.progress({ name, status: baselined.has(name) ? 'recorded' : 'applied', ms, restorePoint })
    return true
  }
}
