/** Copies a live PostgreSQL database into a SQLite file, and checks the copy. Only for Node. */
export { copyTables } from './copy.ts'
export { type PostgresPlan, planPostgresImport, type Selection } from './plan.ts'
export { importFailed, PostgresSource } from './source.ts'
