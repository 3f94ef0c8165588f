/** API keys, logins of wallets, grants and apps, over the client protocol. */

import type { Patterns, Right } from '../../api/access/index.ts'
import {
  type AccessToken,
  type ApiKey,
  type App,
  type AppInit,
  type AppService,
  type Challenge,
  type ChallengeInit,
  type IdentityService,
  type IssuedKey,
  type KeyHash,
  type KeyInit,
  keyFromWire,
  type Login,
  type LoginOptions,
  type LoginService,
  makeApiKey,
  patternsFromWire,
  patternsToWire,
  type RotateOptions,
  rightsFromWire,
  type TokenKey,
  type WalletProof,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import {
  ClientAccessToken,
  ClientAppRequest,
  ClientApps,
  ClientChallenge,
  ClientChallengeRequest,
  ClientGrant,
  ClientGrants,
  ClientIdentity,
  ClientKey,
  ClientKeyRegistration,
  ClientKeyReplacement,
  ClientKeyRevocation,
  ClientKeys,
  ClientLogin,
  ClientOwner,
  ClientRefreshToken,
  ClientTokenKeys,
  ClientWalletProof,
} from '../../wire/index.ts'
import { type NetworkCallOptions, RemoteService } from './service-call.ts'

/** A wallet for the client to use. */
export interface ClientWallet {
  /** `0x…` for Ethereum, base58 for Solana. */
  readonly address: string
  /**
   * Signs the text. Ethereum: `personal_sign`, 65 bytes in hex. Solana: `signMessage`, 64 bytes in base64 or base58.
   */
  readonly sign: (text: string) => string | Promise<string>
}

export class RemoteLogin extends RemoteService implements LoginService {
  async challenge(init: ChallengeInit = {}, options?: NetworkCallOptions): Promise<Challenge> {
    const request = ClientChallengeRequest.encode(init)
    return ClientChallenge.decode(await this.ask('login/challenge', request, options))
  }

  async verify(
    proof: WalletProof,
    options: NetworkCallOptions & Pick<LoginOptions, 'shared' | 'isLocal'> = {},
  ): Promise<Login> {
    const request = ClientWalletProof.encode({ ...proof, shared: options.shared, isLocal: options.isLocal })
    const { accessToken, ...login } = ClientLogin.decode(
      await this.changeOnce('login/verify', request, options),
    )
    return { ...login, accessToken: accessToken as AccessToken } // nodes always send one
  }

  async refresh(text: string, options: NetworkCallOptions = {}): Promise<AccessToken> {
    const request = ClientRefreshToken.encode({ text, namespace: options.namespace })
    return ClientAccessToken.decode(await this.ask('login/refresh', request, options))
  }

  async logout(text: string, options?: NetworkCallOptions): Promise<void> {
    await this.changeOnce('login/logout', ClientRefreshToken.encode({ text }), options)
  }

  async logoutAll(options?: NetworkCallOptions): Promise<void> {
    await this.changeOnce('login/logout-all', undefined, options)
  }

  async issueToken(options?: NetworkCallOptions): Promise<AccessToken> {
    return ClientAccessToken.decode(await this.ask('login/token', undefined, options))
  }

  async revokeWalletKey(options?: NetworkCallOptions): Promise<void> {
    await this.changeOnce('login/revoke-key', undefined, options)
  }

  async reserve(options?: NetworkCallOptions): Promise<boolean> {
    return (await this.ask('login/reserve', undefined, options))[0] === 1
  }

  async rotateSigningKeys(options?: NetworkCallOptions): Promise<void> {
    await this.changeOnce('login/rotate-signing-keys', undefined, options)
  }

  async tokenKeys(): Promise<readonly TokenKey[]> {
    const { keys } = ClientTokenKeys.decode(await this.ask('login/token-keys'))
    return keys.map(({ kid, n, e }) => ({ kty: 'RSA', use: 'sig', alg: 'RS256', kid, n, e }))
  }

  async grant(wallet: string, rights: readonly Right[], options?: NetworkCallOptions): Promise<void> {
    await this.changeOnce('grants/set', ClientGrant.encode({ wallet, rights }), options)
  }

  async grants(options?: NetworkCallOptions): Promise<ReadonlyMap<string, readonly Right[]>> {
    const { grants } = ClientGrants.decode(await this.ask('grants/list', undefined, options))
    return new Map(grants.map(({ wallet, rights }) => [wallet, rightsFromWire(rights)]))
  }
}

export class RemoteApps extends RemoteService implements AppService {
  async list(options?: NetworkCallOptions): Promise<readonly App[]> {
    return ClientApps.decode(await this.ask('apps/list', undefined, options)).apps
  }

  async get(id: string, options?: NetworkCallOptions): Promise<App | undefined> {
    const response = await this.ask('apps/get', ClientAppRequest.encode({ id }), options)
    return ClientApps.decode(response).apps[0]
  }

  async create(init: AppInit = {}, options?: NetworkCallOptions): Promise<App> {
    const request = ClientAppRequest.encode({ ...init, id: '' })
    const [app] = ClientApps.decode(await this.changeOnce('apps/create', request, options)).apps
    return app as App // the response contains the new app
  }

  async update(id: string, init: AppInit, options?: NetworkCallOptions): Promise<boolean> {
    const response = await this.changeOnce('apps/update', ClientAppRequest.encode({ ...init, id }), options)
    return response[0] === 1
  }

  async remove(id: string, options?: NetworkCallOptions): Promise<boolean> {
    return (await this.changeOnce('apps/remove', ClientAppRequest.encode({ id }), options))[0] === 1
  }
}

/** The identity of the client, as the cluster sees it. */
export interface NetworkIdentity {
  readonly kind: 'anonymous' | 'user' | 'key' | 'wallet' | 'person'
  /** The user name, API key id, wallet address, or end user's provider and subject; "" for anonymous callers. */
  readonly name: string
  /** The namespace of the call. */
  readonly namespace: string
  /** The only namespace in which the credential is valid. Undefined if it is valid in several. */
  readonly credentialNamespace?: string
  /** The client's rights in this namespace. */
  readonly rights: readonly Right[]
  /** The parts of the namespace to which the API key is limited. Undefined: no limit. */
  readonly patterns?: Patterns
  /** When the key or access token expires, in milliseconds since the epoch. Undefined: never. */
  readonly expiresMs?: number
  /** True for an API key from a gateway's settings, which only gateways that list it may accept. */
  readonly isConfigured?: boolean
}

/** Alias for the options of `rotate`. */
export type KeyRotateOptions = RotateOptions

/**
 * Manages the API keys of the call's namespace. The client generates each key and sends only its hash. All methods
 * except `whoAmI` need the right `admin`, but a key may revoke and rotate itself.
 */
export interface NetworkKeys
  extends Pick<IdentityService, 'issue' | 'register' | 'list' | 'revoke' | 'rotate' | 'replace' | 'claim'> {
  whoAmI(options?: NetworkCallOptions): Promise<NetworkIdentity>
}

/** API key management over the client protocol. All calls are idempotent. */
export class RemoteKeys extends RemoteService implements NetworkKeys {
  async issue(init?: KeyInit, options?: NetworkCallOptions): Promise<IssuedKey> {
    const { text, ...key } = await makeApiKey(this.context.namespace)
    return withText(await this.register(key, init, options), text)
  }

  async register(
    { id, hash }: KeyHash,
    { name = '', rights, patterns, lifetimeMs }: KeyInit = {},
    options?: NetworkCallOptions,
  ): Promise<ApiKey> {
    if (rights?.length === 0) throw new DebrosError('KEY_INVALID', 'an API key needs at least one right')
    const request = ClientKeyRegistration.encode({
      id,
      hash,
      name,
      rights,
      patterns: patterns && patternsToWire(patterns),
      lifetimeMs,
    })
    return keyFromWire(ClientKey.decode(await this.change('keys/register', request, options)))
  }

  async list(options?: NetworkCallOptions): Promise<readonly ApiKey[]> {
    return ClientKeys.decode(await this.ask('keys/list', undefined, options)).keys.map(keyFromWire)
  }

  async revoke(id: string, options?: NetworkCallOptions): Promise<ApiKey> {
    const response = await this.change('keys/revoke', ClientKeyRevocation.encode({ id }), options)
    return keyFromWire(ClientKey.decode(response))
  }

  async rotate(id: string, options?: RotateOptions): Promise<IssuedKey> {
    const { text, ...key } = await makeApiKey(this.context.namespace)
    return withText(await this.replace(id, key, options), text)
  }

  async replace(
    oldId: string,
    { id, hash }: KeyHash,
    { overlapMs, ...options }: RotateOptions = {},
  ): Promise<ApiKey> {
    const request = ClientKeyReplacement.encode({ id, hash, oldId, overlapMs })
    return keyFromWire(ClientKey.decode(await this.change('keys/replace', request, options)))
  }

  async claim(options?: NetworkCallOptions): Promise<string> {
    return ClientOwner.decode(await this.change('namespace/claim', undefined, options)).owner
  }

  async whoAmI(options: NetworkCallOptions = {}): Promise<NetworkIdentity> {
    const response = ClientIdentity.decode(await this.ask('whoami', undefined, options))
    const { kind, rights, patterns } = response
    return {
      ...response,
      kind: kind as NetworkIdentity['kind'], // nodes know no other kinds
      namespace: options.namespace ?? this.context.namespace,
      rights: rightsFromWire(rights),
      patterns: patterns && patternsFromWire(patterns),
    }
  }
}

/**
 * Adds the full text of a newly generated API key to the key's record. The text's namespace suffix is replaced with the
 * namespace that the node reported.
 */
function withText(key: ApiKey, made: string): IssuedKey {
  return { ...key, text: `${made.slice(0, made.indexOf(':'))}:${key.namespace}` }
}
