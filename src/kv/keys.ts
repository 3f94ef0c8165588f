/**
 * The key layout of the database: `ns::<namespace>::` followed by the caller's key. Namespace names contain no `:`, so
 * no namespace's prefix starts with another's, and callers cannot reach outside their namespace. The state machine's
 * internal keys start with `meta::`, which sorts before every namespace.
 */
import { assert, DebrosError } from '../base/index.ts'
import { pooledBytes, readUint64, writeUint64 } from './bytes.ts'

const encoder = new TextEncoder()

export const APPLIED_KEY = encoder.encode('meta::applied')
export const RESTORING_KEY = encoder.encode('meta::restoring')
export const BOOT_KEY = encoder.encode('meta::boot')
/** The key under which snapshots store log time. The database instead stores it in the record under {@link APPLIED_KEY}. */
export const CLOCK_KEY = encoder.encode('meta::clock')
/** The key that stores the log index up to which request outcomes have been evicted. Absent until the first eviction. */
export const FORGOTTEN_KEY = encoder.encode('meta::history::forgotten')

export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

export const EVERYTHING: KeyRange = { gte: new Uint8Array(0), lt: Uint8Array.of(0xff) }
/** All keys of all namespaces. */
export const ALL_NAMESPACES: KeyRange = prefixRange(encoder.encode('ns::'))
/** The key ranges of user data: all namespaces except the reserved ones, whose names begin with `_`. */
export const CALLERS_KEYS: readonly KeyRange[] = [
  { gte: encoder.encode('ns::'), lt: encoder.encode('ns::_') },
  { gte: encoder.encode('ns::`'), lt: ALL_NAMESPACES.lt },
]
/**
 * The key range of the request outcomes, which are kept for deduplication. Part of the replicated state, like the
 * namespaces.
 */
export const HISTORY: KeyRange = prefixRange(encoder.encode('meta::history::'))

/** The key range of the expiry index, which lists the keys with a TTL by deadline. Derived from the namespaces' data. */
export const EXPIRY: KeyRange = prefixRange(encoder.encode('meta::expiry::'))

/** The size of each namespace. Derived from the namespaces, see machine/sizes.ts. */
export const SIZES: KeyRange = prefixRange(encoder.encode('meta::size::'))

const OUTCOME_PREFIX = encoder.encode('meta::history::outcome::')

/** The key for the outcome of the request applied at `index`. Outcomes are in log order. */
export function outcomeKey(index: number): Uint8Array {
  const key = pooledBytes(OUTCOME_PREFIX.byteLength + 8)
  key.set(OUTCOME_PREFIX)
  writeUint64(key, index, OUTCOME_PREFIX.byteLength)
  return key
}

/** Extracts the log index from an {@link outcomeKey}. Returns undefined for other keys. */
export function outcomeIndex(key: Uint8Array): number | undefined {
  const { byteLength } = OUTCOME_PREFIX
  if (key.byteLength !== byteLength + 8) return undefined
  if (Buffer.compare(key.subarray(0, byteLength), OUTCOME_PREFIX) !== 0) return undefined
  return readUint64(key.subarray(byteLength))
}

/**
 * The syntax of namespace names, including the reserved names that begin with `_`. It is part of the storage format, so
 * it must be the same on every replica, and can never change.
 */
const STORABLE_NAMESPACE = /^[A-Za-z0-9_][A-Za-z0-9_-]{0,62}$/

export function isStorableNamespace(namespace: string): boolean {
  return STORABLE_NAMESPACE.test(namespace)
}

/** Throws `NAMESPACE_INVALID` if no namespace can have this name. */
export function namespacePrefix(namespace: string): Uint8Array {
  if (!isStorableNamespace(namespace)) {
    throw new DebrosError('NAMESPACE_INVALID', `invalid namespace ${JSON.stringify(namespace)}`)
  }
  const text = `ns::${namespace}::`
  const prefix = pooledBytes(text.length)
  for (let i = 0; i < text.length; i++) prefix[i] = text.charCodeAt(i)
  return prefix
}

const SEPARATOR = 0x3a

/** Whether the key begins with a prefix of the form that {@link namespacePrefix} creates. */
export function isNamespacedKey(key: Uint8Array): boolean {
  if (Buffer.compare(key.subarray(0, 4), ALL_NAMESPACES.gte) !== 0) return false
  const end = key.indexOf(SEPARATOR, 4)
  if (end === -1 || key[end + 1] !== SEPARATOR) return false
  return isStorableNamespace(Buffer.from(key.subarray(4, end)).toString('latin1'))
}

/** Splits a stored key into its namespace and the caller's key. The stored key must satisfy {@link isNamespacedKey}. */
export function splitStoredKey(storedKey: Uint8Array): {
  readonly namespace: string
  readonly key: Uint8Array
} {
  const separator = storedKey.indexOf(SEPARATOR, 4)
  const namespace = keyText(storedKey.subarray(4, separator))
  return { namespace, key: storedKey.subarray(separator + 2) }
}

/** Formats a stored key for error messages: its namespace, and the key as text if possible. */
export function describeKey(storedKey: Uint8Array): string {
  if (!isNamespacedKey(storedKey)) return 'a key without a namespace'
  const { namespace, key } = splitStoredKey(storedKey)
  return `key ${describeBytes(key)} of namespace ${namespace}`
}

/** The most bytes of a key that an error message shows. */
const DESCRIBED_BYTES_MAX = 128

/** Formats bytes for an error message: as text if possible, and truncated if they are long. */
export function describeBytes(bytes: Uint8Array): string {
  const part = Buffer.from(bytes.subarray(0, DESCRIBED_BYTES_MAX))
  const rest = bytes.byteLength > part.byteLength ? ` (the first ${part.byteLength} bytes of it)` : ''
  const text = part.toString()
  const isText = !/[\p{C}\uFFFD]/u.test(text)
  return `${isText ? JSON.stringify(text) : `0x${part.toString('hex')}`}${rest}`
}

export function isInRange(key: Uint8Array, { gte, lt }: KeyRange): boolean {
  return Buffer.compare(key, gte) >= 0 && Buffer.compare(key, lt) < 0
}

export function concat(prefix: Uint8Array, rest: Uint8Array): Uint8Array {
  const joined = pooledBytes(prefix.byteLength + rest.byteLength)
  joined.set(prefix)
  joined.set(rest, prefix.byteLength)
  return joined
}

/** All keys that begin with `prefix`, which must contain a byte below 0xff. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  // Compute the exclusive upper bound: increment the last byte below 0xff, and drop the bytes after it.
  const last = prefix.findLastIndex((byte) => byte < 0xff)
  assert(last !== -1, 'there is more after the prefix')
  const end = prefix.slice(0, last + 1)
  end[last] = (prefix[last] as number) + 1 // `last` is in bounds
  return { gte: prefix, lt: end }
}

/** The bytes as a string with one character for each byte, for lookups in a map. */
export function keyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}
