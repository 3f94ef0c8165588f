import { emptyReply, errorReply, type HttpReply } from '../http/index.ts'
import type { RequestContext } from './context.ts'
import { failureReply } from './failures.ts'
import type { HttpNode } from './types.ts'

/**
 * Returns a 301 to the leader if the request has the `redirect` parameter, or undefined if this node should handle the
 * request. At read level `none`, /db/request is assumed to be a local read and is not redirected, because only the SQL
 * engine can tell whether the statements write. If they do, the node forwards them to the leader.
 */
export async function redirectToLeader(
  context: RequestContext,
  node: HttpNode,
  mode: 'execute' | 'query' | 'request',
): Promise<HttpReply | undefined> {
  if (!isRedirected(context)) return undefined
  try {
    if (mode !== 'execute' && (await answersLocally(context, node))) return undefined
  } catch (error) {
    return failureReply(error, 'read')
  }
  return await redirectRequest(context, node)
}

/** Like `redirectToLeader`, for requests that only the leader can serve. */
export async function redirectRequest(
  context: RequestContext,
  node: HttpNode,
): Promise<HttpReply | undefined> {
  const { parameters, path, query, signal } = context
  if (!isRedirected(context)) return undefined
  try {
    const leader = node.cluster.leader()
    if (leader?.id === node.id) return undefined
    const base = leader && (await node.cluster.leaderApiAddress({ signal, ...parameters.givenTimeout }))
    if (base === undefined) return errorReply(503, 'leader not found')
    return emptyReply(301, { location: `${base.replace(/\/$/, '')}${encodeURI(path)}?${query}` })
  } catch (error) {
    return failureReply(error, 'read')
  }
}

/**
 * The maximum length of a redirect's Location. Many clients reject longer headers, so requests with a longer query are
 * served without a redirect.
 */
const LOCATION_LENGTH_MAX = 8 * 1024

function isRedirected({ parameters, query }: RequestContext): boolean {
  return parameters.has('redirect') && query.length <= LOCATION_LENGTH_MAX
}

/** Whether this node serves the read itself: at level `none`, or at `auto` on a non-voter. */
async function answersLocally({ parameters }: RequestContext, { cluster }: HttpNode): Promise<boolean> {
  if (parameters.level === 'none') return true
  return parameters.level === 'auto' && !(await cluster.status()).raft.voter
}
