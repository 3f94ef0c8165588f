/** Reports what has changed since the last pass: role, term, leader and membership. */
import type { RaftCore } from './core/core.ts'
import type { ClusterConfig, NodeId, Role } from './core/types.ts'
import type { Membership } from './membership.ts'
import { leadershipLost, type PendingProposals } from './requests.ts'
import type { RaftDriverComponents, RaftDriverInit } from './types.ts'

interface ChangeReportsComponents extends RaftDriverComponents {
  readonly membership: Membership
  readonly proposals: PendingProposals
}

interface Seen {
  readonly role: Role
  readonly term: number
  readonly leader: NodeId | undefined
  readonly config: ClusterConfig | undefined
  readonly configCommitted: boolean
}

export class ChangeReports {
  readonly #components: ChangeReportsComponents
  readonly #init: RaftDriverInit
  #seen: Seen = { role: 'follower', term: 0, leader: undefined, config: undefined, configCommitted: true }

  constructor(components: ChangeReportsComponents, init: RaftDriverInit) {
    this.#components = components
    this.#init = init
  }

  /** Whether this node has become leader since the last call of `look`. */
  isNewLeader({ role, term }: RaftCore): boolean {
    return role === 'leader' && (this.#seen.role !== 'leader' || this.#seen.term !== term)
  }

  look(core: RaftCore): void {
    const { role, term, leader, config, configCommitted } = core
    const seen = this.#seen
    this.#seen = { role, term, leader, config, configCommitted }
    if (config !== seen.config || configCommitted !== seen.configCommitted || leader !== seen.leader) {
      this.#components.membership.changed(leader, config, core.knownMembers)
      if (config !== seen.config && config.members.length > 0) this.#init.onConfigChange?.(config)
    }
    if (role === seen.role && term === seen.term && leader === seen.leader) return
    if (seen.role === 'leader' && (role !== 'leader' || term > seen.term)) this.#lostLead(seen.term)
    this.#components.logger.info({ term }, describeRole(role, leader))
    this.#init.onRoleChange?.({ role, term, leader })
  }

  /**
   * After losing leadership, abandons pending proposals only after a timeout, because the next leader's entries usually
   * reveal their outcome first.
   */
  #lostLead(term: number): void {
    const { clock, proposals } = this.#components
    if (proposals.size === 0) return
    clock.after(this.#init.settings.outcomeWaitMs, () => {
      proposals.abandon((proposal) => proposal.term <= term, leadershipLost())
    })
  }
}

function describeRole(role: Role, leader: NodeId | undefined): string {
  switch (role) {
    case 'leader':
      return 'this node is now the leader'
    case 'follower':
      return leader === undefined ? 'no leader is known' : `following leader ${leader}`
    case 'pre-candidate':
      return 'starting a pre-vote'
    case 'candidate':
      return 'starting an election'
  }
}
