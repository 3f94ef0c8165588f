/** Identifies callers, and decides what they may do (see IdentityService). */
import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import {
  ANONYMOUS,
  type Authorization,
  type Authorizer,
  admitStranger,
  type BoundPrincipal,
  DEFAULT_LOGIN_LIMITS,
  type Decision,
  decide,
  isBound,
  isSameDigest,
  LoginLimiter,
  limitedCaller,
  NODE,
  type Principal,
  principalOf,
  type Resource,
  RIGHTS,
  type Right,
  recognizes,
  rowCallerOf,
  visitorOf,
  type WalletPrincipal,
} from '../api/access/index.ts'
import {
  type CallOptions,
  type Credential,
  type IdentityService,
  parseApiKey,
  splitWalletKey,
} from '../api/index.ts'
import {
  DEFAULT_NAMESPACE,
  DebrosError,
  detailsOf,
  errorMessage,
  type Holder,
  hasErrorCode,
  type Logger,
  type Timing,
  waitWithin,
} from '../base/index.ts'
import {
  type Consensus,
  type FeatureLevel,
  type LogSharer,
  limitsOf,
  namespaceDeleted,
  untilResumed,
} from '../cluster/index.ts'
import type { Clock } from '../raft/index.ts'
import type { SqlMachine, SqlResult } from '../sql/index.ts'
import { VISITOR, visitedNamespace } from '../sql/portable/index.ts'
import { authInvalid, endOfGeneration, notAuthorized } from './errors.ts'
import { type CatchUp, CREDENTIALS, RevocationFreshness, revocationsUnknown } from './freshness.ts'
import { KeyAdministration } from './key-administration.ts'
import {
  CONFIGURED_KEY_NAME,
  EVERY_WALLET,
  principalOfKey,
  type StoredKey,
  walletKeyId,
  whyEnded,
} from './keys/key-ring.ts'
import { KeyUses } from './keys/key-uses.ts'
import type { NamespaceChanges } from './namespace-changes.ts'
import type { EndUsers } from './oidc/end-users.ts'
import { RuledNamespaces } from './ruled-namespaces.ts'
import { noteUses, READ_ALL } from './statements.ts'
import type { SystemDatabase, SystemLimits, SystemStatement } from './system-database.ts'
import { Tenants } from './tenants/tenants.ts'
import { LoginRights } from './users/login-rights.ts'
import type { Secrets } from './users/secrets.ts'
import { readToken } from './users/tokens.ts'
import { parseWallet } from './wallets/wallet.ts'
import { CredentialRotation, KeyWatch, RightsWatch, type Validity } from './watches.ts'

const RELOAD_PAUSE_MS = 100
const ALL_USERS = '*'

interface IdentityComponents {
  readonly system: Pick<SystemDatabase, 'read' | 'write'>
  readonly consensus: Pick<
    Consensus,
    'isLeader' | 'readIndex' | 'resume' | 'resumed' | 'readable' | 'inherited' | 'status'
  >
  readonly featureLevel: Pick<FeatureLevel, 'isServed'>
  readonly catchUp: CatchUp
  readonly namespaceChanges: Pick<NamespaceChanges, 'deletedMs' | 'reopen'>
  readonly secrets: Secrets
  readonly endUsers: Pick<EndUsers, 'start' | 'stop' | 'identify' | 'rightsOf' | 'serves'>
  readonly sql: Pick<SqlMachine, 'query'>
  readonly authorizer: Authorizer
  readonly logger: Logger
  readonly clock: Pick<Clock, 'now' | 'every'>
  readonly timing: Timing
  /** The timestamp of the last log entry, used to detect expired keys even if this node's clock is behind. */
  readonly logTimeMs: () => number
}

