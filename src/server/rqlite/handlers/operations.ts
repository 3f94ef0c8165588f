/** Routes for operators: those that change the leader, the members or the secret, and those for maintenance. */

import { NODE } from '../../../api/access/index.ts'
import { DebrosError, errorMessage, hasErrorCode, parseWrittenJson } from '../../../base/index.ts'
import { badRequest, emptyReply, errorReply, type HttpReply, jsonReply } from '../../http/index.ts'
import { type Handler, openNode, type RequestContext, servedByHeader } from '../context.ts'
import { failing, failureReply } from '../failures.ts'
import { encodeFailure } from '../json/encode-document.ts'
import { readText } from '../json/parse-body.ts'
import { redirectRequest } from '../redirect.ts'
import type { HttpNode } from '../types.ts'

/** The maximum size of a body that names a node. Parsing a large body would block the event loop. */
const MEMBER_BODY_BYTES_MAX = 64 * 1024

/**
 * Transfers leadership, to the node `id` if the body names one. With `wait`, responds when the transfer is done.
 * Otherwise responds immediately, reporting only errors that prevent the transfer from starting. Followers always
 * forward the request to the leader. (rqlite's followers silently ignore it unless `wait` is set.)
 */
export async function handleStepdown(context: RequestContext): Promise<HttpReply> {
  const { principal, parameters, server, signal } = context
  const to = await readTarget(context)
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  try {
    const options = { principal, timeoutMs: parameters.timeoutMs, to }
    if (parameters.has('wait')) {
      const { servedBy } = await node.cluster.transferLeadership({ ...options, signal })
      return emptyReply(200, servedByHeader(servedBy))
    }
    await checkTarget(node, to)
    node.cluster.transferLeadership(options).catch((error: unknown) => {
      server.logger.warn(
        { to, error: errorMessage(error) },
        'leadership transfer failed; check which node is the leader, and retry if needed',
      )
    })
    return emptyReply(200, servedByHeader(server.host.advertised))
  } catch (error) {
    return failureReply(error, 'order', 'stepdown: ')
  }
}

/**
 * Reads the target of a leadership transfer; `""` and `null` mean any node. Unlike rqlite, this parses a JSON body even
 * without a JSON Content-Type, which curl does not set by default. Otherwise the requested target would be silently
 * ignored.
 */
async function readTarget(context: RequestContext): Promise<string | undefined> {
  const text = await readText(context, MEMBER_BODY_BYTES_MAX)
  const isJson = context.contentType === 'application/json' || /^\s*\{/.test(text)
  if (!isJson || text === '') return undefined
  const { id, ...others } = parseObject(text)
  if (id === '' || id === null || (id === undefined && Object.keys(others).length === 0)) return undefined
  if (typeof id !== 'string') throw badRequest(`invalid JSON: ${MEMBER_WANTED}`)
  return id
}

const MEMBER_WANTED = 'expected {"id": "NODE"}, with the name of a node'
const SKIP_WANTED =
  'expected {"index": NUMBER}, and optionally "force": true, "whole": true and "lost": ["NODE"]'

function parseObject(text: string, wanted = MEMBER_WANTED): Readonly<Record<string, unknown>> {
  let parsed: unknown
  try {
    parsed = parseWrittenJson(text)
  } catch (error) {
    throw badRequest(`invalid JSON: ${errorMessage(error)}`)
  }
  if (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)) return { ...parsed }
  throw badRequest(`invalid JSON: ${wanted}`)
}

/**
 * Validates a leadership transfer before it starts. Throws if there is no leader, or if `to` is already the leader or
 * is not a member.
 */
async function checkTarget(node: HttpNode, to: string | undefined): Promise<void> {
  const leader = node.cluster.leader()
  if (leader === undefined) {
    throw new DebrosError('RAFT_NO_LEADER', 'leader not found', { retryable: true })
  }
  if (to === undefined) return
  if (leader.id === to) {
    throw new DebrosError('TRANSFER_TARGET_INVALID', `node ${to} is the leader already`)
  }
  const { members } = await node.cluster.status()
  if (!members.some(({ id }) => id === to)) throw new DebrosError('NODE_UNKNOWN', 'node not found in cluster')
}

/** DELETE /remove: removes a member. Idempotent: an unknown id is not an error. */
export const handleRemove = failing('order', async (context) => {
  const { principal, parameters, server, signal } = context
  const id = await readNodeId(context)
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  const { servedBy } = await node.cluster.removeNode(id, {
    principal,
    signal,
    timeoutMs: parameters.timeoutMs,
  })
  return emptyReply(200, servedByHeader(servedBy))
})

/** POST /promote and /demote. Unlike the older routes, they report errors in JSON. */
export function handleVote(change: 'promote' | 'demote'): Handler {
  return async (context) => {
    const { principal, parameters, server, signal } = context
    const id = await readNodeId(context)
    const node = openNode(server)
    const redirect = await redirectRequest(context, node)
    if (redirect !== undefined) return redirect
    try {
      const { servedBy } = await node.cluster[change](id, {
        principal,
        signal,
        timeoutMs: parameters.timeoutMs,
      })
      return emptyReply(200, servedByHeader(servedBy))
    } catch (error) {
      const reply = failureReply(error, 'order')
      const status = hasErrorCode(error, 'NODE_UNKNOWN') ? 404 : reply.status
      return { ...reply, status, type: 'json', body: encodeFailure(String(reply.body).trimEnd()) }
    }
  }
}

