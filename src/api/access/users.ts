/**
 * Users, their passwords and their permissions, which `permits` (principal.ts) looks up. They come from rqlite's
 * credentials file:
 *
 *   [{"username": "bob", "password": "secret", "perms": ["query", "execute"]},
 *    {"username": "*", "perms": ["status", "ready"]}]
 *
 * The permissions of `*` apply to everybody, with or without credentials. A later entry for a user replaces an earlier
 * one completely, without inheriting anything. The case of keys does not matter, as in Go.
 *
 * The file is read once, at start. If it were read again at runtime, users would temporarily have different permissions
 * on different nodes.
 */
import { hash, randomBytes, timingSafeEqual } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { DebrosError, decodeText, errorMessage, parseWrittenJson, suggest } from '../../base/index.ts'

/** The permissions that a user can have. All but `metrics` have the same names and meanings as in rqlite. */
export const PERMISSIONS = [
  'all',
  'execute',
  'query',
  'status',
  'metrics',
  'ready',
  'backup',
  'load',
  'snapshot',
  'remove',
  'promote',
  'demote',
  'optimize',
  'leader-ops',
  'ui',
  'join',
  'join-read-only',
  'join-read-replica',
] as const

export type Permission = (typeof PERMISSIONS)[number]

/** A user name and password as sent by a caller, not yet verified. */
export interface Credentials {
  readonly username: string
  readonly password: string
}

export interface Authorizer {
  /** Whether authentication is on. If not, everything is allowed without credentials. */
  readonly enabled: boolean
  /** Whether the caller has this permission. `credentials` is undefined if the caller gave none. */
  allows(credentials: Credentials | undefined, permission: Permission): boolean
  /** Whether there is a user with this name and password, whatever its permissions. */
  recognizes(credentials: Credentials): boolean
  /**
   * The credentials of a user in the file. Undefined if there is none. A leader needs them to check the password of a
   * forwarded request.
   */
  credentialsOf(username: string): Credentials | undefined
}

/** Without a credentials file everything is allowed. */
export const ALLOW_ALL: Authorizer = Object.freeze({
  enabled: false,
  allows: () => true,
  recognizes: () => true,
  credentialsOf: () => undefined,
})

/** The file in a data directory with the secret that authorizes a node to join. */
export const CLUSTER_SECRET_FILE_NAME = 'cluster.secret'

/** The files beside it with `name:password` of the users that a node without a credentials file generates. */
export const OPERATOR_FILE = 'operator.user'
export const METRICS_FILE = 'metrics.user'

// Salted digests all have the same length, so comparing them does not reveal a password's length.

/** The salt for password digests. It is random for each process, which defeats precomputed tables. */
export const SALT = randomBytes(32).toString('hex')

/**
 * The salted hash of a password. Unicode is normalized first, because clients may send accented letters composed or
 * decomposed (RFC 7617).
 */
export function passwordDigest(password: string, salt: string = SALT): Uint8Array {
  return hash('sha256', salt + password.normalize(), 'buffer')
}

export function isSameDigest(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b)
}

const ANYBODY = '*'
const KNOWN: ReadonlySet<string> = new Set(PERMISSIONS)

const KEYS = ['username', 'password', 'perms']

/**
 * Maps commonly mistaken field names to the correct ones. An undetected misspelling of `password` would leave the user
 * without a password.
 */
const KEY_CORRECTIONS: Readonly<Record<string, string>> = {
  user: 'username',
  name: 'username',
  login: 'username',
  pass: 'password',
  pwd: 'password',
  secret: 'password',
  permission: 'perms',
  permissions: 'perms',
  roles: 'perms',
}

interface User extends Credentials {
  /** Digest of the password. */
  readonly digest: Uint8Array
  readonly permissions: ReadonlySet<Permission>
}

interface CredentialsFile {
  readonly authorizer: Authorizer
  /** Warnings about the file for the operator, without secrets. */
  readonly warnings: readonly string[]
}

/**
 * Reads and parses a credentials file. Rejects with `CREDENTIALS_FILE_UNREADABLE` or `CREDENTIALS_FILE_INVALID`. Unlike
 * rqlite, it rejects a user without a password by default, because anybody could sign in by guessing the name.
 */
export async function readCredentialsFile(
  file: string,
  { allowEmptyPasswords = false }: { readonly allowEmptyPasswords?: boolean } = {},
): Promise<CredentialsFile> {
  let text: string
  let mode: number
  try {
    text = decodeText(await readFile(file))
    mode = (await stat(file)).mode
  } catch (cause) {
    const message = `the credentials file cannot be read: ${errorMessage(cause)}`
    throw new DebrosError('CREDENTIALS_FILE_UNREADABLE', message, { cause })
  }
  const warnings: string[] = []
  const users = parseUsers(text, (warning) => warnings.push(warning))
  for (const { username, password } of users.values()) {
    const user = `user ${JSON.stringify(username)} of the credentials file`
    if (username !== ANYBODY && password === '') {
      if (!allowEmptyPasswords)
        throw invalid(
          `${JSON.stringify(username)} has no password; set one, or give its permissions to "*", which is everybody`,
        )
      warnings.push(`${user} has an empty password`)
    }
    if (username.trim() !== username) warnings.push(`${user} has spaces around the name`)
  }
  if ((mode & 0o077) !== 0 && process.platform !== 'win32') {
    warnings.push(`other local users may read the passwords in ${file}; restrict it with chmod 600`)
  }
  return { authorizer: new FileAuthorizer(users), warnings }
}

