/** Wallet login: challenge and signature, and the tokens that result. */

import type { IncomingHttpHeaders } from 'node:http'
import { z } from 'zod'
import type { AccessToken, Login, LoginSite, WalletChain, WalletProof } from '../../../api/index.ts'
import { siteInNonce } from '../../../auth/index.ts'
import { DEFAULT_NAMESPACE } from '../../../base/index.ts'
import type { HttpReply } from '../../http/index.ts'
import { GatewayError, invalidRequest } from '../errors.ts'
import type { Origins } from '../origins.ts'
import { get, json, type MainCall, type MainRoute, post } from '../route.ts'

/** The error for JSON that is not an object, or has a field of the wrong type. */
const REFUSAL = 'invalid json body'

const TEXT = z.string().nullish()
/** The name of a blockchain: any key of {@link CHAINS}, matched case-insensitively. */
const CHAIN = z
  .string()
  .meta({ pattern: '^([Ee][Tt][Hh]([Ee][Rr][Ee][Uu][Mm])?|[Ee][Vv][Mm]|[Ss][Oo][Ll]([Aa][Nn][Aa])?)?$' })
  .nullish()

const CHALLENGE = z.object({
  wallet: TEXT.describe('Wallet address; optional if the wallet connects and signs in one step'),
  purpose: TEXT.describe('Returned unchanged'),
  namespace: TEXT,
  chain_type: CHAIN.describe('ETH or SOL; inferred from the address by default'),
})

const PROOF = z.object({
  wallet: TEXT,
  nonce: TEXT,
  signature: TEXT.describe('Ethereum: 65 bytes in hex. Solana: 64 bytes in base64'),
  message: TEXT.describe('The signed text, if it is neither the nonce nor the message of the challenge'),
  namespace: TEXT,
  chain_type: CHAIN,
})

const PROOF_NEEDS = ['wallet', 'nonce', 'signature']

const CHAINS: Readonly<Record<string, WalletChain>> = {
  eth: 'ethereum',
  ethereum: 'ethereum',
  evm: 'ethereum',
  sol: 'solana',
  solana: 'solana',
}

/** Extracts the wallet's signed challenge from the body. Throws a 400 if a required field is missing. */
function proofIn({ gateway, request, body }: MainCall<z.output<typeof PROOF>>): WalletProof {
  const { wallet, nonce, signature, message, chain_type } = body
  if (!wallet || !nonce || !signature) throw invalidRequest('wallet, nonce and signature are required')
  return {
    wallet,
    nonce,
    signature,
    ...chainIn(chain_type),
    site: signedSite(gateway.origins, request.headers, { nonce, message: message ?? '' }),
    ...(message && { message }),
  }
}

function chainIn(type: string | null | undefined): { readonly chain?: WalletChain } {
  if (!type) return {}
  const chain = CHAINS[type.toLowerCase()]
  if (chain === undefined) throw invalidRequest('unsupported chain type')
  return { chain }
}

/** The options for the login service: the requested namespace, and whether it is shared. */
function optionsFor(
  { gateway, options, remoteAddress: address, isLocal }: MainCall,
  wanted: string | null | undefined,
) {
  const namespace = wanted || gateway.namespace
  const shared = namespace === DEFAULT_NAMESPACE || namespace === gateway.namespace
  return { namespace, signal: options.signal, shared, address, isLocal }
}

const AUTHORITY = /^[A-Za-z0-9.-]+(?::\d{1,5})?$|^\[[0-9A-Fa-f:.]+\](?::\d{1,5})?$/

/**
 * The site that the user logs in to: the calling page's origin, or else this gateway's. Wallets check it against the
 * site named in the message to sign.
 */
function siteOf({ origin, host = '' }: IncomingHttpHeaders): LoginSite {
  const [, page] = /^[a-z][a-z0-9+.-]*:\/\/([^/]+)$/.exec(origin ?? '') ?? []
  if (origin !== undefined && page !== undefined && AUTHORITY.test(page)) return { domain: page, uri: origin }
  const domain = AUTHORITY.test(host) ? host : 'localhost'
  return { domain, uri: `http://${domain}` }
}

/**
 * Returns the site against which to verify a login signature. This is normally the site named in the signed message,
 * which need not be this gateway: it may be another gateway, or a web app whose backend relays the login. A browser,
 * however, may only present a signature made for its own origin or for an allowlisted one.
 */
function signedSite(
  origins: Origins,
  headers: IncomingHttpHeaders,
  { nonce, message }: { readonly nonce: string; readonly message: string },
): LoginSite {
  const caller = siteOf(headers)
  const signed = siteInMessage(message) ?? siteInNonce(nonce)
  if (signed === undefined || signed.domain === caller.domain) return signed ?? caller
  if (origins.names(signed)) return signed
  if (headers.origin !== undefined) return caller
  origins.checkSite(signed)
  return signed
}

