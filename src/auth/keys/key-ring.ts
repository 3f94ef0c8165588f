/**
 * An in-memory cache of the database `_system`, which every client request needs. It is updated from the results of
 * applied log entries. A retried request returns its original results, which may be stale, so a cached key is only
 * replaced by a newer version.
 */

import type { KeyPrincipal, Patterns, Right } from '../../api/access/index.ts'
import type { ApiKey } from '../../api/index.ts'
import { assert } from '../../base/index.ts'
import type { SqlResult, SqlValue } from '../../sql/index.ts'
import { BY_LOGIN, GATEWAY_RESERVATION, LOGIN_CLAIM, namedRows, type SystemRow } from '../statements.ts'

export interface StoredKey extends ApiKey {
  /** Whether the key's rights stem only from a login. See {@link BY_LOGIN}. */
  readonly isByLogin: boolean
  readonly hash: Uint8Array
  readonly version: number
}

export interface Grant {
  readonly rights: readonly Right[]
  /** Whether the granted rights stem only from a login. See {@link BY_LOGIN}. */
  readonly isByLogin: boolean
  readonly version: number
}

/** The wildcard grantee that matches every wallet. */
export const EVERY_WALLET = '*'

export class KeyRing {
  readonly #keys = new Map<string, StoredKey>()
  readonly #owners = new Map<string, string>()
  /** The grants, by namespace and then by grantee. */
  readonly #grants = new Map<string, Map<string, Grant>>()
  /**
   * The serial number of each wallet's current API key, by namespace and wallet. Only wallets that have revoked their
   * first key are listed.
   */
  readonly #walletKeys = new Map<string, number>()

  /** The current generation of the signing secrets; see `users/secrets.ts`. */
  generation = 0

  /** Namespaces whose rights have changed since this set was last cleared. */
  readonly regranted = new Set<string>()

  /**
   * Updates the cache from result rows of any `_system` table. Returns the ids of the changed API keys, including
   * wallets' keys.
   */
  learn(results: readonly SqlResult[]): readonly string[] {
    return results.flatMap(namedRows).flatMap((row) => {
      const namespace = String(row.namespace)
      if (row.owner !== undefined) this.#owners.set(namespace, String(row.owner))
      else if (row.granted !== undefined) this.#learnGrant(namespace, row)
      else if (row.key_number !== undefined) return this.#learnWalletKey(namespace, row)
      else if (row.hash !== undefined) return this.#learnKey(keyOf(row))
      else if (row.generation !== undefined)
        this.generation = Math.max(this.generation, Number(row.generation))
      else if (row.id !== undefined) this.#keys.delete(String(row.id))
      return []
    })
  }

  #learnKey(key: StoredKey): readonly string[] {
    if (key.version <= (this.#keys.get(key.id)?.version ?? 0)) return []
    this.#keys.set(key.id, key)
    return [key.id]
  }

  #learnGrant(namespace: string, row: SystemRow): void {
    assert(row.grantee !== undefined && row.version !== undefined, 'statements return whole grants')
    const grants = this.#grants.get(namespace) ?? new Map<string, Grant>()
    this.#grants.set(namespace, grants)
    const [grantee, version] = [String(row.grantee), Number(row.version)]
    if (version <= (grants.get(grantee)?.version ?? 0)) return
    grants.set(grantee, { ...rightsIn(row.granted), version })
    this.regranted.add(namespace)
  }

