/** The key-value operations. Each is described once, in `OPERATIONS`, and all other code looks it up there. */
import { assertNever, DebrosError, FIRST_LEVEL, LOG_TIME_LEVEL } from '../../base/index.ts'
import type { KvOperation as WireOperation, KvCompareAndSwap as WireSwap } from '../../wire/index.ts'

interface Definition<Operation> {
  /**
   * Validates the operation, and throws `REQUEST_INVALID`. Callers might not use TypeScript, and the log cannot
   * represent invalid values such as a string in place of bytes, or a negative revision.
   */
  readonly check: (operation: Operation) => void
  /** Returns the values in the operation, so that their size can be checked against the limits. */
  readonly values: (operation: Operation) => readonly Uint8Array[]
  /** Whether the operation's result reveals the key's value, in which case the caller needs the right to read. */
  readonly readsKey: boolean
  /** The feature level that the operation requires. @default the first level, unless the operation has a TTL */
  readonly needs?: Requirement
  /**
   * The operation's precondition. If it fails, the whole command has no effect, and the result is a conflict.
   * @default no precondition
   */
  readonly mayRun?: (operation: Operation, entry: Held | undefined) => boolean
  readonly effect: Effect<Operation>
  /**
   * Generates a CLI command and an HTTP route for the operation.
   * @default only available in batches, or through a hand-written command and route
   */
  readonly offer?: Offer
  readonly toWire: (operation: Operation) => WireOperation
  /** Decodes the operation, or returns undefined if the message contains another kind of operation. */
  readonly fromWire: (wire: WireOperation) => Operation | undefined
}

/**
 * Exposes an operation as a CLI command and an HTTP route: `debros storage increment KEY --by 2`,
 * `/v1/storage/increment?key=KEY&by=2`. Its parameters have the names of the operation's fields.
 */
export interface Offer {
  /** A one-sentence description. */
  readonly summary: string
  /** Parameters that are whole numbers. */
  readonly numbers?: Readonly<Record<string, { readonly what: string; readonly default: number }>>
  /** Whether the operation takes a `value`. @default false */
  readonly takesValue?: boolean
  /** The phrase in the help text that explains when the key's TTL applies. @default 'unless it is written again' */
  readonly lifetime?: string
  /** The name of the response field that holds the operation's count. */
  readonly count: string
}

/** The feature level that added an operation, at least {@link LOG_TIME}. All members must support it. */
interface Requirement {
  readonly featureLevel: number
  /** The feature's name, shown in the error message if a member does not support the feature. */
  readonly what: string
}

const LOG_TIME: Requirement = { featureLevel: LOG_TIME_LEVEL, what: 'lifetimes and counters' }

/** The current entry of a key. */
interface Held {
  readonly value: Uint8Array
  readonly revision: number
}

/** An operation's effect. It must be the same on all replicas and in all future versions. */
type Effect<Operation> =
  /** Writes this value, or deletes the key. */
  | { readonly kind: 'write'; readonly value: (operation: Operation) => Uint8Array | undefined }
  /** Writes a value that depends on the present one. The TTL only applies if the key is created. */
  | {
      readonly kind: 'compute'
      readonly value: (operation: Operation, before: Uint8Array | undefined) => Computed | Refusal
    }
  /** Changes the key's TTL. */
  | { readonly kind: 'live' }

export interface Computed {
  readonly value: Uint8Array
  /** The number to report in the result's `counts`. */
  readonly count?: number
}

/** An error that rejects the whole command. Its message becomes replicated state, so the text can never change. */
export interface Refusal {
  readonly code: string
  readonly message: string
}

/** Throws `REQUEST_INVALID`. */
function expect(condition: boolean, what: string): void {
  if (!condition) throw new DebrosError('REQUEST_INVALID', what)
}

/** Counters are stored as decimal text, so that applications can read and set them like any other value. */
const DECIMAL = /^-?(?:0|[1-9][0-9]{0,15})$/

/**
 * The value of a counter, or 0 if the key does not exist. Undefined if the value is not a whole number, or is too
 * large.
 */
function readCounter(value: Uint8Array | undefined): number | undefined {
  if (value === undefined) return 0
  if (value.byteLength > 17) return undefined
  const text = Buffer.from(value).toString('latin1')
  const number = Number(text)
  return DECIMAL.test(text) && text !== '-0' && Number.isSafeInteger(number) ? number : undefined
}

function writeCounter(value: number): Uint8Array {
  return new TextEncoder().encode(String(value))
}

/** The TTL, in log time: the key expires unless it is written again. @default no expiry */
interface Lifetime {
  readonly ttlMs?: number
}

