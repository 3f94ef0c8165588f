/**
 * The topics on which this node has published. Message counts do not survive a restart, so this record is how the next
 * process knows where an unreachable subscriber may have a gap. A stop at which nobody can have one clears it.
 */
import { crc32 } from 'node:zlib'
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'

/** A new topic costs an fsync. Beyond this many, the record names all topics, which needs no further writes. */
export const RECORDED_MAX = 256
const ALL = '*'

export interface PublishedTopicsComponents {
  readonly store: PeerBookStore
  readonly isDurable: (name: string) => boolean
  readonly logger: Logger
}

export class PublishedTopics {
  readonly #components: PublishedTopicsComponents
  readonly #buckets = new Set<number>()
  /** Whether an earlier process may have published on any topic. */
  #inheritsAll = false
  #recorded: ReadonlySet<number> | typeof ALL = new Set()
  #lastWrite = Promise.resolve()
  /** The write that has not started yet, and so will include a topic that is added now. */
  #nextWrite: Promise<void> | undefined
  #isFailing = false

  constructor(components: PublishedTopicsComponents) {
    this.#components = components
  }

  async load(): Promise<void> {
    const text = (await this.#components.store.read().catch(() => ALL)) ?? ''
    this.#inheritsAll = !/^[\d ]*$/.test(text)
    if (!this.#inheritsAll) for (const bucket of text.match(/\d+/g) ?? []) this.#buckets.add(Number(bucket))
    this.#recorded = this.#inheritsAll ? ALL : new Set(this.#buckets)
  }

  get isEmpty(): boolean {
    return !this.#inheritsAll && this.#buckets.size === 0
  }

  /** May return a false positive, which only causes a needless `lost` event. */
  has(name: string): boolean {
    return this.#buckets.has(bucketOf(name)) || (this.#inheritsAll && !this.#components.isDurable(name))
  }

  add(name: string): void {
    this.#buckets.add(bucketOf(name))
  }

  /**
   * Resolves once an added topic is on disk. Undefined if it is there already. Rejects with `RAFT_STORAGE_FAILED`, because
   * a crash could then hide the loss of an acknowledged message.
   */
  record(name: string): Promise<void> | undefined {
    if (this.#recorded === ALL || this.#recorded.has(bucketOf(name))) return undefined
    return this.#scheduleWrite()
  }

  /** Waits for pending writes. `isAccountedFor` means that every member has all messages, or knows of its gaps. */
  async close({ isAccountedFor }: { readonly isAccountedFor: boolean }): Promise<void> {
    if (isAccountedFor) {
      this.#buckets.clear()
      this.#inheritsAll = false
    }
    await this.#lastWrite
    const hasRecord = this.#recorded === ALL || this.#recorded.size > 0
    // After a failure, the earlier record remains, and it covers every acknowledged message.
    if (isAccountedFor ? hasRecord : this.#isFailing) await this.#scheduleWrite().catch(() => {})
  }

  #scheduleWrite(): Promise<void> {
    this.#nextWrite ??= this.#lastWrite.then(() => this.#write())
    this.#lastWrite = this.#nextWrite.catch(() => {})
    return this.#nextWrite
  }

  async #write(): Promise<void> {
    this.#nextWrite = undefined
    const record = this.#inheritsAll || this.#buckets.size > RECORDED_MAX ? ALL : new Set(this.#buckets)
    try {
      await this.#components.store.write(record === ALL ? ALL : [...record].join(' '))
      this.#recorded = record
      this.#isFailing = false
    } catch (cause) {
      const message = 'could not record the topics that this node publishes on; check its disk'
      if (!this.#isFailing) this.#components.logger.warn({ error: errorMessage(cause) }, message)
      this.#isFailing = true
      // The messages are already on their way.
      throw new DebrosError('RAFT_STORAGE_FAILED', message, { cause, outcome: 'unknown' })
    }
  }
}

/** Bounds the memory for any number of topics. */
function bucketOf(name: string): number {
  return crc32(name) & 0xffff
}
