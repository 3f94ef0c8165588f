/** Issues, replaces and revokes API keys, gives namespaces to owners, and records who did so (see IdentityService). */

import {
  type Authorization,
  authorize,
  checkKeySettings,
  type Decision,
  isBound,
  isSameDigest,
  OWN_WORK,
  ownerName,
  type Principal,
  type Resource,
  type Right,
  reauthorized,
} from '../api/access/index.ts'
import {
  type ApiKey,
  type AuditEntry,
  type CallOptions,
  type IssuedKey,
  isKeyHash,
  type KeyHash,
  type KeyInit,
  makeApiKey,
  type RotateOptions,
} from '../api/index.ts'
import { checkNamespace, countdown, DEFAULT_NAMESPACE, DebrosError, waitWithin } from '../base/index.ts'
import { limitsOf, principalIn } from '../cluster/index.ts'
import { notAuthorized } from './errors.ts'
import type { CatchUp } from './freshness.ts'
import { CONFIGURED_KEY_NAME, KeyRing, type StoredKey, withoutHash } from './keys/key-ring.ts'
import { AUDIT_ENTRIES_SHOWN, KEY_OVERLAP_MIN_MS, KEY_OVERLAP_MS, KEYS_MAX } from './limits.ts'
import type { NamespaceChanges } from './namespace-changes.ts'
import {
  addAuditEntry,
  auditEntriesIn,
  BY_LOGIN,
  claimNamespace,
  issueKey,
  readAuditEntries,
  revokeKey,
  rotateKey,
} from './statements.ts'
import {
  loginLimits,
  type SystemDatabase,
  type SystemLimits,
  type SystemStatement,
} from './system-database.ts'
import type { LoginRights } from './users/login-rights.ts'
import type { Validity } from './watches.ts'

interface KeyAdministrationComponents {
  readonly system: Pick<SystemDatabase, 'read'>
  readonly catchUp: CatchUp
  readonly namespaceChanges: Pick<NamespaceChanges, 'reopen'>
}

/** The base class of `Identity`. It administers API keys and owners; `Identity` adds authentication and authorization. */
export abstract class KeyAdministration {
  readonly #components: KeyAdministrationComponents
  protected readonly ring = new KeyRing()
  abstract readonly logins: LoginRights
  abstract readonly loaded: Promise<void>

  constructor(components: KeyAdministrationComponents) {
    this.#components = components
  }

  abstract decide(principal: Principal, right: Right, resource: Resource): Decision
  abstract find(id: string): Promise<StoredKey | undefined>
  abstract validity(id: string): Validity
  abstract recheck(authorization: Authorization): void
  abstract settling(): Promise<void> | undefined
  abstract write(statements: readonly SystemStatement[], limits: SystemLimits): Promise<unknown>

  async issue(init: KeyInit = {}, options: CallOptions = {}): Promise<IssuedKey> {
    const { text, ...key } = await makeApiKey(options.namespace ?? DEFAULT_NAMESPACE)
    return { ...(await this.register(key, init, options)), text }
  }

