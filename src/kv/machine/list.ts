/** Lists a namespace's keys in pages, in key order. */
import { DebrosError } from '../../base/index.ts'
import { concat, isInRange, type KeyRange, namespacePrefix, prefixRange } from '../keys.ts'
import { type KvDatabase, type KvDatabaseSnapshot, readRange } from '../leveldb/database.ts'
import { KV_LIST_LIMIT_DEFAULT, KV_LIST_LIMIT_MAX, KV_PAGE_BYTES_MAX, KvLimitError } from '../limits.ts'
import { deadlineOf, entryOf, openStored } from '../record.ts'
import type { KvEntry, KvListOptions, KvPage } from '../types.ts'

/** The format version, which is the first byte of a cursor. */
const CURSOR_VERSION = 1
/** How much one iterator step reads ahead. */
const STEP_ENTRIES = 256
const STEP_BYTES = 128 * 1024

const VIEW_PAGE_KEYS = 1_000
const NOTHING = new Uint8Array(0)

/** A validated list request. */
interface ListQuery {
  readonly range: { readonly gt?: Uint8Array; readonly gte?: Uint8Array; readonly lt: Uint8Array }
  /** Length of the namespace's prefix, which precedes each of the caller's keys. */
  readonly prefixBytes: number
  readonly limit: number
  readonly keysOnly: boolean
}

/** Validates the options of a listing. Throws `NAMESPACE_INVALID`, `KV_LIMIT_INVALID` or `KV_CURSOR_INVALID`. */
export function parseList(namespace: string, options: KvListOptions): ListQuery {
  const { prefix = new Uint8Array(0), limit = KV_LIST_LIMIT_DEFAULT, cursor, keysOnly = false } = options
  const namespaceStart = namespacePrefix(namespace)
  if (!Number.isInteger(limit) || limit < 1 || limit > KV_LIST_LIMIT_MAX) {
    const message = `a limit is a number from 1 to ${KV_LIST_LIMIT_MAX}, not ${limit}`
    throw new KvLimitError('KV_LIMIT_INVALID', message, KV_LIST_LIMIT_MAX)
  }
  const { gte, lt } = prefixRange(concat(namespaceStart, prefix))
  const range = cursor === undefined ? { gte, lt } : { gt: keyAfter(cursor, namespaceStart, { gte, lt }), lt }
  return { range, prefixBytes: namespaceStart.byteLength, limit, keysOnly }
}

/** Reads one page of a listing. `nowMs` is the log time from which remaining TTLs are computed. Throws `Damage`. */
export async function readPage(
  db: KvDatabase,
  snapshot: KvDatabaseSnapshot | undefined,
  { range, prefixBytes, limit, keysOnly }: ListQuery,
  { nowMs }: { readonly nowMs?: number } = {},
): Promise<KvPage> {
  const entries: KvEntry[] = []
  let sizeBytes = 0
  // One more entry than requested shows whether there is a next page.
  const options = { ...range, limit: limit + 1, snapshot, highWaterMarkBytes: STEP_BYTES }
  for await (const step of readRange(db, options, STEP_ENTRIES)) {
    for (const [storedKey, record] of step) {
      if (entries.length === limit || sizeBytes >= KV_PAGE_BYTES_MAX) {
        return { entries, cursor: cursorAt(entries) }
      }
      const key = new Uint8Array(storedKey.subarray(prefixBytes))
      const content = openStored(storedKey, record)
      const deadlineMs = nowMs === undefined ? undefined : deadlineOf(content)
      const ttl =
        deadlineMs === undefined || nowMs === undefined ? {} : { ttlMs: Math.max(1, deadlineMs - nowMs) }
      const entry = { ...entryOf(key, content), ...(keysOnly && { value: NOTHING }), ...ttl }
      sizeBytes += key.byteLength + entry.value.byteLength
      entries.push(entry)
    }
  }
  return { entries, cursor: undefined }
}

/** Builds the cursor for the next page, which starts after this page's last key, even if that key is deleted meanwhile. */
function cursorAt(entries: readonly KvEntry[]): Uint8Array {
  const last = entries.at(-1)?.key ?? new Uint8Array(0)
  return concat(Uint8Array.of(CURSOR_VERSION), last).slice() // copied out of the pooled slab
}

function keyAfter(cursor: Uint8Array, namespaceStart: Uint8Array, range: KeyRange): Uint8Array {
  const key = concat(namespaceStart, cursor.subarray(1))
  if (cursor[0] !== CURSOR_VERSION || !isInRange(key, range)) {
    throw new DebrosError('KV_CURSOR_INVALID', 'the cursor is not one of a page with this prefix')
  }
  return key
}

/** All keys with a prefix in a snapshot, page by page. Throws `Damage`. */
export async function* pagesOf(
  db: KvDatabase,
  snapshot: KvDatabaseSnapshot,
  namespace: string,
  prefix: Uint8Array,
): AsyncGenerator<readonly KvEntry[]> {
  let cursor: Uint8Array | undefined
  do {
    const options = { prefix, limit: VIEW_PAGE_KEYS, cursor }
    const page = await readPage(db, snapshot, parseList(namespace, options))
    yield page.entries
    cursor = page.cursor
  } while (cursor !== undefined)
}
