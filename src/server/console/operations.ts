/** Calls for operators: health, recent metrics, running statements and connections, backups. */

import { Readable } from 'node:stream'
import { z } from 'zod'
import type { ArchiveService, Checkup } from '../../api/index.ts'
import { checkNotFuture } from '../../backup/format/index.ts'
import { DEFAULT_NAMESPACE, DebrosError, describeFeatureLevel } from '../../base/index.ts'
import { backupNotes, diagnose, toleranceOf, unknowns } from '../../cluster/doctor/index.ts'
import { keepingSettings, type RestoreTarget } from '../../sql/portable/index.ts'
import type { HttpReply } from '../http/index.ts'
import { type ConsoleCall, type ConsoleRoutes, call, check, rawCall } from './call.ts'
import type { Health, NodeActivity, NodeHistory } from './contract.ts'

const DATE_MS_MAX = 8.64e15

/** Shorter than the page's timeout. */
const AUDIT_TIMEOUT_MS = 4_000
const ID = z.object({ id: z.int() })

const NAMESPACE = z.object({ name: z.string(), changes: z.record(z.string(), z.number().nullable()) })

const BACKUP = z.object({ format: z.enum(['binary', 'sql']) })

export const OPERATION_CALLS: ConsoleRoutes = {
  health: call(undefined, async ({ node, caller, state, options: { signal, principal } }) => {
    check(caller, 'status')
    const health = describeHealth(await node.cluster.checkups({ signal, principal }))
    state.members.expect(health.members.flatMap(({ id, version }) => (version === undefined ? [] : id)))
    const { ready, featureLevel } = node.cluster
    // Omit the feature level until this node has caught up, because it may be stale.
    if (!ready || featureLevel === undefined) return health
    return { ...health, features: `Feature ${describeFeatureLevel(featureLevel)}.` }
  }),
  history: call(undefined, async ({ node, caller, state }): Promise<NodeHistory> => {
    check(caller, 'status')
    const { samples, events } = state.recent
    return { node: node.id, samples, happenings: events }
  }),
  activity: call(undefined, listActivity),
  'end-statement': call(ID, async ({ node, caller, body, options }) => {
    check(caller, 'end')
    if (!node.activity.end(body.id)) throw over('statement')
    // The statement has ended, even if the cluster cannot record that, as during an election.
    const limited = { ...options, timeoutMs: AUDIT_TIMEOUT_MS }
    await node.identity.note('statement ended', `on ${node.id}`, limited).catch(() => {})
    return {}
  }),
  'end-connection': call(ID, async ({ host, body, caller }) => {
    check(caller, 'end')
    if (!host.closeConnection(body.id)) throw over('connection')
    return {}
  }),
  // The namespace service itself authorizes the namespace calls and validates the limits.
  namespaces: call(undefined, ({ node, options }) => node.namespaces.list(options)),
  'namespace-limit': call(NAMESPACE, ({ node, body: { name, changes }, options }) =>
    node.namespaces.limit(name, changes, options),
  ),
  'namespace-delete': call(NAMESPACE, async ({ node, body, options }) => {
    await node.namespaces.delete(body.name, options)
    return {}
  }),
  backup: rawCall(BACKUP, backUp),
  examine: call(undefined, ({ node, request, host, options }) =>
    node.database.examine(request.body.stream(), { ...options, bytesMax: host.limits.loadBytesMax }),
  ),
  restore: call(undefined, restore),
  archive: call(undefined, async (given) => ({ spans: archiveOf(given).status.spans })),
  'restore-point': call(z.object({ atMs: z.int().max(DATE_MS_MAX) }), (given) => {
    const archive = archiveOf(given)
    checkNotFuture(given.body.atMs, archive.status.spans.at(-1)?.to.timeMs ?? 0)
    return archive.momentAt(given.body.atMs, given.options)
  }),
  'restore-at': call(z.object({ index: z.int().min(0) }), async (given) => {
    const { principal, namespace, signal } = given.options
    const restored = await archiveOf(given).restore(given.body.index, { namespace, signal })
    const about = `to log entry ${given.body.index}, from ${restored.beforeIndex}`
    await given.node.identity.note('namespace restored', about, { principal, namespace }).catch(() => {})
    return restored
  }),
}

/** Returns the archive service, after checking the permission that `/archive` and `/restore` also require. */
function archiveOf({ node, caller }: ConsoleCall): ArchiveService {
  check(caller, 'pitr')
  if (node.cluster.archive !== undefined) return node.cluster.archive
  throw new DebrosError('ARCHIVE_MOMENT_MISSING', 'this node keeps no archive: see database.archive_keep')
}

