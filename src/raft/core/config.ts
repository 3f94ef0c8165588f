/**
 * Cluster configurations, membership changes, and the history of configurations in the log. A configuration takes
 * effect as soon as its entry is appended (Raft §6). The history is needed to revert to the previous configuration if
 * that entry is truncated.
 */
import { assert } from '../../base/index.ts'
import type { ClusterConfig, Member, NodeId } from './types.ts'

/**
 * Maximum number of voters and learners combined. Far more than is useful, yet well within the limits of messages that
 * list members.
 */
export const MEMBERS_MAX = 64

export const EMPTY_CONFIG: ClusterConfig = { voters: [], outgoing: [], learners: [], members: [] }

/** The bootstrap configuration. Each member starts as a voter or learner according to its `voter` flag. */
export function initialConfig(members: readonly Member[]): ClusterConfig {
  const ids = (voter: boolean): NodeId[] => members.filter((m) => m.voter === voter).map((m) => m.id)
  return {
    voters: ids(true).sort(),
    outgoing: [],
    learners: ids(false).sort(),
    members: sortMembers(members),
  }
}

export function isJoint(config: ClusterConfig): boolean {
  return config.outgoing.length > 0
}

/** Whether `id` may vote and lead. True in either half of a joint configuration. */
export function isVoter(config: ClusterConfig, id: NodeId): boolean {
  return config.voters.includes(id) || config.outgoing.includes(id)
}

/** All nodes that receive the log: voters of both halves, and learners. */
export function replicas(config: ClusterConfig): NodeId[] {
  return [...new Set([...config.voters, ...config.outgoing, ...config.learners])]
}

export type ConfigChange =
  /**
   * Adds a node as a learner, which votes only after promotion. For an existing member, updates its address or desired
   * role.
   */
  | { readonly type: 'add'; readonly member: Member }
  | { readonly type: 'promote'; readonly id: NodeId }
  | { readonly type: 'demote'; readonly id: NodeId }
  | { readonly type: 'remove'; readonly id: NodeId }

type ChangeResult =
  | { readonly ok: true; readonly config: ClusterConfig }
  | { readonly ok: false; readonly reason: string }

/**
 * Computes the configuration that results from applying `changes` to `current`. The result is a joint configuration if
 * more than one voter changes. A single-voter change needs none, because the old and new majorities always overlap.
 */
export function changeConfig(current: ClusterConfig, changes: readonly ConfigChange[]): ChangeResult {
  if (isJoint(current)) return { ok: false, reason: 'a membership change is still under way' }
  const voters = new Set(current.voters)
  const learners = new Set(current.learners)
  const members = new Map(current.members.map((m) => [m.id, m]))
  for (const change of changes) {
    const reason = applyChange(change, current, voters, learners, members)
    if (reason !== undefined) return { ok: false, reason }
  }
  if (voters.size === 0) return { ok: false, reason: 'the last voter cannot be removed' }
  if (members.size > MEMBERS_MAX) {
    return { ok: false, reason: `a cluster has at most ${MEMBERS_MAX} members` }
  }
  const differing = [...symmetricDifference(new Set(current.voters), voters)]
  return {
    ok: true,
    config: {
      voters: [...voters].sort(),
      outgoing: differing.length > 1 ? current.voters : [],
      learners: [...learners].sort(),
      // Removed members stay listed until the joint configuration ends, because its outgoing half may refer to them.
      members: sortMembers(
        differing.length > 1
          ? [...members.values(), ...current.members.filter((m) => !members.has(m.id))]
          : [...members.values()],
      ),
    },
  }
}