function siteInMessage(message: string): LoginSite | undefined {
  const [, scheme = 'https', domain] =
    /^(?:([a-z][a-z0-9+.-]*):\/\/)?(\S+) wants you to sign in with your /.exec(message) ?? []
  return domain === undefined ? undefined : { domain, uri: `${scheme}://${domain}` }
}

function notAnOwner(): GatewayError {
  return new GatewayError('NOT_AUTHORIZED', 403, 'forbidden: not an owner of namespace')
}

const TOKEN = {
  access_token: z.string(),
  token_type: z.literal('Bearer'),
  expires_in: z.int().describe('seconds'),
  namespace: z.string(),
}

const REFRESHED = z.object({
  ...TOKEN,
  subject: z.string(),
  refresh_token: z.string(),
  token: z.string(),
})

const CHALLENGED = z.object({
  wallet: z.string(),
  namespace: z.string(),
  nonce: z.string().describe('Alphanumeric string; sign it unchanged'),
  purpose: z.string(),
  expires_at: z.iso.datetime(),
  message: z.string().optional().describe('Can be signed instead of the nonce; more readable in wallets'),
})

const VERIFIED = REFRESHED.omit({ token: true }).extend({
  nonce: z.string(),
  signature_verified: z.literal(true),
  api_key: z.string().optional().describe('Absent if the wallet has no rights in the namespace'),
})

const REGISTERED = z.object({
  client_id: z.string(),
  app: z.object({
    app_id: z.string(),
    name: z.string(),
    public_key: z.string(),
    namespace: z.string(),
    wallet: z.string(),
  }),
  signature_verified: z.literal(true),
})

const KEY = z.object({ api_key: z.string(), namespace: z.string(), plan: z.string(), wallet: z.string() })

export const WALLET_ROUTES: readonly MainRoute[] = [
  post('/v1/auth/challenge', {
    access: 'public',
    summary: 'Get a nonce for a wallet to sign',
    body: { schema: CHALLENGE, refusal: REFUSAL },
    replies: { 200: CHALLENGED },
    handle: challenge,
  }),
  post('/v1/auth/verify', {
    access: 'public',
    summary: 'Log in with a signed nonce',
    body: { schema: PROOF, refusal: REFUSAL, needs: PROOF_NEEDS },
    replies: { 200: VERIFIED },
    handle: verify,
  }),
  post('/v1/auth/register', {
    access: 'public',
    summary: 'Register an app for a wallet, using a signed nonce',
    body: { schema: PROOF.extend({ name: z.string().nullish() }), refusal: REFUSAL, needs: PROOF_NEEDS },
    replies: { 201: REGISTERED },
    handle: register,
  }),
  post('/v1/auth/api-key', {
    access: 'public',
    summary: 'Get the API key of a wallet, using a signed nonce. Repeated calls return the same key',
    body: { schema: PROOF.extend({ plan: z.string().nullish() }), refusal: REFUSAL, needs: PROOF_NEEDS },
    replies: { 200: KEY },
    handle: giveKey,
  }),
]

async function challenge(call: MainCall<z.output<typeof CHALLENGE>>): Promise<HttpReply> {
  const { wallet, purpose, namespace, chain_type } = call.body
  const site = siteOf(call.request.headers)
  const init = { site, ...chainIn(chain_type), ...(wallet && { wallet }) }
  const challenged = await call.services.login.challenge(init, optionsFor(call, namespace))
  return json({
    wallet: wallet ?? '',
    namespace: challenged.namespace,
    nonce: challenged.nonce,
    purpose: purpose ?? '',
    expires_at: new Date(challenged.expiresMs).toISOString(),
    message: challenged.message,
  })
}

async function logIn(call: MainCall<z.output<typeof PROOF>>): Promise<Login> {
  return await call.services.login.verify(proofIn(call), optionsFor(call, call.body.namespace))
}

async function verify(call: MainCall<z.output<typeof PROOF>>): Promise<HttpReply> {
  const { accessToken, refreshToken, apiKey } = await logIn(call)
  return json({
    ...tokenReply(accessToken),
    subject: accessToken.subject,
    refresh_token: refreshToken,
    nonce: call.body.nonce,
    signature_verified: true,
    api_key: apiKey,
  })
}

async function register(
  call: MainCall<z.output<typeof PROOF> & { readonly name?: string | null | undefined }>,
): Promise<HttpReply> {
  const { accessToken, wallet, publicKey } = await logIn(call)
  const { identity, apps } = call.services
  const { namespace, text } = accessToken
  const principal = await identity.authenticate({ kind: 'token', text }, call.remoteAddress)
  if (!identity.decide(principal, 'write', { kind: 'namespace', namespace }).allowed) throw notAnOwner()
  const { signal } = call.options
  const app = await apps.create({ name: call.body.name ?? '', publicKey }, { principal, namespace, signal })
  const shown = { app_id: app.id, name: app.name, public_key: publicKey, namespace, wallet: bare(wallet) }
  return json({ client_id: app.id, app: shown, signature_verified: true }, 201)
}

