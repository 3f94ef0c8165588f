/** Copies a live PostgreSQL database into a SQLite file, and checks the copy. Only for Node. */
export { type AppSchema, type AppTool, type OrmColumn, readAppSchema } from './app-schema.ts'
export { copyTables } from './copy.ts'
export { isForm } from './forms.ts'
export { LOSSES, type Obstacle } from './obstacles.ts'
export { type PlanOptions, planPostgresImport } from './plan.ts'
export type { PostgresPlan } from './plan-notes.ts'
export { ormOf } from './selection.ts'
export { importFailed, PostgresSource } from './source.ts'
