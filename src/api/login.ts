/** Logins with a wallet, and the tokens that they return. */
import type { Right } from './access/index.ts'
import type { CallOptions } from './options.ts'

export type WalletChain = 'ethereum' | 'solana'

/**
 * The site that a login is for: the web app that asks for the signature or, outside a browser, the server that the
 * client connects to.
 */
export interface LoginSite {
  /** Host and port, as in the page's address. */
  readonly domain: string
  readonly uri: string
}

/** The text for a wallet to sign. */
export interface Challenge {
  readonly namespace: string
  /**
   * A single-use alphanumeric string, to be signed unchanged. It encodes the site, so that any node can check the
   * login.
   */
  readonly nonce: string
  readonly issuedMs: number
  readonly expiresMs: number
  /**
   * The challenge in a form that wallets display well (EIP-4361, or "Sign in with Solana"), which can be signed instead
   * of the nonce. Undefined unless both wallet and site are known.
   */
  readonly message?: string
}

export interface ChallengeInit {
  /** The wallet's address. May be omitted if the wallet connects and signs in one step. */
  readonly wallet?: string
  /** @default determined by the form of the address */
  readonly chain?: WalletChain
  readonly site?: LoginSite
}

export interface WalletProof {
  readonly wallet: string
  readonly chain?: WalletChain
  readonly nonce: string
  /** The wallet's signature: 65 bytes in hex for Ethereum, or 64 bytes in base64 or base58 for Solana. */
  readonly signature: string
  /** The text that the wallet signed. Needed only if it is neither the nonce nor the challenge's `message`. */
  readonly message?: string
  /** A signed message must be for this site. @default the site of the challenge */
  readonly site?: LoginSite
}

export interface AccessToken {
  /** The token, a JWT (RS256). */
  readonly text: string
  readonly expiresMs: number
  readonly lifetimeMs: number
  readonly namespace: string
  /** The token's subject: a wallet address, spelled as the caller gave it, or an API key's id. */
  readonly subject: string
}

export interface Login {
  /** The stored form of the address: `0x` and lower case, or base58. */
  readonly wallet: string
  /** The wallet's public key in hex, prefixed with `0x`. */
  readonly publicKey: string
  readonly accessToken: AccessToken
  readonly refreshToken: string
  /** The wallet's API key, the same at every login until revoked. Undefined if it has no rights in the namespace. */
  readonly apiKey?: string
}

export interface LoginOptions extends CallOptions {
  /**
   * Open the namespace to every wallet that logs in, with the rights to read, write, publish and subscribe. Applies
   * only if the namespace has no owner, grants, row-level security rules or login provider. A node without
   * `openToWallets` rejects such a login instead. @default false
   */
  readonly shared?: boolean
  /** Whether the wallet may become the owner of an unused namespace, if it needs no grant. @default true */
  readonly mayClaim?: boolean
  /** Whether the caller is on this machine, and so needs no grant under `requireWalletGrant: 'local'`. @default false */
  readonly isLocal?: boolean
  /** The caller's IP address, used to rate-limit logins. @default no limit */
  readonly address?: string
}

/** Public keys that verify access tokens, as in RFC 7517. */
export interface TokenKey {
  readonly kty: 'RSA'
  readonly use: 'sig'
  readonly alg: 'RS256'
  readonly kid: string
  readonly n: string
  readonly e: string
}

/**
 * Wallet logins for the call's namespace. Nodes and gateways use this service on behalf of their callers. A login gives
 * no rights by itself (see `grant`).
 */
export interface LoginService {
  /**
   * Creates a challenge for a wallet to sign. It stores nothing, so calls are not rate-limited. Rejects with
   * `WALLET_INVALID`.
   */
  challenge(init?: ChallengeInit, options?: CallOptions): Promise<Challenge>
  /**
   * Logs the wallet in. The nonce is used up only if the signature is valid. Rejects with `NONCE_INVALID`,
   * `SIGNATURE_MALFORMED`, `SIGNATURE_UNRECOVERABLE`, `SIGNATURE_MISMATCH`, `LOGIN_MESSAGE_INVALID`, `WALLET_…`, or
   * `AUTH_THROTTLED` (retryable).
   */
  verify(proof: WalletProof, options?: LoginOptions): Promise<Login>
  /**
   * Returns a new access token. Rejects with `REFRESH_TOKEN_INVALID`, including when the token is for another
   * namespace.
   */
  refresh(refreshToken: string, options?: CallOptions): Promise<AccessToken>
  /** Revokes a refresh token. Access tokens stay valid until they expire. */
  logout(refreshToken: string, options?: CallOptions): Promise<void>
  /** Revokes the API key and all refresh tokens of the calling wallet in the namespace. */
  logoutAll(options?: CallOptions): Promise<void>
  /** Returns an access token for a caller that presented an API key. */
  issueToken(options?: CallOptions): Promise<AccessToken>
  /** Revokes the API key of the calling wallet in the namespace. The next login returns a new one. */
  revokeWalletKey(options?: CallOptions): Promise<void>
  /**
   * Keeps wallets from claiming the namespace. Returns false if the caller is not the operator or one of its API keys.
   * Rejects with `NAMESPACE_CLAIMED` if an unconfirmed wallet owns it already.
   */
  reserve(options?: CallOptions): Promise<boolean>
  /**
   * Replaces the token signing keys and the wallets' root secret. In all namespaces, this ends the cluster's access
   * tokens, refresh tokens, nonces and wallets' API keys. Needs an operator with the permission `all`.
   */
  rotateSigningKeys(options?: CallOptions): Promise<void>
  /** The public keys that verify access tokens, newest last. Empty before the first login. */
  tokenKeys(): Promise<readonly TokenKey[]>
  /**
   * Sets a grantee's rights. An empty list revokes them all. The grantee is one of:
   * - a wallet, or `*` for all wallets (granting `rows` to `*` also grants it to end users);
   * - an end user, prefixed with the login provider's name (`acme:f3a0`), or all of a provider's users (`acme:*`);
   * - `anonymous`, to grant `rows` to visitors, who present the public API key `anonymous:NAMESPACE`.
   *
   * Needs `admin`. Takes effect within a second, even on open connections.
   */
  grant(wallet: string, rights: readonly Right[], options?: CallOptions): Promise<void>
  /** The rights set by `grant`, by wallet or end user. Needs `admin`. */
  grants(options?: CallOptions): Promise<ReadonlyMap<string, readonly Right[]>>
}

/** A login provider, without the settings that may contain secrets: `jwks_uri` and `require`. */
export interface ProviderSummary {
  readonly name: string
  readonly issuer: string
  /** The accepted values of `audience` and `azp`. */
  readonly apps: readonly string[]
  readonly rights: readonly Right[]
  /** The names of the claims that SQL can read. */
  readonly claims?: readonly string[] | undefined
  /** Whether the last fetch of the provider's signing keys failed. */
  readonly isUnreachable: boolean
}

export interface NodeLogin extends LoginService {
  /** The namespace's login providers, as configured on this node. Needs `admin`. */
  providers(options?: CallOptions): readonly ProviderSummary[]
}
