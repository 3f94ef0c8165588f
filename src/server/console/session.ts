/** Calls about access: the current session, wallet logins, API keys, grants and the audit log. */

import { z } from 'zod'
import { isBound, isLoopback, ownerName, RIGHTS } from '../../api/access/index.ts'
import type { LoginSite } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, isProxied } from '../../base/index.ts'
import { CLUSTER_ABILITIES, type ConsoleCall, type ConsoleRoutes, call, check, publicCall } from './call.ts'
import type { Ability, Access, Allowed, Places, Session } from './contract.ts'
import type { MemberAddresses } from './origins.ts'

const ABILITIES: readonly Ability[] = [...RIGHTS, ...CLUSTER_ABILITIES]

const WALLET = z.object({ wallet: z.string(), chain: z.enum(['ethereum', 'solana']), namespace: z.string() })
const PROOF = WALLET.extend({ nonce: z.string(), signature: z.string() })
const TOKEN = z.object({ refresh: z.string() })

export const SESSION_CALLS: ConsoleRoutes = {
  session: call(undefined, describe),
  challenge: publicCall(
    WALLET,
    ({ node, body: { wallet, chain, namespace }, request, options: { signal } }) =>
      node.login.challenge({ wallet, chain, site: siteOf(request.headers.origin) }, { signal, namespace }),
  ),
  /** Logs in with a wallet signature. The page gets a token that expires, not the wallet's API key. */
  'log-in': publicCall(
    PROOF,
    async ({ node, body: { namespace, ...proof }, request, remoteAddress, options }) => {
      const login = await node.login.verify(
        { ...proof, site: siteOf(request.headers.origin) },
        {
          namespace,
          signal: options.signal,
          address: remoteAddress,
          isLocal: isLoopback(remoteAddress) && !isProxied(request.headers),
          shared: namespace === DEFAULT_NAMESPACE,
        },
      )
      return { token: login.accessToken.text, refresh: login.refreshToken }
    },
  ),
  /** Exchanges a refresh token for a new access token. Access tokens are valid for only a few minutes. */
  refresh: publicCall(
    TOKEN.extend({ namespace: z.string() }),
    async ({ node, body, options: { signal } }) => {
      return { token: (await node.login.refresh(body.refresh, { signal, namespace: body.namespace })).text }
    },
  ),
  'log-out': publicCall(TOKEN, async ({ node, body, options: { signal } }) => {
    await node.login.logout(body.refresh, { signal })
    return {}
  }),
}

/** The host from which the page was loaded, which may be another member. */
function pageHost({ headers }: ConsoleCall['request']): string | undefined {
  return headers.origin === undefined ? headers.host : new URL(headers.origin).host
}

/** The site that the wallet shows in its signing prompt. */
function siteOf(origin = 'http://localhost'): LoginSite {
  return { domain: new URL(origin).host, uri: origin }
}

async function describe({ node, caller, state, request }: ConsoleCall): Promise<Session> {
  const { principal, namespace, may } = caller
  await state.members.refresh(node.cluster).catch(() => {})
  const isLimited = isBound(principal)
  const host = pageHost(request)
  const known = isLimited ? [] : (await node.cluster.status()).sqlite.namespaces.map(({ name }) => name)
  return {
    kind: principal.kind,
    name: ownerName(principal)?.replace(/^\w+:/, '') ?? '',
    namespace,
    namespaces: [...new Set([...(isLimited ? [] : [DEFAULT_NAMESPACE]), namespace, ...known])].sort(),
    node: node.id,
    version: state.version,
    nodes: state.members.for({ host, isGateway: state.isGateway }),
    places: placesFor(state.members.of(node.id), host),
    may: Object.fromEntries(ABILITIES.map((one) => [one, may(one)])) as Record<Ability, Allowed>,
  }
}

/** The node's addresses as seen from the browser. The libp2p listener is assumed to be on the page's host. */
function placesFor(
  { api, gateway, peerPort }: ReturnType<MemberAddresses['of']>,
  host: string | undefined,
): Places {
  const name = URL.canParse(`http://${host}`) ? new URL(`http://${host}`).hostname : undefined
  return {
    api,
    gateway,
    ...(peerPort !== undefined && name !== undefined && { peer: `${name}:${peerPort}` }),
  }
}

const RIGHT_LIST = z.array(z.enum(RIGHTS))
const PATTERNS = z.array(z.string()).optional()
const KEY = z.object({
  name: z.string(),
  rights: RIGHT_LIST,
  lifetimeMs: z.int().positive().optional(),
  patterns: z.object({ keys: PATTERNS, topics: PATTERNS, tables: PATTERNS }).optional(),
})

export const ACCESS_CALLS: ConsoleRoutes = {
  access: call(undefined, list),
  'key-issue': call(KEY, ({ node, body: { patterns = {}, ...init }, options }) => {
    const narrowed = Object.entries(patterns).filter(([, names]) => names?.length)
    const limited = narrowed.length > 0 && { patterns: Object.fromEntries(narrowed) }
    return node.identity.issue({ ...init, ...limited }, options)
  }),
  'key-revoke': call(z.object({ id: z.string() }), ({ node, body, options }) =>
    node.identity.revoke(body.id, options),
  ),
  grant: call(z.object({ wallet: z.string(), rights: RIGHT_LIST }), async ({ node, body, options }) => {
    await node.login.grant(body.wallet, body.rights, options)
    return {}
  }),
}

async function list({ node, caller, options }: ConsoleCall): Promise<Access> {
  check(caller, 'admin')
  const [keys, grants, auditLog] = await Promise.all([
    node.identity.list(options),
    node.login.grants(options),
    node.identity.auditLog(options),
  ])
  return {
    keys: keys.map(({ patterns, ...key }) => ({ ...key, patterns: Object.values(patterns ?? {}).flat() })),
    wallets: [...grants].map(([wallet, rights]) => ({ wallet, rights })),
    providers: node.login.providers(options),
    deeds: auditLog,
  }
}
