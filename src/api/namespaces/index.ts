/** Namespaces as an operator sees them: their limits, their usage, and their deletion. */
import { DebrosError, formatDuration, parseDuration } from '../../base/index.ts'
import type { CallOptions, RequestOptions } from '../options.ts'

/**
 * A reserved name for the group of all namespaces that wallets have claimed by logging in. Operators pass it to `show`
 * and `limit` to see or set the group's combined `storedBytes` and `requestsPerSecond`.
 */
export const WALLETS_SHARE = '_wallets'

/** A wildcard name for the default limits, which apply to namespaces without their own. */
export const ANY_NAMESPACE = '*'

/**
 * A namespace's resource limits. An absent field means no limit. Fields that start with `caller` apply to each
 * restricted caller separately, on top of the namespace-wide limits.
 */
export interface NamespaceLimits {
  /**
   * The time limit of a SQL write. It is converted to a deterministic work budget, so that the write has the same
   * outcome on every replica.
   */
  readonly writeTimeMs?: number
  /** The maximum execution time of a SQL read. */
  readonly readTimeMs?: number
  /** The maximum size of a single SQL value, row, key-value store value or message. */
  readonly valueBytes?: number
  /** The maximum combined size of the SQL database, the key-value data and the durable topics. */
  readonly storedBytes?: number
  /** The request rate limit, enforced separately on each node. */
  readonly requestsPerSecond?: number
  readonly callerWriteTimeMs?: number
  readonly callerReadTimeMs?: number
  readonly callerValueBytes?: number
  readonly callerWrittenBytesPerDay?: number
  readonly callerRequestsPerSecond?: number
}

export type LimitName = keyof NamespaceLimits

/** Changes to a namespace's limits. `null` removes a limit, even a default one. Omitted limits stay unchanged. */
export type LimitChanges = { readonly [Name in LimitName]?: number | null | 'default' }

interface LimitDescription {
  /** The option of `debros namespace limit`, without `--`. */
  readonly flag: string
  readonly unit: 'ms' | 'bytes' | 'perSecond'
  readonly description: string
  readonly isPerCaller: boolean
}

function limit(flag: string, unit: LimitDescription['unit'], description: string): LimitDescription {
  return { flag, unit, description, isPerCaller: flag.startsWith('caller-') }
}

export const LIMITS: Readonly<Record<LimitName, LimitDescription>> = {
  writeTimeMs: limit('write-time', 'ms', 'time of a SQL write'),
  readTimeMs: limit('read-time', 'ms', 'time of a SQL read'),
  valueBytes: limit('value-size', 'bytes', 'size of a value or message'),
  storedBytes: limit('storage', 'bytes', 'size of the database, keys and durable topics'),
  requestsPerSecond: limit('rate', 'perSecond', 'requests per second on each node'),
  callerWriteTimeMs: limit('caller-write-time', 'ms', "time of a restricted caller's SQL write"),
  callerReadTimeMs: limit('caller-read-time', 'ms', "time of a restricted caller's SQL read"),
  callerValueBytes: limit('caller-value-size', 'bytes', "size of a restricted caller's value or message"),
  callerWrittenBytesPerDay: limit('caller-daily-writes', 'bytes', 'bytes a restricted caller writes per day'),
  callerRequestsPerSecond: limit('caller-rate', 'perSecond', "a restricted caller's requests per second"),
}

export const LIMIT_NAMES = Object.keys(LIMITS) as readonly LimitName[]

/** Decimal and binary size units (KB, KiB, MB and so on), in ascending order. */
const SIZE_UNITS = [...'KMGT'].flatMap((prefix, i) => [
  { suffix: `${prefix}B`, size: 1000 ** (i + 1) },
  { suffix: `${prefix}iB`, size: 1024 ** (i + 1) },
])
const EXAMPLES = { ms: '100ms or 2s', bytes: '1GB or 16MiB', perSecond: '500' } as const

