/**
 * The vocabulary of the pure core. Only plain values: no encoded bytes, no clock, no promise. Indexes count
 * from 1; 0 means "before the first entry". Terms start at 0 and only grow.
 */

/** A node's name inside the cluster, fixed for the life of its data directory. */
export type NodeId = string

/** A node of the cluster, as it is listed in the log. */
export interface Member {
  readonly id: NodeId
  /** The member's libp2p peer id. A stream that claims to come from this member must be authenticated as this peer. */
  readonly peerId: string
  /** `host:port` of its node-to-node listener, as other members reach it. */
  readonly address: string
  /** True if it should vote once it has caught up. False for a permanent learner. */
  readonly voter: boolean
}

/**
 * The membership. While `outgoing` is not empty the configuration is joint (Raft §6): every
 * decision needs a majority of `voters` and a majority of `outgoing`.
 */
export interface ClusterConfig {
  readonly voters: readonly NodeId[]
  readonly outgoing: readonly NodeId[]
  readonly learners: readonly NodeId[]
  readonly members: readonly Member[]
}

export type EntryKind = 'command' | 'noop' | 'config'

export interface Entry {
  readonly index: number
  readonly term: number
  readonly kind: EntryKind
  /**
   * The command's bytes; empty for other entry kinds. The content never changes, but the codec may replace the array
   * with a view into `record`.
   */
  data: Uint8Array
  /** Set exactly when `kind` is `config`. */
  readonly config: ClusterConfig | undefined
  /**
   * The entry's encoded form. The codec caches it here, so that the entry is encoded only once for both disk and
   * network.
   */
  record?: Uint8Array
}

/** An entry's index and term. If two logs contain the same position, they are identical up to it (log matching). */
export type LogPosition = Pick<Entry, 'index' | 'term'>

/** The current term and vote. They must be on disk before any message that depends on them is sent (Raft, figure 2). */
export interface HardState {
  readonly term: number
  readonly vote: NodeId | undefined
}

/** Metadata of a snapshot, which covers all entries up to and including `index`. */
export interface SnapshotMeta {
  readonly index: number
  readonly term: number
  /** The configuration in force at `index`. */
  readonly config: ClusterConfig
  /** Index of the entry that `config` came from. */
  readonly configIndex: number
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

interface MessageHeader {
  readonly from: NodeId
  readonly to: NodeId
  readonly term: number
}

export type Message =
  /** A vote request. `term` is the term being campaigned for, which the sender of a pre-vote has not entered yet. */
  | (MessageHeader & {
      readonly type: 'pre-vote' | 'vote'
      readonly lastIndex: number
      readonly lastTerm: number
      /** Set during a leadership transfer, so that even nodes that still hear from the leader will vote. */
      readonly transfer: boolean
    })
  | (MessageHeader & { readonly type: 'pre-vote-response' | 'vote-response'; readonly granted: boolean })
  | (MessageHeader & {
      readonly type: 'append'
      readonly prevIndex: number
      readonly prevTerm: number
      readonly commit: number
      readonly entries: readonly Entry[]
    })
  | (MessageHeader & {
      readonly type: 'append-response'
      /**
       * On success, the last index known to match the leader's log. On rejection, the `prevIndex` of the rejected
       * append.
       */
      readonly index: number
      readonly reject: boolean
      /** On rejection: the index and term of the last entry at which the logs may still match. */
      readonly hintIndex: number
      readonly hintTerm: number
    })
  /** `round` tells the leader which heartbeat a response answers; it only grows within a term. */
  | (MessageHeader & { readonly type: 'heartbeat'; readonly commit: number; readonly round: number })
  | (MessageHeader & {
      readonly type: 'heartbeat-response'
      readonly round: number
      /** Requests a snapshot at this index or later. Set by the driver of a follower that has lost its applied state. */
      readonly lacksStateAfter?: number | undefined
    })
  /**
   * As core output, asks the driver to stream the snapshot. As core input, reports that a complete snapshot has
   * arrived.
   */
  | (MessageHeader & { readonly type: 'snapshot'; readonly snapshot: SnapshotMeta })
  | (MessageHeader & { readonly type: 'timeout-now' })
  | (MessageHeader & { readonly type: 'read-index'; readonly id: number })
  | (MessageHeader & {
      readonly type: 'read-index-response'
      readonly id: number
      readonly index: number
      /** True if the responding node is not the leader. */
      readonly reject: boolean
    })

/** A read whose index a quorum has confirmed; serve it once `index` is applied. */
export interface ConfirmedRead {
  readonly id: number
  readonly index: number
}

/**
 * The core's output after one or more inputs. The caller handles it in this order:
 * 1. send `messages` immediately (they depend on nothing unwritten);
 * 2. write `hardState`, `snapshot` and `entries` in one durable step, then call `persisted(seq)`; writes are
 *    made in the order of their `seq`, and may be merged;
 * 3. only once that and every earlier write is done, send `messagesAfterPersist`;
 * 4. apply `committed` in order and call `applied(index)`.
 */
export interface Ready {
  /** Identifies this write. 0 if there is nothing to write. */
  readonly seq: number
  readonly hardState: HardState | undefined
  /** A received snapshot to install: it replaces the whole log. */
  readonly snapshot: SnapshotMeta | undefined
  /** Entries to persist. They replace every stored entry with index >= `entries[0].index`. */
  readonly entries: readonly Entry[]
  readonly messages: readonly Message[]
  readonly messagesAfterPersist: readonly Message[]
  readonly committed: readonly Entry[]
  readonly reads: readonly ConfirmedRead[]
  /** Reads that can no longer be confirmed here: leadership changed. Safe to retry. */
  readonly readsAborted: readonly number[]
}
