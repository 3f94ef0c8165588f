/** What to do about the errors that server code meets only on a node. */

/** From Node's permission model, from file modes, and from SQLite's drivers. */
const DENIED_WRITE =
  /--allow-fs-write|FileSystemWrite|\bEACCES\b|SQLITE_(?:CANTOPEN|READONLY)|unable to open (?:database file|connection to local database)|readonly database/i

export const READ_ONLY_ADVICE =
  "The code's folder is read-only, because its files would be lost at the next restart. Keep data in the database (DATABASE_URL) or in an object store; " +
  'docs/recipes.md shows both for uploads. Only for files that may be lost, such as a cache, use os.tmpdir(), or list their folder in "scratch" in debros.json'

export function isDeniedWrite(output: string): boolean {
  return DENIED_WRITE.test(output)
}

export function withAdvice(error: string): string {
  if (error.includes('--allow-child-process'))
    return `${error}\nTo allow that, set "childProcesses": true in debros.json`
  if (isDeniedWrite(error)) return error.includes(READ_ONLY_ADVICE) ? error : `${error}\n${READ_ONLY_ADVICE}`
  const lacksFile = /Cannot find (?:module|package)|ENOENT/.test(error)
  return lacksFile
    ? `${error}\nIf the file exists in the project, list it in "include" in debros.json`
    : error
}
