/** Turns CSV and JSON files into statements. The command, the shell and the console share it, so it also runs in browsers. */
export { consoleField } from './csv-exports.ts'
export * from './csv-import.ts'
export { fitsSqlite } from './csv-numbers.ts'
export * from './csv-target.ts'
