/** Shows the members for `debros cluster`, and waits for them to change. */

import { setTimeout as sleep } from 'node:timers/promises'
import { stripVTControlCharacters } from 'node:util'
import { DebrosError, suggest, timerMs } from '../../base/index.ts'
import type { ClusterClient, ClusterClientInit, ClusterMember, ConnectionInit } from '../../client/index.ts'
import { toleranceOf } from '../../cluster/doctor/index.ts'
import { askAnyNode } from '../connect/any-node.ts'
import { asOperator } from '../connect/operator.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import type { ApiConnection } from '../http/connection.ts'
import { type Io, paint } from '../io.ts'
import { formatTable } from '../terminal/table.ts'

type Column = readonly [head: string, cell: (member: ClusterMember, io: Pick<Io, 'colors'>) => string]

const COLUMNS: readonly Column[] = [
  ['NODE', ({ id }) => id],
  [
    'ROLE',
    ({ leader, voter }, io) => (leader ? paint(io, 'green', 'leader') : voter ? 'follower' : 'non-voter'),
  ],
  ['RESPONDS', ({ reachable, time }, io) => (reachable ? responseTime(time) : paint(io, 'red', 'no'))],
  ['HTTP API', ({ apiUrl }) => apiUrl],
  ['RAFT ADDRESS', ({ address }) => address],
  ['VERSION', ({ version }) => version],
]

/** Columns to leave out on a narrow terminal, in this order. */
const OPTIONAL = ['VERSION', 'RAFT ADDRESS', 'HTTP API']

/** The table of members, followed by the reasons why some do not respond. */
export function formatMembers(
  members: readonly ClusterMember[],
  io: Pick<Io, 'colors' | 'terminalColumns'>,
): string {
  let columns = COLUMNS
  const render = (): string =>
    formatTable(
      columns.map(([head]) => head),
      members.map((member) => columns.map(([, cell]) => cell(member, io))),
    )
  let table = render()
  for (const optional of OPTIONAL) {
    if (widthOf(table) <= (io.terminalColumns ?? Number.POSITIVE_INFINITY)) break
    columns = columns.filter(([head]) => head !== optional)
    table = render()
  }
  const silent = members.filter(({ reachable }) => !reachable)
  const reasons = silent.map(({ id, error }) => `${id} is unreachable: ${reasonOf(error)}`)
  return [table, ...(reasons.length > 0 ? ['', ...reasons] : [])].join('\n')
}

function responseTime(seconds: number | undefined): string {
  return seconds === undefined ? 'yes' : `in ${(seconds * 1_000).toFixed(1)} ms`
}

function widthOf(table: string): number {
  return Math.max(...table.split('\n').map((line) => stripVTControlCharacters(line).length))
}

/** Extracts the last cause in an error chain, which is the most specific. `--json` shows the whole chain. */
function reasonOf(error: string): string {
  return error.split(': ').at(-1) ?? error
}

const POLL_MS = 50
/** Per-node timeout while polling, after which the next node is tried. */
const POLL_TIMEOUT_MS = 2_000

/** Imports the client lazily, because help and usage errors do not need it. */
export async function openClusterClient(init: ClusterClientInit): Promise<ClusterClient> {
  return (await import('../../client/index.ts')).createClusterClient(init)
}

/** Connects to the first node that responds. Rejects with `NODE_UNREACHABLE` if none does. */
export async function reachCluster(
  urls: readonly string[],
  init: Omit<ClusterClientInit, 'url'>,
): Promise<{ url: string; client: ClusterClient; members: readonly ClusterMember[] }> {
  const { url, answer } = await askAnyNode(urls, async (one) => {
    const client = await openClusterClient({ url: one, ...init })
    return { client, members: await client.members() }
  })
  return { url, ...answer }
}

/** The id of the node at `url`, if the command signs in there with that node's `operator.user`. */
export async function operatedNodeId(
  url: string,
  { credentials, fetch }: ApiConnection,
  timeoutMs: number,
): Promise<unknown> {
  const status = new URL('/status?key=store.node_id', url)
  if (credentials !== undefined || asOperator(status).user === undefined) return undefined
  const response = await fetch(status.href, { signal: AbortSignal.timeout(timerMs(timeoutMs)) })
  return response.ok ? await response.json() : undefined
}