  #learnWalletKey(namespace: string, row: SystemRow): readonly string[] {
    const [wallet, number] = [String(row.wallet), Number(row.key_number)]
    const old = this.walletKey(namespace, wallet)
    if (number <= old) return []
    this.#walletKeys.set(`${wallet}:${namespace}`, number)
    return Array.from({ length: number - old }, (_, i) => walletKeyId(namespace, wallet, old + i))
  }

  /**
   * Drops the namespace's owner and grants from the cache. Its API keys stay cached, so that they are recognized as
   * revoked.
   */
  forget(namespace: string): void {
    this.#owners.delete(namespace)
    this.#grants.delete(namespace)
  }

  get keyIds(): readonly string[] {
    return [...this.#keys.keys()]
  }

  /** Drops those of the keys `ids` that have no row in `stored`. */
  forgetMissing(ids: readonly string[], stored: readonly SqlResult[]): void {
    const found = new Set(stored.flatMap(namedRows).map(({ id }) => id))
    for (const id of ids) if (!found.has(id)) this.#keys.delete(id)
  }

  get(id: string): StoredKey | undefined {
    return this.#keys.get(id)
  }

  owner(namespace: string): string | undefined {
    return this.#owners.get(namespace)
  }

  /**
   * The wallet's grant in the namespace, not counting any rights as the owner. A grant to the wallet itself overrides
   * the grant to all wallets.
   */
  granted(namespace: string, wallet: string): Grant | undefined {
    return this.grantTo(namespace, wallet) ?? this.grantTo(namespace, EVERY_WALLET)
  }

  grantTo(namespace: string, grantee: string): Grant | undefined {
    return this.#grants.get(namespace)?.get(grantee)
  }

  /** The namespaces with an owner, a grant or an API key. */
  get namespaces(): ReadonlySet<string> {
    const withKeys = [...this.#keys.values()].map(({ namespace }) => namespace)
    return new Set([...this.#owners.keys(), ...this.#grants.keys(), ...withKeys])
  }

  /** The grant to a login provider's end user, or else the grant to all users of that provider. */
  grantedToEndUser(namespace: string, name: string): Grant | undefined {
    const everybody = name.slice(0, name.indexOf(':') + 1) + EVERY_WALLET
    return this.grantTo(namespace, name) ?? this.grantTo(namespace, everybody)
  }

  /** The rights granted in the namespace, by grantee. */
  grants(namespace: string): ReadonlyMap<string, readonly Right[]> {
    const grants = [...(this.#grants.get(namespace) ?? [])].filter(
      ([grantee]) => grantee !== LOGIN_CLAIM && grantee !== GATEWAY_RESERVATION,
    )
    return new Map(grants.map(([grantee, { rights }]) => [grantee, rights]))
  }

  /** The serial number of the wallet's current API key. */
  walletKey(namespace: string, wallet: string): number {
    return this.#walletKeys.get(`${wallet}:${namespace}`) ?? 1
  }

  /** The namespace's API keys, newest first. */
  in(namespace: string): readonly StoredKey[] {
    return [...this.#keys.values()]
      .filter((key) => key.namespace === namespace)
      .sort((a, b) => b.createdMs - a.createdMs || (a.id < b.id ? -1 : 1))
  }
}

/** The id under which a wallet's API key is watched for revocation. */
export function walletKeyId(namespace: string, wallet: string, number: number): string {
  return `${wallet}:${namespace}:${number}`
}

/** Why the API key is no longer valid, or undefined if it is still valid. */
export function whyEnded(key: ApiKey, nowMs: number): string | undefined {
  if (key.revokedMs !== undefined) return 'the API key was revoked'
  return key.expiresMs !== undefined && key.expiresMs <= nowMs ? 'the API key has expired' : undefined
}

/** The name that marks a key as configured at a gateway. Every release has stored it, so it must not change. */
export const CONFIGURED_KEY_NAME = 'from the settings of a gateway'

export function principalOfKey({ id, namespace, rights, patterns, expiresMs }: ApiKey): KeyPrincipal {
  return { kind: 'key', id, namespace, rights, patterns, expiresMs }
}

/** Strips the hash and internal fields, so that the API key's record can be sent to callers. */
export function withoutHash(stored: StoredKey): ApiKey {
  const { hash: _hash, version: _version, isByLogin: _isByLogin, ...key } = stored
  return key
}

function rightsIn(stored: SqlValue | undefined): Pick<Grant, 'rights' | 'isByLogin'> {
  const text = String(stored)
  const rights = text.split(',').filter((right) => right !== '') as Right[]
  return { rights, isByLogin: text.endsWith(BY_LOGIN) }
}

/** Converts a row to an API key. The columns are trusted, because only `statements.ts` writes them. */
function keyOf(row: SystemRow): StoredKey {
  assert(row.hash instanceof Uint8Array, 'the table is strict, so a hash is a blob')
  const time = (name: string) => (typeof row[name] === 'number' ? row[name] : undefined)
  return {
    id: String(row.id),
    hash: row.hash,
    namespace: String(row.namespace),
    name: String(row.name),
    ...rightsIn(row.rights),
    patterns: typeof row.patterns === 'string' ? (JSON.parse(row.patterns) as Patterns) : undefined,
    createdMs: Number(row.created),
    expiresMs: time('expires'),
    revokedMs: time('revoked'),
    lastUsedMs: time('used'),
    version: Number(row.version),
  }
}
