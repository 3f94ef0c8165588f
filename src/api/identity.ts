/** Identifies callers, decides what they may do in a namespace, and manages its API keys and apps. */
import type { Holder } from '../base/index.ts'
import type { ClientKey, ClientPatterns } from '../wire/index.ts'
import type { Credentials, Decision, Patterns, Principal, Resource, Right } from './access/index.ts'
import type { KeyHash } from './api-key.ts'
import type { CallOptions } from './options.ts'

/**
 * The credential that a caller presents: the text of an API key or access token, a user of the credentials file, or
 * nothing.
 */
export type Credential =
  | {
      readonly kind: 'key'
      readonly text: string
      /** Whether it comes through a gateway that lists it, as a configured key must. Never from the network. */
      readonly isListed?: boolean
    }
  | { readonly kind: 'token'; readonly text: string }
  | ({ readonly kind: 'user' } & Credentials)
  | { readonly kind: 'none' }

/** An API key, without its secret. */
export interface ApiKey {
  /** Identifies the key in lists, logs and commands. Not secret. */
  readonly id: string
  readonly namespace: string
  /** A readable name; may be empty. */
  readonly name: string
  readonly rights: readonly Right[]
  /** The parts of the namespace that the API key is limited to. Undefined for the whole namespace. */
  readonly patterns?: Patterns
  /** Milliseconds since the epoch, like all times here. */
  readonly createdMs: number
  /** When the key expires. Undefined if it never does. */
  readonly expiresMs?: number
  readonly revokedMs?: number
  /** When the key was last used, updated with a delay of a few minutes. Undefined if it was never used. */
  readonly lastUsedMs?: number
}

/** A new API key with its secret, which is returned only once. */
export interface IssuedKey extends ApiKey {
  readonly text: string
}

/** Options for a new API key in the call's namespace. */
export interface KeyInit {
  /** At most 100 characters. @default '' */
  readonly name?: string
  /** @default read, write, publish and subscribe */
  readonly rights?: readonly Right[]
  /** @default the whole namespace */
  readonly patterns?: Patterns
  /** How long the key is valid. @default until it is revoked */
  readonly lifetimeMs?: number
}

/** An entry of the audit log: one action of an administrator. */
export interface AuditEntry {
  readonly timeMs: number
  /** Who acted, in the format of owner names, such as `user:anna`. */
  readonly who: string
  /** The action, such as `key issued`. */
  readonly what: string
  readonly about: string
}

export interface RotateOptions extends CallOptions {
  /** How long the old key stays valid. @default 86,400,000, a day */
  readonly overlapMs?: number
}

/**
 * Authentication, authorization and API keys. Each call's `principal` or `credentials` identify the caller. Without
 * them, the caller is the node itself, which may do everything.
 */