async function giveKey(
  call: MainCall<z.output<typeof PROOF> & { readonly plan?: string | null | undefined }>,
): Promise<HttpReply> {
  const { accessToken, apiKey, wallet } = await logIn(call)
  if (apiKey === undefined) throw notAnOwner()
  const { namespace } = accessToken
  return json({ api_key: apiKey, namespace, plan: call.body.plan || 'free', wallet: bare(wallet) })
}

function tokenReply({ text, lifetimeMs, namespace }: AccessToken): object {
  return { access_token: text, token_type: 'Bearer', expires_in: lifetimeMs / 1_000, namespace }
}

/** Strips the `0x` prefix from an Ethereum address, for responses in which clients expect none. */
function bare(wallet: string): string {
  return wallet.replace(/^0x/, '')
}

const REFRESH = z.object({ refresh_token: z.string().nullish(), namespace: z.string().nullish() })
const LOGOUT = REFRESH.extend({ all: z.boolean().nullish() }).meta({
  // Either `refresh_token` or `all` is required.
  not: { properties: { refresh_token: { enum: ['', null] }, all: { enum: [false, null] } } },
})
const LOGGED_OUT = z.object({ status: z.literal('ok'), revoked: z.union([z.literal(1), z.literal('all')]) })
const KEYS = z.object({
  keys: z.array(
    z.object({
      kty: z.literal('RSA'),
      use: z.literal('sig'),
      alg: z.literal('RS256'),
      kid: z.string(),
      n: z.string(),
      e: z.string(),
    }),
  ),
})

export const TOKEN_ROUTES: readonly MainRoute[] = [
  post('/v1/auth/refresh', {
    access: 'public',
    summary: 'Exchange a refresh token for a new access token',
    body: { schema: REFRESH, refusal: REFUSAL, needs: ['refresh_token'] },
    replies: { 200: REFRESHED },
    handle: refresh,
  }),
  post('/v1/auth/logout', {
    access: 'public',
    takesCredential: true,
    summary: 'Revoke one refresh token, or the API key and all refresh tokens of the authenticated wallet',
    body: { schema: LOGOUT, refusal: REFUSAL },
    replies: { 200: LOGGED_OUT },
    handle: logout,
  }),
  post('/v1/auth/token', {
    access: 'caller',
    summary: 'Exchange an API key for an access token',
    replies: { 200: REFRESHED.omit({ subject: true, refresh_token: true, token: true }) },
    handle: exchangeKey,
  }),
  ...['/v1/auth/jwks', '/.well-known/jwks.json'].map((path) =>
    get(path, {
      access: 'public',
      summary: 'Get the public keys that verify access tokens (RFC 7517)',
      replies: { 200: KEYS },
      handle: async ({ services }: MainCall) => json({ keys: await services.login.tokenKeys() }),
    }),
  ),
]

async function refresh({ services, body, options }: MainCall<z.output<typeof REFRESH>>): Promise<HttpReply> {
  const { refresh_token: refreshToken, namespace } = body
  if (!refreshToken) throw invalidRequest('refresh_token is required')
  const { signal } = options
  const token = await services.login.refresh(refreshToken, { signal, ...(namespace && { namespace }) })
  const { subject, text } = token
  return json({ ...tokenReply(token), subject, refresh_token: refreshToken, token: text })
}

async function logout({
  services,
  body,
  recognize,
  options,
}: MainCall<z.output<typeof LOGOUT>>): Promise<HttpReply> {
  const { refresh_token: refreshToken, all } = body
  if (refreshToken) await services.login.logout(refreshToken, { signal: options.signal })
  if (all !== true) {
    if (!refreshToken) throw invalidRequest('nothing to revoke: provide refresh_token or all=true')
    return json({ status: 'ok', revoked: 1 })
  }
  const caller = await recognize()
  if (caller?.method !== 'jwt') throw new GatewayError('AUTH_REQUIRED', 401, 'jwt required for all=true')
  const { principal, namespace } = caller
  // API keys have no refresh tokens to revoke.
  if (principal.kind === 'wallet') await services.login.logoutAll({ ...options, principal, namespace })
  return json({ status: 'ok', revoked: 'all' })
}

async function exchangeKey({ services, caller, options }: MainCall): Promise<HttpReply> {
  if (caller.method === 'api_key') return json(tokenReply(await services.login.issueToken(options)))
  throw new GatewayError('AUTH_REQUIRED', 401, 'missing API key')
}
