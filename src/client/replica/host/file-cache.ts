/**
 * Caches the files (BLOBs) of columns that a replica omits from sync. The cache is part of the confirmed state, so a
 * file is stored, and removed, in the same checkpoint as its row.
 *
 * NULL in an omitted column is ambiguous: either the value was not synced, or a pending write set it to NULL. To tell
 * these apart, triggers record pending writes to such columns in `debros_local_written`. That table only has rows in
 * the optimistic view.
 */
import {
  type FileRef,
  fileRowOf,
  queryResultsOf,
  type ReplicaChange,
  type ReplicaSchema,
  selectFile,
  selectPrimaryKey,
} from '../../../api/index.ts'
import type { LocalDatabase } from '../../../sql/embedded.ts'
import type { SqlStatement, SqlValue } from '../../../sql/index.ts'
import { foldCase, quoteIdentifier as quote, quoteString } from '../../../sql/portable/index.ts'
import { failureOf, selectAll, statement } from './local-tables.ts'

/** Size limits of the cache. Each file counts as at least `fileBytesMin`, which bounds the number of files. */
export const FILE_CACHE_LIMITS = Object.freeze({ cacheBytesMax: 256 * 1024 * 1024, fileBytesMin: 32 * 1024 })

export interface CacheEntry {
  readonly place: readonly [table: string, key: string, column: string]
  /** The file's content. Undefined if the value is NULL, or not cached. */
  readonly bytes: Uint8Array | undefined
  /** An id that changes whenever the content does. Undefined if nothing is cached. */
  readonly id?: number | undefined
}

export type FetchedFile = CacheEntry & { readonly ref: FileRef }

/**
 * The result of a file lookup. Without `place`, `bytes` is the current value. With `place`, the result is a cache
 * entry, which may need a download.
 */
export type FoundFile = Pick<CacheEntry, 'bytes'> | FetchedFile

const AT = '(tbl, key, col) = (?, ?, ?)'
const REMOVE = `DELETE FROM debros_local_files WHERE ${AT}`
const NEXT_USE = '(SELECT coalesce(max(used), 0) + 1 FROM debros_local_files)'
// File contents have their own table, so that updating a file's LRU position does not rewrite its content.
const TABLES = `CREATE TABLE IF NOT EXISTS debros_local_written (tbl, key, col, PRIMARY KEY (tbl, key, col)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS debros_local_files (tbl, key, col, id, size, used UNIQUE, PRIMARY KEY (tbl, key, col)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS debros_local_bytes (id INTEGER PRIMARY KEY, bytes);
  CREATE TRIGGER debros_local_evict AFTER DELETE ON debros_local_files BEGIN DELETE FROM debros_local_bytes WHERE id = old.id; END`

/**
 * An SQL expression that formats a row's key as a list of literals. SQLite's `quote` alone would truncate a string at
 * NUL.
 */
const keyText = (terms: readonly string[]): string =>
  terms
    .map(
      (term) => `iif(typeof(${term}) = 'text', 'CAST(x''' || hex(${term}) || ''' AS TEXT)', quote(${term}))`,
    )
    .join(" || ',' || ")
const bytesOf = (value: SqlValue | undefined): Uint8Array | undefined =>
  value instanceof Uint8Array ? value : undefined

export function isPartial({ omitted = [] }: ReplicaSchema): boolean {
  return omitted.length > 0
}

/**
 * The file cache's CREATE statements, which `LocalSchema` installs. The triggers must fire for pending writes, but not
 * for rows from the cluster. Those rows are applied with SQLite's clock set to 0, so the triggers test `unixepoch() >
 * 0`.
 */
export function fileSchema(synced: readonly ReplicaSchema[]): string[] {
  const triggers = synced.flatMap(({ name, key, omitted = [] }) =>
    omitted.flatMap((column) => {
      const place = [quoteString(name), keyText(key.map((one) => `new.${quote(one)}`)), quoteString(column)]
      return ['INSERT', `UPDATE OF ${quote(column)}`].map(
        (
          event,
        ) => `CREATE TRIGGER ${quote(`debros ${quote(name)} ${quote(column)} ${event}`)} AFTER ${event} ON ${quote(name)}
          WHEN unixepoch() > 0 BEGIN INSERT INTO debros_local_written
          SELECT ${place} WHERE NOT EXISTS (SELECT 1 FROM debros_local_written WHERE (tbl, key, col) = (${place})); END`,
      )
    }),
  )
  return triggers.length > 0 ? [TABLES, ...triggers] : []
}

export class FileCache {
  readonly #database: LocalDatabase
  readonly #tables: readonly ReplicaSchema[]

  constructor(database: LocalDatabase, synced: readonly ReplicaSchema[]) {
    this.#database = database
    this.#tables = synced.filter(isPartial)
  }

