/** `debros status`: shows a node and its cluster, through the HTTP API. */

import { DebrosError, describeFeatureLevel, timerMs } from '../../base/index.ts'
import type { ClusterMember } from '../../client/index.ts'
import { toleranceOf } from '../../cluster/doctor/index.ts'
import type { CommandContext } from '../command-context.ts'
import { askAnyNode } from '../connect/any-node.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { describeConnectionError } from '../connect/connection-errors.ts'
import { suggestedCommand, withSuggestions } from '../connect/suggested-command.ts'
import { type ApiConnection, connectionInit } from '../http/connection.ts'
import { asArray, asObject } from '../http/responses.ts'
import { type Io, paint, prettyJson } from '../io.ts'
import { durationOption } from '../option-values.ts'
import { formatBytes } from '../terminal/progress.ts'
import { formatTable } from '../terminal/table.ts'
import { describeQuorum, formatMembers } from './cluster-report.ts'

interface StatusOptions extends ApiOptions {
  readonly timeout: number
  readonly json?: boolean
}

export function addStatusCommand({ program, io }: CommandContext): void {
  const command = program
    .command('status')
    .summary('show the state of a node and its cluster')
    .description('Shows the state and readiness of a node, and all members of its cluster.')
  withApi(command)
    .addOption(durationOption('-t, --timeout <duration>', 'how long to wait for responses', 5_000))
    .option('--json', "print the node's full responses as JSON")
    .addHelpText(
      'after',
      '\nExamples:\n  $ debros status\n  $ debros status --api http://10.0.0.2:5001 --json\n' +
        '  $ DEBROS_USER=ops:secret debros status --api https://db:5001 --ca-cert ca.pem\n',
    )
    .action(async ({ api, timeout, json, ...options }: StatusOptions) => {
      const connection = connectionInit(options, io.env)
      const { answer: report } = await askAnyNode(api, (url) => fetchStatus(url, timeout, connection))
      io.out(json ? prettyJson({ ...report, quorum: quorumOf(report) }) : formatStatus(report, io))
    })
}

/** The fault tolerance, for scripts. An unknown number is null, because JSON would omit undefined. */
export function quorumOf({ nodes }: StatusReport) {
  const { canFail = null, canStop, brokenLinks } = toleranceOf(nodes.map(memberOf))
  return { can_fail: nodes.length > 0 ? canFail : null, can_stop: canStop, broken_links: brokenLinks }
}

interface StatusReport {
  readonly url: string
  readonly ready: boolean
  /** The response body of `/readyz`. */
  readonly readiness: string
  readonly status: Record<string, unknown>
  /** Members as described by `/nodes`. Empty if the node does not know them. */
  readonly nodes: readonly Record<string, unknown>[]
}

/** Fetches a node's status. Throws `NODE_UNREACHABLE` if no node responds at `url`, or `NODE_ACCESS_DENIED`. */
export async function fetchStatus(
  url: string,
  timeoutMs: number,
  { fetch }: ApiConnection,
  { sync = false } = {},
): Promise<StatusReport> {
  const base = url.replace(/\/+$/, '')
  const ask = async (path: string) => {
    const response = await fetch(base + path, { signal: AbortSignal.timeout(timerMs(timeoutMs)) })
    return { ok: response.ok, status: response.status, text: await response.text() }
  }
  // Give the node half of our timeout for querying the other members, so that it still responds in time if one of them
  // is frozen.
  const timeoutParam = `timeout=${Math.ceil(timeoutMs / 2)}ms`
  try {
    const [status, nodes, readyz] = await Promise.all([
      ask('/status'),
      ask(`/nodes?ver=2&nonvoters&links&${timeoutParam}`),
      ask(`/readyz?${sync ? 'sync&' : ''}${timeoutParam}`),
    ])
    if (status.status === 401) {
      const message = `${base} shows its status only to users with the permission status; name one with --user-file or DEBROS_USER`
      throw new DebrosError('NODE_ACCESS_DENIED', message)
    }
    if (status.status === 404) throw unreachable(base, new Error('the server is not the HTTP API of a node'))
    // A node that is still starting responds with 503 and a partial status.
    if (!status.ok && !(status.status === 503 && status.text.startsWith('{'))) {
      const why = `responds with an error: HTTP ${status.status} ${text(status.text.slice(0, 200))}`
      throw unreachable(base, new Error(why.trim()))
    }
    return {
      url: base,
      ready: readyz.ok,
      readiness: readyz.status === 401 ? '[+]not allowed to ask' : readyz.text,
      status: asObject(JSON.parse(status.text)),
      nodes: nodes.ok ? asArray(asObject(JSON.parse(nodes.text)).nodes).map(asObject) : [],
    }
  } catch (cause) {
    if (cause instanceof DebrosError) throw cause
    throw unreachable(base, cause)
  }
}

function unreachable(url: string, cause: unknown): DebrosError {
  const message = `no node answers at ${url}: ${describeConnectionError(cause)}`
  return new DebrosError('NODE_UNREACHABLE', message, { cause, retryable: true })
}

