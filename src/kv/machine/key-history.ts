/**
 * The history of a namespace's keys, for change feeds: a stream with one record for each log entry that changed keys.
 * The stream exists only while the subscribers' nodes hold a lease on it. The lease is stored as a key with a TTL.
 */
import { concat, isStorableNamespace, keyText, namespacePrefix, splitStoredKey } from '../keys.ts'
import type { KeysFollowed, KvKeyChange, KvResult, StreamName } from '../types.ts'
import type { OpenStream, StreamMoment, StreamUpdates } from './stream-updates.ts'
import type { TouchedKey } from './touched-key.ts'

const encoder = new TextEncoder()
const LEASES = namespacePrefix('_followed')
const LEASES_TEXT = keyText(LEASES)

export function historyOfKeys(namespace: string): StreamName {
  return { namespace, name: 'keys' }
}

function leaseKey(namespace: string): Uint8Array {
  return concat(LEASES, encoder.encode(namespace))
}

/** Returns the namespace that a history lease's key refers to, or undefined if `name` is not the key of a lease. */
function leasedNamespace(name: string): string | undefined {
  return name.startsWith(LEASES_TEXT) ? name.slice(LEASES_TEXT.length) : undefined
}

/** Whether callers can have keys in this namespace. */
function isUserNamespace(namespace: string): boolean {
  return isStorableNamespace(namespace) && !namespace.startsWith('_')
}

interface ObservedCommand {
  readonly namespace: string
  readonly keys: readonly TouchedKey[]
  readonly timeMs: number
  readonly moment: StreamMoment
}

/** Records a command group's key changes in the change history of each namespace that has one. */
export class KeyHistories {
  readonly #updates: StreamUpdates
  readonly #touch: (storedKey: Uint8Array) => TouchedKey
  readonly #streams = new Map<string, OpenStream>()

  constructor(updates: StreamUpdates, touch: (storedKey: Uint8Array) => TouchedKey) {
    this.#updates = updates
    this.#touch = touch
  }

  /** Call this before the group runs, for each namespace with commands. */
  prepare(namespace: string): void {
    if (!this.#streams.has(namespace) && isUserNamespace(namespace)) this.#open(namespace)
  }

  #open(namespace: string): OpenStream {
    const stream = this.#updates.open(historyOfKeys(namespace))
    this.#streams.set(namespace, stream)
    return stream
  }

  /** Runs a command, and records its changes. */
  observe({ namespace, keys, timeMs, moment }: ObservedCommand, run: () => KvResult): KvResult {
    const stream = this.#streams.get(namespace)
    if (stream === undefined || !stream.exists) return run()
    const observed = new ObservedKeys(moment.index, keys)
    const result = run()
    const changes = observed.changes()
    if (changes.length > 0) stream.append(encodeKeyChanges(changes), timeMs, moment)
    return result
  }

  planLease({ namespace, leaseMs, limits }: KeysFollowed): (moment: StreamMoment) => KvResult {
    const stream = this.#open(namespace)
    const lease = this.#touch(leaseKey(namespace))
    return (moment) => {
      const { index, nowMs } = moment
      stream.keep(limits, moment)
      lease.write(new Uint8Array(0), index, nowMs + leaseMs)
      return { kind: 'applied', revision: index, existed: [] }
    }
  }

  /** Plans the history records for keys that are about to expire. Call the returned function after deleting them. */
  planExpiry(keys: readonly TouchedKey[]): (moment: StreamMoment, timeMs: number) => void {
    const expired = new Map<string, KvKeyChange[]>()
    const ended: OpenStream[] = []
    for (const { name, storedKey } of keys) {
      const leased = leasedNamespace(name)
      if (leased !== undefined) {
        ended.push(this.#open(leased))
        continue
      }
      const { namespace, key } = splitStoredKey(storedKey)
      this.prepare(namespace)
      const changes = expired.get(namespace) ?? []
      expired.set(namespace, changes)
      changes.push({ kind: 'expire', key, value: undefined })
    }
    return (moment, timeMs) => {
      for (const [namespace, changes] of expired) {
        const stream = this.#streams.get(namespace)
        if (stream?.exists) stream.append(encodeKeyChanges(changes), timeMs, moment)
      }
      for (const stream of ended) stream.keep(undefined, moment)
    }
  }
}

/** Works out which keys a log entry changed, by comparing their state before and after the entry. */
class ObservedKeys {
  readonly #index: number
  readonly #existed = new Map<TouchedKey, boolean>()

  constructor(index: number, touched: Iterable<TouchedKey>) {
    this.#index = index
    for (const each of touched) this.#existed.set(each, each.present)
  }

  /** Returns each changed key once. A new TTL is not a change. */
  changes(): readonly KvKeyChange[] {
    const changes: KvKeyChange[] = []
    for (const [{ key, entry, present }, existed] of this.#existed) {
      if (present && entry?.revision === this.#index) changes.push({ kind: 'put', key, value: entry.value })
      else if (existed && !present) changes.push({ kind: 'delete', key, value: undefined })
    }
    return changes
  }
}

const KINDS = ['put', 'delete', 'expire'] as const
const HEAD_BYTES = 9

/** Encodes key changes. Each begins with its kind (1 byte), and the lengths of key and value (4 bytes each, big-endian). */
function encodeKeyChanges(changes: readonly KvKeyChange[]): Uint8Array {
  let sizeBytes = 0
  for (const { key, value } of changes) sizeBytes += HEAD_BYTES + key.byteLength + (value?.byteLength ?? 0)
  const bytes = new Uint8Array(sizeBytes)
  const view = new DataView(bytes.buffer)
  let at = 0
  for (const { kind, key, value } of changes) {
    view.setUint8(at, KINDS.indexOf(kind))
    view.setUint32(at + 1, key.byteLength)
    view.setUint32(at + 5, value?.byteLength ?? 0)
    at += HEAD_BYTES
    bytes.set(key, at)
    at += key.byteLength
    if (value === undefined) continue
    bytes.set(value, at)
    at += value.byteLength
  }
  return bytes
}

/** Decodes without validation, because the record's checksum has already been verified. */
export function decodeKeyChanges(bytes: Uint8Array): readonly KvKeyChange[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const changes: KvKeyChange[] = []
  for (let at = 0; at < bytes.byteLength; ) {
    const kind = KINDS[view.getUint8(at)]
    if (kind === undefined) throw new Error('a change of a kind this version does not know')
    const keyAt = at + HEAD_BYTES
    const valueAt = keyAt + view.getUint32(at + 1)
    at = valueAt + view.getUint32(at + 5)
    const value = kind === 'put' ? bytes.subarray(valueAt, at) : undefined
    changes.push({ kind, key: bytes.subarray(keyAt, valueAt), value })
  }
  return changes
}