async function listActivity({ node, host, caller }: ConsoleCall): Promise<NodeActivity> {
  check(caller, 'end')
  await host.refresh()
  const now = performance.now()
  return {
    running: node.activity.running(),
    applying: node.activity.applying(),
    slow: node.activity.slow(),
    connections: host.openConnections.map(({ sinceMs, route, ...connection }) => ({
      ...connection,
      openForMs: now - sinceMs,
      route,
    })),
  }
}

function over(what: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', `this ${what} is over`)
}

async function backUp({
  node,
  caller,
  body,
  options,
}: ConsoleCall<z.output<typeof BACKUP>>): Promise<HttpReply> {
  const { chunks, leftOut } = await node.database.backup({ ...options, format: body.format })
  const { sqlite } = await node.cluster.status()
  const size = sqlite.namespaces.find(({ name }) => name === caller.namespace)?.sizeBytes ?? 0
  const headers = {
    'x-expected-size': String(size),
    ...(leftOut.length > 0 && { 'x-debros-left-out': leftOut.join('; ') }),
    'access-control-expose-headers': 'X-Expected-Size, X-Debros-Left-Out',
  }
  return { status: 200, type: 'binary', isBackup: true, body: chunks, headers }
}

async function restore({ node, caller, request, host, options }: ConsoleCall): Promise<object> {
  const bytesMax = host.limits.loadBytesMax
  const notes: string[] = []
  // Without the request's signal, so that the settings return even if the browser has left.
  const lasting = { principal: options.principal, namespace: options.namespace }
  const target: RestoreTarget = {
    query: async (statements) => (await node.database.query(statements, lasting)).results,
    run: (sql) => node.database.load(Readable.from([Buffer.from(sql)]), lasting),
    note: (text) => notes.push(text),
    // CSV imports use this call too, and need no scan.
    checksKeys: request.url.endsWith('?check'),
  }
  const where = caller.namespace === DEFAULT_NAMESPACE ? '' : ` in ${caller.namespace}`
  const result = await keepingSettings(target, async () => {
    const [first] = (await node.database.load(request.body.stream(), { ...options, bytesMax })).results
    if (first?.kind !== 'error')
      await node.identity.note('file loaded', `into the database${where}`, options).catch(() => {})
    return first
  })
  return result?.kind === 'error' ? { error: result.message } : { notes }
}

/** Summarises the state of the cluster in one sentence, with the next steps for the operator. */
function describeHealth(checkups: readonly Checkup[]): Health {
  const findings = diagnose(checkups)
  const unknownBackups = unknowns(checkups).flatMap(({ problem }) =>
    /backup/.test(problem) ? `Unknown: ${problem}` : [],
  )
  const outage = findings.find(({ kind }) => kind === 'quorum' || kind === 'leader')
  return {
    summary: sentence(outage?.problem ?? summarize(checkups)),
    state: outage ? 'down' : findings.length > 0 ? 'warning' : 'good',
    findings: findings.map(({ problem, next }) => ({ problem, next })),
    backups: [...backupNotes(checkups, Date.now()), ...unknownBackups],
    members: checkups.map(({ id, address, leader, voter, error, found }) => {
      const { version, behind, diskMs, answerMs } = found ?? {}
      return { id, address, leader, voter, error, version, behind, diskMs, answerMs }
    }),
  }
}

/** The replication lag, in log entries, that is worth reporting. Less is normal while a node applies recent entries. */
const LAG_THRESHOLD = 1_000

function summarize(checkups: readonly Checkup[]): string {
  // Every version reports its connections in a checkup, so the number is known.
  const { canFail: spare = 0 } = toleranceOf(
    checkups.map(({ id, voter, found }) => ({ id, voter, reachable: !!found, connected: found?.connected })),
  )
  const leader = checkups.find((one) => one.leader)?.id ?? 'no node'
  const lagging = checkups.filter(({ found }) => found && (!found.ready || found.behind > LAG_THRESHOLD))
  const silent = checkups.filter(({ found }) => found === undefined)
  const pace = [
    ...silent.map(({ id }) => `${id} is not responding`),
    ...lagging.map(({ id }) => `${id} is lagging`),
  ]
  const others = list(pace) || (checkups.length > 1 ? 'all nodes are in sync' : 'there are no other nodes')
  const more = silent.length > 0 ? ' further' : ''
  const number = ['no', 'one', 'two', 'three'][spare] ?? spare
  const tolerance = `${number}${more} ${spare < 2 ? 'failure' : 'failures'} can be tolerated`
  return `${leader} is the leader, ${others}, and ${tolerance}`
}

function list(parts: readonly string[]): string {
  return parts.length < 3 ? parts.join(', ') : `${parts.length} nodes have problems`
}

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`
}
