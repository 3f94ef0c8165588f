/**
 * Logs wallets in (see LoginService). Any node can do each step, because they share everything in the database
 * `_system`.
 */
import { hash, randomBytes } from 'node:crypto'
import {
  Allowance,
  type Authorizer,
  isBound,
  isLoopback,
  networkOf,
  type Principal,
  permits,
  RIGHTS,
  type Right,
  USUAL_RIGHTS,
  type WalletPrincipal,
} from '../../api/access/index.ts'
import type {
  AccessToken,
  CallOptions,
  Challenge,
  ChallengeInit,
  Login,
  LoginOptions,
  LoginSite,
  NodeLogin,
  ProviderSummary,
  RequestOptions,
  TokenKey,
  WalletProof,
} from '../../api/index.ts'
import { checkNamespace, countdown, DEFAULT_NAMESPACE, DebrosError, waitWithin } from '../../base/index.ts'
import { limitsOf, principalIn } from '../../cluster/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import { VISITOR } from '../../sql/portable/index.ts'
import { notAuthorized } from '../errors.ts'
import { type CatchUp, CREDENTIALS } from '../freshness.ts'
import type { Identity } from '../identity.ts'
import { EVERY_WALLET } from '../keys/key-ring.ts'
import { LOGIN_ADDRESSES, LOGINS_AT_ONCE, LOGINS_REGAINED_MS } from '../limits.ts'
import type { EndUsers } from '../oidc/end-users.ts'
import { addAuditEntry, BY_LOGIN, FROM_GENERATION } from '../statements.ts'
import { loginLimits, type SystemDatabase } from '../system-database.ts'
import {
  confirmClaim,
  grantRights,
  logIn,
  logOut,
  replaceWalletKey,
  reserveNamespace,
} from '../users/login-statements.ts'
import type { Secrets } from '../users/secrets.ts'
import { issueToken, type TokenSubject } from '../users/tokens.ts'
import { makeNonce, type NonceTimes, type ReadNonce, readNonce, timesOf } from '../wallets/nonces.ts'
import { parseWallet, type Wallet } from '../wallets/wallet.ts'
import { writeWalletKey } from '../wallets/wallet-keys.ts'

const MESSAGE_LENGTH_MAX = 4_096

interface LoginComponents {
  readonly system: Pick<SystemDatabase, 'read' | 'write'>
  readonly identity: Identity
  readonly authorizer: Authorizer
  readonly secrets: Secrets
  readonly endUsers: Pick<EndUsers, 'knows' | 'serves' | 'summaries'>
  readonly catchUp: CatchUp
  /** Whether the namespace contains any data. */
  readonly holdsData: (namespace: string) => Promise<boolean>
}

interface LoginInit {
  /**
   * Only wallets that already have rights in a namespace may log in to it. `'local'` exempts logins from this machine.
   * @default true, unless `openToWallets` is set
   */
  readonly requireWalletGrant?: boolean | 'local' | undefined
  /** A login with `shared` may open its namespace to every wallet. */
  readonly openToWallets: boolean
  readonly gatewayNamespace?: string | undefined
}

export class WalletLogin implements NodeLogin {
  readonly #components: LoginComponents
  readonly #init: LoginInit
  readonly #requireGrant: boolean | 'local'
  readonly #quota = new LoginQuota()

  constructor(components: LoginComponents, init: LoginInit) {
    this.#components = components
    this.#init = init
    this.#requireGrant = init.requireWalletGrant ?? !init.openToWallets
  }

  async challenge(init: ChallengeInit = {}, options: CallOptions = {}): Promise<Challenge> {
    const namespace = namespaceOf(options)
    const wallet = init.wallet === undefined ? undefined : parseWallet(init.wallet, init.chain)
    const times = timesOf(Date.now())
    const { secrets } = this.#components
    const binding = { namespace, wallet: wallet?.address ?? '', site: init.site }
    const nonce = makeNonce(await within(options, secrets.root()), binding, times.issuedMs)
    // Generating the first signing key takes a second, so start now, while the user signs. If it fails, `verify`
    // retries.
    secrets.signingKey().catch(() => {})
    return { namespace, nonce, ...times, message: await messageFor(wallet, init.site, nonce, times) }
  }

