/** The methods about identity: logins, grants, apps and API keys. */

import { isLoopback, type Principal, RIGHTS, type WalletPrincipal } from '../../api/access/index.ts'
import {
  keyToWire,
  type NodeServices,
  patternsFromWire,
  patternsToWire,
  rightsFromWire,
  type WalletChain,
} from '../../api/index.ts'
import { siteInNonce } from '../../auth/index.ts'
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
  decodeFrame,
} from '../../wire/index.ts'
import { type ClientCall, type ClientMethods, NO_RESULT, optionsOf } from './client-call.ts'

/**
 * The principal of a client that has connected only to log in. Its empty address matches no wallet, so it has no
 * rights.
 */
export const LOGGING_IN: WalletPrincipal = Object.freeze({
  kind: 'wallet',
  wallet: '',
  namespace: '',
  keyNumber: undefined,
  expiresMs: undefined,
})

/** Methods open to clients without a credential, because the request itself proves their identity. */
export const LOGIN_METHODS: ClientMethods = {
  'login/challenge': async ({ services }, bytes, call) => {
    const wire = decodeFrame('challenge', () => ClientChallengeRequest.decode(bytes))
    return ClientChallenge.encode(await services.login.challenge(withChain(wire), limitsOf(call)))
  },
  'login/verify': async ({ services, host: address, gatewayNamespace }, bytes, call) => {
    const wire = decodeFrame('signature', () => ClientWalletProof.decode(bytes))
    const isViaGateway = gatewayNamespace !== undefined
    // If the client is tunneled through a gateway, reject logins that name a website: only the gateway knows which
    // sites are allowed, so this node cannot check. The client library's `logIn` is unaffected, since it signs only the
    // nonce.
    if (isViaGateway && (wire.message ?? wire.site ?? siteInNonce(wire.nonce)) !== undefined)
      throw new DebrosError('LOGIN_MESSAGE_INVALID', 'send a login that names a site to /v1/auth/verify')
    const { namespace } = call
    const shared = wire.shared && call.may('admin', { kind: 'namespace', namespace })
    if (wire.shared && !shared && !isOpen(services, namespace)) throw notAdmitted(namespace)
    const mayClaim = namespace !== gatewayNamespace
    const isLocal = isLoopback(address) && (wire.isLocal ?? wire.site === undefined)
    // Exempt an authorized gateway from per-address limits, because many wallets log in from its one address.
    const options = { ...limitsOf(call), shared, mayClaim, isLocal, ...(!shared && { address }) }
    return ClientLogin.encode(await services.login.verify(withChain(wire), options))
  },
  'login/refresh': async ({ services }, bytes, { signal, timeoutMs }) => {
    const { text, namespace } = decodeFrame('refresh token', () => ClientRefreshToken.decode(bytes))
    return ClientAccessToken.encode(await services.login.refresh(text, { signal, timeoutMs, namespace }))
  },
  'login/logout': async ({ services }, bytes, call) => {
    const { text } = decodeFrame('refresh token', () => ClientRefreshToken.decode(bytes))
    await services.login.logout(text, limitsOf(call))
    return NO_RESULT
  },
  'login/token-keys': async ({ services }) =>
    ClientTokenKeys.encode({ keys: await services.login.tokenKeys() }),
}

/** Wallet methods that require a credential. The services check the caller's rights. */
export const WALLET_METHODS: ClientMethods = {
  'login/logout-all': async ({ services }, _bytes, call) => {
    await services.login.logoutAll(optionsOf(call))
    return NO_RESULT
  },
  'login/token': async ({ services }, _bytes, call) =>
    ClientAccessToken.encode(await services.login.issueToken(optionsOf(call))),
  'login/revoke-key': async ({ services }, _bytes, call) => {
    await services.login.revokeWalletKey(optionsOf(call))
    return NO_RESULT
  },
  'login/reserve': async ({ services }, _bytes, call) =>
    Uint8Array.of((await services.login.reserve(optionsOf(call))) ? 1 : 0),
  'login/rotate-signing-keys': async ({ services: { login } }, _bytes, call) => {
    await login.rotateSigningKeys(optionsOf(call))
    return NO_RESULT
  },
  'grants/set': async ({ services }, bytes, call) => {
    const { wallet, rights } = decodeFrame('rights', () => ClientGrant.decode(bytes))
    await services.login.grant(wallet, rightsFromWire(rights), optionsOf(call))
    return NO_RESULT
  },
  'grants/list': async ({ services }, _bytes, call) => {
    const grants = await services.login.grants(optionsOf(call))
    return ClientGrants.encode({ grants: [...grants].map(([wallet, rights]) => ({ wallet, rights })) })
  },
  'apps/list': async ({ services }, _bytes, call) =>
    ClientApps.encode({ apps: await services.apps.list(optionsOf(call)) }),
  'apps/get': async ({ services }, bytes, call) => {
    const { id } = appRequest(bytes)
    const app = await services.apps.get(id, optionsOf(call))
    return ClientApps.encode({ apps: app === undefined ? [] : [app] })
  },
  'apps/create': async ({ services }, bytes, call) => {
    const app = await services.apps.create(appRequest(bytes), optionsOf(call))
    return ClientApps.encode({ apps: [app] })
  },
  'apps/update': async ({ services }, bytes, call) => {
    const { id, ...init } = appRequest(bytes)
    return found(await services.apps.update(id, init, optionsOf(call)))
  },
  'apps/remove': async ({ services }, bytes, call) =>
    found(await services.apps.remove(appRequest(bytes).id, optionsOf(call))),
}