function formatStatus(report: StatusReport, io: Pick<Io, 'colors' | 'terminalColumns'>): string {
  const { status } = report
  const at = (path: string): unknown =>
    path.split('.').reduce((value: unknown, key) => asObject(value)[key], status)
  const state = report.ready ? paint(io, 'green', 'ready') : paint(io, 'red', 'not ready')
  const facts: readonly (readonly [string, unknown])[] = [
    ['Node', `${text(at('store.node_id')) || '(not open yet)'} at ${report.url}: ${state}`],
    ['Version', text(at('build.version'))],
    // A node that is still catching up may report an outdated feature level.
    ['Features', report.ready ? featuresLine(asObject(at('store.feature_level'))) : ''],
    ['Leader', text(at('store.leader.node_id')) || paint(io, 'red', 'none')],
    ['Raft', raftLine(at)],
    ['Applying', applyingLine(asObject(at('store.applying')))],
    ['Database', text(at('store.sqlite3.db_size_friendly'))],
    ['Data', text(at('store.dir'))],
    ['Uptime', text(at('node.uptime'))],
    ['Backups', backupLine(at, io)],
    ['Off-site', offSiteLine(asObject(at('archive.off_site')), io)],
  ]
  const lines = facts
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `${`${name}:`.padEnd(10)}${value}`)
  if (!report.ready)
    lines.push(`${'Not ready:'.padEnd(10)} ${report.readiness.split('\n').at(-1)?.replace('[+]', '')}`)
  if (report.nodes.length > 0) {
    const members = report.nodes.map(memberOf)
    lines.push('', formatMembers(members, io), '', describeQuorum(members, io))
  }
  const busiest = asArray(at('store.usage')).slice(0, -1).slice(0, BUSIEST_MAX) // drop the `_other` row
  if (busiest.length > 0) lines.push('', formatTable(USAGE_COLUMNS, busiest.map(asObject).map(usageRow)))
  return lines.join('\n')
}

const BUSIEST_MAX = 5
const USAGE_COLUMNS = ['BUSIEST ON THIS NODE', 'REQUESTS', 'WRITE TIME', 'READ TIME', 'WRITTEN', 'REJECTED']

function usageRow({
  namespace,
  requests,
  rejections,
  ...usage
}: Readonly<Record<string, unknown>>): string[] {
  const times = [usage.write_seconds, usage.read_seconds].map((seconds) => `${Number(seconds).toFixed(3)}s`)
  return [namespace, requests, ...times, formatBytes(Number(usage.written_bytes)), rejections].map(text)
}

function applyingLine({ index, namespace, caller, elapsed }: Readonly<Record<string, unknown>>): string {
  const by = caller === undefined ? '' : `, caller ${text(caller)}`
  return index === undefined
    ? ''
    : `entry ${text(index)} for ${text(elapsed)}: namespace ${text(namespace)}${by}`
}

/** The status line for the feature level, or '' if the server reports none, like rqlite. */
function featuresLine({ in_force: inForce, supported }: Readonly<Record<string, unknown>>): string {
  return typeof inForce === 'number' ? withSuggestions(describeFeatureLevel(inForce, Number(supported))) : ''
}

function raftLine(at: (path: string) => unknown): string {
  const state = text(at('store.raft.state'))
  if (state === '') return ''
  const [term, commit, applied] = ['term', 'commit_index', 'applied_index'].map((key) =>
    text(at(`store.raft.${key}`)),
  )
  return `${state}, term ${term}, committed ${commit}, applied ${applied}`
}

/** The status line for the off-site archive, or '' if this node does not upload it. */
function offSiteLine(
  { destination, behind, last_error: error }: Readonly<Record<string, unknown>>,
  io: Pick<Io, 'colors'>,
): string {
  const failure = error === undefined ? '' : `; ${paint(io, 'red', `upload failed: ${text(error)}`)}`
  return destination === undefined ? '' : `${text(destination)}, ${text(behind)} behind${failure}`
}

/** The status line for automatic backups, or '' if they are off or another node makes them. */
function backupLine(at: (path: string) => unknown, io: Pick<Io, 'colors'>): string {
  const error = text(at('auto_backups.last_error'))
  if (error !== '') {
    const next = `retrying every ${text(at('auto_backups.upload_interval'))}; to back up manually: ${suggestedCommand('backup --all FILE')}`
    return `${paint(io, 'red', `the last backup failed: ${error}`)} (${next})`
  }
  const time = text(at('auto_backups.newest_time')) || text(at('auto_backups.last_upload_time'))
  if (time === '') return ''
  const leftOut = at('auto_backups.left_out')
  const without = Array.isArray(leftOut) ? `, without ${leftOut.map(text).join(', ')}` : ''
  const backups = at('auto_backups.backups')
  const late = asArray(backups)
    .map((one) => text(asObject(one).overdue))
    .find(Boolean)
  const overdue = late ? `; ${paint(io, 'red', `the next backup is ${late} overdue`)}` : ''
  return `last backup at ${time}, to ${text(at('auto_backups.upload_destination'))}${without}${overdue}`
}

function memberOf(node: Record<string, unknown>): ClusterMember {
  const { voter, reachable, leader, time } = node
  return {
    id: text(node.id),
    apiUrl: text(node.api_addr),
    address: text(node.addr),
    version: text(node.version),
    voter: voter === true,
    reachable: reachable === true,
    leader: leader === true,
    time: typeof time === 'number' ? time : undefined,
    error: text(node.error),
    ...(Array.isArray(node.connected) && { connected: node.connected.map(text) }),
  }
}

/** Removes control characters, so that an untrusted response cannot control the terminal. */
function text(value: unknown): string {
  return typeof value === 'string' || typeof value === 'number' ? String(value).replace(/\p{Cc}/gu, ' ') : ''
}
