/** Lists and deletes namespaces, and changes their limits (see NamespaceService). */
import {
  type Authorization,
  type Authorizer,
  checkPermission,
  isBound,
  type Principal,
  permits,
  reauthorize,
  reauthorized,
} from '../api/access/index.ts'
import {
  ANY_NAMESPACE,
  type CallOptions,
  type Erased,
  type EraseOptions,
  LIMIT_NAMES,
  LIMITS,
  type LimitChanges,
  type LimitName,
  limitFlags,
  type NamespaceInfo,
  type NamespaceLimits,
  type RequestOptions,
  type StoredBytes,
  WALLETS_SHARE,
} from '../api/index.ts'
import {
  addAuditEntry,
  type CatchUp,
  CREDENTIALS,
  changeLimits,
  exempt,
  type Identity,
  type NamespaceChanges,
  type Quotas,
  WALLETS_DEFAULTS,
} from '../auth/index.ts'
import {
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  isNamespace,
  KEPT_ROWIDS_LEVEL,
  type Timing,
  waitWithin,
} from '../base/index.ts'
import { type CallLimits, type FeatureLevel, limitsOf, principalIn } from '../cluster/index.ts'
import type { ClusterUsage } from './cluster-usage.ts'

interface NamespacesComponents {
  readonly quotas: Pick<Quotas, 'storedBytes'>
  readonly identity: Identity
  readonly namespaceChanges: NamespaceChanges
  readonly usage: ClusterUsage
  readonly erase: (name: string, options: CallOptions) => Promise<Erased>
  readonly featureLevel: Pick<FeatureLevel, 'require'>
  readonly authorizer: Authorizer
  readonly catchUp: Pick<CatchUp, 'applied'>
  readonly timing: Pick<Timing, 'sizesWaitMs'>
}

const EXEMPTIONS_PER_ENTRY = 2_000
const NO_BYTES: StoredBytes = { sql: 0, keys: 0, topics: 0 }

export class Namespaces {
  readonly #components: NamespacesComponents

  constructor(components: NamespacesComponents) {
    this.#components = components
  }

