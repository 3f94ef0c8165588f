/**
 * Decides what `cluster up` does, from what it has found. This is pure, so that tests can try every combination.
 *
 * Two rules hold for every plan. It bootstraps a cluster only on request, and only if every host is empty, or has older
 * data than the bucket. And no step deletes data: the worst that one does is to move such data aside.
 */
import type { Host } from './cluster-file.ts'
import {
  checkKeepsServices,
  checkMayAbandon,
  checkNoOtherCopy,
  comparableArchive,
  describeLag,
  isBehindArchive,
  isRecordedCluster,
  noMajority,
  restoreAdvice,
  strandedAdvice,
} from './comparisons.ts'
import { upRefused } from './errors.ts'
import { RESTORE_STAGES } from './layout.ts'
import { peerAddressOf } from './node-files.ts'
import type { Found, FoundCluster, MemberHost, Request } from './situation.ts'

/** How a member differs from the file. */
export interface Difference {
  /** What changes with a restart. */
  readonly restart: readonly string[]
  /** Whether any file differs. */
  readonly files: boolean
}

export type PlanStep =
  | { readonly do: 'bootstrap' | 'set aside' | 'abandon' | 'join' | 'update files'; readonly host: Host }
  /** These nodes do not serve, and may need each other to start. Those in `changed` get new files first. */
  | {
      readonly do: 'start'
      readonly hosts: readonly Host[]
      readonly changed: readonly Host[]
      readonly changes: readonly string[]
    }
  | { readonly do: 'remove'; readonly name: string }
  | { readonly do: 'restore' }
  /** Without `timelines`: the bucket's newest, which stopped nodes are behind. */
  | { readonly do: 'give up'; readonly timelines?: readonly number[] }
  | {
      readonly do: 'restart'
      readonly hosts: readonly Host[]
      readonly changes: readonly string[]
      readonly hasDowntime: boolean
    }

export interface Plan {
  readonly steps: readonly PlanStep[]
  readonly notes: readonly string[]
  /** Why the machines will still not match the file. */
  readonly problems: readonly string[]
}

/** Finds the hosts' cluster, or returns undefined if none has one. Throws if they have several, or not the file's. */
export function clusterOf(
  found: readonly Found[],
  { recordedId }: Pick<Request, 'recordedId'>,
): FoundCluster | undefined {
  for (const one of found) {
    const { name, ssh } = one.host
    if (one.kind === 'foreign')
      throw upRefused(
        `${ssh} has an installation of debros that "cluster up" did not make. Use another machine, or manage this one by hand.`,
      )
    const installed = one.kind === 'member' ? one.facts.record?.name : name
    if (installed !== name)
      throw upRefused(`${ssh} runs the node ${installed}, not ${name}. A member keeps its name.`)
  }
  const all = found.filter((one) => one.kind === 'member').toSorted(byKnowledge)
  const [newest] = all.toSorted((a, b) => b.node.ancestors.length - a.node.ancestors.length)
  if (newest === undefined) return undefined
  const { clusterId: id, ancestors } = newest.node
  const hosts = all.filter(({ node }) => node.clusterId === id) as [MemberHost, ...MemberHost[]] // includes `newest`
  const superseded = all.filter(({ node }) => node.clusterId !== id)
  // An ancestor that still has a leader was only out of reach, and may have newer writes.
  if (superseded.some(({ node }) => !ancestors.includes(node.clusterId) || node.running?.isCaughtUp))
    throw upRefused(
      `the hosts belong to different clusters:\n${all.map(({ host, node }) => `  ${host.name}: ${node.clusterId}`).join('\n')}\n` +
        'Check "hosts". After a recovery, see docs/operating/recovery.md#if-the-others-were-only-unreachable',
    )
  const restores = hosts.flatMap(({ facts }) => facts.record?.restore ?? [])
  const [restore] = restores.toSorted(
    (a, b) => RESTORE_STAGES.indexOf(b.stage) - RESTORE_STAGES.indexOf(a.stage),
  )
  if (!hosts.some((one) => isRecordedCluster(one, recordedId)))
    throw upRefused(
      `the hosts belong to another cluster, ${id}, than the file's, ${recordedId}. Check "hosts".`,
    )
  return { id, hosts, superseded, members: hosts[0].node.members, restore }
}