export class Identity extends KeyAdministration implements IdentityService {
  readonly revision = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #components: IdentityComponents
  readonly #watch = new KeyWatch((id) => this.#watchedValidity(id))
  readonly #rights = new RightsWatch()
  readonly #passwords = new RightsWatch()
  readonly #rotation = new CredentialRotation((principal, ended) => this.#watchCredential(principal, ended))
  readonly ruled: RuledNamespaces
  readonly logins: LoginRights
  readonly tenants: Tenants
  readonly #uses: KeyUses
  readonly #passwordLimiter = new LoginLimiter(DEFAULT_LOGIN_LIMITS)
  readonly #freshness: RevocationFreshness
  #loading: Promise<void> = Promise.resolve()
  #loadsPending = 0
  /**
   * Counts deletions and reopenings of namespaces. If this counter changes while a read or write is in flight, the rows
   * that it returns may belong to a deleted namespace.
   */
  #tombstoneChanges = 0
  #hasLimits = false
  #isStopped = false

  constructor(components: IdentityComponents) {
    super(components)
    this.#components = components
    this.ruled = new RuledNamespaces(components.sql, (namespace) => {
      this.#revise()
      this.#rights.changed(namespace)
    })
    this.logins = new LoginRights({ ring: this.ring, ruled: this.ruled, endUsers: components.endUsers })
    const hasLimits = (): boolean => {
      // Start enforcing limits only when no load is pending. A snapshot can both enable limits (by raising the feature
      // level) and exempt namespaces from them, and those exemptions must be loaded first.
      this.#hasLimits ||= this.#loadsPending === 0 && components.featureLevel.isServed
      return this.#hasLimits
    }
    const isDeleted = (namespace: string): boolean => this.#isDeleted({ namespace })
    this.tenants = new Tenants(this.logins, hasLimits, isDeleted, components.timing)
    this.#uses = new KeyUses({
      stored: (id) => this.ring.get(id)?.lastUsedMs,
      write: async (uses, signal) => {
        await components.system.write(noteUses(uses), limitsOf({ signal }))
      },
      logger: components.logger,
    })
    this.#freshness = new RevocationFreshness(components, () => {
      components.logger.warn(
        {},
        'no recent contact with a leader: API keys and access tokens are rejected until contact is restored',
      )
      this.#revise()
      this.#watch.lookAtAll()
    })
  }

  /** `restoring` is a restore that may be in progress. */
  start(restoring?: Promise<void>): void {
    this.reload(restoring)
    this.#freshness.start()
    this.#uses.start()
    this.#components.endUsers.start()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#freshness.stop()
    this.#watch.stop()
    this.#components.endUsers.stop()
    await Promise.all([this.#uses.stop(), this.#loading])
  }

  /** Call this with the results of every log entry for `_system`. */
  applied(results: readonly SqlResult[]): void {
    this.#revise()
    this.#components.secrets.applied(results)
    this.tenants.learn(results)
    const { generation } = this.ring
    for (const id of this.ring.learn(results)) this.#watch.look(id)
    if (generation !== this.ring.generation) this.#watch.lookAtAll()
    const { regranted } = this.ring
    const namespaces = [...regranted]
    regranted.clear()
    for (const namespace of namespaces) {
      const isOpened = this.ring.grantTo(namespace, EVERY_WALLET)?.isByLogin === true
      if (isOpened || this.logins.claimIn(namespace) !== undefined) this.ruled.watch(namespace)
      this.#rights.changed(namespace)
    }
  }

  /** Call this before the databases are replaced. Loads the stored keys and grants once `replaced` has settled. */
  reload(replaced?: Promise<void>): void {
    this.#revise()
    this.#loadsPending++
    this.#loading = Promise.allSettled([this.#loading, replaced]).then(() => this.#load())
  }

  /** Call this when a namespace was deleted or reopened. */
  tombstoneChanged(namespace: string): void {
    this.#tombstoneChanges++
    this.ring.forget(namespace)
    this.tenants.stored.forget(namespace)
    this.tenants.usage.forget(namespace)
    this.applied([]) // invalidates caches derived from the dropped state
    this.#rights.changed(namespace)
  }

  /** Call this when a deployment has changed the namespace's login provider. */
  providerChanged(namespace: string): void {
    this.#revise()
    this.#rights.changed(namespace)
  }

  /** Call this when the authorizer's passwords have changed. */
  usersChanged(): void {
    this.#revise()
    this.#passwords.changed(ALL_USERS)
  }

  #isDeleted({ namespace }: { readonly namespace: string }): boolean {
    return this.#components.namespaceChanges.deletedMs(namespace) !== undefined
  }

  #revise(): void {
    Atomics.add(this.revision, 0, 1)
  }

  /** Resolves once the stored keys have been read. */
  get loaded(): Promise<void> {
    return this.#loading
  }

  /** Waits for the stored keys to load. Uses the default timeout, because `authenticate` takes no options. */
  #untilLoaded(): Promise<void> | undefined {
    return this.#loadsPending === 0 ? undefined : waitWithin(limitsOf({}), this.#loading)
  }

  async #load(): Promise<void> {
    while (!this.#isStopped) {
      try {
        const changes = this.#tombstoneChanges
        const cached = this.ring.keyIds
        const results = (await this.#components.system.read(READ_ALL)) ?? []
        if (changes !== this.#tombstoneChanges) continue
        // An unreadable table must not pass for an empty one, because it may hold a withdrawal.
        for (const result of results)
          if (result.kind === 'error' && detailsOf(result).reason !== 'no-such-table')
            throw new Error(result.message)
        // Revoked keys are deleted in time, so a snapshot may lack a key that is still cached as valid.
        this.ring.forgetMissing(cached, results)
        this.applied(results)
        this.#watch.lookAtAll()
        await this.ruled.known()
        this.#loadsPending--
        return
      } catch (error) {
        if (this.#isStopped) return
        this.#components.logger.warn({ error: errorMessage(error) }, 'could not load the API keys; retrying')
        await sleep(RELOAD_PAUSE_MS)
      }
    }
  }

  async authenticate(credential: Credential, address: string): Promise<Principal> {
    const { authorizer } = this.#components
    if (credential.kind === 'key') return await this.#authenticateKey(credential)
    if (credential.kind === 'token') return await this.#authenticateToken(credential.text)
    if (credential.kind === 'user' && authorizer.enabled) {
      const user = this.#checkPassword(credential, address)
      // A stuck node serves no data, but its operator needs `debros doctor`.
      await this.#resumed().catch((error: unknown) => {
        if (!hasErrorCode(error, 'ENTRY_FAILED')) throw error
      })
      return user
    }
    const decision = admitStranger(address, authorizer)
    if (decision.allowed) return ANONYMOUS
    throw new DebrosError('AUTH_REQUIRED', `this node needs to know who calls: ${decision.reason}`)
  }

  /** Throttles password guessing. Throws `AUTH_INVALID` or `AUTH_THROTTLED`. */
  #checkPassword(credentials: Extract<Credential, { kind: 'user' }>, address: string): Principal {
    const { authorizer, logger } = this.#components
    const user = principalOf(credentials)
    if (user.kind === 'anonymous') throw authInvalid('the user name is empty')
    if (!this.#passwordLimiter.admits(address, user)) {
      throw new DebrosError('AUTH_THROTTLED', 'too many wrong passwords came from this address', {
        retryable: true,
      })
    }
    if (recognizes(authorizer, user)) {
      this.#passwordLimiter.succeeded(address, user)
      return user
    }
    if (this.#passwordLimiter.failed(address)) {
      logger.warn({ remoteAddress: address }, 'too many failed logins from one address; throttling it')
    }
    throw authInvalid('there is no such user, or the password is wrong')
  }

  async #authenticateKey({ text, isListed }: Extract<Credential, { kind: 'key' }>): Promise<Principal> {
    const visited = visitedNamespace(text)
    if (visited !== undefined) return await this.#authenticateVisitor(visited)
    if (splitWalletKey(text) !== undefined) return await this.#authenticateWalletKey(text)
    const presented = parseApiKey(text)
    if (presented === undefined) throw authInvalid('this is not an API key')
    const key = await this.find(presented.id)
    const { namespace } = presented
    const isRight =
      key !== undefined &&
      isSameDigest(key.hash, hash('sha256', presented.secret, 'buffer')) &&
      (namespace === undefined || namespace === key.namespace)
    if (!isRight) throw authInvalid('there is no such API key')
    const ended = whyEnded(key, this.#nowMs)
    if (ended !== undefined) throw authInvalid(ended)
    const isConfigured = key.name === CONFIGURED_KEY_NAME
    if (isConfigured && !isListed) {
      throw authInvalid(
        'this API key works only through a gateway that has it in gateway.api_keys; a standalone gateway on another machine must also be in node.trusted_gateways',
      )
    }
    this.#uses.note(key.id, this.#nowMs)
    return { ...principalOfKey(key), ...(isConfigured && { isConfigured }) }
  }

  async #authenticateVisitor(namespace: string): Promise<Principal> {
    const isOpen = (): boolean => this.ring.grantTo(namespace, VISITOR)?.rights.includes('rows') === true
    await this.#upToDate(isOpen)
    if (isOpen()) return visitorOf(namespace)
    throw authInvalid(`this namespace is not open to visitors; "debros grant ${VISITOR} rows" opens it`)
  }

  async #authenticateWalletKey(text: string): Promise<Principal> {
    await this.#untilLoaded() // a snapshot may have replaced the secrets
    const key = await this.#components.secrets.walletKey(text)
    if (key === undefined) throw authInvalid('there is no such API key')
    const principal: WalletPrincipal = { kind: 'wallet', ...key, expiresMs: undefined }
    await this.#upToDate()
    const ended = this.#endOfWallet(principal)
    if (ended !== undefined) throw ended
    return principal
  }

  async #authenticateToken(text: string): Promise<Principal> {
    const person = await this.#components.endUsers.identify(text, this.#nowMs)
    if (person !== undefined) {
      await this.#upToDate()
      return person
    }
    const token = await readToken(this.#components.secrets, text, this.#nowMs)
    const { subject, namespace, expiresMs, generation, keyNumber } = token
    await this.#upToDate()
    const ended = endOfGeneration(generation, this.ring.generation)
    if (ended !== undefined) throw ended
    if (!subject.startsWith('ak_')) {
      const { address: wallet } = parseWallet(subject)
      const principal = { kind: 'wallet', wallet, namespace, keyNumber, expiresMs, generation } as const
      const revoked = this.#endOfWallet(principal)
      if (revoked !== undefined) throw revoked
      return principal
    }
    await this.find(subject)
    const validity = this.validity(subject)
    if ('ended' in validity) throw validity.ended
    const principal = principalOfKey(validity.key)
    return { ...principal, generation, expiresMs: Math.min(expiresMs, principal.expiresMs ?? Infinity) }
  }

  /** Looks up an API key, catching up with the log in case it was just issued through another node. */
  async find(id: string): Promise<StoredKey | undefined> {
    await this.#upToDate(() => this.ring.get(id) !== undefined)
    return this.ring.get(id)
  }

  /**
   * Resolves once this node has restored its state from before the restart. Until then, owners seem to have no rights.
   */
  async #resumed(): Promise<void> {
    await untilResumed(this.#components.consensus, limitsOf({}), CREDENTIALS)
    await this.#untilLoaded()
  }

  /**
   * Resolves once this node's view of revocations is fresh. If `isKnown` returns false, it also catches up with the
   * log, because the key or grant may be new. Rejects as `RevocationFreshness.renew` does.
   */
  async #upToDate(isKnown = (): boolean => true): Promise<void> {
    await this.#resumed()
    if (isKnown() && this.#freshness.isFresh) return
    await this.#freshness.renew()
    await this.#untilLoaded()
  }

  decide(principal: Principal, right: Right, resource: Resource): Decision {
    const decision = this.#decide(principal, right, resource)
    const next = decision.allowed ? undefined : this.#rotation.successor(principal)
    // If the caller has switched credentials, fall back to the new one only after the old one has expired or been
    // revoked. This also keeps anonymous callers from using each other's new credentials: they all share one principal,
    // but it never expires.
    if (next === undefined || !this.#hasEnded(principal)) return decision
    // A feed filtered by row-level security must not continue under another caller's identity.
    const isOther = right === 'rows' && !isDeepStrictEqual(rowCallerOf(principal), rowCallerOf(next))
    return isOther ? decision : this.#decide(next, right, resource)
  }

  settling(): Promise<void> | undefined {
    return this.#untilLoaded()?.then(() => this.ruled.settle()) ?? this.ruled.settle()
  }

  /**
   * Throws `AUTH_INVALID`, `NAMESPACE_DELETED` or `NOT_AUTHORIZED` if the call's credential or one of its rights was
   * withdrawn. The last is retryable if other rights remain, because a new attempt may be allowed under those.
   */
  recheck({ principal, needs }: Authorization): void {
    if (!isBound(principal)) return
    if (this.#loadsPending > 0)
      throw new DebrosError('NODE_CATCHING_UP', 'this node is installing a snapshot', { retryable: true })
    const denied = needs.filter(({ right, resource }) => !this.decide(principal, right, resource).allowed)
    if (denied.length === 0 && needs.length > 0) return
    // An expiry withdraws nothing, so a call that began with a valid token may finish.
    const holder = { ...principal, expiresMs: Number.MAX_SAFE_INTEGER }
    const ended = holder.kind === 'wallet' ? this.#endOfWallet(holder) : this.#endOfKey(holder)
    if (ended !== undefined) throw ended
    for (const { right, resource } of denied) {
      const decision = this.#decide(holder, right, resource)
      if (decision.allowed) continue
      if (this.#isDeleted(resource)) throw namespaceDeleted()
      const retryable = RIGHTS.some((other) => this.#decide(holder, other, resource).allowed)
      throw new DebrosError('NOT_AUTHORIZED', decision.reason, { retryable })
    }
  }

  providerRightsOf(principal: Principal): readonly Right[] {
    return principal.kind === 'person' ? this.#components.endUsers.rightsOf(principal.name) : []
  }

  /** Wraps `Tenants.admit`, so that the key-value and topic services need not work out whether the caller is restricted. */
  admit(principal: Principal, namespace: string): void {
    this.tenants.admit(principal, namespace, this.isRestricted(principal, namespace))
  }

  /**
   * The fair share under which the call's log entries are scheduled, or undefined for a trusted caller. See
   * `Tenants.sharerOf`.
   */
  sharerOf({ principal = NODE, namespace: asked = DEFAULT_NAMESPACE }: CallOptions): LogSharer | undefined {
    const namespace = isBound(principal) ? principal.namespace : asked
    return this.tenants.sharerOf(principal, namespace, this.isRestricted(principal, namespace))
  }

  holderOf(
    principal: Principal,
    namespace = isBound(principal) ? principal.namespace : DEFAULT_NAMESPACE,
  ): Holder {
    return this.tenants.holderOf(principal, namespace, this.isRestricted(principal, namespace))
  }

  /** Whether row-level security applies to the caller in the namespace's database. */
  isRestricted(principal: Principal, namespace: string): boolean {
    if (!isBound(principal) || (principal.kind === 'key' && !principal.rights.includes('rows'))) return false
    const may = (right: Right) => this.decide(principal, right, { kind: 'database', namespace }).allowed
    return limitedCaller(principal, may) !== undefined
  }

  #hasEnded(principal: Principal): boolean {
    if (principal.kind === 'wallet') return this.#endOfWallet(principal) !== undefined
    if (!isBound(principal)) return false
    return (principal.expiresMs ?? Infinity) <= this.#nowMs || this.#endOfKey(principal) !== undefined
  }

  #decide(principal: Principal, right: Right, resource: Resource): Decision {
    const { authorizer } = this.#components
    // Check explicitly for a deleted namespace. Rights that come from a login provider's settings are not removed when
    // the namespace is deleted.
    if (isBound(principal) && this.#isDeleted(principal))
      return { allowed: false, reason: namespaceDeleted().message }
    const policy = { authorizer, nowMs: this.#nowMs, ...this.logins.policyFor(principal, resource.namespace) }
    const ended = principal.kind === 'wallet' ? this.#endOfWallet(principal) : undefined
    if (ended !== undefined) return { allowed: false, reason: ended.message }
    if (principal.kind !== 'key') return decide(principal, right, resource, policy)
    const validity = this.validity(principal.id, principal.generation)
    if ('ended' in validity) return { allowed: false, reason: validity.ended.message }
    if (principal.expiresMs !== undefined && principal.expiresMs <= policy.nowMs) {
      return { allowed: false, reason: 'the access token has expired' }
    }
    this.#uses.note(principal.id, policy.nowMs)
    return decide(principalOfKey(validity.key), right, resource, policy)
  }

  /**
   * Throws `AUTH_INVALID` unless the caller's key or token is valid. Catches up if the key may be new. Its rights are
   * left to {@link recheck}.
   */
  async checkForwarded(principal: BoundPrincipal): Promise<void> {
    if (principal.kind === 'person') {
      if (principal.expiresMs <= this.#nowMs) throw authInvalid('the access token has expired')
      return await this.#untilLoaded() // the namespace limits must be loaded
    }
    const { consensus } = this.#components
    // A new leader has every revocation in its log, but may not have applied them yet.
    if (consensus.isLeader && !consensus.inherited) await this.#freshness.renew()
    if (principal.kind === 'wallet') {
      await this.#upToDate()
      const ended = this.#endOfWallet(principal)
      if (ended !== undefined) throw ended
      return
    }
    await this.find(principal.id)
    const validity = this.validity(principal.id, principal.generation)
    if ('ended' in validity) throw validity.ended
  }

  watch(principal: Principal, ended: (reason: Error) => void): () => void {
    return this.#rotation.watch(principal, { ended })
  }

  succeed(principal: Principal, next: Principal): void {
    this.#rotation.succeed(principal, next)
  }

  #watchCredential(principal: Principal, ended: (reason: Error) => void): () => void {
    if (principal.kind === 'user')
      return this.#passwords.add(ALL_USERS, () => {
        const { authorizer } = this.#components
        if (authorizer.enabled && !recognizes(authorizer, principal))
          ended(authInvalid('the password has changed'))
      })
    if (!isBound(principal)) return () => {}
    let isOver = false
    const watched = watchedBy(principal).map((id) =>
      this.#watch.add(id, (reason) => {
        if (!isOver) ended(this.#endOfKey(principal) ?? reason)
        isOver = true
      }),
    )
    return () => {
      for (const unwatch of watched) unwatch()
    }
  }

  /**
   * Calls `ended` with `NOT_AUTHORIZED` if the right is revoked or a rotated credential lacks it, and with
   * `NAMESPACE_DELETED` if the namespace is deleted. Returns a function that stops watching.
   */
  watchRight(
    principal: Principal,
    right: Right,
    resource: Resource,
    ended: (reason: Error) => void,
  ): () => void {
    const check = (): void => {
      const decision = isBound(principal) ? this.decide(principal, right, resource) : undefined
      if (this.#isDeleted(resource)) ended(namespaceDeleted())
      else if (decision?.allowed === false) ended(notAuthorized(decision.reason))
    }
    const stops = [
      this.#rights.add(resource.namespace, check),
      this.#rotation.watch(principal, { ended: () => {}, succeeded: check }),
    ]
    return () => {
      for (const stop of stops) stop()
    }
  }

  /** The serial number of the wallet's current API key. */
  walletKeyNumber(namespace: string, wallet: string): number {
    return this.ring.walletKey(namespace, wallet)
  }

  grantsOf(namespace: string): ReadonlyMap<string, readonly Right[]> {
    return this.ring.grants(namespace)
  }

  ownerOf(namespace: string): string | undefined {
    return this.ring.owner(namespace)
  }

  /** The namespaces with an owner, a grant, an API key or limits. */
  get namespaces(): readonly string[] {
    return [...this.ring.namespaces, ...this.tenants.stored.namespaces]
  }

  /**
   * Why the principal's API key is no longer valid, or undefined if it still is. If the key and an access token for it
   * become invalid together, the caller is given this reason instead of the token's.
   */
  #endOfKey(principal: Principal): Error | undefined {
    if (principal.kind !== 'key') return undefined
    const validity = this.validity(principal.id, principal.generation)
    return 'ended' in validity ? validity.ended : undefined
  }

  #endOfWallet(principal: WalletPrincipal): DebrosError | undefined {
    const { wallet, namespace, keyNumber, expiresMs, generation } = principal
    const replaced = endOfGeneration(generation, this.ring.generation)
    if (replaced !== undefined) return replaced
    if (expiresMs !== undefined && expiresMs <= this.#nowMs)
      return authInvalid('the access token has expired')
    if (keyNumber === undefined || keyNumber === this.ring.walletKey(namespace, wallet)) return undefined
    return authInvalid('the API key was revoked')
  }

  /**
   * Writes to `_system`. Once this resolves, the in-memory state reflects the write, even if this node applies its log
   * entry later.
   */
  async write(statements: readonly SystemStatement[], limits: SystemLimits): Promise<readonly SqlResult[]> {
    const changes = this.#tombstoneChanges
    const results = await this.#components.system.write(statements, limits)
    // Otherwise the results may be from before the namespace was deleted, so rely on the log's order.
    if (changes === this.#tombstoneChanges && limits.requestId === undefined) this.applied(results)
    await this.ruled.settle()
    return results
  }

  /** Why the API key, or its access token of this `generation`, is invalid, or how long it remains valid. */
  validity(
    id: string,
    generation?: number,
  ): Extract<Validity, { ended: Error }> | { leftMs: number; key: StoredKey } {
    const key = this.ring.get(id)
    if (key === undefined) return { ended: authInvalid('there is no such API key') }
    const nowMs = this.#nowMs
    const ended = whyEnded(key, nowMs)
    if (ended !== undefined) return { ended: authInvalid(ended) }
    const replaced = endOfGeneration(generation, this.ring.generation)
    if (replaced !== undefined) return { ended: replaced }
    return { leftMs: (key.expiresMs ?? Infinity) - nowMs, key }
  }

  #watchedValidity(id: string): Validity {
    const validity = this.#ownValidity(id)
    return 'ended' in validity || this.#freshness.isFresh ? validity : { ended: revocationsUnknown() }
  }

  /**
   * Whether the API key or expiry time behind a watch id (see {@link watchedBy}) is still valid. Uses only local state,
   * even if this node may have missed revocations.
   */
  #ownValidity(id: string): Validity {
    if (id.startsWith(SIGNED)) {
      const ended = endOfGeneration(Number(id.slice(SIGNED.length)), this.ring.generation)
      return ended === undefined ? { leftMs: Infinity } : { ended }
    }
    if (id.startsWith(END)) {
      const leftMs = Number(id.slice(END.length)) - this.#nowMs
      return leftMs > 0 ? { leftMs } : { ended: authInvalid('the access token has expired') }
    }
    const [wallet = '', namespace, number] = id.split(':')
    if (namespace === undefined) return this.validity(id)
    const isValid = this.ring.walletKey(namespace, wallet) === Number(number)
    return isValid ? { leftMs: Infinity } : { ended: authInvalid('the API key was revoked') }
  }

  get #nowMs(): number {
    return Math.max(Date.now(), this.#components.logTimeMs())
  }
}

const END = 'end:'
const SIGNED = 'generation:'

/** The watch ids for everything that can invalidate the caller's credential: its API key, expiry time and generation. */
function watchedBy(principal: BoundPrincipal): readonly string[] {
  const ends = principal.expiresMs === undefined ? [] : [`${END}${principal.expiresMs}`]
  if (principal.kind === 'person') return ends
  if (principal.generation !== undefined) ends.push(`${SIGNED}${principal.generation}`)
  if (principal.kind === 'key') return [principal.id, ...ends]
  const { wallet, namespace, keyNumber } = principal
  return keyNumber === undefined ? ends : [walletKeyId(namespace, wallet, keyNumber), ...ends]
}