/** The expected state of a key, for compare-and-swap and guarded batches. */
export type KvExpectation =
  | { readonly kind: 'absent' }
  | { readonly kind: 'value'; readonly value: Uint8Array }
  | { readonly kind: 'revision'; readonly revision: number }

export type KvOperation =
  | (Lifetime & { readonly kind: 'put'; readonly key: Uint8Array; readonly value: Uint8Array })
  | { readonly kind: 'delete'; readonly key: Uint8Array }
  /** Writes `value` (or deletes the key, if undefined) if `expected` matches. */
  | (Lifetime & {
      readonly kind: 'compare-and-swap'
      readonly key: Uint8Array
      readonly expected: KvExpectation
      readonly value: Uint8Array | undefined
    })
  /**
   * Adds to an integer stored as a decimal string. A missing key counts as 0. `ttlMs` applies only if the key is
   * created: a counter keeps its deadline. Fails with `KV_NOT_A_COUNTER` if the key holds another value.
   */
  | (Lifetime & { readonly kind: 'increment'; readonly key: Uint8Array; readonly by: number })
  /**
   * Sets a new TTL without changing the value or revision. Conflicts if the key does not exist or its revision differs
   * from the given one.
   */
  | (Lifetime & { readonly kind: 'touch'; readonly key: Uint8Array; readonly revision?: number })

type Of<Kind extends KvOperation['kind']> = Extract<KvOperation, { kind: Kind }>

const OPERATIONS: { readonly [Kind in KvOperation['kind']]: Definition<Of<Kind>> } = {
  put: {
    check: ({ value }) => expect(value instanceof Uint8Array, 'a value must be a Uint8Array'),
    values: ({ value }) => [value],
    readsKey: false,
    effect: { kind: 'write', value: ({ value }) => value },
    toWire: ({ key, value, ttlMs }) => {
      return ttlMs === undefined ? { put: { key, value } } : { expiringPut: { put: { key, value }, ttlMs } }
    },
    fromWire: ({ put, expiringPut }) => {
      if (put !== undefined) return { kind: 'put', key: put.key, value: put.value }
      return expiringPut?.put && { kind: 'put', ...expiringPut.put, ttlMs: expiringPut.ttlMs }
    },
  },
  delete: {
    check: () => {},
    values: () => [],
    readsKey: false,
    effect: { kind: 'write', value: () => undefined },
    toWire: ({ key }) => ({ delete: key }),
    fromWire: ({ delete: key }) => key && { kind: 'delete', key },
  },
  'compare-and-swap': {
    check: ({ expected, value }) => {
      expect(isExpectation(expected), 'what is expected must be a value, a revision, or that there is none')
      expect(value === undefined || value instanceof Uint8Array, 'a value must be a Uint8Array')
    },
    values: ({ expected, value }) => {
      const values = expected.kind === 'value' ? [expected.value] : []
      return value === undefined ? values : [...values, value]
    },
    readsKey: true,
    mayRun: ({ expected }, entry) => holds(expected, entry),
    effect: { kind: 'write', value: ({ value }) => value },
    toWire: ({ key, value, expected, ttlMs }) => {
      const swap: WireSwap = { key, value }
      if (expected.kind === 'value') swap.expectedValue = expected.value
      if (expected.kind === 'revision') swap.expectedRevision = expected.revision
      return ttlMs === undefined ? { compareAndSwap: swap } : { expiringSwap: { swap, ttlMs } }
    },
    fromWire: ({ compareAndSwap, expiringSwap }) => {
      if (compareAndSwap !== undefined) return swapFromWire(compareAndSwap)
      return expiringSwap?.swap && { ...swapFromWire(expiringSwap.swap), ttlMs: expiringSwap.ttlMs }
    },
  },
  increment: {
    check: ({ by }) => expect(Number.isSafeInteger(by), 'an increment must be a whole number'),
    values: () => [],
    readsKey: true,
    needs: LOG_TIME,
    effect: {
      kind: 'compute',
      value: ({ by }, before) => {
        const count = (readCounter(before) ?? Number.NaN) + by
        return Number.isSafeInteger(count) ? { value: writeCounter(count), count } : NOT_A_COUNTER
      },
    },
    offer: {
      summary: 'Adds to a counter, and returns its new value.',
      numbers: { by: { what: 'How much; may be negative', default: 1 } },
      lifetime: 'counted from when the counter is created',
      count: 'value',
    },
    toWire: ({ key, by, ttlMs }) => ({ increment: { key, by, ttlMs } }),
    fromWire: ({ increment }) => increment && { kind: 'increment', ...increment },
  },
  touch: {
    check: ({ revision }) => {
      expect(revision === undefined || isRevision(revision), 'a revision must be a whole number')
    },
    values: () => [],
    readsKey: true,
    needs: LOG_TIME,
    mayRun: ({ revision }, entry) =>
      entry !== undefined && (revision === undefined || revision === entry.revision),
    effect: { kind: 'live' },
    toWire: ({ key, revision, ttlMs }) => ({ touch: { key, revision, ttlMs } }),
    fromWire: ({ touch }) => touch && { kind: 'touch', ...touch },
  },
}