  async list(options: CallOptions = {}): Promise<readonly NamespaceInfo[]> {
    const { identity } = this.#components
    const principal = principalIn(options)
    const administers = (namespace: string) =>
      identity.decide(principal, 'admin', { kind: 'namespace', namespace }).allowed
    // Return early, so that end users cannot make the node scan every namespace.
    if (isBound(principal) && !administers(principal.namespace)) return []
    this.#admit(principal)
    await this.#catchUp(options)
    const stored = await this.#components.quotas.storedBytes()
    const names = [...this.#names(stored)].filter(administers).sort()
    const usage = await this.#components.usage(names)
    const described = names.map((name) => this.#describe(name, [name], stored, usage))
    await reauthorize(identity, { principal, needs: [] })
    return described.filter(({ name }) => administers(name))
  }

  async show(name: string, options: CallOptions = {}): Promise<NamespaceInfo> {
    const authorization = this.#authorize(name, options)
    this.#admit(authorization.principal)
    return await reauthorized(this.#components.identity, authorization, this.#show(name, options))
  }

  async #show(name: string, options: CallOptions): Promise<NamespaceInfo> {
    const { identity } = this.#components
    await this.#catchUp(options)
    const stored = await this.#components.quotas.storedBytes()
    const names = this.#names(stored)
    if (name === WALLETS_SHARE) {
      const claimed = [...names].filter((one) => identity.logins.claimIn(one) !== undefined)
      return this.#describe(name, claimed, stored, await this.#components.usage(claimed))
    }
    if (name === ANY_NAMESPACE)
      return this.#describe(name, [...names], stored, await this.#components.usage([...names]))
    if (names.has(name)) return this.#describe(name, [name], stored, await this.#components.usage([name]))
    throw new DebrosError('NAMESPACE_NOT_FOUND', `no such namespace: ${name}`)
  }

  /** Changes a namespace's limits. The namespace need not exist yet, so limits can be set before its first write. */
  async limit(
    namespace: string,
    changes: LimitChanges,
    options: CallOptions & RequestOptions = {},
  ): Promise<NamespaceLimits> {
    const { identity } = this.#components
    const authorization = this.#authorize(namespace, options)
    const { principal } = authorization
    const names = checkChanges(namespace, changes)
    await this.#catchUp(options)
    const current = identity.tenants.limitsOf(namespace)
    await reauthorize(identity, authorization)
    if (names.length === 0) return current
    const isOperator = this.#isOperator(principal)
    // Anybody can create a wallet, so in a wallet-owned namespace only the operator may raise limits.
    const onlyLowers = !isOperator && identity.logins.claimIn(namespace) !== undefined
    for (const name of isOperator ? [] : names) {
      const amount = changes[name]
      const raises = typeof amount !== 'number' || amount > (current[name] ?? Number.MAX_SAFE_INTEGER)
      if (LIMITS[name].isPerCaller && !(onlyLowers && raises)) continue
      const verb = LIMITS[name].isPerCaller ? 'raise or remove' : 'change'
      throw new DebrosError('NOT_AUTHORIZED', `only the operator of the cluster can ${verb} ${name} here`)
    }
    const entry = addAuditEntry({ principal, namespace, what: 'limits changed', about: limitFlags(changes) })
    await identity.write([...changeLimits(namespace, changes, onlyLowers), ...entry], {
      ...identity.writeLimitsOf(options, authorization),
      requestId: options.requestId,
    })
    return identity.tenants.limitsOf(namespace)
  }

  async delete(name: string, options: CallOptions = {}): Promise<void> {
    if (checkNamespace(name) === DEFAULT_NAMESPACE)
      throw new DebrosError(
        'REQUEST_INVALID',
        `${name} cannot be deleted; drop its tables and delete its keys instead`,
      )
    await this.show(name, options)
    const { namespaceChanges, identity } = this.#components
    const authorization = this.#authorize(name, options)
    await namespaceChanges.delete(
      name,
      authorization.principal,
      identity.writeLimitsOf(options, authorization),
    )
  }

  async erase(name: string, { empty, ...options }: EraseOptions = {}): Promise<Erased> {
    checkPermission(this.#components.authorizer, { principal: principalIn(options) }, 'all')
    checkNamespace(name)
    await this.#catchUp(options)
    // A namespace disappears with its last key, and then looks like a typo, which would cost all restore points.
    if (empty !== true && !this.#names(await this.#components.quotas.storedBytes()).has(name)) {
      const remedy = 'Check the name. If all its keys were deleted, pass --empty, or { empty: true }'
      throw new DebrosError('NAMESPACE_NOT_FOUND', `no such namespace: ${name}. ${remedy}`)
    }
    const what = 'erasing, whose VACUUM must keep rowids,'
    await this.#components.featureLevel.require(KEPT_ROWIDS_LEVEL, limitsOf(options), what)
    return await this.#components.erase(name, options)
  }

  /**
   * Exempts the existing namespaces from the default limits. The leader calls this before it raises the feature level,
   * so no replica ever has the new level without the exemptions.
   */
  async exemptExisting(limits: CallLimits): Promise<void> {
    const { identity } = this.#components
    await waitWithin(limits, identity.loaded)
    const names = new Set(
      [...(await this.#components.quotas.storedBytes()).keys(), ...identity.namespaces].filter(isNamespace),
    )
    const exemptions = [...names].flatMap((namespace) =>
      Object.keys(identity.tenants.defaultsOf(namespace)).map((name) => [namespace, name]),
    )
    for (let at = 0; at < exemptions.length; at += EXEMPTIONS_PER_ENTRY) {
      await identity.write(exempt(exemptions.slice(at, at + EXEMPTIONS_PER_ENTRY)), {
        ...limits,
        preparesRaise: true,
      })
    }
  }

  /** Throws `NAMESPACE_INVALID` and `NOT_AUTHORIZED`. */
  #authorize(name: string, options: CallOptions): Authorization {
    if (name !== WALLETS_SHARE && name !== ANY_NAMESPACE)
      return this.#components.identity.requireAdmin(checkNamespace(name), options)
    const principal = principalIn(options)
    if (this.#isOperator(principal)) return { principal, needs: [] }
    throw new DebrosError('NOT_AUTHORIZED', `${name} needs the permission "all" in the credentials file`)
  }

  /**
   * Applies the rate limit to callers of wallet-owned namespaces, because collecting usage sends an RPC to every
   * member.
   */
  #admit(principal: Principal): void {
    const { identity } = this.#components
    if (isBound(principal) && identity.logins.claimIn(principal.namespace))
      identity.admit(principal, principal.namespace)
  }

  #isOperator(principal: Principal): boolean {
    return permits(this.#components.authorizer, principal, ['all'])
  }

  async #catchUp(options: CallOptions): Promise<void> {
    const [{ catchUp, timing }, limits] = [this.#components, limitsOf(options)]
    await catchUp.applied(limits, CREDENTIALS)
    // Wait only briefly to catch up, and ignore failure: operators need these figures even while a long write blocks
    // the log. The reported sizes then predate that write.
    await catchUp.applied({ ...limits, timeoutMs: timing.sizesWaitMs }).catch(() => {})
    await waitWithin(limits, this.#components.identity.loaded)
  }

  #names(stored: ReadonlyMap<string, StoredBytes>): ReadonlySet<string> {
    return new Set(
      [DEFAULT_NAMESPACE, ...stored.keys(), ...this.#components.identity.namespaces].filter(isNamespace),
    )
  }

  /** Builds the description of `name`, adding up the bytes and usage of the namespaces in `members`. */
  #describe(
    name: string,
    members: readonly string[],
    stored: ReadonlyMap<string, StoredBytes>,
    usage: Awaited<ReturnType<ClusterUsage>>,
  ): NamespaceInfo {
    const { identity } = this.#components
    const { tenants } = identity
    const owner = identity.ownerOf(name)
    const deletedMs = this.#components.namespaceChanges.deletedMs(name)
    return {
      name,
      ...(owner !== undefined && { owner }),
      ...(deletedMs !== undefined && { deletedMs }),
      isClaimedByLogin: identity.logins.claimIn(name) !== undefined,
      limits: tenants.limitsOf(name),
      storedBytes: members.map((one) => stored.get(one) ?? NO_BYTES).reduce(sum, NO_BYTES),
      usage: members.flatMap((one) => usage.get(one) ?? []).reduce(sum, tenants.usage.of(WALLETS_SHARE)),
    }
  }
}

function sum<Counts extends Record<keyof Counts, number>>(a: Counts, b: Counts): Counts {
  const names = Object.keys(a) as (keyof Counts)[]
  return { ...a, ...Object.fromEntries(names.map((name) => [name, a[name] + b[name]])) }
}

/** Returns the names of the changed limits. Throws `REQUEST_INVALID`. */
function checkChanges(namespace: string, changes: LimitChanges): readonly LimitName[] {
  const known = LIMIT_NAMES.filter((name) => namespace !== WALLETS_SHARE || name in WALLETS_DEFAULTS)
  const invalid = (message: string): DebrosError => new DebrosError('REQUEST_INVALID', message)
  if (typeof changes !== 'object' || changes === null) throw invalid('limits are an object')
  for (const [name, amount] of Object.entries(changes)) {
    if (amount === undefined) continue
    if (!known.some((one) => one === name)) {
      throw invalid(`${namespace} has no limit ${JSON.stringify(name)}; use ${known.join(', ')}`)
    }
    if (amount !== null && amount !== 'default' && !(Number.isSafeInteger(amount) && amount > 0)) {
      throw invalid(`${name} must be a whole number above 0, "default", or null to remove the limit`)
    }
  }
  return known.filter((name) => changes[name] !== undefined)
}