/** Casts `chain` without validation, because the service validates it. */
function withChain<Wire extends { readonly chain?: string }>(wire: Wire): Wire & { chain?: WalletChain } {
  return wire as Wire & { chain?: WalletChain }
}

function appRequest(bytes: Uint8Array): ClientAppRequest {
  return decodeFrame('app', () => ClientAppRequest.decode(bytes))
}

/** Encodes the response that says whether the app existed. */
function found(isFound: boolean): Uint8Array {
  return Uint8Array.of(isFound ? 1 : 0)
}

/**
 * Returns the call's options, omitting the connection's principal. A gateway logs in many wallets over one connection,
 * so each wallet is identified by its signature instead.
 */
function limitsOf({ namespace, signal, timeoutMs }: ClientCall) {
  return { namespace, signal, timeoutMs }
}

/** Whether wallets that do not own the namespace have any rights there. */
function isOpen({ identity }: NodeServices, namespace: string): boolean {
  const anyWallet = { ...LOGGING_IN, namespace }
  return RIGHTS.some((right) => identity.decide(anyWallet, right, { kind: 'namespace', namespace }).allowed)
}

function notAdmitted(namespace: string): DebrosError {
  return new DebrosError(
    'GATEWAY_NOT_ADMITTED',
    `this gateway may not log wallets in to the namespace "${namespace}": give it an API key with the right "admin" there, or admit every wallet with: debros grant '*' RIGHTS --namespace ${namespace}`,
  )
}

/** API keys, and the client's own identity. The identity service checks the caller's rights. */
export const KEY_METHODS: ClientMethods = {
  'keys/register': async ({ services }, bytes, call) => {
    const wire = decodeFrame('API key', () => ClientKeyRegistration.decode(bytes))
    const { id, hash, name, rights, patterns, lifetimeMs } = wire
    const init = {
      name,
      ...(rights.length > 0 && { rights: rightsFromWire(rights) }),
      ...(patterns !== undefined && { patterns: patternsFromWire(patterns) }),
      ...(lifetimeMs !== undefined && { lifetimeMs }),
    }
    return ClientKey.encode(keyToWire(await services.identity.register({ id, hash }, init, optionsOf(call))))
  },
  'keys/replace': async ({ services }, bytes, call) => {
    const wire = decodeFrame('API key', () => ClientKeyReplacement.decode(bytes))
    const { oldId, id, hash, overlapMs } = wire
    const options = { ...optionsOf(call), ...(overlapMs !== undefined && { overlapMs }) }
    return ClientKey.encode(keyToWire(await services.identity.replace(oldId, { id, hash }, options)))
  },
  'keys/revoke': async ({ services }, bytes, call) => {
    const { id } = decodeFrame('id of an API key', () => ClientKeyRevocation.decode(bytes))
    return ClientKey.encode(keyToWire(await services.identity.revoke(id, optionsOf(call))))
  },
  'keys/list': async ({ services }, _bytes, call) => {
    const keys = await services.identity.list(optionsOf(call))
    return ClientKeys.encode({ keys: keys.map(keyToWire) })
  },
  'namespace/claim': async ({ services }, _bytes, call) =>
    ClientOwner.encode({ owner: await services.identity.claim(optionsOf(call)) }),
  whoami: async (_components, _bytes, call) => ClientIdentity.encode(identityOf(call)),
}

function identityOf(call: ClientCall): ClientIdentity {
  const { principal, namespace } = call
  if (principal.kind === 'key') {
    const { patterns, expiresMs, isConfigured } = principal
    return {
      kind: 'key',
      name: principal.id,
      credentialNamespace: principal.namespace,
      rights: namespace === principal.namespace ? [...principal.rights] : [],
      ...(patterns !== undefined && { patterns: patternsToWire(patterns) }),
      ...(expiresMs !== undefined && { expiresMs }),
      ...(isConfigured && { isConfigured }),
    }
  }
  const rights = RIGHTS.filter((right) => call.may(right, { kind: 'namespace', namespace }))
  const login = principal.kind === 'wallet' || principal.kind === 'person' ? principal : undefined
  return {
    kind: principal.kind,
    name: nameOf(principal),
    rights,
    ...(login && { credentialNamespace: login.namespace }),
    ...(login?.expiresMs !== undefined && { expiresMs: login.expiresMs }),
  }
}

function nameOf(principal: Principal): string {
  if (principal.kind === 'wallet') return principal.wallet
  if (principal.kind === 'person') return principal.name
  return principal.kind === 'user' ? principal.username : ''
}
