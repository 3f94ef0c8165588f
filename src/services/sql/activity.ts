import type {
  ActivityService,
  InspectionService,
  Pulse,
  RunningStatement,
  SlowStatement,
} from '../../api/index.ts'
import type { Consensus } from '../../cluster/index.ts'
import type { PeerHost } from '../../p2p/index.ts'
import type { ApplyingEntry, SqlMachine } from '../../sql/index.ts'

interface ActivityComponents {
  readonly sql: Pick<SqlMachine, 'activity' | 'applying'>
  readonly consensus: Consensus
  readonly inspection: InspectionService
  readonly host: Pick<PeerHost, 'connection'>
}

export class Activity implements ActivityService {
  readonly #components: ActivityComponents
  readonly #selfId: string

  constructor(components: ActivityComponents, selfId: string) {
    this.#components = components
    this.#selfId = selfId
  }

  get inspection(): InspectionService {
    return this.#components.inspection
  }

  running(): readonly RunningStatement[] {
    return this.#components.sql.activity.running
  }

  applying(): ApplyingEntry | undefined {
    return this.#components.sql.applying
  }

  end(id: number): boolean {
    return this.#components.sql.activity.end(id)
  }

  slow(): readonly SlowStatement[] {
    return this.#components.sql.activity.slow.all
  }

  pulse(): Pulse {
    const { consensus, host } = this.#components
    const { term, commit, applied, config } = consensus.status
    return {
      term,
      leader: consensus.leaderId,
      commitIndex: commit,
      appliedIndex: applied,
      members: config.members.map(({ id, peerId }) => ({
        id,
        connected: id === this.#selfId || host.connection(peerId) !== undefined,
      })),
    }
  }
}
