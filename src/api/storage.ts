/** The replicated key-value store, and the wire form of its operations and results. */
import type { KvAnswer, KvCommand, KvEntry, KvListOptions, KvPage, KvResult } from '../kv/index.ts'
import {
  definitionOf,
  type KvOperation,
  kvOperationFromWire,
  kvOperationToWire,
} from '../kv/operations/index.ts'
import type {
  KvRequest as WireCommand,
  KvEntry as WireEntry,
  KvWriteResponse as WireResult,
} from '../wire/index.ts'
import type { Guarded, KvAccessOptions } from './access/index.ts'
import type { Feed, FollowOptions } from './feed.ts'
import type { CallOptions, RequestOptions } from './options.ts'
import type { NetworkBytes, NetworkExpectation, NetworkOperation } from './storage-arguments.ts'

export interface StorageReadOptions extends CallOptions {
  /** @default 'linearizable' */
  readonly level?: 'none' | 'weak' | 'linearizable'
}

export interface StorageWriteOptions extends CallOptions, RequestOptions {}

export interface StoragePutOptions extends StorageWriteOptions {
  /** The TTL of the key, in milliseconds. Each write restarts it. @default until it is deleted */
  readonly ttlMs?: number
}

/** A change to a key. An event lists each key once, with its state after the transaction. */
export interface KeyChange {
  /** The kind of change. `expire` means that the key was deleted because its TTL elapsed. */
  readonly kind: 'put' | 'delete' | 'expire'
  readonly key: Uint8Array
  /** The key's new value. Undefined if the key was deleted. */
  readonly value: Uint8Array | undefined
  /** The key's revision, which increases with each change to the key and is otherwise constant. */
  readonly revision: number
}

/**
 * The replicated key-value store. Rejects like {@link DatabaseService}, and with `KV_*` for invalid input.
 */
export interface StorageService {
  get(key: Uint8Array, options?: StorageReadOptions): Promise<KvEntry | undefined>
  exists(key: Uint8Array, options?: StorageReadOptions): Promise<boolean>
  list(options?: StorageReadOptions & KvListOptions): Promise<KvPage>
  put(key: Uint8Array, value: Uint8Array, options?: StoragePutOptions): Promise<KvResult>
  delete(key: Uint8Array, options?: StorageWriteOptions): Promise<KvResult>
  compareAndSwap(
    operation: Omit<Extract<KvOperation, { kind: 'compare-and-swap' }>, 'kind'>,
    options?: StorageWriteOptions,
  ): Promise<KvResult>
  /**
   * Waits for a key to change. Resolves with the entry once its revision differs from `revision`, or after `timeoutMs`.
   * Pass undefined as `revision` to wait for the key to be created.
   */
  changed(key: Uint8Array, revision: number | undefined, options?: CallOptions): Promise<KvEntry | undefined>
  /**
   * Opens a change feed on the keys with this prefix. Needs the right to read all of them. With the option `state`,
   * their current entries come first.
   */
  watch(prefix: Uint8Array, options?: FollowOptions): Promise<Feed<KvEntry, KeyChange>>
  /** Applies all operations, or none if a comparison fails. */
  batch(operations: readonly KvOperation[], options?: StorageWriteOptions): Promise<KvResult>
}

/** An embedded node's store. It also takes the client's arguments, but its results are those of the service. */
export interface NodeStorage extends StorageService {
  get(key: NetworkBytes, options?: StorageReadOptions): Promise<KvEntry | undefined>
  exists(key: NetworkBytes, options?: StorageReadOptions): Promise<boolean>
  list(prefix: NetworkBytes | undefined, limit?: number, options?: StorageReadOptions): Promise<KvPage>
  list(
    options?: StorageReadOptions & Omit<KvListOptions, 'prefix'> & { readonly prefix?: NetworkBytes },
  ): Promise<KvPage>
  put(key: NetworkBytes, value: NetworkBytes, options?: StoragePutOptions): Promise<KvResult>
  delete(key: NetworkBytes, options?: StorageWriteOptions): Promise<KvResult>
  compareAndSwap(
    key: NetworkBytes,
    expected: NetworkExpectation,
    value: NetworkBytes | undefined,
    options?: StorageWriteOptions,
  ): Promise<KvResult>
  compareAndSwap(
    operation: Parameters<StorageService['compareAndSwap']>[0],
    options?: StorageWriteOptions,
  ): Promise<KvResult>
  changed(
    key: NetworkBytes,
    revision: number | undefined,
    options?: CallOptions,
  ): Promise<KvEntry | undefined>
  watch(prefix?: NetworkBytes, options?: FollowOptions): Promise<Feed<KvEntry, KeyChange>>
  batch(operations: readonly NetworkOperation[], options?: StorageWriteOptions): Promise<KvResult>
}

/** The server-facing store. It checks the principal's rights for every key. */
export type GuardedStorage = Guarded<StorageService, KvAccessOptions>

export function kvCommandToWire(command: KvCommand): WireCommand {
  return { namespace: command.namespace, operations: command.operations.map(kvOperationToWire) }
}

/** Whether the operation reveals anything about the key's value. */
export function readsKey(operation: KvOperation): boolean {
  return definitionOf(operation).readsKey
}

export function kvCommandFromWire(wire: WireCommand): KvCommand {
  return { namespace: wire.namespace, operations: wire.operations.map(kvOperationFromWire) }
}

/** Encodes a result. It is never `invalid`, because such results are turned into errors first. */
export function kvResultToWire(result: KvAnswer): WireResult {
  if (result.kind === 'applied') {
    const { revision, existed, counts = [] } = result
    return { revision, existed: [...existed], counts: [...counts] }
  }
  const { operation, actual } = result
  return {
    revision: 0,
    existed: [],
    counts: [],
    conflict: { operation, ...(actual === undefined ? {} : { actual: kvEntryToWire(actual) }) },
  }
}

export function kvResultFromWire(wire: WireResult): KvAnswer {
  if (wire.conflict === undefined) {
    const { revision, existed, counts } = wire
    return { kind: 'applied', revision, existed, ...(counts.length > 0 && { counts }) }
  }
  const { operation, actual } = wire.conflict
  return { kind: 'conflict', operation, actual: actual === undefined ? undefined : kvEntryFromWire(actual) }
}

export function kvEntryToWire(entry: KvEntry): WireEntry {
  const { key, value, revision, ttlMs } = entry
  return ttlMs === undefined ? { key, value, revision } : { key, value, revision, ttlMs }
}

export function kvEntryFromWire(wire: WireEntry): KvEntry {
  const { key, value, revision, ttlMs } = wire
  return ttlMs === undefined ? { key, value, revision } : { key, value, revision, ttlMs }
}
