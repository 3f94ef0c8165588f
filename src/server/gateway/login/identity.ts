/** Routes about who the caller is, and about the rights that a namespace grants to wallets and end users. */

import { z } from 'zod'
import { RIGHTS } from '../../../api/access/index.ts'
import { claimsIn } from '../authentication.ts'
import { get, json, type MainCall, type MainRoute, OK, route } from '../route.ts'

const COMMON = { authenticated: z.boolean(), namespace: z.string(), require_auth: z.boolean() }
const ADDRESS = { address: z.string().optional().describe('The wallet, if any') }

const WHO = z.union([
  z.object({
    ...COMMON,
    ...ADDRESS,
    method: z.literal('jwt'),
    subject: z.string(),
    issuer: z.string(),
    audience: z.string(),
    issued_at: z.int(),
    not_before: z.int(),
    expires_at: z.int(),
    name: z.string().optional().describe('For an end user: the login provider and the subject'),
  }),
  z.object({ ...COMMON, ...ADDRESS, method: z.literal('api_key'), api_key: z.string().describe('Masked') }),
  z.object({ ...COMMON, method: z.literal('user'), username: z.string() }),
])

const GRANT = z.object({
  wallet: z
    .string()
    .describe(
      'A wallet address, * (all wallets), provider:subject (one end user) or provider:* (all its users)',
    ),
  rights: z.array(z.enum(RIGHTS)).describe('Replaces the previous rights; empty denies everything'),
})

export const IDENTITY_ROUTES: readonly MainRoute[] = [
  get('/v1/auth/whoami', {
    access: 'caller',
    summary: 'Get the identity of the caller',
    replies: { 200: WHO },
    handle: (call) => json(describe(call)),
  }),
  route('/v1/auth/api-key', ['DELETE'], {
    access: 'caller',
    summary: 'Revoke the API key of the calling wallet. The next login issues a new key',
    replies: { 200: OK },
    handle: async ({ services, options }) => {
      await services.login.revokeWalletKey(options)
      return json({ status: 'ok' })
    },
  }),
  get('/v1/auth/grants', {
    summary: 'List the rights granted to wallets and end users in the namespace',
    replies: { 200: z.object({ grants: z.array(GRANT), count: z.int() }) },
    handle: async ({ services, options }) => {
      const known = await services.login.grants(options)
      const grants = [...known].map(([wallet, rights]) => ({ wallet, rights }))
      return json({ grants, count: grants.length })
    },
  }),
  route('/v1/auth/grants', ['PUT', 'POST'], {
    summary: 'Set the rights of a wallet or end user, or the default rights, in the namespace',
    body: { schema: GRANT, refusal: 'invalid body: expected {wallet, rights}' },
    replies: { 200: OK },
    handle: async ({ services, options, body }) => {
      await services.login.grant(body.wallet, body.rights, options)
      return json({ status: 'ok' })
    },
  }),
]

function describe({ caller, gateway }: MainCall): object {
  const { method, principal, namespace, credential = '' } = caller
  const common = { authenticated: method !== 'none', namespace, require_auth: gateway.requireAuth }
  const address = principal.kind === 'wallet' ? { address: principal.wallet } : {}
  const name = principal.kind === 'person' ? { name: principal.name } : {}
  if (method === 'jwt') return { ...common, method, ...claimsOf(credential), ...address, ...name }
  if (principal.kind === 'user') return { ...common, method, username: principal.username }
  const key = credential === '' ? '' : maskSecret(credential)
  return { ...common, method: 'api_key', api_key: key, ...address }
}

/** The claims of a verified token. */
function claimsOf(token: string): object {
  const { sub, iss, aud, iat, nbf, exp } = claimsIn(token)
  return {
    subject: sub,
    issuer: iss,
    audience: [aud ?? ''].flat().join(' '),
    // Login providers may omit `iat` or `nbf`.
    issued_at: iat ?? nbf ?? 0,
    not_before: nbf ?? iat ?? 0,
    expires_at: exp,
  }
}

/** Masks a secret for display. */
function maskSecret(secret: string): string {
  const [, id] = /^(ak_[a-z2-7]{12})_/.exec(secret) ?? []
  return id === undefined ? `${secret.slice(0, 3)}…` : `${id}_…`
}
