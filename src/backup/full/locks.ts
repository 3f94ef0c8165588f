/**
 * What a restore does with locks, which are queues of tickets (see `src/api/lock-queue.ts`). A ticket
 * belongs to a running process, so a backup's tickets are not restored. Current holders lose their locks, because the data
 * has changed under them. But their locks are not freed until they know it, or their TTL ends.
 */
import { type CallOptions, LOCK_BARRIER, LOCK_PREFIX, type StorageService } from '../../api/index.ts'
import { KV_OPERATIONS_MAX, type KvEntry, type KvResult } from '../../kv/index.ts'
import type { KvOperation } from '../../kv/operations/index.ts'
import { listEntries } from './entries.ts'

const TICKET_KEY = new RegExp(`^(${LOCK_PREFIX}[^/]+/)[^/]+$`)
const EMPTY = new Uint8Array()
/** How long an interrupted restore can block a lock. */
const BARRIER_TTL_MS = 60_000

type Storage = Pick<StorageService, 'list' | 'batch'>

/** The key prefix of the lock that this entry is a ticket for. Undefined for the application's own keys. */
export function lockOf({ key, value, ttlMs }: Omit<KvEntry, 'revision'>): string | undefined {
  if (ttlMs === undefined || value.length > 0) return undefined
  return TICKET_KEY.exec(Buffer.from(key).toString())?.[1]
}

export async function revokeLocks(storage: Storage, options: CallOptions): Promise<void> {
  const tickets = await ticketsUnder(LOCK_PREFIX, storage, options)
  for (const lock of new Set(tickets.flatMap((ticket) => lockOf(ticket) ?? [])))
    await revoke(lock, storage, options)
}

/**
 * Rewrites the holder's ticket. The new revision fails its renewals, and it then deletes the ticket. That revision also
 * moves the ticket to the end of the queue, so all others are deleted, and their owners queue again.
 */
async function revoke(lock: string, storage: Storage, options: CallOptions): Promise<void> {
  // Keeps callers that arrive meanwhile from reaching the front. Renewals are conditional on its absence, so the TTL
  // that is read after this is the last one that the holder was promised.
  const barrier = { key: Buffer.from(lock + LOCK_BARRIER), value: EMPTY, ttlMs: BARRIER_TTL_MS }
  const placed = await storage.batch([{ kind: 'put', ...barrier }], options)
  const olderThan = async (write: KvResult): Promise<KvEntry[]> => {
    const queue = await ticketsUnder(lock, storage, options)
    return queue.filter(({ revision }) => write.kind === 'applied' && revision < write.revision)
  }
  let rewritten: KvResult | undefined
  while (rewritten?.kind !== 'applied') {
    const [holder, ...waiters] = await olderThan(placed)
    if (holder === undefined) break
    const { key, revision, ttlMs } = holder
    const expected = { kind: 'revision', revision } as const
    const rewrite = { kind: 'compare-and-swap', key, expected, value: EMPTY, ttlMs } as const
    rewritten = await storage.batch([rewrite, ...deletions(waiters)], options)
  }
  const arrivals = rewritten === undefined ? [] : await olderThan(rewritten)
  await storage.batch(deletions([barrier, ...arrivals]), options)
}

/** A batch has room for a full queue. */
function deletions(tickets: readonly Pick<KvEntry, 'key'>[]): KvOperation[] {
  return tickets.slice(0, KV_OPERATIONS_MAX - 1).map(({ key }) => ({ kind: 'delete', key }))
}

/** Returns the tickets, oldest first. */
async function ticketsUnder(prefix: string, storage: Storage, options: CallOptions): Promise<KvEntry[]> {
  const tickets: KvEntry[] = []
  for await (const entry of listEntries(storage, { ...options, prefix: Buffer.from(prefix) }))
    if (lockOf(entry) !== undefined) tickets.push(entry)
  return tickets.sort((a, b) => a.revision - b.revision)
}
