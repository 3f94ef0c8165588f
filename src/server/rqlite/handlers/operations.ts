/** Routes for operators: POST /leader, /finalize, /snapshot and /reap, DELETE /remove. */

import { DebrosError, errorMessage, parseWrittenJson } from '../../../base/index.ts'
import { badRequest, emptyReply, type HttpReply, jsonReply } from '../../http/index.ts'
import { openNode, type RequestContext, servedByHeader } from '../context.ts'
import { failing, failureReply } from '../failures.ts'
import { readText } from '../json/parse-body.ts'
import { redirectRequest } from '../redirect.ts'
import type { HttpNode } from '../types.ts'

/** The largest body with a node's name. Parsing a large one would block the thread. */
const MEMBER_BODY_BYTES_MAX = 64 * 1024

/**
 * Transfers leadership, to the `id` in the body if there is one. With `wait`, it responds when that is done. Otherwise
 * it responds immediately, and only reports errors that prevent the transfer from starting. A follower forwards the
 * request in both cases, whereas rqlite's silently does nothing without `wait`.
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
 * Reads the target node; `""` and `null` mean any. rqlite ignores a body that is not declared as JSON. This does not,
 * because a caller who names a node, with curl for example, wants that node.
 */
async function readTarget(context: RequestContext): Promise<string | undefined> {
  const text = await readText(context, MEMBER_BODY_BYTES_MAX)
  const isJson = context.contentType === 'application/json' || /^\s*\{/.test(text)
  if (!isJson || text === '') return undefined
  const { id, ...others } = parseMember(text)
  if (id === '' || id === null || (id === undefined && Object.keys(others).length === 0)) return undefined
  if (typeof id !== 'string') throw badRequest(`invalid JSON: ${MEMBER_WANTED}`)
  return id
}

const MEMBER_WANTED = 'expected {"id": "NODE"}, with the name of a node'

function parseMember(text: string): { readonly id?: unknown } {
  let parsed: unknown
  try {
    parsed = parseWrittenJson(text)
  } catch (error) {
    throw badRequest(`invalid JSON: ${errorMessage(error)}`)
  }
  if (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)) return parsed
  throw badRequest(`invalid JSON: ${MEMBER_WANTED}`)
}

/** Throws the errors that can be detected before the transfer starts. */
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

/** An unknown id is not an error: the node is not a member, as requested. */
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

/** Not in rqlite, whose upgrades cannot be undone. */
export const handleFinalize = failing('order', async ({ principal, parameters, server, signal }) => {
  const { cluster } = openNode(server)
  await cluster.finalize({ principal, signal, timeoutMs: parameters.timeoutMs })
  return emptyReply(200, { 'x-debros-feature-level': String(cluster.featureLevel) })
})

async function readNodeId(context: RequestContext): Promise<string> {
  const { id, ...others } = parseMember(await readText(context, MEMBER_BODY_BYTES_MAX))
  if (typeof id === 'string' && Object.keys(others).length === 0) return id
  throw badRequest(`invalid JSON: ${MEMBER_WANTED}`)
}

/** 204 if the last snapshot already covers everything. */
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

/** There are no WAL files to checkpoint: each snapshot is complete. */
export const handleReap = failing('order', async ({ parameters, server }) => {
  const { snapshots } = await openNode(server).cluster.reap()
  server.counters.add('http', 'user_reaps')
  return jsonReply({ snapshots_reaped: snapshots, wals_checkpointed: 0 }, parameters.has('pretty'))
})
