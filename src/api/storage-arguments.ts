/** Keys, values and operations as programs write them, which both the client and an embedded node accept. */
import { DebrosError } from '../base/index.ts'
import type { KvExpectation, KvOperation } from '../kv/operations/index.ts'
import { checkOptions, known } from './known-options.ts'

/** Bytes, or a string that is stored as UTF-8. */
export type NetworkBytes = Uint8Array | string

/** Converts a value to bytes for sending. Throws `REQUEST_INVALID` for other types, which JavaScript callers can pass. */
export function asBytes(value: NetworkBytes): Uint8Array {
  // `Buffer.from` allocates from a pool, so it is several times as fast as `TextEncoder`. Browsers have no `Buffer`.
  if (typeof value === 'string') return globalThis.Buffer?.from(value) ?? new TextEncoder().encode(value)
  if (value instanceof Uint8Array) return value
  const given = value === null ? 'null' : typeof value
  throw new DebrosError('REQUEST_INVALID', `keys, values and messages are text or a Uint8Array, not ${given}`)
}

/** The expected state of a key: a value, a revision, or undefined if it must not exist. */
export type NetworkExpectation = NetworkBytes | { readonly revision: number } | undefined

export interface NetworkLifetime {
  /** TTL in milliseconds: the key expires unless it is written again within this time. @default never */
  readonly ttlMs?: number | undefined
}

export type NetworkOperation =
  | ({ readonly put: NetworkBytes; readonly value: NetworkBytes } & NetworkLifetime)
  | { readonly delete: NetworkBytes }
  /** A compare-and-swap. Deletes the key if there is no `value`. */
  | ({
      readonly swap: NetworkBytes
      readonly expected: NetworkExpectation
      readonly value?: NetworkBytes
    } & NetworkLifetime)
  /** See `increment`. */
  | ({ readonly increment: NetworkBytes; readonly by: number } & NetworkLifetime)
  /**
   * Sets a new TTL without changing the value or revision. Like a swap, fails if the key does not exist or its revision
   * differs from the given one.
   */
  | ({ readonly touch: NetworkBytes; readonly revision?: number } & NetworkLifetime)
  /** An operation in the form that an embedded node accepts. */
  | KvOperation

/** By operation, because a `put` with `expected` would otherwise write without a condition. */
const FIELDS = Object.entries({
  put: known('put value ttlMs'),
  delete: known('delete'),
  increment: known('increment by ttlMs'),
  touch: known('touch revision! ttlMs'),
  swap: known('swap expected value ttlMs'),
})

const FIELDS_OF_KIND = new Map<string, ReadonlyMap<string, boolean>>([
  ['put', known('kind key value ttlMs')],
  ['delete', known('kind key')],
  ['increment', known('kind key by ttlMs')],
  ['touch', known('kind key revision ttlMs')],
  ['compare-and-swap', known('kind key expected value ttlMs')],
])

export function operationOf(operation: NetworkOperation): KvOperation {
  if ('kind' in operation) {
    const fields = FIELDS_OF_KIND.get(operation.kind)
    if (fields) checkOptions(operation, fields, `the operation ${operation.kind}`)
    return operation
  }
  const [name, fields] = FIELDS.find(([name]) => name in operation) ?? []
  if (fields === undefined)
    throw new DebrosError('REQUEST_INVALID', 'an operation has put, delete, increment, touch or swap')
  checkOptions(operation, fields, `the operation ${name}`)
  if ('put' in operation) {
    const { put, value, ttlMs } = operation
    return { kind: 'put', key: asBytes(put), value: asBytes(value), ttlMs }
  }
  if ('delete' in operation) return { kind: 'delete', key: asBytes(operation.delete) }
  if ('increment' in operation) {
    const { increment, by, ttlMs } = operation
    return { kind: 'increment', key: asBytes(increment), by, ttlMs }
  }
  if ('touch' in operation) {
    const { touch, revision, ttlMs } = operation
    return { kind: 'touch', key: asBytes(touch), revision, ttlMs }
  }
  const { swap, expected, value, ttlMs } = operation
  return {
    ttlMs,
    kind: 'compare-and-swap',
    key: asBytes(swap),
    expected: expectationOf(expected),
    value: value === undefined ? undefined : asBytes(value),
  }
}

function expectationOf(expected: NetworkExpectation): KvExpectation {
  if (expected === undefined) return { kind: 'absent' }
  if (typeof expected === 'string' || expected instanceof Uint8Array) {
    return { kind: 'value', value: asBytes(expected) }
  }
  return { kind: 'revision', revision: expected.revision }
}