/**
 * Parses the text of a credentials file. Throws `CREDENTIALS_FILE_INVALID`, naming the entry but no password.
 */
export function createAuthorizer(text: string): Authorizer {
  return new FileAuthorizer(parseUsers(text))
}

class FileAuthorizer implements Authorizer {
  readonly enabled = true
  readonly #users: ReadonlyMap<string, User>

  constructor(users: ReadonlyMap<string, User>) {
    this.#users = users
  }

  allows(credentials: Credentials | undefined, permission: Permission): boolean {
    if (holds(this.#users.get(ANYBODY), permission)) return true
    if (credentials === undefined || credentials.username === '') return false
    return this.recognizes(credentials) && holds(this.#find(credentials.username), permission)
  }

  recognizes({ username, password }: Credentials): boolean {
    const user = this.#find(username)
    // Compare a digest even for an unknown user, so that timing does not reveal which users exist.
    const same = isSameDigest(passwordDigest(password), user?.digest ?? NO_DIGEST)
    return user !== undefined && same
  }

  /** Looks up a user by the composed Unicode form of the name (NFC), as RFC 7617 prescribes. */
  #find(username: string): User | undefined {
    return this.#users.get(username.normalize())
  }

  credentialsOf(username: string): Credentials | undefined {
    const user = this.#find(username)
    return user && { username, password: user.password }
  }
}

const NO_DIGEST = passwordDigest('')

function holds(user: User | undefined, permission: Permission): boolean {
  return user !== undefined && (user.permissions.has(permission) || user.permissions.has('all'))
}

type Warn = (warning: string) => void

function parseUsers(text: string, warn: Warn = () => {}): ReadonlyMap<string, User> {
  let entries: unknown
  try {
    entries = parseWrittenJson(text)
  } catch (error) {
    throw invalid(`it is not JSON: ${errorMessage(error)}`)
  }
  if (!Array.isArray(entries)) throw invalid('it must be an array of users')
  const users = entries.map((entry, i) => parseUser(entry, i + 1, warn))
  return new Map(users.map((user) => [user.username.normalize(), user]))
}

function parseUser(entry: unknown, position: number, warn: Warn): User {
  const refuse = (why: string) => invalid(`entry ${position}: ${why}`)
  if (typeof entry !== 'object' || entry === null || Array.isArray(entry)) throw refuse('it is not an object')
  const members = new Map(Object.entries(entry).map(([key, value]) => [key.toLowerCase(), value as unknown]))
  for (const key of members.keys()) {
    if (KEYS.includes(key)) continue
    const meant = KEY_CORRECTIONS[key] ?? suggest(key, KEYS)
    if (meant !== undefined && !members.has(meant)) {
      throw refuse(`unknown key ${JSON.stringify(key)}; did you mean "${meant}"?`)
    }
    warn(
      `entry ${position} of the credentials file has an unknown key, ${JSON.stringify(key)}, which is ignored`,
    )
  }
  const [username, password = '', perms = []] = KEYS.map((key) => members.get(key))
  if (typeof username !== 'string' || username === '') throw refuse('username must be a non-empty string')
  // In HTTP's Basic scheme, a colon ends the name, so such a user could never log in.
  if (username.includes(':')) throw refuse('username must not contain a colon')
  const who = JSON.stringify(username)
  if (typeof password !== 'string') throw refuse(`the password of ${who} is not a string`)
  if (!Array.isArray(perms)) throw refuse(`perms of ${who} is not an array such as ["query"]`)
  // rqlite's nodes need this one to call each other. Ours use the log.
  const needed = perms.filter((name) => name !== 'cdc-hwm-update')
  const permissions = new Set(needed.map(toPermission(who, refuse)))
  return { username, password, digest: passwordDigest(password), permissions }
}

function toPermission(who: string, refuse: (why: string) => DebrosError): (given: unknown) => Permission {
  return (given) => {
    if (typeof given === 'string' && KNOWN.has(given)) return given as Permission // it is in the set
    throw refuse(
      `${who} has an unknown permission ${JSON.stringify(given)}; known are ${PERMISSIONS.join(', ')}`,
    )
  }
}

function invalid(why: string): DebrosError {
  return new DebrosError('CREDENTIALS_FILE_INVALID', `the credentials file is not valid: ${why}`)
}