/** Describes whether the cluster has a quorum, and how many more failures it can tolerate. */
export function describeQuorum(members: readonly ClusterMember[], io: Pick<Io, 'colors'>): string {
  const voters = members.filter(({ voter }) => voter)
  const answering = voters.filter(({ reachable }) => reachable).length
  const needed = Math.floor(voters.length / 2) + 1
  const voted = `${voters.length} voter${voters.length === 1 ? '' : 's'}`
  const count = `${answering} of ${voted} ${answering === 1 ? 'is' : 'are'} reachable`
  if (answering < needed) {
    const back = `start or reconnect ${needed - answering} more`
    return paint(io, 'red', `${count}: no quorum, so writes are unavailable; ${back}`)
  }
  const { canFail, brokenLinks } = toleranceOf(members)
  const broken = brokenLinks
    .map(([one, other]) => `, but ${one} and ${other} do not reach each other`)
    .join('')
  if (canFail === undefined)
    return `${count}${broken}; how many can fail is unknown, because older versions do not report their connections`
  return `${count}${broken}; ${canFail === 0 ? 'none' : canFail} can fail without losing quorum`
}

/** Throws `RAFT_NO_LEADER` if there is no quorum, because even a membership change needs one. */
export function requireMajority(members: readonly ClusterMember[]): void {
  const voters = members.filter(({ voter }) => voter)
  const silent = voters.filter(({ reachable }) => !reachable).map(({ id }) => id)
  if (voters.length - silent.length > voters.length / 2) return
  const missing = Math.floor(voters.length / 2) + 1 - (voters.length - silent.length)
  const message =
    `nothing was changed, because the change needs a majority, and ${silent.length} of ${voters.length} voters do not answer. ` +
    `Start ${missing} more of them: ${silent.join(', ')}. If they are permanently lost, see "debros recover --help"`
  throw new DebrosError('RAFT_NO_LEADER', message, { retryable: true })
}

/** Finds a member by id. Throws `NODE_UNKNOWN`, which lists the valid ids. */
export function memberNamed(id: string, members: readonly ClusterMember[]): ClusterMember {
  const found = members.find((member) => member.id === id)
  if (found !== undefined) return found
  const ids = members.map((member) => member.id)
  const meant = suggest(id, ids)
  const hint = meant === undefined ? '' : ` Did you mean ${meant}?`
  throw new DebrosError(
    'NODE_UNKNOWN',
    `there is no node ${id} in this cluster.${hint} It has: ${ids.join(', ')}`,
  )
}

/** Finds the leader among the members. Throws `RAFT_NO_LEADER` if there is none. */
export function leaderOf(members: readonly ClusterMember[], url: string): ClusterMember {
  const found = members.find(({ leader }) => leader)
  if (found !== undefined) return found
  throw new DebrosError(
    'RAFT_NO_LEADER',
    `the node at ${url} knows no leader; "${suggestedCommand('cluster nodes')}" shows which nodes answer. Try again`,
    { retryable: true },
  )
}

/**
 * Polls this node and the other members until one of them reports the expected change. A node that was just removed gets
 * no more updates, so polling it alone may not be enough.
 */
export async function awaitView(
  { url, connection }: { readonly url: string; readonly connection: ConnectionInit },
  members: readonly ClusterMember[],
  timeoutMs: number,
  holds: (members: readonly ClusterMember[]) => boolean,
): Promise<readonly ClusterMember[]> {
  // If the given URL is HTTPS, skip plain HTTP members, so that the credentials are never sent unencrypted.
  const mayAsk = (other: string): boolean => other !== '' && !(isHttps(url) && !isHttps(other))
  const urls = new Set([url, ...members.map(({ apiUrl }) => apiUrl).filter(mayAsk)])
  const deadlineMs = performance.now() + timeoutMs
  for (;;) {
    for (const one of urls) {
      const client = await openClusterClient({ url: one, timeoutMs: POLL_TIMEOUT_MS, ...connection })
      // Skip an unreachable node until the next round.
      const seen = await client.members().catch(() => [])
      if (seen.length > 0 && holds(seen)) return seen
    }
    if (performance.now() > deadlineMs) {
      throw new DebrosError(
        'CLUSTER_CHANGE_UNSEEN',
        `the change was made, but no node has confirmed it within ${timeoutMs / 1_000} s; see "${suggestedCommand('cluster nodes')}"`,
        { retryable: true, outcome: 'unknown' },
      )
    }
    await sleep(POLL_MS)
  }
}

function isHttps(url: string): boolean {
  return url.startsWith('https:')
}
