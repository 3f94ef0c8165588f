/** Console API calls: handlers, caller identification and authorization. */

import type { IncomingHttpHeaders } from 'node:http'
import type { z } from 'zod'
import {
  ANONYMOUS,
  type Authorizer,
  isBound,
  isLoopback,
  OPERATOR_FILE,
  type Permission,
  type Principal,
  permits,
  principalOf,
  proxiedAddress,
  type Right,
} from '../../api/access/index.ts'
import type { AppMonitor, Credential, NodeServices } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, hasErrorCode, isProxied } from '../../base/index.ts'
import {
  authenticateKey,
  type CallerOptions,
  type CallerRights,
  type GatewayInit,
  json,
} from '../gateway/index.ts'
import { type HttpHost, type HttpReply, type HttpRequest, readCredentials } from '../http/index.ts'
import type { Ability, Allowed } from './contract.ts'
import type { MemberAddresses } from './origins.ts'
import type { RecentMetrics } from './recent-metrics.ts'

/** State that is shared by all calls. */
export interface ConsoleState {
  readonly members: MemberAddresses
  readonly version: string
  readonly isGateway: boolean
  readonly recent: RecentMetrics
  readonly appOf: (namespace: string) => AppMonitor | undefined
}

export interface ConsoleCall<Body = unknown> extends CallerRights {
  readonly node: NodeServices
  readonly state: ConsoleState
  readonly caller: ConsoleCaller
  readonly body: Body
  readonly request: HttpRequest
  readonly host: HttpHost
  readonly remoteAddress: string
  readonly options: CallerOptions
}

export interface ConsoleRoute {
  /** The schema of the JSON body. Undefined if the call takes no JSON; the handler may then read the raw body. */
  readonly body: z.ZodType | undefined
  /** Whether the call is open to callers who have not logged in. @default false */
  readonly isPublic?: boolean
  readonly handle: (call: ConsoleCall) => Promise<HttpReply>
}

export type ConsoleRoutes = Readonly<Record<string, ConsoleRoute>>

type Handle<Body, Result> = (call: ConsoleCall<Body>) => Promise<Result>

/** Defines a call that builds its own HTTP response. Type-checks the handler against the schema. */
export function rawCall<Body>(
  body: z.ZodType<Body> | undefined,
  handle: Handle<Body, HttpReply>,
): ConsoleRoute {
  return { body, handle: handle as ConsoleRoute['handle'] } // safe: `handle` only gets a parsed body
}

/** A call whose result is sent as JSON. */
export function call<Body>(body: z.ZodType<Body> | undefined, answer: Handle<Body, object>): ConsoleRoute {
  return rawCall(body, async (given) => json(await answer(given)))
}

export function publicCall<Body>(body: z.ZodType<Body>, answer: Handle<Body, object>): ConsoleRoute {
  return { ...call(body, answer), isPublic: true }
}

/** The caller of a console API call. API keys, wallets and users have the same rights in the console as elsewhere. */
interface ConsoleCaller {
  readonly principal: Principal
  readonly namespace: string
  readonly may: (ability: Ability) => Allowed
}

interface Needed {
  /** The permission required of a user from the credentials file. If no such file is configured, everybody has it. */
  readonly permission: Permission
  /** The right that API keys and wallets need in their namespace. If undefined, they are always denied. */
  readonly right: Right | undefined
}

const CLUSTER: Readonly<Partial<Record<Ability, Needed>>> = {
  status: { permission: 'status', right: 'read' },
  backup: { permission: 'backup', right: 'admin' },
  load: { permission: 'load', right: undefined },
  pitr: { permission: 'all', right: undefined },
  lead: { permission: 'leader-ops', right: undefined },
  end: { permission: 'all', right: undefined },
  remove: { permission: 'remove', right: undefined },
}

export const CLUSTER_ABILITIES = Object.keys(CLUSTER) as readonly Ability[]

