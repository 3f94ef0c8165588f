/**
 * Defines rights, which apply within a namespace, and the settings of API keys. Cluster-wide privileges are called
 * permissions, and are in users.ts.
 */
import { DebrosError } from '../../base/index.ts'
import type { Permission } from './users.ts'

/**
 * Maps each right to its help text, and to the rqlite permission that gives that right to a user of the credentials
 * file. Rights and permissions differ, because rqlite has no namespaces or topics.
 */
export const RIGHT_TABLE = {
  read: { allows: 'read the SQL database and the key-value store', permission: 'query' },
  write: { allows: 'change them', permission: 'execute' },
  // rqlite has no row-level permission, so users of a credentials file get this right only through `all`.
  rows: { allows: 'read and change the rows that the rules of the tables allow', permission: 'all' },
  publish: { allows: 'publish to topics', permission: 'execute' },
  subscribe: { allows: 'follow topics', permission: 'query' },
  admin: { allows: 'manage the keys of the namespace, and everything else in it', permission: 'all' },
} as const satisfies Readonly<Record<string, { readonly allows: string; readonly permission: Permission }>>

export type Right = keyof typeof RIGHT_TABLE

export const RIGHTS = Object.keys(RIGHT_TABLE) as readonly Right[]

/**
 * The default rights of new API keys, and of wallets in a shared namespace. `rows` is omitted, because `read` already
 * covers every row.
 */
export const USUAL_RIGHTS = RIGHTS.filter((right) => right !== 'admin' && right !== 'rows')

/** What a request accesses. Each resource belongs to one namespace. */
export type Resource =
  /** The namespace itself, for example its API keys. */
  | { readonly kind: 'namespace'; readonly namespace: string }
  /**
   * The whole SQL database. Tables are not separate resources, because a statement can reach any table, for example
   * through a trigger.
   */
  | { readonly kind: 'database'; readonly namespace: string }
  /** One key of the key-value store. */
  | { readonly kind: 'key'; readonly namespace: string; readonly key: Uint8Array }
  /** All keys with a prefix, which may be empty. */
  | { readonly kind: 'keys'; readonly namespace: string; readonly prefix: Uint8Array }
  | { readonly kind: 'topic'; readonly namespace: string; readonly topic: string }

/**
 * Limits rights to parts of a namespace. Unlisted parts are denied: an API key with only topic patterns can read no
 * tables. A pattern is a name, or a prefix followed by `*`.
 */
export interface Patterns {
  readonly keys?: readonly string[]
  readonly topics?: readonly string[]
  /** The only valid table pattern is `*`, the whole database. */
  readonly tables?: readonly string[]
}

export type Decision =
  | { readonly allowed: true }
  /** A denial. `reason` is shown to the caller, so it does not reveal which resources exist. */
  | { readonly allowed: false; readonly reason: string }

// The settings of a new API key are checked, because callers may not use TypeScript.

const KEY_NAME_LENGTH_MAX = 100
/** The maximum number of patterns of each kind in one API key. */
const KEY_PATTERNS_MAX = 100
const KEY_PATTERN_LENGTH_MAX = 256

const KINDS = ['keys', 'topics', 'tables'] as const

interface KeySettings {
  readonly name: string
  readonly rights: readonly Right[]
  readonly patterns: Patterns | undefined
  readonly lifetimeMs: number | undefined
}

/** Validates an API key's settings, and fills in the defaults. Throws `KEY_INVALID`. */
export function checkKeySettings(given: { readonly [Key in keyof KeySettings]?: unknown }): KeySettings {
  const { name = '', rights = USUAL_RIGHTS, patterns, lifetimeMs } = given
  if (typeof name !== 'string' || name.length > KEY_NAME_LENGTH_MAX || /\p{Cc}/u.test(name)) {
    throw invalidKey(`its name must be one line of text with at most ${KEY_NAME_LENGTH_MAX} characters`)
  }
  if (!Array.isArray(rights) || rights.length === 0 || !rights.every(isRight)) {
    throw invalidKey(`its rights are one or more of ${RIGHTS.join(', ')}`)
  }
  if (lifetimeMs !== undefined && !(Number.isSafeInteger(lifetimeMs) && Number(lifetimeMs) > 0)) {
    throw invalidKey('its lifetime must be a whole number of milliseconds above 0')
  }
  return {
    name,
    rights: RIGHTS.filter((right) => rights.includes(right)),
    patterns: patterns === undefined ? undefined : checkPatterns(patterns),
    lifetimeMs: lifetimeMs as number | undefined, // checked above
  }
}

function isRight(given: unknown): given is Right {
  return RIGHTS.some((right) => right === given)
}

function checkPatterns(given: unknown): Patterns {
  if (typeof given !== 'object' || given === null) throw invalidKey('its patterns are an object')
  const unknown = Object.keys(given).find((kind) => !KINDS.some((known) => known === kind))
  if (unknown !== undefined) {
    throw invalidKey(`it has patterns for ${JSON.stringify(unknown)}; there are ${KINDS.join(', ')}`)
  }
  const entries = Object.entries(given).filter(([, list]) => list !== undefined)
  if (entries.length === 0) throw invalidKey('its patterns allow nothing; leave them out to allow everything')
  return Object.fromEntries(entries.map(([kind, list]) => [kind, checkList(kind, list)]))
}

function checkList(kind: string, list: unknown): readonly string[] {
  if (!Array.isArray(list) || list.length === 0 || list.length > KEY_PATTERNS_MAX) {
    throw invalidKey(`its patterns for ${kind} are a list of 1 to ${KEY_PATTERNS_MAX} texts`)
  }
  for (const pattern of list) {
    if (typeof pattern !== 'string' || pattern === '' || pattern.length > KEY_PATTERN_LENGTH_MAX) {
      throw invalidKey(`a pattern must be a string of 1 to ${KEY_PATTERN_LENGTH_MAX} characters`)
    }
    if (pattern.slice(0, -1).includes('*')) {
      throw invalidKey(`in ${JSON.stringify(pattern)}, "*" is not the last character`)
    }
    // Access cannot be limited to one table, because views, triggers and foreign keys reach other tables.
    if (kind === 'tables' && pattern !== '*') {
      throw invalidKey(
        'it cannot be limited to single tables, only to the whole database ("*"); use a namespace of their own',
      )
    }
  }
  return list
}

function invalidKey(why: string): DebrosError {
  return new DebrosError('KEY_INVALID', `this API key cannot be made: ${why}`)
}
