/**
 * Diagnoses the cluster from its members' checkups: why it lacks a quorum, a leader or full connectivity, and why it is
 * slow.
 */

import type { Checkup } from '../../api/index.ts'
import { formatDuration, parseHostPort } from '../../base/index.ts'
import { unenforcedKeysWarning } from '../../sql/portable/index.ts'
import { countsAsFull } from '../disk/fullness.ts'
import { leftoverBackups, missingBackups } from './backup-notes.ts'
import type { Answering, Finding } from './finding.ts'

/** Maximum clock skew. Timestamps in databases and key expiry depend on clocks; elections do not. */
export const CLOCK_MS_MAX = 1_000
/** The latency above which a disk is reported as slow. Every write waits for the disks of a majority. */
const DISK_MS_MAX = 50
const RESPONSE_MS_MAX = 500
const BEHIND_MAX = 10_000

export function diagnose(checkups: readonly Checkup[]): Finding[] {
  const answering = checkups.filter((one): one is Answering => one.found !== undefined)
  return [
    ...quorum(checkups, answering),
    ...silent(checkups, answering),
    ...answering.filter(({ found }) => found.diverged).map(diverged),
    ...answering.flatMap(stuck),
    ...internalErrors(answering),
    ...answering.flatMap(diskSpace),
    ...answering.flatMap(memory),
    ...addresses(checkups),
    ...answering.flatMap(staleAddress),
    ...named(answering, 'duplicates').map(duplicate),
    ...answering.flatMap(otherCluster),
    ...links(answering),
    ...versions(answering),
    ...upgrades(answering),
    ...clocks(answering),
    ...answering.flatMap(slowness),
    ...answering.flatMap(backups),
    ...missingBackups(answering),
    ...leftoverBackups(answering),
    ...answering.flatMap(certificates),
    ...answering.flatMap(logins),
    ...answering.flatMap(secret),
    ...named(answering, 'appProblems').map((problem) => ({
      kind: 'app' as const,
      problem: `the app ${problem}`,
      next: 'see "debros logs", and docs/deploy.md',
    })),
    ...walletFindings(answering),
    ...rules(answering),
    ...foreignKeys(answering),
  ]
}

/** The kinds of data that no backup contains. They are not reported as problems, because an operator cannot fix that. */
export function leftOutOfBackups(checkups: readonly Checkup[]): readonly string[] {
  return checkups.find(({ found }) => found?.leftOut?.length)?.found?.leftOut ?? []
}

function quorum(checkups: readonly Checkup[], answering: readonly Answering[]): Finding[] {
  const voters = checkups.filter(({ voter }) => voter)
  const responding = answering.filter(({ voter }) => voter).length
  const needed = Math.floor(voters.length / 2) + 1
  if (responding < needed) {
    const problem = `no quorum: ${responding} of ${voters.length} voters respond, and ${needed} are needed. Writes are unavailable`
    const next = `start ${needed - responding} more of them. If they are permanently lost: debros recover`
    return [{ kind: 'quorum', problem, next }]
  }
  if (checkups.some(({ leader }) => leader)) return []
  const next =
    'check again in a few seconds. If the problem persists, see the other findings, and raise raft.election_timeout if nodes are slow'
  return [{ kind: 'leader', problem: 'no leader, although enough voters respond', next }]
}

function silent(checkups: readonly Checkup[], answering: readonly Answering[]): Finding[] {
  // Without a quorum, no member can be removed.
  const canRemove = quorum(checkups, answering).every(({ kind }) => kind !== 'quorum')
  return checkups
    .filter(({ found }) => found === undefined)
    .map(({ id, address, error }) => {
      // A member to which another is connected may well be running, so do not suggest removing it.
      const linked = answering.find(({ found }) => found.connected.includes(id))
      const next = linked
        ? `${linked.id} is still connected to it. Check that it is not frozen, that --adv-addr is its current address, and that its port is open`
        : `start the node, or open its port in the firewall${canRemove ? `. If the node is permanently lost: debros cluster remove ${id}` : ''}`
      return { kind: 'silent' as const, problem: `${id} is not responding at ${address}: ${error}`, next }
    })
}

