/** The drivers for database files among a project's dependencies. An alias such as `npm:libsql` is another package. */
export function localDriversIn(dependencies: Readonly<Record<string, string>>): string[] {
  return ['better-sqlite3', 'sqlite3'].filter((name) => dependencies[name]?.startsWith('npm:') === false)
}