  async register({ id, hash }: KeyHash, init: KeyInit = {}, options: CallOptions = {}): Promise<ApiKey> {
    const { name, rights, patterns, lifetimeMs } = checkKeySettings(init)
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const authorization = this.requireAdmin(namespace, options)
    const { principal } = authorization
    // Issuing a key reopens the namespace if it was deleted. Only operators can do this, because nobody else passes the
    // admin check for a deleted namespace.
    await this.#components.namespaceChanges.reopen(namespace, [], limitsOf(options))
    const mark = this.logins.isByLogin(principal, namespace) ? BY_LOGIN : ''
    const values = { id, hash, namespace, name, rights: rights.join(',') + mark, max: KEYS_MAX }
    const insert = issueKey({
      ...values,
      patterns: patterns === undefined ? null : JSON.stringify(patterns),
      lifetime: lifetimeMs ?? null,
      caller: idOf(principal),
    })
    const about = `${id} ${name}`.trim()
    const entry = addAuditEntry({ principal, namespace, what: 'key issued', about, key: id })
    const stored = await this.#add(
      { id, hash },
      [...insert, ...entry],
      this.writeLimitsOf(options, authorization),
    )
    if (stored !== undefined) return stored
    this.requireAdmin(namespace, options) // the caller's right may have been revoked meanwhile
    throw limitReached(namespace)
  }

  /** Runs the statements that add an API key. Returns the stored key, or undefined if they did not add it. */
  async #add(
    key: KeyHash,
    statements: readonly SystemStatement[],
    limits: SystemLimits,
  ): Promise<ApiKey | undefined> {
    if (!isKeyHash(key))
      throw new DebrosError('KEY_INVALID', 'the id or the hash of the API key is malformed')
    await this.write(statements, limits)
    const stored = this.ring.get(key.id)
    if (stored === undefined) return undefined
    if (isSameDigest(stored.hash, key.hash)) return withoutHash(stored)
    throw new DebrosError('KEY_INVALID', 'another API key has this id; make a new one')
  }

  async list(options: CallOptions = {}): Promise<readonly ApiKey[]> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    return await this.readAsAdmin(namespace, options, async () => {
      const left = countdown(limitsOf(options))
      await this.#components.catchUp.applied(left())
      await waitWithin(left(), this.loaded)
      return this.ring.in(namespace).map(withoutHash)
    })
  }

  async revoke(id: string, options: CallOptions = {}): Promise<ApiKey> {
    const { namespace, ...authorization } = await this.#authorizeKeyChange(id, options)
    const { principal } = authorization
    await this.write(
      [
        ...revokeKey({ id, caller: idOf(principal) }),
        ...addAuditEntry({ principal, namespace, what: 'key revoked', about: id, key: id }),
      ],
      this.writeLimitsOf(options, authorization),
    )
    const key = this.ring.get(id)
    if (key?.revokedMs !== undefined) return withoutHash(key)
    throw unknown(id)
  }

  async rotate(id: string, options: RotateOptions = {}): Promise<IssuedKey> {
    const old = await waitWithin(limitsOf(options), this.find(id))
    const { text, ...key } = await makeApiKey(old?.namespace ?? DEFAULT_NAMESPACE)
    return { ...(await this.replace(id, key, options)), text }
  }

  async replace(id: string, key: KeyHash, options: RotateOptions = {}): Promise<ApiKey> {
    const { overlapMs = KEY_OVERLAP_MS } = options
    if (!Number.isSafeInteger(overlapMs) || overlapMs < 0) {
      throw new DebrosError('KEY_INVALID', 'the overlap is a whole number of milliseconds, 0 or more')
    }
    const { namespace, ...authorization } = await this.#authorizeKeyChange(id, options)
    // No gateway would list the successor. Under another name it would work, but outlive the removal of the old key.
    if (this.ring.get(id)?.name === CONFIGURED_KEY_NAME) {
      const advice = 'list a new key in gateway.api_keys, and remove the old one when nobody uses it'
      throw new DebrosError('KEY_INVALID', `a gateway's configured key cannot be rotated; ${advice}`)
    }
    const { principal } = authorization
    const caller = idOf(principal)
    // A key that rotates itself must stay valid long enough for the caller to get the response.
    const overlap = caller === id ? Math.max(overlapMs, KEY_OVERLAP_MIN_MS) : overlapMs
    const mark = this.logins.isByLogin(principal, namespace) ? BY_LOGIN : ''
    const values = { old: id, ...key, namespace, max: KEYS_MAX, overlap, caller, mark }
    const about = `${id} by ${key.id}`
    const entry = addAuditEntry({ principal, namespace, what: 'key replaced', about, key: key.id })
    const stored = await this.#add(
      key,
      [...rotateKey(values), ...entry],
      this.writeLimitsOf(options, authorization),
    )
    if (stored !== undefined) return stored
    const validity = this.validity(id)
    if (!('ended' in validity)) throw limitReached(namespace)
    if (caller === id) throw validity.ended
    throw new DebrosError('KEY_ENDED', `${validity.ended.message}; issue a new one`)
  }

  async auditLog(options: CallOptions = {}): Promise<readonly AuditEntry[]> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const { catchUp, system } = this.#components
    return await this.readAsAdmin(namespace, options, async () => {
      await catchUp.applied(limitsOf(options))
      return auditEntriesIn(await system.read(readAuditEntries(namespace, AUDIT_ENTRIES_SHOWN)))
    })
  }

  async note(what: string, about: string, options: CallOptions = {}): Promise<void> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    await this.write(
      addAuditEntry({ principal: principalIn(options), namespace, what, about }),
      this.writeLimitsOf(options, OWN_WORK), // it records what has already happened
    )
  }

  async claim(options: CallOptions = {}): Promise<string> {
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const principal = principalIn(options)
    // API keys and wallets need `admin` to claim a namespace. `write` is not enough, because many of them may be
    // allowed to write to an unowned namespace such as `default`.
    const right = isBound(principal) ? 'admin' : 'write'
    const authorization = authorize(this, principal, [{ right, resource: { kind: 'namespace', namespace } }])
    const owner = ownerName(principal)
    if (owner === undefined) throw notAuthorized('only a user or an API key can own a namespace')
    await this.write(claimNamespace({ namespace, owner }), this.writeLimitsOf(options, authorization))
    return this.ring.owner(namespace) ?? owner
  }

  /**
   * The timeout and scheduling options for a write to `_system` on a caller's behalf. An untrusted caller's write is
   * scheduled in the same fair share as logins.
   */
  writeLimitsOf(options: CallOptions, authorization: Authorization): SystemLimits {
    const principal = principalIn(options)
    const isTrusted =
      principal.kind === 'key' ? !this.logins.isByLogin(principal, principal.namespace) : !isBound(principal)
    const limits = isTrusted ? limitsOf(options) : loginLimits(options, ownerName(principal) ?? '')
    return { ...limits, authorization }
  }

  /** Throws `NOT_AUTHORIZED` unless the caller may administer the namespace. */
  requireAdmin(namespace: string, options: CallOptions): Authorization {
    return authorize(this, principalIn(options), [
      { right: 'admin', resource: { kind: 'namespace', namespace } },
    ])
  }

  /** Runs `read` for a caller who administers the namespace both before and after it. */
  readAsAdmin<T>(namespace: string, options: CallOptions, read: () => Promise<T>): Promise<T> {
    return reauthorized(this, this.requireAdmin(namespace, options), read())
  }

  /** Throws unless the caller may change this key. Every key may change itself. */
  async #authorizeKeyChange(
    id: string,
    options: CallOptions,
  ): Promise<Authorization & { readonly namespace: string }> {
    const principal = principalIn(options)
    const key = await waitWithin(limitsOf(options), this.find(id))
    if (key === undefined) throw unknown(id)
    const { namespace } = key
    if (principal.kind === 'key' && principal.id === id) {
      const validity = this.validity(id)
      if ('ended' in validity) throw validity.ended
      return { principal, needs: [], namespace }
    }
    // Report the key as unknown, so that an unauthorized caller cannot learn whether it exists.
    if (!this.decide(principal, 'admin', { kind: 'namespace', namespace }).allowed) throw unknown(id)
    return { ...this.requireAdmin(namespace, options), namespace }
  }
}

function idOf(principal: Principal): string | null {
  return principal.kind === 'key' ? principal.id : null
}

function limitReached(namespace: string): DebrosError {
  return new DebrosError('KEY_LIMIT_REACHED', `the namespace "${namespace}" has ${KEYS_MAX} valid API keys`)
}

function unknown(id: string): DebrosError {
  return new DebrosError('KEY_UNKNOWN', `there is no API key ${JSON.stringify(id)} that you may change`)
}