function diverged({ id }: Answering): Finding {
  return {
    kind: 'data',
    problem: `the data of ${id} is corrupt, or differs from that of other members`,
    next: 'a majority with intact data repairs the node. If the problem persists, restore the namespaces named in its log (docs/operating/recovery.md)',
  }
}

function stuck({ id, found: { stuckAt, stuckReason } }: Answering): Finding[] {
  if (!stuckAt) return []
  const problem = `${id} is stuck, and serves no data: ${stuckReason || `it cannot apply log entry ${stuckAt}`}`
  const next = `start all nodes. If none can apply the entry: debros cluster skip-entry ${stuckAt}`
  return [{ kind: 'data', problem, next }]
}

function internalErrors(answering: readonly Answering[]): Finding[] {
  const counts = named(answering, 'internalErrors').map((one) => one.split(' '))
  return [...Map.groupBy(counts, ([namespace]) => namespace)].map(([namespace, all]) => ({
    kind: 'data',
    problem: `SQLite could not plan ${Math.max(...all.map(([, count]) => Number(count)))} of the requests in the namespace "${namespace}" ("internal query planner error")`,
    next: 'report this bug, with the statement, the schema and the rules',
  }))
}

function diskSpace({ id, leader, found: { disk, diskProblem } }: Answering): Finding[] {
  if (disk === undefined || disk.availableBytes >= 2 * disk.reserveBytes) {
    const problem = `${id} cannot write to its data directory: ${diskProblem}`
    return diskProblem
      ? [{ kind: 'disk', problem, next: 'check the disk, its quota and its permissions' }]
      : []
  }
  const [free, reserve] = [disk.availableBytes, disk.reserveBytes].map((bytes) => Math.floor(bytes / 2 ** 20))
  const state = countsAsFull(disk) ? 'full' : 'nearly full'
  const effect = leader
    ? `Below ${reserve} MiB, writes that add data are rejected`
    : 'The node stops when none is left'
  const problem = `the disk of ${id} is ${state}: ${free} MiB are free once recent writes are saved. ${effect}`
  return [
    {
      kind: 'disk',
      problem,
      next: 'enlarge the disk, or delete data (docs/operating/recovery.md#full-disk)',
    },
  ]
}

function memory({ id, found: { memoryProblem, memoryHolders = [] } }: Answering): Finding[] {
  if (memoryProblem === undefined) return []
  const holders = memoryHolders.map((entry) => {
    const [name, ...rest] = entry.split(' ') // `Tenants.holderOf` names the shares
    if (name === '_log') return `writes that wait for a snapshot (${rest.at(-1)} MiB)`
    if (name === '' || name === '_strangers') return `unidentified callers (${rest.at(-1)} MiB)`
    const where = name === '_wallets' ? 'namespaces claimed by wallets' : `"${name}"`
    return `${rest[0] === 'trusted' ? 'trusted callers' : 'end users'} of ${where} (${rest.at(-1)} MiB)`
  })
  const problem = `${id} is short of memory: ${memoryProblem}${holders.length > 0 ? `. Largest holders: ${holders.join(', ')}` : ''}`
  const next =
    'if this lasts, have callers ask for less at a time, spread them over more nodes, or give the node more memory (docs/operating/memory.md#memory-for-callers)'
  return [{ kind: 'memory', problem, next }]
}

function addresses(checkups: readonly Checkup[]): Finding[] {
  const isLoopback = ({ address }: Checkup): boolean =>
    /^(?:localhost|127\..*|::1)$/.test(parseHostPort(address)?.host ?? '')
  const hidden = checkups.filter(isLoopback)
  if (hidden.length === checkups.length) return []
  return hidden.map(({ id, address }) => ({
    kind: 'address',
    problem: `${id} advertises the loopback address ${address}, which other machines cannot reach`,
    next: 'restart the node with --adv-addr set to the host name or IP address of its machine',
  }))
}

function staleAddress({ id, address, found: { addressProblem } }: Answering): Finding[] {
  if (!addressProblem) return []
  const problem = `${id} is running, but cannot be reached at its advertised address ${address} (${addressProblem})`
  const next = 'restart the node with --adv-addr set to its current address, or open its port in the firewall'
  return [{ kind: 'address', problem, next }]
}

