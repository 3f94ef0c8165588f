import type { StorageService } from '../../api/index.ts'
import type { KvEntry } from '../../kv/index.ts'

const PAGE_KEYS = 5_000

/** Lists entries in key order, with one page in memory at a time. */
export async function* listEntries(
  storage: Pick<StorageService, 'list'>,
  options: Parameters<StorageService['list']>[0],
): AsyncGenerator<KvEntry, void> {
  let cursor: Uint8Array | undefined
  do {
    const page = await storage.list({ ...options, limit: PAGE_KEYS, cursor })
    yield* page.entries
    cursor = page.cursor
  } while (cursor !== undefined)
}
