/**
 * The key-value store over the client protocol, in two forms: one with an embedded node's interface, and one with
 * string keys.
 */

import {
  asBytes,
  type CallOptions,
  type Feed,
  type FollowOptions,
  KEY_FEED,
  type KeyChange,
  kvCommandToWire,
  kvEntryFromWire,
  kvResultFromWire,
  type NetworkBytes,
  type NetworkExpectation,
  type NetworkLifetime,
  type NetworkOperation,
  operationOf,
  type StoragePutOptions,
  type StorageReadOptions,
  type StorageService,
  type StorageWriteOptions,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { KvAnswer, KvEntry } from '../../kv/index.ts'
import { checkKvOperation } from '../../kv/operations/index.ts'
import { ClientKvRead, KvReadResponse, KvRequest, KvWaitRequest, KvWriteResponse } from '../../wire/index.ts'
import { follow, type NetworkFollowOptions } from './network-feed.ts'
import {
  copyBytes,
  levelToWire,
  type NetworkCallOptions,
  type NetworkWriteOptions,
  type OwnBytes,
  RemoteService,
  readCall,
  type ServiceContext,
} from './service-call.ts'

export interface NetworkReadOptions extends NetworkCallOptions {
  /**
   * The read consistency level:
   * - `linearizable`: includes everything acknowledged before the call;
   * - `none`: the node's local data, which may be stale.
   * @default 'linearizable'
   */
  readonly level?: NonNullable<StorageReadOptions['level']> | undefined
}

export interface NetworkEntry {
  /** The key as a string. Use `keyBytes` for keys that are not UTF-8. */
  readonly key: string
  readonly keyBytes: Uint8Array
  readonly value: OwnBytes
  /** Grows with every write to the key. */
  readonly revision: number
  /** The remaining TTL, reported only in pages and lists. Undefined if the key does not expire. */
  readonly ttlMs?: number
}

/** A change to a key. An event lists each key once, with its state after the transaction. */
export interface NetworkKeyChange extends Omit<KeyChange, 'key'> {
  /** The key as a string. */
  readonly key: string
  readonly keyBytes: Uint8Array
}

export interface NetworkPageOptions extends NetworkReadOptions {
  /** @default every key of the namespace */
  readonly prefix?: NetworkBytes | undefined
  /** The maximum number of entries per page, from 1 to 10,000. @default 100 */
  readonly limit?: number | undefined
  /** The `cursor` of the previous page. */
  readonly cursor?: Uint8Array | undefined
  /** Return empty values, to list keys only. @default false */
  readonly keysOnly?: boolean | undefined
}

export interface NetworkPage {
  readonly entries: readonly NetworkEntry[]
  /** Where the next page begins. Undefined on the last one. */
  readonly cursor: Uint8Array | undefined
}

export interface NetworkPutOptions extends NetworkWriteOptions, NetworkLifetime {}

export type NetworkSwap =
  /** The write succeeded. If there were increments, `counts` has the new value of each counter. */
  | { readonly swapped: true; readonly revision: number; readonly counts?: readonly number[] }
  /** Nothing was written. `actual` is the current entry of the key. */
  | { readonly swapped: false; readonly actual: NetworkEntry | undefined }

/** The key-value store. `services().storage` offers the same store with an embedded node's interface. */
export interface NetworkStorage {
  /** The value. Undefined if the key does not exist. */
  get(key: NetworkBytes, options?: NetworkReadOptions): Promise<OwnBytes | undefined>
  /** The value with its revision. */
  entry(key: NetworkBytes, options?: NetworkReadOptions): Promise<NetworkEntry | undefined>
  exists(key: NetworkBytes, options?: NetworkReadOptions): Promise<boolean>
  put(key: NetworkBytes, value: NetworkBytes, options?: NetworkPutOptions): Promise<void>
  /**
   * Adds to a counter and resolves with its new value. A counter is an integer stored as a decimal string. A missing
   * key counts as 0. `ttlMs` runs from the key's creation.
   */
  increment(key: NetworkBytes, by?: number, options?: NetworkPutOptions): Promise<number>
  /**
   * Waits for a key to change. Resolves with the entry once its revision differs from `revision`, or after `timeoutMs`.
   * Pass undefined as `revision` to wait for a missing key to be created.
   */
  changed(
    key: NetworkBytes,
    revision: number | undefined,
    options?: NetworkCallOptions,
  ): Promise<NetworkEntry | undefined>
  /**
   * Opens a change feed on the keys with this prefix, with every change from now on, or since the cursor `from`. If the
   * node fails, the feed resumes on another node.
   */
  watch(prefix?: NetworkBytes, options?: NetworkFollowOptions): Promise<Feed<NetworkEntry, NetworkKeyChange>>
  /** Deletes the key. Resolves with whether it existed. */
  delete(key: NetworkBytes, options?: NetworkWriteOptions): Promise<boolean>
  /** The first keys with this prefix, in bytewise order. @default limit 100 */
  list(prefix?: NetworkBytes, limit?: number, options?: NetworkReadOptions): Promise<readonly string[]>
  page(options?: NetworkPageOptions): Promise<NetworkPage>
  /** Iterates over all pages, starting at `cursor`. */
  pages(options?: NetworkPageOptions): AsyncIterable<NetworkPage>
  /** All entries with the prefix, in bytewise order, read page by page. May or may not include concurrent writes. */
  entries(options?: NetworkPageOptions): AsyncIterable<NetworkEntry>
  /** Writes the value if the key is in the expected state. */
  compareAndSwap(
    key: NetworkBytes,
    expected: NetworkExpectation,
    value: NetworkBytes | undefined,
    options?: NetworkWriteOptions,
  ): Promise<NetworkSwap>
  /** Applies all operations, or none if a swap fails. */
  batch(operations: readonly NetworkOperation[], options?: NetworkWriteOptions): Promise<NetworkSwap>
}

/** The default page size of the iterators. */
const PAGE_LIMIT = 1_000

export class StreamStorage extends RemoteService implements NetworkStorage {
  readonly #service = new RemoteStorage(this.context)

  async get(key: NetworkBytes, options?: NetworkReadOptions): Promise<OwnBytes | undefined> {
    const entry = (await read(this.context, { namespace: '', get: asBytes(key) }, options)).entries[0]
    return entry && copyBytes(entry.value)
  }

  async entry(key: NetworkBytes, options?: NetworkReadOptions): Promise<NetworkEntry | undefined> {
    const entry = await this.#service.get(asBytes(key), options)
    return entry && named(entry)
  }

  async exists(key: NetworkBytes, options?: NetworkReadOptions): Promise<boolean> {
    return (await this.entry(key, options)) !== undefined
  }

  async put(key: NetworkBytes, value: NetworkBytes, options?: NetworkPutOptions): Promise<void> {
    await this.#write([{ put: key, value, ttlMs: options?.ttlMs }], options)
  }

  async increment(key: NetworkBytes, by = 1, { ttlMs, ...options }: NetworkPutOptions = {}): Promise<number> {
    const result = await this.#write([{ increment: key, by, ttlMs }], options)
    return (result.kind === 'applied' ? result.counts?.[0] : undefined) as number // every increment has a count
  }

  async changed(
    key: NetworkBytes,
    revision: number | undefined,
    options?: NetworkCallOptions,
  ): Promise<NetworkEntry | undefined> {
    const entry = await this.#service.changed(asBytes(key), revision, options)
    return entry && named(entry)
  }

  async watch(
    prefix: NetworkBytes = '',
    options: NetworkFollowOptions = {},
  ): Promise<Feed<NetworkEntry, NetworkKeyChange>> {
    const init = { method: 'feed/keys', what: asBytes(prefix), codec: WATCHED, options }
    return await follow(this.context, init)
  }

  async delete(key: NetworkBytes, options?: NetworkWriteOptions): Promise<boolean> {
    const result = await this.#write([{ delete: key }], options)
    return result.kind === 'applied' && result.existed[0] === true
  }

  async list(
    prefix: NetworkBytes = '',
    limit = LIST_LIMIT,
    options?: NetworkReadOptions,
  ): Promise<readonly string[]> {
    const { entries } = await this.page({ ...options, prefix, limit, keysOnly: true })
    return entries.map(({ key }) => key)
  }

  async page(options: NetworkPageOptions = {}): Promise<NetworkPage> {
    const { entries, cursor } = await this.#service.list({
      ...options,
      prefix: asBytes(options.prefix ?? ''),
    })
    return { entries: entries.map(named), cursor }
  }

  async *pages(options: NetworkPageOptions = {}): AsyncGenerator<NetworkPage> {
    let { cursor } = options
    do {
      const page = await this.page({ limit: PAGE_LIMIT, ...options, cursor })
      yield page
      cursor = page.cursor
    } while (cursor !== undefined)
  }

  async *entries(options: NetworkPageOptions = {}): AsyncGenerator<NetworkEntry> {
    for await (const { entries } of this.pages(options)) {
      for (const entry of entries) {
        options.signal?.throwIfAborted()
        yield entry
      }
    }
  }

  async compareAndSwap(
    key: NetworkBytes,
    expected: NetworkExpectation,
    value: NetworkBytes | undefined,
    options?: NetworkWriteOptions,
  ): Promise<NetworkSwap> {
    return swapOf(await this.#write([{ swap: key, expected, value }], options))
  }

  async batch(operations: readonly NetworkOperation[], options?: NetworkWriteOptions): Promise<NetworkSwap> {
    return swapOf(await this.#write(operations, options))
  }

  #write(operations: readonly NetworkOperation[], options?: NetworkWriteOptions): Promise<KvAnswer> {
    return this.#service.batch(operations, options)
  }
}