  /** Looks up a file's content locally: first in the optimistic view, and then in the file cache. */
  find(ref: FileRef, view: LocalDatabase): FoundFile {
    const select = (query: SqlStatement) => queryResultsOf(view.read([query]), undefined)[0]?.values ?? []
    const table = this.#tables.find(({ name }) => foldCase(name) === foldCase(ref.table))
    const column = table?.omitted?.find((name) => foldCase(name) === foldCase(ref.column))
    const terms = table ? [keyText(table.key.map(quote)), ...table.key.map(quote)] : []
    const [value, text, ...values] =
      fileRowOf(select(selectFile(ref, select(selectPrimaryKey(ref)).flat(), terms))) ?? []
    if (table === undefined || column === undefined || value !== null) return { bytes: bytesOf(value) }
    const place = [table.name, String(text), column] as const
    if (select(statement(`SELECT 1 FROM debros_local_written WHERE ${AT}`, place)).length > 0)
      return { bytes: undefined }
    const cached = statement(
      `SELECT id, bytes FROM debros_local_files JOIN debros_local_bytes USING (id) WHERE ${AT}`,
      place,
    )
    const [[id, bytes] = []] = selectAll(this.#database, cached)
    failureOf(this.#database, [
      statement(`UPDATE debros_local_files SET used = ${NEXT_USE} WHERE ${AT}`, place),
    ])
    const key = Object.fromEntries(table.key.map((name, i) => [name, values[i] ?? '']))
    return { place, bytes: bytesOf(bytes), id: id as number | undefined, ref: { ...ref, key } }
  }

  /** Returns cache entries for the file contents that local writes have stored in this view. */
  written(view: LocalDatabase): CacheEntry[] {
    const places = selectAll(view, statement('SELECT * FROM debros_local_written LIMIT 1000'))
    return places.flatMap(([table, text, column]) => {
      const place = [String(table), String(text), String(column)] as const
      const key = this.#tables.find(({ name }) => name === table)?.key.map(quote)
      const sql = `SELECT CAST(${quote(place[2])} AS BLOB) FROM ${quote(place[0])} WHERE (${key}) = (${text})`
      return selectAll(view, statement(sql)).map(([value]) => ({ place, bytes: bytesOf(value) }))
    })
  }

  /**
   * Caches the files whose rows exist in the confirmed state, and evicts the least recently used files. Failures are
   * ignored, because a file can be downloaded again.
   */
  put(entries: readonly CacheEntry[], bytesMax: number = FILE_CACHE_LIMITS.cacheBytesMax): void {
    const statements = entries.flatMap(({ place, bytes = null }) => {
      const key = this.#tables.find(({ name }) => name === place[0])?.key.map(quote)
      const row = statement(`SELECT 1 FROM ${quote(place[0])} WHERE (${key}) = (${place[1]})`)
      const [found] = this.#database.read([row])
      if (found?.kind !== 'rows' || found.values.length === 0) return []
      const size = Math.max(bytes?.length ?? 0, FILE_CACHE_LIMITS.fileBytesMin)
      return [
        statement('INSERT INTO debros_local_bytes (bytes) VALUES (?)', [bytes]),
        statement(REMOVE, place),
        statement(`INSERT INTO debros_local_files VALUES (?, ?, ?, last_insert_rowid(), ?, ${NEXT_USE})`, [
          ...place,
          size,
        ]),
      ]
    })
    const evict = `DELETE FROM debros_local_files WHERE used <= (SELECT max(used) FROM
      (SELECT used, sum(size) OVER (ORDER BY used DESC) AS total FROM debros_local_files) WHERE total > ?)`
    failureOf(this.#database, [...statements, statement(evict, [bytesMax])])
  }

  forget(entries: readonly CacheEntry[]): void {
    const statements = entries.map(({ place }) => statement(REMOVE, place))
    failureOf(this.#database, statements)
  }

  /** Evicts the cached files of rows that these changes delete. */
  follow(changes: readonly ReplicaChange[]): void {
    const statements = changes.flatMap(({ table, removed }) => {
      const key = this.#tables.find(({ name }) => name === table)?.key.map((_, i) => `?${i + 2}`)
      const sql = key && `DELETE FROM debros_local_files WHERE tbl = ?1 AND key = ${keyText(key)}`
      return sql ? removed.map((values) => statement(sql, [table, ...values])) : []
    })
    failureOf(this.#database, statements)
  }

  /**
   * Evicts cached files whose row or column no longer exists. Called after a catch-up. Does nothing if there is no
   * cache.
   */
  prune(): void {
    const kept = this.#tables.map(
      ({ name, key, omitted = [] }) => `tbl = ${quoteString(name)} AND col IN (${omitted.map(quoteString)})
        AND key IN (SELECT ${keyText(key.map(quote))} FROM ${quote(name)})`,
    )
    failureOf(this.#database, [
      `DELETE FROM debros_local_files WHERE NOT (${kept.join(' OR ') || 0})`,
      'DELETE FROM debros_local_bytes WHERE id NOT IN (SELECT id FROM debros_local_files)',
    ])
  }
}