/** The operations that get a generated CLI command and HTTP route, by name. */
export const OFFERS: ReadonlyMap<string, Offer> = new Map(
  Object.entries(OPERATIONS).flatMap(([kind, { offer }]) => (offer === undefined ? [] : [[kind, offer]])),
)

const NOT_A_COUNTER = {
  code: 'KV_NOT_A_COUNTER',
  message: 'an increment needs a whole number up to 2^53, and the result must be one; nothing was written',
}

/** Longest TTL of a key: a hundred years. */
const TTL_MS_MAX = 100 * 365 * 24 * 3_600_000

const KINDS = Object.keys(OPERATIONS)
const NOT_AN_OPERATION = `an operation must be ${KINDS.slice(0, -1).join(', ')} or ${KINDS.at(-1)}`
const NOT_A_LIFETIME = `a lifetime must be a whole number of milliseconds from 1 to ${TTL_MS_MAX}`

export function definitionOf<Operation extends KvOperation>({ kind }: Operation): Definition<Operation> {
  return OPERATIONS[kind] as unknown as Definition<Operation> // looked up by the operation's kind
}

/** Validates an operation. Throws `REQUEST_INVALID`. */
export function checkKvOperation(operation: KvOperation): void {
  expect(operation?.key instanceof Uint8Array, 'a key must be a Uint8Array')
  expect(Object.hasOwn(OPERATIONS, operation.kind), NOT_AN_OPERATION)
  definitionOf(operation).check(operation)
  const ttlMs = lifetimeOf(operation)
  const isLifetime = ttlMs === undefined || (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= TTL_MS_MAX)
  expect(isLifetime, NOT_A_LIFETIME)
}

export function lifetimeOf(operation: KvOperation): number | undefined {
  return operation.kind === 'delete' ? undefined : operation.ttlMs
}

/** Returns the highest feature level that any of the operations requires, or undefined if the first level is enough. */
export function requirementOf(operations: readonly KvOperation[]): Requirement | undefined {
  let newest: Requirement | undefined
  for (const operation of operations) {
    const { needs = lifetimeOf(operation) === undefined ? undefined : LOG_TIME } = definitionOf(operation)
    if (needs !== undefined && needs.featureLevel > (newest?.featureLevel ?? FIRST_LEVEL)) newest = needs
  }
  return newest
}

export function kvOperationToWire(operation: KvOperation): WireOperation {
  return definitionOf(operation).toWire(operation)
}

const DEFINITIONS = Object.values(OPERATIONS)

/** Decodes an operation. Throws `KV_OPERATION_UNKNOWN` if this version does not know its kind. */
export function kvOperationFromWire(wire: WireOperation): KvOperation {
  for (const { fromWire } of DEFINITIONS) {
    const operation = fromWire(wire)
    if (operation !== undefined) return operation
  }
  throw new DebrosError('KV_OPERATION_UNKNOWN', 'a key-value operation of a kind this version does not know')
}

function swapFromWire({ key, value, expectedValue, expectedRevision }: WireSwap): Of<'compare-and-swap'> {
  return {
    kind: 'compare-and-swap',
    key,
    value,
    expected:
      expectedValue !== undefined
        ? { kind: 'value', value: expectedValue }
        : expectedRevision !== undefined
          ? { kind: 'revision', revision: expectedRevision }
          : { kind: 'absent' },
  }
}

function holds(expected: KvExpectation, entry: Held | undefined): boolean {
  switch (expected.kind) {
    case 'absent':
      return entry === undefined
    case 'value':
      return entry !== undefined && Buffer.compare(entry.value, expected.value) === 0
    case 'revision':
      return entry?.revision === expected.revision
    default:
      return assertNever(expected)
  }
}

function isRevision(revision: number): boolean {
  return Number.isSafeInteger(revision) && revision >= 0
}

function isExpectation(expected: KvExpectation | undefined): boolean {
  switch (expected?.kind) {
    case 'absent':
      return true
    case 'value':
      return expected.value instanceof Uint8Array
    case 'revision':
      return isRevision(expected.revision)
    default:
      return false
  }
}
