/**
 * End users who sign in with OpenID Connect. Their tokens are verified with the provider's published keys. A token only
 * selects among the configured providers: it cannot make this node contact any other host.
 */
import type { JWTPayload } from 'jose'
import type { Claims, PersonPrincipal, Right } from '../../api/access/index.ts'
import type { ProviderSummary } from '../../api/index.ts'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { authInvalid } from '../errors.ts'
import { TOKEN_SKEW_MS } from '../limits.ts'
import { type ResolvedProvider, TENANT, TENANT_ID } from './login-provider.ts'
import { ProviderKeys, type ProviderKeysComponents } from './provider-keys.ts'

/** Asymmetric algorithms only. With a shared secret, anyone who verifies tokens could also forge them. */
const ALGORITHMS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
]
/**
 * Matches the media types of ID tokens and access tokens. Case is ignored and `application/` is optional, as in RFC
 * 7515, section 4.1.9.
 */
const LOGIN_TYPE = /^(?:application\/)?(?:at\+)?jwt$/i
/**
 * Claims that may state a token's type. Some providers, such as Keycloak, put `JWT` in the header of every token, so
 * only these claims distinguish the types.
 */
const KIND_CLAIMS = ['typ', 'type', 'token_use', 'token_type', 'tokenType', 'tokenName']
const OTHER_KIND = /^(?:refresh|offline|logout)(?:[_-]?token)?$/i
/** The maximum token length. It leaves room for the 100 KB of custom claims that Auth0 allows. */
const TOKEN_LENGTH_MAX = 160 * 1024
/** Google's tokens may omit the scheme from the issuer. */
const GOOGLE = 'https://accounts.google.com'
/** Claims that OpenID Connect defines as booleans, but that some providers send as strings. */
const BOOLEANS = ['email_verified', 'phone_number_verified']
/** The maximum length of the `sub` claim, per OpenID Connect Core 1.0, section 2. */
const SUBJECT_LENGTH_MAX = 255
/** The size limit for an end user's claims, which are copied into every log entry that the user causes. */
const CLAIMS_LENGTH_MAX = 2_048

interface Provider extends ResolvedProvider {
  readonly keys: ProviderKeys
  readonly isDeployed?: boolean
}

export class EndUsers {
  readonly #components: ProviderKeysComponents
  #providers: readonly Provider[]