function applyChange(
  change: ConfigChange,
  current: ClusterConfig,
  voters: Set<NodeId>,
  learners: Set<NodeId>,
  members: Map<NodeId, Member>,
): string | undefined {
  const id = change.type === 'add' ? change.member.id : change.id
  if (change.type !== 'add' && !members.has(id)) return `node ${id} is not in the cluster`
  switch (change.type) {
    case 'add': {
      // Check for key conflicts even with nodes that this same change removes. Until the change completes, their
      // replication progress and their votes in a joint configuration still count.
      const taken = [...current.members, ...members.values()]
      const clash = taken.find((m) => m.id !== id && m.peerId === change.member.peerId)
      if (clash !== undefined) return `its key already belongs to node ${clash.id}`
      if (taken.some((m) => m.id === id && m.peerId !== change.member.peerId)) {
        // A new key means that the node lost its disk, including entries it acknowledged, so it must not count as the
        // same voter.
        return `node ${id} is a member with another key; remove that one first`
      }
      members.set(id, change.member)
      if (!voters.has(id)) learners.add(id)
      return undefined
    }
    case 'promote':
      learners.delete(id)
      voters.add(id)
      setWish(members, id, true)
      return undefined
    case 'demote':
      voters.delete(id)
      learners.add(id)
      setWish(members, id, false)
      return undefined
    case 'remove':
      voters.delete(id)
      learners.delete(id)
      members.delete(id)
      return undefined
  }
}

/**
 * Records whether a member is meant to be a voter. A learner with this flag is promoted automatically once it has
 * caught up, so demotion must clear the flag.
 */
function setWish(members: Map<NodeId, Member>, id: NodeId, voter: boolean): void {
  members.set(id, { ...(members.get(id) as Member), voter })
}

/** The final configuration that a joint one leads to. */
export function leaveJoint(config: ClusterConfig): ClusterConfig {
  assert(isJoint(config), 'leave a configuration that is not joint')
  const stays = new Set([...config.voters, ...config.learners])
  return { ...config, outgoing: [], members: config.members.filter((m) => stays.has(m.id)) }
}

function symmetricDifference<T>(a: Set<T>, b: Set<T>): Set<T> {
  return new Set([...[...a].filter((x) => !b.has(x)), ...[...b].filter((x) => !a.has(x))])
}

function sortMembers(members: readonly Member[]): Member[] {
  return [...members].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0))
}

/** The configurations in the log, oldest first; the first one is the snapshot's. */
export class ConfigHistory {
  #versions: { index: number; config: ClusterConfig }[]

  constructor(index: number, config: ClusterConfig) {
    this.#versions = [{ index, config }]
  }

  /** The configuration in force: the last one in the log, committed or not. */
  get current(): ClusterConfig {
    return this.#last.config
  }

  /** Index of the entry that introduced {@link current}. */
  get currentIndex(): number {
    return this.#last.index
  }

  /**
   * The configuration before {@link current}. It is always committed, because a membership change cannot begin until
   * the previous one has committed.
   */
  get previous(): ClusterConfig | undefined {
    return this.#versions.at(-2)?.config
  }

  get #last(): { index: number; config: ClusterConfig } {
    return this.#versions.at(-1) as { index: number; config: ClusterConfig }
  }

  append(index: number, config: ClusterConfig): void {
    assert(index > this.currentIndex, 'configurations are appended in order')
    this.#versions.push({ index, config })
  }

  /** Drops configurations at or after `index`, following a log truncation. */
  truncateFrom(index: number): void {
    while (this.#versions.length > 1 && this.currentIndex >= index) this.#versions.pop()
    assert(this.currentIndex < index, 'the base configuration is never truncated')
  }

  /** The configuration in force at `index` and the entry it came from. */
  at(index: number): { readonly index: number; readonly config: ClusterConfig } {
    const found = this.#versions.findLast((version) => version.index <= index)
    assert(found !== undefined, `no configuration is known at index ${index}`)
    return found
  }

  /**
   * The nodes whose messages are accepted: members of the configuration in force at `commit`, and of all later ones.
   * This includes a node whose removal is still uncommitted, because that node could become leader and overwrite the
   * removal entry.
   */
  membersSince(commit: number): Member[] {
    const members = new Map<NodeId, Member>()
    const committed = this.at(commit).index
    for (const { index, config } of this.#versions) {
      if (index < committed) continue
      for (const member of config.members) members.set(member.id, member)
    }
    return [...members.values()]
  }

  /** Drops configurations that were superseded at or before `index`. */
  compactTo(index: number): void {
    const base = this.at(index)
    this.#versions = this.#versions.filter((version) => version.index >= base.index)
  }

  reset(index: number, config: ClusterConfig): void {
    this.#versions = [{ index, config }]
  }
}