function otherCluster({ id, found: { otherLeader } }: Answering): Finding[] {
  if (otherLeader === undefined) return []
  const problem = `another cluster with this secret, led by ${otherLeader}, expects a member at the address of ${id}. Both accept writes`
  const next =
    'back up both, decide which one stays, and stop the nodes of the other (docs/operating/recovery.md#replace-a-member)'
  return [{ kind: 'address', problem, next }]
}

function duplicate(entry: string): Finding {
  const [id, address] = entry.split(' ')
  return {
    kind: 'address',
    problem: `a node at ${address} was started from a copy of the data directory of ${id}, and was rejected`,
    next: 'stop the copy. To add a node, start it with a new directory and another --id',
  }
}

function links(answering: readonly Answering[]): Finding[] {
  return answering.flatMap((one, i) =>
    answering
      .slice(i + 1)
      .filter((other) => !one.found.connected.includes(other.id) && !other.found.connected.includes(one.id))
      .map((other) => ({
        kind: 'links' as const,
        problem: `${one.id} and ${other.id} cannot reach each other`,
        next: `allow ${one.id} to connect to ${other.address}, and ${other.id} to ${one.address}`,
      })),
  )
}

function versions(answering: readonly Answering[]): Finding[] {
  const byVersion = Map.groupBy(answering, ({ found }) => found.version)
  if (byVersion.size <= 1) return []
  const shown = [...byVersion].map(
    ([version, nodes]) => `${version} on ${nodes.map(({ id }) => id).join(', ')}`,
  )
  const next = 'upgrade all nodes to the newest version. Until then, its new features are unavailable'
  return [{ kind: 'versions', problem: `nodes have different versions: ${shown.join('; ')}`, next }]
}

function upgrades(answering: readonly Answering[]): Finding[] {
  const waiting = answering.filter(({ found }) => found.upgradeProblem !== undefined)
  return waiting.map(({ id, found }) => ({
    kind: 'versions',
    problem: `${id} ${found.upgradeProblem}`,
    next: 'do that; the level then rises by itself (docs/operating/upgrading.md#older-releases)',
  }))
}

/** Compares clocks with the median, to identify the wrong one. */
function clocks(answering: readonly Answering[]): Finding[] {
  const sorted = answering.map(({ found }) => found.clockAheadMs).sort((a, b) => a - b)
  const medianMs = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0
  return answering.flatMap(({ id, found }) => {
    const aheadMs = found.clockAheadMs - medianMs
    if (Math.abs(aheadMs) - found.clockErrorMs < CLOCK_MS_MAX) return []
    const by = formatDuration(Math.round(Math.abs(aheadMs) / 100) * 100)
    const problem = `the clock of ${id} is ${by} ${aheadMs > 0 ? 'ahead' : 'behind'}`
    return [{ kind: 'clock' as const, problem, next: 'synchronize the clocks of all machines (NTP)' }]
  })
}

function backups({ id, found: { backupFailure = '' } }: Answering): Finding[] {
  if (backupFailure === '') return []
  const problem = `${id} could not make the last automatic backup: ${backupFailure}`
  const next =
    'fix the cause; the node retries automatically. Until then, back up manually: debros backup --all FILE'
  return [{ kind: 'backup', problem, next }]
}

function certificates({ id, found }: Answering): Finding[] {
  return (found.certificates ?? []).map((one) => ({
    kind: 'certificate',
    problem: `a certificate of ${id} must be renewed. ${one}`,
    next: 'replace the certificate files; the node reloads them without a restart',
  }))
}

function secret({ id, found: { secretProblem } }: Answering): Finding[] {
  if (secretProblem === undefined) return []
  return [{ kind: 'secret', problem: `${id} ${secretProblem}`, next: 'see docs/operating/leaks.md' }]
}

function logins({ id, found }: Answering): Finding[] {
  return (found.loginProviders ?? []).map((name) => ({
    kind: 'logins',
    problem: `${id} cannot fetch the keys of the login provider "${name}", so some end users may be unable to sign in`,
    next: 'see the log of the node for the cause. The node retries automatically',
  }))
}

