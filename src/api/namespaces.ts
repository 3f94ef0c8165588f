/** Namespaces as an operator sees them: their limits, their usage, and their deletion. */
import type { CallOptions } from './options.ts'

/**
 * An absent limit is unlimited. Those that start with `caller` apply to each restricted caller, in addition to those of
 * the namespace.
 */
export interface NamespaceLimits {
  /** Execution time of a SQL write. It is enforced as a budget of work, which is the same on every replica. */
  readonly writeTimeMs?: number
  /** Execution time of a SQL read. */
  readonly readTimeMs?: number
  /** Size of a SQL value or row, of a key's value, and of a message. */
  readonly valueBytes?: number
  /** Size of the database, the keys and the durable topics together. */
  readonly storedBytes?: number
  /** Counted on each node. */
  readonly requestsPerSecond?: number
  readonly callerWriteTimeMs?: number
  readonly callerReadTimeMs?: number
  readonly callerValueBytes?: number
  readonly callerWrittenBytesPerDay?: number
  readonly callerRequestsPerSecond?: number
}

export type LimitName = keyof NamespaceLimits

/** `null` removes a limit, even a default. Limits that are not named stay unchanged. */
export type LimitChanges = { readonly [Name in LimitName]?: number | null }

export interface StoredBytes {
  readonly sql: number
  readonly keys: number
  readonly topics: number
}

/** The work of one node for a namespace, since the node started. */
export interface NamespaceUsage {
  readonly requests: number
  readonly writeTimeMs: number
  readonly readTimeMs: number
  readonly writtenBytes: number
  /** Requests that exceeded a limit or a fair share. */
  readonly rejections: number
}

export interface NamespaceInfo {
  readonly name: string
  /** Such as `user:anna`. */
  readonly owner?: string
  /** A wallet claimed it by logging in. All such namespaces have one fair share and one storage cap together. */
  readonly isClaimedByLogin: boolean
  /** The limits in force, including defaults. */
  readonly limits: NamespaceLimits
  readonly storedBytes: StoredBytes
  readonly usage: NamespaceUsage
  /** Set for a tombstone, in milliseconds since the epoch. */
  readonly deletedMs?: number
}

/** The result of an erasure. */
export interface Erased {
  /** Backups and archives that may still contain the erased data, each with the reason. */
  readonly remaining: readonly { readonly location: string; readonly reason: string }[]
}

export interface NamespaceService {
  /** All namespaces that the caller administers, sorted by name. */
  list(options?: CallOptions): Promise<readonly NamespaceInfo[]>
  /** Rejects with `NAMESPACE_UNKNOWN`. */
  show(name: string, options?: CallOptions): Promise<NamespaceInfo>
  /** Changes limits, and resolves with those in force. */
  limit(name: string, changes: LimitChanges, options?: CallOptions): Promise<NamespaceLimits>
  /** Deletes the namespace with its data, API keys and grants, and leaves a tombstone. Idempotent. */
  delete(name: string, options?: CallOptions): Promise<void>
  /** Irreversibly removes what was already deleted in the namespace from pages, log and archive. */
  erase(name: string, options?: CallOptions): Promise<Erased>
}