interface CallerInit {
  readonly headers: IncomingHttpHeaders
  readonly remoteAddress: string
  /** The namespace that the web page requests. API keys and wallets can only use the namespace they belong to. */
  readonly namespace: string | undefined
  readonly authorizer: Authorizer
  readonly remoteUsers?: Authorizer | undefined
  /** Whether even local callers need a credential. */
  readonly requireAuth: boolean
  readonly apiKeys?: GatewayInit['apiKeys']
}

/** A caller that has not logged in yet. */
export const STRANGER: ConsoleCaller = {
  principal: ANONYMOUS,
  namespace: DEFAULT_NAMESPACE,
  may: () => 'log in first',
}

/** Authenticates the caller. Rejects with the same `AUTH_*` errors as `IdentityService.authenticate`. */
export async function identify(node: NodeServices, init: CallerInit): Promise<ConsoleCaller> {
  const { authorizer, requireAuth } = init
  const principal = await authenticate(node, init)
  if (requireAuth && principal.kind === 'anonymous') {
    throw new DebrosError('AUTH_REQUIRED', 'this gateway requires authentication: present an API key')
  }
  const namespace = isBound(principal)
    ? principal.namespace
    : checkNamespace(init.namespace || DEFAULT_NAMESPACE)
  return { principal, namespace, may: (ability) => judge(node, authorizer, principal, namespace, ability) }
}

async function authenticate({ identity }: NodeServices, init: CallerInit): Promise<Principal> {
  const { headers, remoteAddress, authorizer, remoteUsers, apiKeys = [] } = init
  const isBehindProxy = isLoopback(remoteAddress) && isProxied(headers)
  const address = isBehindProxy ? proxiedAddress(remoteAddress) : remoteAddress
  const credential = credentialIn(headers)
  if (credential.kind === 'key')
    return await authenticateKey(apiKeys, credential.text, (key) => identity.authenticate(key, address))
  if (authorizer.enabled || remoteUsers === undefined) return await identity.authenticate(credential, address)
  // The password is a 256-bit key, so wrong ones need no throttling.
  if (credential.kind === 'user' && remoteUsers.allows(credential, 'all')) return principalOf(credential)
  return await identity.authenticate(credential, address).catch((error: unknown) => {
    if (!hasErrorCode(error, 'AUTH_REQUIRED')) throw error
    const user = `the name and password in ${OPERATOR_FILE}, in the data directory of a node`
    throw new DebrosError('AUTH_REQUIRED', `log in with an API key, or with ${user}`)
  })
}

function credentialIn(headers: IncomingHttpHeaders): Credential {
  const { token, keys, user } = readCredentials(headers)
  const [key] = keys
  if (token !== undefined) return { kind: 'token', text: token }
  if (key !== undefined) return { kind: 'key', text: key }
  return user === undefined ? { kind: 'none' } : { kind: 'user', ...user }
}

function judge(
  { identity }: NodeServices,
  authorizer: Authorizer,
  principal: Principal,
  namespace: string,
  ability: Ability,
): Allowed {
  const decide = (right: Right): Allowed => {
    const decision = identity.decide(principal, right, { kind: 'namespace', namespace })
    return decision.allowed || decision.reason
  }
  const needed = CLUSTER[ability]
  if (needed === undefined) {
    const right = ability as Right // every ability that is not in CLUSTER is a namespace right
    // An API key that is limited to certain topics or KV keys passes here. Each call then checks the specific resource.
    if (principal.kind === 'key' && principal.patterns && principal.rights.includes(right)) return true
    return decide(right)
  }
  if (permits(authorizer, principal, [needed.permission])) return true
  if (!isBound(principal)) return `this needs the permission "${needed.permission}" in the credentials file`
  if (needed.right === undefined) return 'this is for users of the cluster, not for API keys and wallets'
  return decide(needed.right)
}

export function check(caller: ConsoleCaller, ability: Ability): void {
  const allowed = caller.may(ability)
  if (allowed !== true) throw new DebrosError('NOT_AUTHORIZED', allowed)
}