/** The leader first, then nodes that follow it, then the longest logs. */
function byKnowledge(a: MemberHost, b: MemberHost): number {
  const rank = ({ node: { running, position } }: MemberHost): number[] => [
    Number(running?.isCaughtUp === true),
    Number(running?.isCaughtUp === true && running.isLeader),
    ...position,
  ]
  const [left, right] = [rank(a), rank(b)]
  return left.map((value, i) => (right[i] ?? 0) - value).find((difference) => difference !== 0) ?? 0
}

/** Throws `CLUSTER_UP_REFUSED` if nothing may be done. */
export function plan(
  found: readonly Found[],
  request: Request,
  differenceOf: (member: MemberHost) => Difference,
): Plan {
  const cluster = clusterOf(found, request)
  const problems = found.flatMap((one) => ('why' in one ? `${one.host.name} is ${one.kind}: ${one.why}` : []))
  if (cluster === undefined) return firstPlan(found, request, problems)
  const { hosts, superseded, members } = cluster
  const voters = members.filter(({ votes }) => votes).map(({ id }) => id)
  const isMajority = (names: readonly string[], of: readonly string[]): boolean =>
    2 * of.filter((id) => names.includes(id)).length > of.length
  const names = hosts.map(({ host }) => host.name)
  const { intent, consent } = request
  const archive = comparableArchive(cluster, request)
  const finishesRestore = isRestoring(cluster, request, problems)
  const isDown = !hosts[0].node.running?.isCaughtUp && !isMajority(names, voters)
  // Disks that were all reset to a snapshot form a majority, too.
  const isStopped = hosts.every(({ node }) => node.running === undefined)
  const isBehind = (isDown || isStopped) && isBehindArchive(cluster, archive)
  if (isBehind && intent === 'restore') {
    checkMayAbandon(cluster, found, { ...request, archive })
    return { ...firstPlan(found, request, problems), notes: [describeLag(cluster, archive)] }
  }
  if (isDown) throw upRefused(noMajority(cluster, archive, problems))
  if (isBehind && !consent.ignoreArchive)
    throw upRefused(
      [
        ...restoreAdvice(cluster, archive, problems),
        'To start with the older data: debros cluster up --ignore-archive',
      ].join('\n'),
    )
  if (intent === 'restore') checkIsOwnRestore(cluster)
  checkKeepsServices(cluster, request)

  const isListed = (name: string): boolean => found.some(({ host }) => host.name === name)
  const isServing = ({ host, node }: MemberHost): boolean =>
    node.running?.isCaughtUp === true && members.some(({ id }) => id === host.name)
  const changesOf = (member: MemberHost): readonly string[] => [
    ...differenceOf(member).restart,
    ...(member.facts.isUnsettled ? ['an interrupted change'] : []),
  ]
  const steps: PlanStep[] = []
  const idle = hosts.filter(
    (one) => !isServing(one) || !one.facts.isEnabled || !voters.includes(one.host.name),
  )
  const serving = hosts.filter(isServing).map(({ host }) => host.name)
  // A voter that lags still acknowledges writes.
  const isNeeded = ({ host, node }: MemberHost): boolean =>
    node.running !== undefined &&
    voters.includes(host.name) &&
    serving.length > 0 &&
    !isMajority(serving, voters)
  const changed = idle.filter((one) => !isServing(one) && !isNeeded(one) && changesOf(one).length > 0)
  if (idle.length > 0)
    steps.push({
      do: 'start',
      hosts: idle.map(hostOf),
      changed: changed.map(hostOf),
      changes: [...new Set(changed.flatMap(changesOf))],
    })
  const { stranded = [] } = hosts[0].node.running ?? {}
  if (isBehind) steps.push({ do: 'give up' })
  else if (consent.ignoreArchive && stranded.length > 0) steps.push({ do: 'give up', timelines: stranded })
  else if (request.wanted !== undefined) problems.push(...stranded.map(strandedAdvice))
  const joiners = found.filter((one) => one.kind === 'empty' || superseded.includes(one as MemberHost))
  // A file from an older branch may name the machine that a member had before it was replaced.
  const isElsewhere = (one: Found): boolean =>
    one.kind === 'member'
      ? !one.node.running &&
        members.some(
          ({ id, address }) => id === one.host.name && address && address !== peerAddressOf(one.host),
        )
      : one.kind === 'empty'
  const taken = found.find(
    (one) => isElsewhere(one) && hosts[0].node.running?.reaches?.includes(one.host.name),
  )
  if (taken !== undefined)
    throw upRefused(
      `${taken.host.name} still runs on another machine than ${taken.host.ssh}. Correct "hosts". To move the node, stop it there first.`,
    )
  for (const { kind, host } of joiners)
    steps.push(...(kind === 'member' ? [{ do: 'set aside', host } as const] : []), { do: 'join', host })
  for (const name of request.remove) steps.push({ do: 'remove', name })
  if (finishesRestore) steps.push({ do: 'restore' })

  const unchanged = hosts.filter((one) => !changed.includes(one))
  const outdated = unchanged.filter((one) => changesOf(one).length > 0)
  for (const one of unchanged)
    if (!outdated.includes(one) && differenceOf(one).files) steps.push({ do: 'update files', host: one.host })
  const working = [...names, ...joiners.map(({ host }) => host.name)]
  const finalVoters = [...new Set([...voters, ...working])].filter((id) => !request.remove.includes(id))
  const hasDowntime = finalVoters.length <= 2
  if (
    outdated.length > 0 &&
    (hasDowntime
      ? finalVoters.every((id) => working.includes(id))
      : isMajority(working.slice(1), finalVoters))
  )
    steps.push({
      do: 'restart',
      hosts: outdated.map(hostOf).toReversed(),
      changes: [...new Set(outdated.flatMap(changesOf))],
      hasDowntime,
    })
  else if (outdated.length > 0)
    problems.push(
      `${outdated.map(({ host }) => host.name).join(', ')} cannot be restarted, because the others would lack a majority. Repair or remove the missing members first.`,
    )

  const notes = members
    .filter(({ id }) => !isListed(id) && !request.remove.includes(id))
    .map(({ id }) => `${id} is a member, but not in the file. To remove it: debros cluster up --remove ${id}`)
  for (const { host } of hosts)
    if (members.length > 0 && !members.some(({ id }) => id === host.name))
      notes.push(
        `${host.name} is not a member, and will rejoin. If you have removed it, take it out of the file.`,
      )
  return { steps, notes, problems }
}