/** Collects the values of the field `list` from every member's health report, without duplicates. */
function named(
  answering: readonly Answering[],
  list:
    | 'appProblems'
    | 'duplicates'
    | 'internalErrors'
    | 'brokenRules'
    | 'usedRowids'
    | 'openToWallets'
    | 'openedBySignIn'
    | 'claimedByWallets'
    | 'missingLimits'
    | 'unenforcedKeys'
    | 'orphanedRows',
): string[] {
  return [...new Set(answering.flatMap(({ found }) => found[list] ?? []))]
}

function rules(answering: readonly Answering[]): Finding[] {
  return [
    ...named(answering, 'usedRowids').map((namespace) => ({
      kind: 'rules' as const,
      problem: `the namespace "${namespace}" relies on the rowids of a table without an INTEGER PRIMARY KEY, which a rebuild renumbers`,
      next: `find the table, and use its key instead: debros rules check --namespace ${namespace}`,
    })),
    ...named(answering, 'brokenRules').map((namespace) => ({
      kind: 'rules' as const,
      problem: `the namespace "${namespace}" has a broken rule, which denies its action to all restricted callers`,
      next: `find and fix the rule: debros rules check --namespace ${namespace}`,
    })),
    ...named(answering, 'missingLimits').map((command) => ({
      kind: 'limits' as const,
      problem: `the namespace "${command.split(' ')[0]}" predates namespace limits and is exempt from them, so its untrusted callers can slow down the cluster`,
      next: `debros namespace limit ${command}`,
    })),
  ]
}

function foreignKeys(answering: readonly Answering[]): Finding[] {
  return [
    ...named(answering, 'unenforcedKeys').map(unenforcedKeysWarning),
    ...named(answering, 'orphanedRows').map((namespace) => ({
      problem: `the namespace "${namespace}" has foreign keys that are violated, or cannot be checked`,
      next: `debros foreign-keys check --namespace ${namespace}`,
    })),
  ].map((finding) => ({ kind: 'foreign-keys', ...finding }))
}

function slowness({ id, found }: Answering): Finding[] {
  const { ready, diskMs, behind, answerMs } = found
  const findings: Finding[] = []
  if (diskMs > DISK_MS_MAX) {
    const problem = `the disk of ${id} takes ${Math.round(diskMs)} ms to persist a small write`
    const next = 'check for other load on the disk, or move the data directory to a faster disk'
    findings.push({ kind: 'disk', problem, next })
  }
  if ((!ready || behind > BEHIND_MAX) && !found.stuckAt && found.upgradeProblem === undefined) {
    const problem = `${id} has not caught up with the cluster${behind > 0 ? `: ${behind} entries are missing` : ''}`
    findings.push({ kind: 'starting', problem, next: 'wait. If the node does not catch up, see its log' })
  }
  if (answerMs - diskMs * 5 > RESPONSE_MS_MAX) {
    const next = 'check whether its CPU is busy (debros peers) or the network is slow'
    findings.push({ kind: 'network', problem: `${id} takes ${Math.round(answerMs)} ms to respond`, next })
  }
  return findings
}

/** Finds namespaces where a wallet's sign-in created access that bypasses row-level security or the login provider. */
function walletFindings(answering: readonly Answering[]): Finding[] {
  return [
    ...named(answering, 'openToWallets').map((namespace) => ({
      kind: 'logins' as const,
      problem: `the namespace "${namespace}" has rules or a login provider, but its grant to "*" lets any new wallet bypass them`,
      next: `debros grant '*' rows --namespace ${namespace}, or "none" instead of "rows"`,
    })),
    ...named(answering, 'openedBySignIn').map((namespace) => ({
      kind: 'logins' as const,
      problem: `a sign-in has opened the namespace "${namespace}" to every wallet, and those that have signed in keep their rights`,
      next: `debros grant '*' none --namespace ${namespace}. To keep it open, name the rights instead of "none"`,
    })),
    ...named(answering, 'claimedByWallets').map((claim) => {
      const [namespace, wallet] = claim.split(' ')
      return {
        kind: 'logins' as const,
        problem: `the namespace "${namespace}" has rules or a login provider, but the wallet ${wallet} claimed it by logging in`,
        next: `if you trust this wallet: debros grant ${wallet} admin --namespace ${namespace}. Otherwise, move your data to another namespace`,
      }
    }),
  ]
}
