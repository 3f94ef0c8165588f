/** The build of SQLite for the newest feature level. Kept apart from `shipped-sqlite.ts`, which browsers cannot load. */
export const NEWEST_BUILD = 'rules-9'