function swapOf(result: KvAnswer): NetworkSwap {
  if (result.kind !== 'applied') return { swapped: false, actual: result.actual && named(result.actual) }
  const { revision, counts } = result
  return { swapped: true, revision, ...(counts !== undefined && { counts }) }
}

const WATCHED = {
  itemFromWire: (bytes: Uint8Array): NetworkEntry => named(OWN_KEYS.itemFromWire(bytes)),
  changeFromWire: (bytes: Uint8Array): NetworkKeyChange => {
    const { kind, key, value, revision } = OWN_KEYS.changeFromWire(bytes)
    return { kind, revision, key: TEXT.decode(key), keyBytes: key, value }
  },
}

const TEXT = new TextDecoder()

function named({ key, value, ...rest }: KvEntry): NetworkEntry {
  return { key: TEXT.decode(key), keyBytes: key, value: value as OwnBytes, ...rest } // already copied
}

const LIST_LIMIT = 100

type Read = NonNullable<ClientKvRead['read']>
type Page = Awaited<ReturnType<StorageService['list']>>

/** Reads from the key-value store. The returned entries are views into the response's buffer, not copies. */
async function read(
  context: ServiceContext,
  what: Read,
  options: StorageReadOptions = {},
): Promise<KvReadResponse> {
  const request = ClientKvRead.encode({ read: what, level: levelToWire(options.level ?? 'linearizable') })
  return KvReadResponse.decode(
    await context.link().call(readCall(context, { method: 'kv/read', request }, options)),
  )
}

