/** A second entry point to this folder, with what local replicas need. It uses no threads, so that it runs in browsers. */

export { checkSqlSize, DEVICE_DAYS_MAX } from './limits.ts'
export {
  type LocalDatabase,
  LocalDatabases,
  type LocalDatabasesInit,
  type LocalTransaction,
} from './local-databases.ts'
export { NEWEST_BUILD } from './newest-build.ts'
export type { DurableDisk } from './pages/page-disk.ts'
export { namesIn } from './portable/index.ts'
export { claimEntries } from './row-security/changed-claims.ts'
export { compileSqlite, type SqliteBinary } from './sqlite/sqlite-binary.ts'
export { type CurrentColumns, columnConflict } from './sync/column-conflicts.ts'
export { idsInDigest, idsOf } from './sync/column-ids.ts'
export { mergeColumns, updatedColumns } from './sync/missed-columns.ts'
export { withoutLost } from './sync/removed-rows.ts'
export { isWithin } from './sync/row-set.ts'
export { changedBy, tagOf, WriteRun } from './sync/write-run.ts'
export { AnalysisCache } from './text/analysis-cache.ts'
export { TABLES_QUESTIONS, type TablesRead, tablesRead } from './text/tables-read.ts'