export interface IdentityService {
  /**
   * A counter in shared memory. When it changes, other threads must drop their cached results of `authenticate` and
   * `decide`. It changes before any such result becomes stale, but does not track the expiry of credentials.
   * @internal Only for the node's own servers.
   */
  readonly revision: Int32Array
  /**
   * Identifies a caller at the IP address `address`. Each node uses its applied state, so it knows a new key almost
   * immediately. Rejects with:
   * - `AUTH_REQUIRED`: the caller presents nothing, and is not on this machine, or authentication is on;
   * - `AUTH_INVALID`: there is no such key, or user with this password; or the key has expired or was revoked;
   * - `AUTH_THROTTLED` (retryable): too many wrong passwords from this address;
   * - `RAFT_NO_LEADER` (retryable): this node has lost the leader, so it cannot know whether a key or token was
   *   revoked.
   */
  authenticate(credential: Credential, address: string): Promise<Principal>
  /**
   * Returns whether this principal may do this now. Call it for every request, because a key may have been revoked
   * since `authenticate`. Takes microseconds.
   */
  decide(principal: Principal, right: Right, resource: Resource): Decision
  /**
   * Calls `ended` once with `AUTH_INVALID` when the principal's key expires or is revoked, so that connections and
   * subscriptions can be closed. The error is `RAFT_NO_LEADER` if this node can no longer learn of revocations. Returns
   * a function that stops watching.
   */
  watch(principal: Principal, ended: (reason: Error) => void): () => void
  /**
   * Call this when a caller switches credentials while it has work in flight. Once the old credential expires or is
   * revoked, that work continues as `next`, if `next` has the necessary rights.
   * @internal Only for the node's own servers.
   */
  succeed(principal: Principal, next: Principal): void
  /** @internal For servers: the fair share that the caller's connections count against. */
  holderOf?(principal: Principal): Holder
  /** Creates a key. Needs `admin` in the whole namespace. Also rejects with `KEY_INVALID` and `KEY_LIMIT_REACHED`. */
  issue(init?: KeyInit, options?: CallOptions): Promise<IssuedKey>
  /** Like `issue`, but the caller generates the key (`makeApiKey`) and sends only its hash. Idempotent. */
  register(key: KeyHash, init?: KeyInit, options?: CallOptions): Promise<ApiKey>
  /** The keys of the namespace in `options`, newest first, including revoked ones. Needs `admin`. */
  list(options?: CallOptions): Promise<readonly ApiKey[]>
  /**
   * Revokes an API key. Open connections notice within a second. Needs `admin`; a key may revoke itself. Rejects with
   * `KEY_UNKNOWN`. Revoking a key again does nothing.
   */
  revoke(id: string, options?: CallOptions): Promise<ApiKey>
  /**
   * Creates a key with the same rights, and lets the old one expire. Needs `admin`; a key may rotate itself. Also
   * rejects with `KEY_ENDED` and `KEY_LIMIT_REACHED`.
   */
  rotate(id: string, options?: RotateOptions): Promise<IssuedKey>
  /** Like `rotate`, with a new key that the caller has created. Idempotent. */
  replace(id: string, key: KeyHash, options?: RotateOptions): Promise<ApiKey>
  /** Actions of administrators in the namespace, newest first: keys, rights of wallets, loads. Needs `admin`. */
  auditLog(options?: CallOptions): Promise<readonly AuditEntry[]>
  /** Adds an entry to the audit log. Servers call this method after the action. */
  note(what: string, about: string, options?: CallOptions): Promise<void>
  /**
   * Makes the caller the owner of the namespace if it has none: the first claim wins. Owners have every right
   * in their namespace. Resolves with the owner, such as `user:anna`, who may be somebody else. Needs `write`;
   * API keys and wallets need `admin`.
   */
  claim(options?: CallOptions): Promise<string>
}

export function keyToWire({ patterns, ...key }: ApiKey): ClientKey {
  return { ...key, patterns: patterns && patternsToWire(patterns) }
}

export function keyFromWire({ rights, patterns, ...key }: ClientKey): ApiKey {
  return { ...key, rights: rightsFromWire(rights), patterns: patterns && patternsFromWire(patterns) }
}

/** Casts without validating, because the node validates the names of rights. */
export function rightsFromWire(rights: readonly string[]): readonly Right[] {
  return rights as readonly Right[]
}

export function patternsToWire(patterns: Patterns): ClientPatterns {
  const lists = Object.entries(patterns).filter(([, list]) => list !== undefined)
  return { lists: lists.map(([kind, list]) => ({ kind, patterns: list })) }
}

export function patternsFromWire({ lists }: ClientPatterns): Patterns {
  return Object.fromEntries(lists.map(({ kind, patterns }) => [kind, patterns]))
}

// Registering an app in a namespace is purely informational, and gives the app no rights.

export interface App {
  /** The app's id: `app_` followed by 16 characters. */
  readonly id: string
  readonly namespace: string
  readonly name: string
  readonly publicKey: string
  readonly createdMs: number
}

/** Each field is a string of at most 256 characters. */
export interface AppInit {
  readonly name?: string
  readonly publicKey?: string
}

/** Manages the apps registered in the call's namespace. Reading needs the right `read`, and changing needs `write`. */
export interface AppService {
  /** Newest first. */
  list(options?: CallOptions): Promise<readonly App[]>
  get(id: string, options?: CallOptions): Promise<App | undefined>
  /** Rejects with `APP_INVALID` or `APP_LIMIT_REACHED`. */
  create(init?: AppInit, options?: CallOptions): Promise<App>
  /** Changes the given fields. Returns false if the app does not exist. */
  update(id: string, init: AppInit, options?: CallOptions): Promise<boolean>
  /** Returns false if the app does not exist. */
  remove(id: string, options?: CallOptions): Promise<boolean>
}