/** The inverse of {@link formatLimit}. Throws `REQUEST_INVALID`. */
export function parseLimit(name: LimitName, typed: string): number | null | 'default' {
  const text = typed.trim().toLowerCase()
  if (text === 'none') return null
  if (text === 'default') return text
  const { flag, unit } = LIMITS[name]
  const [, digits, given] = /^(\d+(?:\.\d+)?) ?([kmgt]i?b|b?)$/.exec(text) ?? []
  const { size = 1 } = SIZE_UNITS.find(({ suffix }) => suffix.toLowerCase() === given) ?? {}
  const bytes = Math.round(Number(digits) * size)
  const amount = { ms: parseDuration(text), bytes, perSecond: Number(text) }[unit]
  if (amount !== undefined && Number.isSafeInteger(amount) && amount > 0) return amount
  throw new DebrosError(
    'REQUEST_INVALID',
    `--${flag} takes a value above 0, such as ${EXAMPLES[unit]}, or none, or default`,
  )
}

/** Formats a limit in the command line's syntax, without rounding: `100ms`, `16MiB`, `1000`, or `none`. */
export function formatLimit(name: LimitName, amount: number | null | 'default'): string {
  if (typeof amount !== 'number') return amount ?? 'none'
  const { unit } = LIMITS[name]
  if (unit !== 'bytes') return unit === 'ms' ? formatDuration(amount) : String(amount)
  const { suffix = 'B', size = 1 } = SIZE_UNITS.findLast((one) => amount % one.size === 0) ?? {}
  return `${amount / size}${suffix}`
}

/** The options of `debros namespace limit` that make these changes. */
export function limitFlags(changes: LimitChanges): string {
  return LIMIT_NAMES.filter((name) => changes[name] !== undefined)
    .map((name) => `--${LIMITS[name].flag} ${formatLimit(name, changes[name] ?? null)}`)
    .join(' ')
}

export interface StoredBytes {
  readonly sql: number
  readonly keys: number
  readonly topics: number
}

/** A namespace's resource usage since a node started. In a `NamespaceInfo`, it is the sum over the members that respond. */
export interface NamespaceUsage {
  readonly requests: number
  readonly writeTimeMs: number
  readonly readTimeMs: number
  /** The size of the SQL writes, keys and durable messages that the node has received as the leader. */
  readonly writtenBytes: number
  /** Requests that exceeded a limit or a fair share. */
  readonly rejections: number
}

export interface NamespaceInfo {
  readonly name: string
  /** The namespace's owner, such as `user:anna`. */
  readonly owner?: string
  /**
   * Whether a wallet claimed the namespace by logging in. All such namespaces count against a single fair share and
   * storage cap.
   */
  readonly isClaimedByLogin: boolean
  /** The limits in force, including defaults. */
  readonly limits: NamespaceLimits
  readonly storedBytes: StoredBytes
  readonly usage: NamespaceUsage
  /** When the namespace was deleted, in milliseconds since the epoch. Set only for a tombstone. */
  readonly deletedMs?: number
}

/** The default timeout for `erase`, which rewrites files on every member. */
export const ERASE_TIMEOUT_MS = 10 * 60_000

export interface EraseOptions extends CallOptions {
  /** Erases a namespace of which nothing is left, as after the deletion of its last key. */
  readonly empty?: boolean
}

/** The result of an erasure. */
export interface Erased {
  /** Backups and archives that may still contain the erased data, each with the reason. */
  readonly remaining: readonly { readonly location: string; readonly reason: string }[]
}

export interface NamespaceService {
  /** All namespaces that the caller administers, sorted by name. */
  list(options?: CallOptions): Promise<readonly NamespaceInfo[]>
  /** Describes one namespace. Rejects with `NAMESPACE_NOT_FOUND`. */
  show(name: string, options?: CallOptions): Promise<NamespaceInfo>
  /**
   * Changes limits, and resolves with the effective limits. Operators may change all of them, and namespace
   * administrators only the per-caller limits. In a namespace that a wallet has claimed by logging in, administrators
   * can only lower them.
   */
  limit(name: string, changes: LimitChanges, options?: CallOptions & RequestOptions): Promise<NamespaceLimits>
  /** Deletes the namespace with its data, API keys and grants, and leaves a tombstone. Idempotent. */
  delete(name: string, options?: CallOptions): Promise<void>
  /**
   * Irreversibly removes the namespace's deleted data from pages, log and archive. Only for operators. Rejects with
   * `NAMESPACE_NOT_FOUND`, unless `empty` is set.
   */
  erase(name: string, options?: EraseOptions): Promise<Erased>
}
