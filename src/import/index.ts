/**
 * Turns CSV and JSON files into statements. The command, the shell and the console share it, so it also runs in browsers.
 * `postgres/` has an entry point of its own, for Node.
 */
export { MISSING_WORDS } from './csv/new-column.ts'
export { consoleField } from './exports.ts'
export { planImport } from './plan.ts'
export { POSTGRES_DUMP, PostgresDump, USE_IMPORT } from './postgres-dump.ts'
export * from './statements.ts'
export * from './target.ts'
export type { ImportOptions, ImportPlan } from './types.ts'
