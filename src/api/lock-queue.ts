/**
 * The queue of a distributed lock, which the client library and the gateway share. Each caller stores a ticket, which is
 * an empty key with a TTL, and keeps renewing it. The oldest ticket holds the lock. Every other caller waits for the
 * preceding ticket to disappear, so the queue is FIFO, and a release wakes only one waiter.
 *
 * A ticket's revision is its fencing token. Tickets are served in revision order, so each holder's token is larger than
 * those of all earlier holders.
 */
import { DebrosError, hasErrorCode } from '../base/index.ts'
import type { KvEntry, KvListOptions, KvPage } from '../kv/index.ts'
import type { KvOperation } from '../kv/operations/index.ts'
import { asBytes } from './storage-arguments.ts'

/** A ticket's key is this prefix, the URL-encoded name of the lock, a slash, and the ticket's id. */
export const LOCK_PREFIX = 'lock/'
/** The id of the ticket that exists while a restore revokes the lock (see `src/backup/full/locks.ts`). */
export const LOCK_BARRIER = 'restore'
export const LOCK_TTL_MS = { default: 15_000, min: 1_000 } as const

/** The maximum length of one lock's queue, including the holder. */
const LOCK_QUEUE_MAX = 1_000
const PAGE_LIMIT = 10_000

/** The key-value store, with the caller's options applied. */
interface LockStorage {
  list(page: KvListOptions): Promise<KvPage>
  changed(key: Uint8Array, revision: number, timeoutMs: number): Promise<unknown>
}

interface Waiter {
  readonly isOwn: (ticket: KvEntry) => boolean
  /** On the monotonic clock. */
  readonly deadlineMs: number
  /** The longest wait before the queue is read again. */
  readonly intervalMs: number
  /** Renews the ticket after each read of the queue, and returns whether that worked. @default the caller renews it */
  readonly renew?: (ticket: KvEntry, isFirst: boolean) => Promise<boolean>
}

export class LockQueue {
  readonly name: string
  readonly #storage: LockStorage
  readonly #barrier: Uint8Array

  constructor(name: string, storage: LockStorage) {
    this.name = name
    this.#storage = storage
    this.#barrier = this.keyOf(LOCK_BARRIER)
  }

  keyOf(id: string): Uint8Array {
    return asBytes(`${LOCK_PREFIX}${encodeURIComponent(this.name)}/${id}`)
  }

  /** All tickets, oldest first. */
  async tickets(): Promise<KvEntry[]> {
    const all = { prefix: this.keyOf(''), limit: PAGE_LIMIT, keysOnly: true }
    const tickets: KvEntry[] = []
    let cursor: Uint8Array | undefined
    do {
      const page = await this.#storage.list({ ...all, ...(cursor && { cursor }) })
      tickets.push(...page.entries)
      cursor = page.cursor
    } while (cursor !== undefined)
    return tickets.sort((a, b) => a.revision - b.revision)
  }

  /** The operations that restart a ticket's TTL. They fail if it is gone, or while a restore revokes the lock. */
  renewal({ key, revision }: Pick<KvEntry, 'key' | 'revision'>, ttlMs: number): KvOperation[] {
    return [
      { kind: 'compare-and-swap', key: this.#barrier, expected: { kind: 'absent' }, value: undefined },
      { kind: 'touch', key, revision, ttlMs },
    ]
  }

  /**
   * Resolves with the waiter's ticket once it holds the lock, or with undefined if the ticket is gone. Rejects with
   * `LOCK_TAKEN` after the deadline, and with `LOCK_QUEUE_FULL`.
   */
  async waitForTurn({ isOwn, deadlineMs, intervalMs, renew }: Waiter): Promise<KvEntry | undefined> {
    for (;;) {
      const tickets = await this.tickets()
      const place = tickets.findIndex(isOwn)
      const ticket = tickets[place]
      if (ticket === undefined) return undefined
      if (place >= LOCK_QUEUE_MAX) {
        const message = `${LOCK_QUEUE_MAX} others wait for the lock "${this.name}" already`
        throw new DebrosError('LOCK_QUEUE_FULL', message, { retryable: true })
      }
      const isFirst = place === 0
      const isKept = renew === undefined || (await renew(ticket, isFirst))
      if (isKept && isFirst) return ticket
      const leftMs = deadlineMs - performance.now()
      if (leftMs <= 0) throw lockTaken(this.name)
      const blocker = tickets.find(hasKey(this.#barrier)) ?? tickets[place - 1]
      if (blocker !== undefined) await this.#waitForChange(blocker, Math.ceil(Math.min(leftMs, intervalMs)))
    }
  }

  async #waitForChange({ key, revision }: KvEntry, timeoutMs: number): Promise<void> {
    try {
      await this.#storage.changed(key, revision, timeoutMs)
    } catch (error) {
      if (!hasErrorCode(error, 'PEER_CALL_TIMEOUT') && !hasErrorCode(error, 'CALL_TIMEOUT')) throw error
    }
  }
}

export function hasKey(key: Uint8Array): (entry: KvEntry) => boolean {
  return (entry) => entry.key.length === key.length && entry.key.every((byte, i) => byte === key[i])
}

export function lockTaken(name: string): DebrosError {
  return new DebrosError('LOCK_TAKEN', `the lock "${name}" is held by another client`, { retryable: true })
}