  constructor(components: ProviderKeysComponents, providers: readonly ResolvedProvider[]) {
    this.#components = components
    this.#providers = providers.map((provider) => ({
      ...provider,
      keys: new ProviderKeys(components, provider),
    }))
  }

  start(): void {
    for (const { keys } of this.#providers) keys.start()
  }

  stop(): void {
    for (const { keys } of this.#providers) keys.stop()
  }

  /**
   * Whether a deployment may use this provider name. The name must be unused, or belong to the same namespace's
   * deployed provider.
   */
  mayDeploy({ name, namespace }: ResolvedProvider): boolean {
    return this.#providers.every(
      (one) => one.name !== name || (one.isDeployed && one.namespace === namespace),
    )
  }

  /** Replaces the provider that came with the namespace's deployment. */
  deploy(namespace: string, provider: ResolvedProvider | undefined, fetch = this.#components.fetch): void {
    const old = this.#providers.find((one) => one.isDeployed && one.namespace === namespace)
    old?.keys.stop()
    this.#providers = this.#providers.filter((one) => one !== old)
    if (provider === undefined) return
    const keys = new ProviderKeys({ ...this.#components, fetch }, provider)
    this.#providers = [...this.#providers, { ...provider, keys, isDeployed: true }]
    keys.start()
  }

  /** The names of the providers whose last key fetch failed. */
  get unreachable(): readonly string[] {
    return this.#providers.filter(({ keys }) => keys.problem !== undefined).map(({ name }) => name)
  }

  summaries(namespace: string): readonly ProviderSummary[] {
    const own = this.#providers.filter((provider) => provider.namespace === namespace)
    return own.map(({ name, issuer, audience = [], azp = [], rights, claims, keys }) => {
      return {
        name,
        issuer,
        apps: [...audience, ...azp],
        rights,
        claims,
        isUnreachable: keys.problem !== undefined,
      }
    })
  }

  /** Whether a provider is set up for this namespace. */
  serves(namespace: string): boolean {
    return this.#providers.some((provider) => provider.namespace === namespace)
  }

  /** The default rights of an end user without a grant. */
  rightsOf(name: string): readonly Right[] {
    return this.#providerOf(name)?.rights ?? []
  }

  /** Whether the name is `provider:subject` or `provider:*` for a configured provider. */
  knows(name: string): boolean {
    return this.#providerOf(name) !== undefined && !name.endsWith(':')
  }

  #providerOf(name: string): Provider | undefined {
    return this.#providers.find((provider) => name.startsWith(`${provider.name}:`))
  }

  /** The namespace that an unverified token is meant for: its provider's, or the one that it names. */
  async claimedNamespace(token: string): Promise<string | undefined> {
    if (token.length > TOKEN_LENGTH_MAX) return undefined
    const { decodeJwt } = await import('jose')
    let claimed: JWTPayload
    try {
      claimed = decodeJwt(token)
    } catch {
      return undefined
    }
    const issued = this.#providers.filter((one) => isFrom(claimed, one))
    const apps = issued.filter((one) => isFor(claimed, one))
    const { namespace } = apps.find((one) => hasTenant(one, claimed.tid)) ?? apps[0] ?? issued[0] ?? claimed
    return typeof namespace === 'string' ? namespace : undefined
  }

  /**
   * The end user who presents this token. Undefined if no provider has issued it. Rejects with `AUTH_INVALID` or
   * `LOGIN_PROVIDER_UNREACHABLE`.
   */
  async identify(token: string, nowMs: number): Promise<PersonPrincipal | undefined> {
    if (this.#providers.length === 0) return undefined
    if (token.length > TOKEN_LENGTH_MAX)
      throw authInvalid(`the token has more than ${TOKEN_LENGTH_MAX} characters`)
    const { decodeJwt, decodeProtectedHeader, errors, jwtVerify } = await import('jose')
    let claimed: JWTPayload
    let type: unknown
    try {
      claimed = decodeJwt(token)
      type = decodeProtectedHeader(token).typ ?? 'JWT'
    } catch {
      return undefined
    }
    const issued = this.#providers.filter((one) => isFrom(claimed, one))
    if (issued.length === 0) return undefined
    const apps = issued.filter((one) => isFor(claimed, one))
    if (apps.length === 0)
      throw authInvalid('the token is for another app of the login provider: check "audience" and "azp"')
    const tenant = typeof claimed.tid === 'string' ? claimed.tid : ''
    const provider = apps.find((one) => hasTenant(one, tenant))
    if (provider === undefined)
      throw authInvalid(`the tenant ${tenant} is not among the "tenants" of this app`)
    const other = otherPurposeIn(type, claimed)
    if (other !== undefined) throw authInvalid(`this is no ID token or access token, as its "${other}" says`)
    try {
      const { payload, protectedHeader } = await jwtVerify(token, provider.keys.find, {
        algorithms: ALGORITHMS,
        requiredClaims: ['sub', 'exp'],
        currentDate: new Date(nowMs),
        clockTolerance: TOKEN_SKEW_MS / 1_000,
      })
      if (provider.tenants !== undefined && !provider.keys.isForTenant(protectedHeader.kid, tenant))
        throw authInvalid('the token is signed with the key of another tenant')
      return endUserIn(payload, provider)
    } catch (error) {
      if (error instanceof errors.JWTExpired) throw authInvalid('the access token has expired')
      if (error instanceof errors.JWKSNoMatchingKey)
        throw authInvalid(
          `the token is signed with a key that the login provider "${provider.name}" does not publish`,
        )
      // Not every failure is a JOSEError: a short or malformed key causes other errors.
      throw error instanceof DebrosError
        ? error
        : authInvalid(`the token is not valid: ${errorMessage(error)}`)
    }
  }
}

/**
 * Detects a token that was issued for a purpose other than login. Returns the name of the field that shows this, or
 * undefined for a login token.
 */
function otherPurposeIn(type: unknown, claims: JWTPayload): string | undefined {
  if (typeof type !== 'string' || !LOGIN_TYPE.test(type)) return 'typ'
  // Detect security event tokens (RFC 8417), such as logout tokens, by their `events` claim: they need not have a
  // distinct `typ`.
  const { events } = claims
  if (typeof events === 'object' && events !== null && !Array.isArray(events)) return 'events'
  return KIND_CLAIMS.find((name) => typeof claims[name] === 'string' && OTHER_KIND.test(claims[name]))
}

function isFrom({ iss, tid }: JWTPayload, { issuer, tenants }: ResolvedProvider): boolean {
  if (tenants === undefined) return iss === issuer || (issuer === GOOGLE && iss === new URL(GOOGLE).host)
  return typeof tid === 'string' && TENANT_ID.test(tid) && iss === issuer.replace(TENANT, tid)
}

function hasTenant({ tenants = 'any' }: ResolvedProvider, tenant: unknown): boolean {
  return tenants === 'any' || tenants.some((one) => one === tenant)
}

/** Whether the token's audience and authorized party match this app's settings. */
function isFor(payload: JWTPayload, { audience, azp: parties }: ResolvedProvider): boolean {
  // Cognito's access tokens name the app in `client_id`, whereas its ID tokens use `aud`.
  const named = [payload.aud ?? (payload.token_use === 'access' ? payload.client_id : [])].flat()
  const azp = payload.azp ?? payload.client_id ?? payload.appid
  return (
    (audience === undefined || named.some((one) => typeof one === 'string' && audience.includes(one))) &&
    (parties === undefined || (typeof azp === 'string' && parties.includes(azp)))
  )
}

function endUserIn(payload: JWTPayload, provider: ResolvedProvider): PersonPrincipal {
  const { sub, exp = 0 } = payload
  if (typeof sub !== 'string' || sub === '' || sub.length > SUBJECT_LENGTH_MAX)
    throw authInvalid(
      `the token has no subject: "sub" must be a string of 1 to ${SUBJECT_LENGTH_MAX} characters`,
    )
  for (const [name, wanted] of Object.entries(provider.require)) {
    const value =
      provider.allow_unverified || !isUnverified(payload, name) ? claimAt(payload, name) : undefined
    if (![value].flat().includes(normalized(name, wanted)))
      throw authInvalid(`this app needs a login with ${name}: ${JSON.stringify(wanted)}`)
  }
  const trusted = provider.claims.filter((name) => provider.allow_unverified || !isUnverified(payload, name))
  const found = trusted.map((name) => [name, claimAt(payload, name)] as const)
  const claims: Claims = Object.fromEntries(
    found.flatMap(([name, value]) => (value === undefined || value === null ? [] : [[name, plain(value)]])),
  )
  if (JSON.stringify(claims).length > CLAIMS_LENGTH_MAX) {
    throw authInvalid(
      `the claims ${provider.claims.join(', ')} have more than ${CLAIMS_LENGTH_MAX} characters`,
    )
  }
  return {
    kind: 'person',
    // Include the tenant id for a multi-tenant provider, because subjects are unique only within a tenant.
    name: `${provider.name}:${provider.tenants === undefined ? '' : `${payload.tid}:`}${sub}`,
    namespace: provider.namespace,
    claims,
    // `exp` may be fractional (RFC 7519) and arbitrarily large.
    expiresMs: Math.min(Math.floor(exp * 1_000) + TOKEN_SKEW_MS, Number.MAX_SAFE_INTEGER),
  }
}

/**
 * Whether the token itself says that a claim is only the user's word, as `email_verified` does for `email`, or Better
 * Auth's `emailVerified`. Many providers issue only verified addresses, and say nothing.
 */
function isUnverified(payload: JWTPayload, name: string): boolean {
  return [`${name}_verified`, `${name}Verified`].some(
    (flag) => !['true', '1'].includes(String(claimAt(payload, flag) ?? true)),
  )
}

/** Looks up a claim by name or dotted path. Names such as URLs can contain dots, so the longest existing name wins. */
function claimAt(from: unknown, name: string): unknown {
  if (typeof from !== 'object' || from === null) return undefined
  for (let end = name.length; end > 0; end = name.lastIndexOf('.', end - 1)) {
    const key = name.slice(0, end)
    const value = Object.hasOwn(from, key) ? (from as Readonly<Record<string, unknown>>)[key] : undefined
    const found = end === name.length ? normalized(key, value) : claimAt(value, name.slice(end + 1))
    if (found !== undefined && found !== null) return found
  }
  return undefined
}

function normalized(name: string, value: unknown): unknown {
  return BOOLEANS.includes(name) && (value === 'true' || value === 'false') ? value === 'true' : value
}

function plain(value: unknown): string | number | boolean {
  const isPlain = typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
  return isPlain ? value : JSON.stringify(value)
}
