/** Completion with Tab. */
import { readdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { quoteIdentifier } from '../../sql/portable/index.ts'
import type { Endpoint } from '../http/endpoint.ts'
import { asArray, askJson, asObject } from '../http/responses.ts'
import { COMMANDS } from './commands.ts'
import { expandHome } from './dot-command.ts'

/** The SQL keywords offered by completion: those that people often type, not all that SQLite knows. */
const KEYWORDS: readonly string[] = `
ABORT ADD ALTER ANALYZE AND AS ASC AUTOINCREMENT BEFORE AFTER BEGIN BETWEEN BY CASCADE CASE CAST CHECK COLLATE
COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP DEFAULT DELETE DESC
DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT EXISTS EXPLAIN FOR FOREIGN FROM FULL GLOB GROUP HAVING IF IGNORE IN
INDEX INNER INSERT INSTEAD INTERSECT INTO IS ISNULL JOIN KEY LEFT LIKE LIMIT NATURAL NOT NOTHING NOTNULL NULL OF
OFFSET ON OR ORDER OUTER OVER PARTITION PLAN PRAGMA PRIMARY QUERY RECURSIVE REFERENCES REINDEX RENAME REPLACE
RESTRICT RETURNING RIGHT ROLLBACK ROW ROWID SELECT SET STRICT TABLE THEN TO TRANSACTION TRIGGER UNION UNIQUE UPDATE
USING VACUUM VALUES VIEW VIRTUAL WHEN WHERE WITH WITHOUT
`
  .trim()
  .split(/\s+/)

/** Timeout for fetching the schema. */
const FETCH_TIMEOUT_MS = 2_000
/** How long to cache the schema, which other clients may change. */
const CACHE_TTL_MS = 30_000
/** SQLite lists a broken view with no columns, and asking for them would fail the whole query. */
const SCHEMA = `SELECT l.name, c.name FROM pragma_table_list l, pragma_table_info(iif(l.ncol > 0, l.name, '')) c
  WHERE l.schema = 'main' AND l.name <> 'sqlite_schema'`
const CHANGES_SCHEMA = /\b(?:CREATE|ALTER|DROP)\b|^\s*\.(?:restore|boot|read|namespace)\b/i
const PLAIN_NAME = /^[\p{L}_][\p{L}\p{N}_$]*$/u

/** Columns by table or view. */
type Schema = ReadonlyMap<string, readonly string[]>

export class Completion {
  readonly #endpoint: Endpoint
  #schema: Schema = new Map()
  #fetchedMs = Number.NEGATIVE_INFINITY

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint
  }

  /** Invalidates the cached schema if the line may have changed it. */
  entered(line: string): void {
    if (CHANGES_SCHEMA.test(line)) this.#fetchedMs = Number.NEGATIVE_INFINITY
  }

  /** Returns completions for the last word, and that word. If anything fails, there are none. */
  async complete(line: string): Promise<[string[], string]> {
    try {
      return /^\s*\./.test(line) ? await completeCommand(line) : await this.#completeSql(line)
    } catch {
      return [[], line]
    }
  }

  async #completeSql(line: string): Promise<[string[], string]> {
    const qualified = /("?)([\p{L}_][\p{L}\p{N}_$]*)\1\.([\p{L}\p{N}_$]*)$/u.exec(line)
    const schema = await this.#names()
    if (qualified !== null) {
      const [, , table = '', prefix = ''] = qualified
      const found = [...schema].find(([name]) => name.toLowerCase() === table.toLowerCase())
      return [beginningWith(prefix, found?.[1] ?? []).map(quoted), prefix]
    }
    const prefix = /[\p{L}_][\p{L}\p{N}_$]*$/u.exec(line)?.[0] ?? ''
    if (prefix === '') return [[], prefix]
    const isLowerCase = prefix === prefix.toLowerCase()
    const keywords = isLowerCase ? KEYWORDS.map((word) => word.toLowerCase()) : KEYWORDS
    const names = [...schema.keys(), ...[...schema.values()].flat()]
    const words = [...beginningWith(prefix, keywords), ...beginningWith(prefix, names).map(quoted)]
    return [words, prefix]
  }

  /** Returns the schema, falling back to the stale cache if the fetch fails. */
  async #names(): Promise<Schema> {
    if (performance.now() - this.#fetchedMs < CACHE_TTL_MS) return this.#schema
    this.#fetchedMs = performance.now()
    try {
      this.#schema = await this.#fetch()
    } catch {}
    return this.#schema
  }

  async #fetch(): Promise<Schema> {
    const signal = AbortSignal.timeout(FETCH_TIMEOUT_MS)
    const query = { level: 'none', q: SCHEMA }
    const [result] = asArray(
      asObject(await askJson(this.#endpoint, { path: 'db/query', query, signal })).results,
    )
    const columns = new Map<string, string[]>()
    for (const [table, column] of asArray(asObject(result).values).map(asArray)) {
      const known = columns.get(String(table)) ?? []
      columns.set(String(table), [...known, String(column)])
    }
    return columns
  }
}

async function completeCommand(line: string): Promise<[string[], string]> {
  const [, name = '', argument] = /^\s*(\S*)(?:\s+(.*))?$/s.exec(line) ?? []
  if (argument === undefined) {
    const names = COMMANDS.map((command) => `${command.name}${command.usage === undefined ? '' : ' '}`)
    return [beginningWith(name, names), name]
  }
  const completes = COMMANDS.find((command) => command.name === name.toLowerCase())?.completes
  if (completes === 'files') return [await filesBeginningWith(argument), argument]
  return [beginningWith(argument, completes ?? []), argument]
}

async function filesBeginningWith(path: string): Promise<string[]> {
  // Complete only the last path segment; the directory stays as it was typed.
  const typed = path.slice(0, path.lastIndexOf('/') + 1)
  const prefix = path.slice(typed.length)
  const directory = expandHome(typed === '' ? '.' : join(dirname(`${typed}x`), '.'))
  const entries = await readdir(directory, { withFileTypes: true })
  return entries
    .filter(({ name }) => name.startsWith(prefix) && (prefix !== '' || !name.startsWith('.')))
    .map((entry) => `${typed}${basename(entry.name)}${entry.isDirectory() ? '/' : ''}`)
    .sort()
}

function beginningWith(prefix: string, words: readonly string[]): string[] {
  const found = words.filter((word) => word.toLowerCase().startsWith(prefix.toLowerCase()))
  return [...new Set(found)].sort()
}

/** Quotes an identifier if SQL requires it. */
function quoted(name: string): string {
  return PLAIN_NAME.test(name) && !KEYWORDS.includes(name.toUpperCase()) ? name : quoteIdentifier(name)
}