/** POST /db/optimize: updates the query planner's statistics on every node. */
export const handleOptimize = failing('order', async (context) => {
  const { parameters, server, signal } = context
  const node = openNode(server)
  const redirect = await redirectRequest(context, node)
  if (redirect !== undefined) return redirect
  // As the node, because the route's permission does not include `execute`.
  const options = {
    principal: NODE,
    signal,
    namespace: parameters.get('namespace'),
    ...parameters.givenTimeout,
  }
  // Otherwise a misspelt name would create a namespace.
  const [schema] = (await node.database.query(['SELECT 1 FROM sqlite_schema LIMIT 1'], options)).results
  if (schema?.kind === 'rows' && schema.values.length === 0) return jsonReply({ tables_optimized: 0 }, false)
  const statements = ['ANALYZE', 'SELECT count(DISTINCT tbl) FROM sqlite_stat1']
  const { results } = await node.database.request(statements, options)
  const failed = results.find((result) => result.kind === 'error')
  if (failed !== undefined) return errorReply(500, failed.message)
  const count = results.find((result) => result.kind === 'rows')?.values[0]?.[0]
  return jsonReply({ tables_optimized: Number(count) }, parameters.has('pretty'))
})

/**
 * POST /finalize: makes a cluster upgrade irreversible. rqlite has no such route, because its upgrades can never be
 * rolled back.
 */
export const handleFinalize = failing('order', async ({ principal, parameters, server, signal }) => {
  const { cluster } = openNode(server)
  await cluster.finalize({ principal, signal, timeoutMs: parameters.timeoutMs })
  return emptyReply(200, { 'x-debros-feature-level': String(cluster.featureLevel) })
})

/** POST /skip-entry: continues without a log entry that no member can apply. */
export const handleSkipEntry = failing('order', async (context) => {
  const {
    index,
    force = false,
    whole = false,
    lost = [],
  } = parseObject(await readText(context, MEMBER_BODY_BYTES_MAX), SKIP_WANTED)
  if (typeof index !== 'number' || !Number.isSafeInteger(index) || index < 1)
    throw badRequest(`invalid JSON: ${SKIP_WANTED}`)
  if (typeof force !== 'boolean' || typeof whole !== 'boolean')
    throw badRequest(`invalid JSON: ${SKIP_WANTED}`)
  if (!Array.isArray(lost) || lost.some((id) => typeof id !== 'string'))
    throw badRequest(`invalid JSON: ${SKIP_WANTED}`)
  const { cluster } = openNode(context.server)
  let reply = emptyReply(200)
  const onSplit = (): void => {
    reply = jsonReply({ split: true }, false)
  }
  await cluster.skipEntry(index, { force, whole, lost, onSplit })
  return reply
})

/** POST /secret: rotates or resets the cluster secret. */
export const handleSecret = failing('order', async (context) => {
  const wanted = 'the body must be {"kind": "rotate"} or {"kind": "reset", "discard": false}'
  const { kind, discard = false } = parseObject(await readText(context, MEMBER_BODY_BYTES_MAX), wanted)
  if ((kind !== 'rotate' && kind !== 'reset') || typeof discard !== 'boolean')
    throw badRequest(`invalid JSON: ${wanted}`)
  const { cluster } = openNode(context.server)
  return jsonReply(await cluster.changeSecret({ kind, discard }), false)
})

/** POST /alerts/test: sends a test message to this node's webhook. */
export const handleAlertTest = failing('order', async ({ server, signal }) => {
  const { alerts } = openNode(server)
  if (alerts === undefined) throw new DebrosError('ALERT_NOT_SENT', 'this node sends no alerts')
  await alerts.test(signal)
  return emptyReply(200)
})

async function readNodeId(context: RequestContext): Promise<string> {
  const { id, ...others } = parseObject(await readText(context, MEMBER_BODY_BYTES_MAX))
  if (typeof id === 'string' && Object.keys(others).length === 0) return id
  throw badRequest(`invalid JSON: ${MEMBER_WANTED}`)
}

/** POST /snapshot: takes a snapshot. Responds with 204 if the last snapshot is still up to date. */
export const handleSnapshot = failing('order', async ({ parameters, server, signal }) => {
  const { trailingLogs } = parameters
  const { taken } = await openNode(server).cluster.snapshot({
    signal,
    ...parameters.givenTimeout,
    ...(trailingLogs > 0 && { trailingEntries: trailingLogs }),
  })
  server.counters.add('http', 'user_snapshots')
  return emptyReply(taken ? 200 : 204)
})

/**
 * POST /reap: deletes old snapshots. Unlike in rqlite, each snapshot is complete, so there are no WAL files to
 * checkpoint.
 */
export const handleReap = failing('order', async ({ parameters, server }) => {
  const { snapshots } = await openNode(server).cluster.reap()
  server.counters.add('http', 'user_reaps')
  return jsonReply({ snapshots_reaped: snapshots, wals_checkpointed: 0 }, parameters.has('pretty'))
})