  async verify(proof: WalletProof, given: LoginOptions = {}): Promise<Login> {
    const options = withDeadline(given)
    const { identity, secrets } = this.#components
    const namespace = namespaceOf(options)
    const { nonce, wallet: subject } = proof
    const wallet = parseWallet(subject, proof.chain)
    // The root secret may have been replaced through another node.
    await this.#components.catchUp.applied(limitsOf(options), CREDENTIALS)
    const times = await within(options, this.#checkNonce(nonce, namespace, wallet))
    const publicKey = await verifySignature(proof, wallet, times)

    if (options.address !== undefined) this.#quota.take(options.address)
    const { openToWallets } = this.#init
    const needsGrant = this.#requireGrant === 'local' ? options.isLocal !== true : this.#requireGrant
    if (needsGrant) {
      await this.#checkGranted(wallet.address, namespace, options)
      if (identity.logins.hasOnlyOpened(wallet.address, namespace))
        throw notGranted(wallet.address, namespace)
    }

    const refreshToken = randomBytes(32).toString('base64url')
    const login = randomBytes(16).toString('hex')
    // A race with this check is harmless: if row-level security or a login provider is added just afterwards, the
    // rights that this login obtained are suspended.
    const isProtected =
      needsGrant || this.#components.endUsers.serves(namespace) || (await this.#hasRules(namespace, options))
    // Gateways ask for this at every login to their namespace, so only the node's setting can stand for the operator.
    const asksToOpen = options.shared === true && !isProtected
    if (asksToOpen && !openToWallets && !identity.logins.hasOwnerOrGrants(namespace))
      throw notGranted(wallet.address, namespace)
    const isReserved =
      options.shared === true ||
      options.mayClaim === false ||
      [DEFAULT_NAMESPACE, this.#init.gatewayNamespace].includes(namespace)
    const mayOwn =
      !isProtected && !isReserved && !(await within(options, this.#components.holdsData(namespace)))
    // Do these steps before the write, so that a timeout here does not consume the nonce.
    const root = await within(options, secrets.root())
    const accessToken = await within(options, issueToken(secrets, { subject, namespace }, Date.now()))
    const written = await identity.write(
      logIn({
        nonce,
        expires: times.expiresMs,
        login,
        namespace,
        wallet: wallet.address,
        subject,
        tokenHash: hashOf(refreshToken),
        owner: mayOwn ? `wallet:${wallet.address}` : null,
        shared: asksToOpen && openToWallets ? USUAL_RIGHTS.join(',') : null,
      }),
      loginLimits(options, options.address ?? ''),
    )
    if (!written.some((result) => hasValue(result, login))) throw nonceInvalid()
    return {
      wallet: wallet.address,
      publicKey,
      refreshToken,
      accessToken,
      apiKey: this.#walletKey(root, wallet.address, namespace),
    }
  }

  /** Waits until writes made through other nodes are applied here, and grants are reloaded after a restart or snapshot. */
  async #catchUp(options: CallOptions): Promise<void> {
    await this.#components.catchUp.applied(limitsOf(options))
    await within(options, this.#components.identity.loaded)
  }

  async #hasRules(namespace: string, options: CallOptions): Promise<boolean> {
    await this.#catchUp(options)
    return await within(options, this.#components.identity.ruled.ask(namespace))
  }

  async #checkNonce(nonce: string, namespace: string, { address }: Wallet): Promise<ReadNonce> {
    const { system, secrets } = this.#components
    const root = await secrets.existingRoot()
    if (root === undefined) throw nonceInvalid()
    const times =
      readNonce(root, nonce, { namespace, wallet: address }) ??
      readNonce(root, nonce, { namespace, wallet: '' })
    if (times === undefined || times.expiresMs <= Date.now()) throw nonceInvalid()
    // An early check that catches most reused nonces. The authoritative check is in the write.
    const used = await system.read([
      { sql: 'SELECT nonce FROM used_nonces WHERE nonce = :nonce', named: { nonce } },
    ])
    if (used?.some((result) => hasValue(result, nonce))) throw nonceInvalid()
    return times
  }

  /**
   * Rejects a wallet that has no rights in the namespace. Otherwise its login would be stored, and its token would give
   * access to routes that require authentication but no rights.
   */
  async #checkGranted(wallet: string, namespace: string, options: CallOptions): Promise<void> {
    await this.#catchUp(options)
    if (!this.#hasRights(wallet, namespace)) throw notGranted(wallet, namespace)
  }

  #hasRights(wallet: string, namespace: string): boolean {
    const principal: WalletPrincipal = {
      kind: 'wallet',
      wallet,
      namespace,
      keyNumber: undefined,
      expiresMs: undefined,
    }
    const resource = { kind: 'namespace', namespace } as const
    return RIGHTS.some((right) => this.#components.identity.decide(principal, right, resource).allowed)
  }

  #walletKey(root: string, wallet: string, namespace: string): string | undefined {
    const { identity } = this.#components
    const key = { wallet, namespace, keyNumber: identity.walletKeyNumber(namespace, wallet) }
    return this.#hasRights(wallet, namespace) ? writeWalletKey(root, key) : undefined
  }

  async refresh(refreshToken: string, given: CallOptions = {}): Promise<AccessToken> {
    const options = withDeadline(given)
    const { catchUp, system, secrets } = this.#components
    // Catch up first, so that a token revoked through another node is rejected here too.
    await catchUp.applied(limitsOf(options))
    const sql = `SELECT namespace, subject, expires, (SELECT value ${FROM_GENERATION})
      FROM refresh_tokens WHERE token_hash = :tokenHash`
    const [result] =
      (await within(options, system.read([{ sql, named: { tokenHash: hashOf(refreshToken) } }]))) ?? []
    const [row] = result?.kind === 'rows' ? result.values : []
    const [namespace, subject, expires, generation] = row ?? []
    const isOther = options.namespace !== undefined && options.namespace !== namespace
    if (row === undefined || isOther || Number(expires) <= Date.now()) {
      throw new DebrosError('REFRESH_TOKEN_INVALID', 'invalid or expired refresh token')
    }
    if (this.#requireGrant === true)
      await this.#checkGranted(parseWallet(String(subject)).address, String(namespace), options)
    const holder = {
      namespace: String(namespace),
      subject: String(subject),
      generation: Number(generation ?? 0),
    }
    return await within(options, issueToken(secrets, holder, Date.now()))
  }

  async logout(refreshToken: string, given: CallOptions = {}): Promise<void> {
    const options = withDeadline(given)
    const { identity, secrets } = this.#components
    if ((await within(options, secrets.existingRoot())) === undefined) return // nobody has logged in yet
    await identity.write(logOut({ tokenHash: hashOf(refreshToken) }), loginLimits(options, 'logout'))
  }

  async logoutAll(options: CallOptions = {}): Promise<void> {
    await this.#writeAsWallet((login) => [...logOut(login), ...replaceWalletKey(login)], options)
  }

  async issueToken(given: CallOptions = {}): Promise<AccessToken> {
    const options = withDeadline(given)
    const principal = principalIn(options)
    const { secrets } = this.#components
    if (this.#requireGrant === true && principal.kind === 'wallet')
      await this.#checkGranted(principal.wallet, principal.namespace, options)
    return await within(options, issueToken(secrets, subjectOf(principal), Date.now()))
  }

  async revokeWalletKey(options: CallOptions = {}): Promise<void> {
    await this.#writeAsWallet(replaceWalletKey, options)
  }

  /** Changes the calling wallet's own login, which needs no rights. */
  async #writeAsWallet(
    statementsFor: typeof replaceWalletKey,
    options: CallOptions & RequestOptions,
  ): Promise<void> {
    const { identity } = this.#components
    const principal = principalIn(options)
    if (principal.kind !== 'wallet')
      throw new DebrosError('AUTH_REQUIRED', 'this needs the access token of a wallet')
    const { wallet, namespace } = principal
    await identity.write(statementsFor({ wallet, namespace }), {
      ...identity.writeLimitsOf(options, { principal, needs: [] }),
      requestId: options.requestId,
    })
  }

  async reserve(given: CallOptions = {}): Promise<boolean> {
    const options = withDeadline(given)
    const { identity, holdsData } = this.#components
    const [namespace, principal] = [namespaceOf(options), principalIn(options)]
    if (namespace === DEFAULT_NAMESPACE) return true
    const isOperators = isBound(principal)
      ? principal.kind === 'key' && principal.namespace === namespace
      : identity.decide(principal, 'write', { kind: 'namespace', namespace }).allowed
    if (!isOperators) return false
    await within(options, identity.loaded)
    if (identity.logins.isFree(namespace)) {
      const hasData = await within(options, holdsData(namespace))
      const written = identity.write(reserveNamespace(namespace), limitsOf(hasData ? {} : options))
      // Data prevents claims too, and must stay readable without a quorum or disk space.
      if (hasData) written.catch(() => {})
      else await written.then(() => this.#catchUp(options))
    }
    const wallet = identity.logins.claimantOf(namespace)
    if (wallet === undefined) return true
    if (identity.logins.isByLogin(principal, namespace)) return false
    throw new DebrosError(
      'NAMESPACE_CLAIMED',
      `the wallet ${wallet} has claimed the namespace "${namespace}" by signing in, and can read what you store there. ` +
        `If you trust it, run "debros grant ${wallet} admin --namespace ${namespace}". ` +
        `Otherwise use another namespace, or run "debros namespace delete ${namespace}" and issue a new API key`,
    )
  }

  async rotateSigningKeys(given: CallOptions = {}): Promise<void> {
    const options = withDeadline(given)
    const { authorizer, catchUp, secrets } = this.#components
    const principal = principalIn(options)
    if (!permits(authorizer, principal, ['all']))
      throw notAuthorized('only an operator with the permission "all" can replace the signing keys')
    await catchUp.applied(limitsOf(options), CREDENTIALS)
    const entry = { principal, namespace: DEFAULT_NAMESPACE, what: 'signing keys replaced', about: 'cluster' }
    await secrets.replace(addAuditEntry(entry), limitsOf(options))
  }

  async tokenKeys(): Promise<readonly TokenKey[]> {
    return await this.#components.secrets.publicKeys()
  }

  async grant(
    wallet: string,
    rights: readonly Right[],
    given: CallOptions & RequestOptions = {},
  ): Promise<void> {
    const options = withDeadline(given)
    const { identity, secrets } = this.#components
    const namespace = namespaceOf(options)
    const authorization = identity.requireAdmin(namespace, options)
    const grantee = this.#granteeOf(wallet)
    const unknown = rights.find((right) => !RIGHTS.includes(right))
    if (unknown !== undefined) {
      throw new DebrosError(
        'GRANT_INVALID',
        `there is no right ${JSON.stringify(unknown)}; there are ${RIGHTS.join(', ')}`,
      )
    }
    if (/(?:^|:)\*$/.test(grantee) && rights.includes('admin')) {
      throw new DebrosError(
        'GRANT_INVALID',
        '"admin" cannot be granted to everybody; name the wallets or end users',
      )
    }
    if (grantee === VISITOR && rights.some((right) => right !== 'rows'))
      throw new DebrosError('GRANT_INVALID', 'visitors can only have the right "rows"')
    await within(options, secrets.root())
    const granted = [...new Set(rights)].join(',')
    const about = `${grantee}: ${granted || 'nothing'}`
    const principal = principalIn(options)
    const entry = addAuditEntry({ principal, namespace, what: 'rights given', about })
    const mark = identity.logins.isByLogin(principal, namespace) ? BY_LOGIN : ''
    const confirms = mark === '' && rights.includes('admin') && identity.logins.isClaimant(grantee, namespace)
    const written = await identity.write(
      [
        ...(confirms ? confirmClaim(namespace) : []),
        ...grantRights({ namespace, grantee, granted: granted + mark }),
        ...entry,
      ],
      { ...identity.writeLimitsOf(options, authorization), requestId: given.requestId },
    )
    if (!written.some((result) => hasValue(result, grantee))) {
      throw new DebrosError(
        'GRANT_LIMIT_REACHED',
        'too many wallets have rights of their own in this namespace',
      )
    }
  }

  /** Parses a grantee: one wallet, all wallets, one end user, all users of a login provider, or visitors. */
  #granteeOf(text: string): string {
    if (text === EVERY_WALLET || text === VISITOR) return text
    if (!text.includes(':')) return parseWallet(text).address
    if (this.#components.endUsers.knows(text)) return text
    const message = `there is no login provider ${JSON.stringify(text.split(':', 1)[0])} in the settings of this node`
    throw new DebrosError('GRANT_INVALID', message)
  }

  providers(options: CallOptions = {}): readonly ProviderSummary[] {
    this.#components.identity.requireAdmin(namespaceOf(options), options)
    return this.#components.endUsers.summaries(namespaceOf(options))
  }

  async grants(options: CallOptions = {}): Promise<ReadonlyMap<string, readonly Right[]>> {
    const namespace = namespaceOf(options)
    const { identity } = this.#components
    return await identity.readAsAdmin(namespace, options, async () => {
      await this.#catchUp(withDeadline(options))
      return identity.grantsOf(namespace)
    })
  }
}

/** The same options, with a timeout that counts down, so that all steps of a call share it. */
function withDeadline<Options extends CallOptions>(options: Options): Options {
  const left = countdown(limitsOf(options))
  return {
    ...options,
    get timeoutMs() {
      return left().timeoutMs
    },
  }
}

function within<T>(options: CallOptions, work: Promise<T>): Promise<T> {
  return waitWithin(limitsOf(options), work)
}

function namespaceOf({ namespace = DEFAULT_NAMESPACE }: CallOptions): string {
  return checkNamespace(namespace)
}

/** Returns the wallet's public key if it has signed the nonce, the challenge message, or a login message of its own. */
async function verifySignature(
  { nonce, message, signature, site }: WalletProof,
  wallet: Wallet,
  { site: asked, ...times }: ReadNonce,
): Promise<string> {
  // Imported here, because their libraries would delay the start of every node by a tenth of a second or more.
  const { checkLoginMessage } = await import('../wallets/wallet-message.ts')
  const { verifyWalletSignature } = await import('../wallets/wallet-signature.ts')
  if (message !== undefined && message !== nonce) {
    if (message.length > MESSAGE_LENGTH_MAX) {
      throw new DebrosError('LOGIN_MESSAGE_INVALID', 'the signed message is too long')
    }
    checkLoginMessage(message, wallet, { nonce, nowMs: Date.now(), site: site ?? asked })
    return verifyWalletSignature(wallet, signature, [message])
  }
  const ready = await messageFor(wallet, asked ?? site, nonce, times)
  const publicKey = verifyWalletSignature(wallet, signature, ready === undefined ? [nonce] : [nonce, ready])
  const isElsewhere = asked !== undefined && site !== undefined && asked.domain !== site.domain
  if (!isElsewhere) return publicKey
  // The challenge was issued for another site. That site could be replaying the login message that the wallet signed
  // for it. So reject a signature of that message, and accept only one of the bare nonce, which names no site.
  try {
    return verifyWalletSignature(wallet, signature, [nonce])
  } catch {
    const why = `the wallet has signed a login at ${asked.domain}, not at ${site.domain}`
    throw new DebrosError('SIGNATURE_MISMATCH', why)
  }
}

async function messageFor(
  wallet: Wallet | undefined,
  site: LoginSite | undefined,
  nonce: string,
  times: NonceTimes,
): Promise<string | undefined> {
  if (wallet === undefined || site === undefined) return undefined
  const { writeLoginMessage } = await import('../wallets/wallet-message.ts')
  return writeLoginMessage(wallet, { site, nonce, ...times })
}

/**
 * Whether the value occurs anywhere in the result. A match in the wrong column is not a concern: either the value is
 * random, or the result has only one column.
 */
function hasValue(result: SqlResult, value: string): boolean {
  return result.kind === 'rows' && result.values.some((row) => row.includes(value))
}

function hashOf(token: string): Uint8Array {
  return hash('sha256', token, 'buffer')
}

/** Only an API key buys a token. A token that bought its successor would never expire, nor end with a logout. */
function subjectOf(principal: Principal): TokenSubject {
  if (principal.kind === 'key' && principal.generation === undefined)
    return { subject: principal.id, namespace: principal.namespace }
  if (principal.kind === 'wallet' && principal.expiresMs === undefined) {
    const { wallet: subject, namespace, generation, keyNumber } = principal
    return { subject, namespace, generation, keyNumber }
  }
  throw new DebrosError('AUTH_REQUIRED', 'this needs an API key')
}

function notGranted(wallet: string, namespace: string): DebrosError {
  const grant = (rights: string): string => `"debros grant ${wallet} ${rights} --namespace ${namespace}"`
  const message =
    `this wallet has no rights in the namespace "${namespace}"; an administrator can run ${grant('rows')} for an app's end user, ` +
    `or ${grant(USUAL_RIGHTS.join(' '))} for full access, which bypasses row-level security`
  return new DebrosError('NOT_AUTHORIZED', message)
}

function nonceInvalid(): DebrosError {
  return new DebrosError('NONCE_INVALID', 'invalid or expired nonce')
}

/**
 * Limits how often wallets log in from one address. Anybody can create any number of wallets, and each login is stored
 * for a month. This machine is exempt, because programs on it could write anything anyway.
 */
export class LoginQuota {
  readonly #logins: Allowance

  constructor(nowMs?: () => number) {
    const limits = { max: LOGINS_AT_ONCE, perSecond: 1_000 / LOGINS_REGAINED_MS, callersMax: LOGIN_ADDRESSES }
    this.#logins = new Allowance(limits, nowMs)
  }

  /** Counts a login from this address. Throws `AUTH_THROTTLED` if the address is over its rate limit. */
  take(address: string): void {
    if (isLoopback(address)) return
    const network = networkOf(address)
    if (this.#logins.left(network) < 1)
      throw new DebrosError('AUTH_THROTTLED', 'too many logins from this address', { retryable: true })
    this.#logins.use(network)
  }
}