export class RemoteStorage extends RemoteService implements StorageService {
  async get(key: Uint8Array, options?: StorageReadOptions): Promise<KvEntry | undefined> {
    const { entries } = await this.#read({ namespace: '', get: asBytes(key) }, options)
    return entries[0]
  }

  async exists(key: Uint8Array, options?: StorageReadOptions): Promise<boolean> {
    return (await this.get(key, options)) !== undefined
  }

  async list(options: Parameters<StorageService['list']>[0] = {}): Promise<Page> {
    const { prefix = new Uint8Array(), limit = LIST_LIMIT, keysOnly = false, cursor } = options
    if (!Number.isInteger(limit) || limit < 1) {
      throw new DebrosError('KV_LIMIT_INVALID', `a limit must be a whole number of at least 1, not ${limit}`)
    }
    return await this.#read({ namespace: '', list: { prefix, limit, keysOnly, cursor } }, options)
  }

  async #read(what: Read, options?: StorageReadOptions): Promise<Page> {
    const { entries, cursor } = await read(this.context, what, options)
    return { entries: entries.map((entry) => ownEntry(kvEntryFromWire(entry))), cursor }
  }

  put(key: Uint8Array, value: Uint8Array, { ttlMs, ...options }: StoragePutOptions = {}): Promise<KvAnswer> {
    return this.batch([{ kind: 'put', key, value, ttlMs }], options)
  }

  delete(key: Uint8Array, options?: StorageWriteOptions): Promise<KvAnswer> {
    return this.batch([{ kind: 'delete', key }], options)
  }

  compareAndSwap(
    operation: Parameters<StorageService['compareAndSwap']>[0],
    options?: StorageWriteOptions,
  ): Promise<KvAnswer> {
    return this.batch([{ kind: 'compare-and-swap', ...operation }], options)
  }

  async batch(given: readonly NetworkOperation[], options?: StorageWriteOptions): Promise<KvAnswer> {
    const operations = given.map(operationOf)
    for (const operation of operations) checkKvOperation(operation)
    const request = KvRequest.encode(kvCommandToWire({ namespace: '', operations }))
    const result = kvResultFromWire(
      KvWriteResponse.decode(await this.changeKeyed('kv/write', request, options)),
    )
    if (result.kind !== 'conflict' || result.actual === undefined) return result
    return { ...result, actual: ownEntry(result.actual) }
  }

  async changed(
    key: Uint8Array,
    revision: number | undefined,
    options?: CallOptions,
  ): Promise<KvEntry | undefined> {
    const request = KvWaitRequest.encode({ key: asBytes(key), revision: revision ?? 0 })
    const call = readCall(this.context, { method: 'kv/wait', request }, options)
    const response = await this.context.link().call({ ...call, bypassesWindow: true })
    const { entries } = KvReadResponse.decode(response)
    return entries[0] && ownEntry(kvEntryFromWire(entries[0]))
  }

  watch(prefix: Uint8Array, options: FollowOptions = {}): Promise<Feed<KvEntry, KeyChange>> {
    return follow(this.context, { method: 'feed/keys', what: asBytes(prefix), codec: OWN_KEYS, options })
  }
}

/** Decodes key feed events, copying their bytes so that the caller owns them. */
const OWN_KEYS = {
  itemFromWire: (bytes: Uint8Array): KvEntry => ownEntry(KEY_FEED.itemFromWire(bytes)),
  changeFromWire: (bytes: Uint8Array): KeyChange => {
    const { kind, key, value, revision } = KEY_FEED.changeFromWire(bytes)
    return { kind, key: copyBytes(key), value: value && copyBytes(value), revision }
  },
}

function ownEntry({ key, value, ...rest }: KvEntry): KvEntry {
  return { key: copyBytes(key), value: copyBytes(value), ...rest }
}