function hostOf({ host }: Found): Host {
  return host
}

function firstPlan(found: readonly Found[], request: Request, problems: readonly string[]): Plan {
  const { intent } = request
  if (problems.length > 0)
    throw upRefused(
      `${problems.join('\n')}\nA new cluster needs every host, because one that cannot be examined may have one.`,
    )
  if (intent === 'match')
    throw upRefused(
      'all hosts are empty.\n  To start a new cluster:          debros cluster up --new\n  To bring back the lost cluster:  debros cluster up --restore',
    )
  checkNoOtherCopy(request)
  const steps = [
    ...found.flatMap(({ kind, host }): PlanStep[] => (kind === 'member' ? [{ do: 'abandon', host }] : [])),
    ...found.map(({ host }, i): PlanStep => ({ do: i === 0 ? 'bootstrap' : 'join', host })),
  ]
  return { steps: intent === 'restore' ? [...steps, { do: 'restore' }] : steps, notes: [], problems: [] }
}

/** Whether this run continues a restore. Throws if one is unfinished, and the run cannot finish it. */
function isRestoring({ restore }: FoundCluster, { intent }: Request, problems: readonly string[]): boolean {
  if (restore?.stage !== 'begun' && restore?.stage !== 'restored') return false
  if (intent !== 'restore')
    throw upRefused(
      'a restore was interrupted, so the data may be incomplete. Finish it: debros cluster up --restore',
    )
  // Only the missing host may have recorded that the data is back.
  if (problems.length > 0) throw upRefused(`${problems.join('\n')}\nA restore needs every host.`)
  return true
}

/** A restore may be repeated only until a run has reported it. */
function checkIsOwnRestore({ restore, id }: FoundCluster): void {
  if (restore === undefined)
    throw upRefused(
      `the hosts already have a cluster, ${id}. --restore needs empty machines, and never replaces data.`,
    )
  if (restore.isReported)
    throw upRefused(
      'these hosts were restored earlier, and no run replaces data. To restore again, use empty machines.',
    )
}
