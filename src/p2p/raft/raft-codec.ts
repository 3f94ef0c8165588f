/** Raft's messages and configurations in their wire form (proto/raft.proto). Decoders validate what they read. */
import { assert, assertNever, DebrosError } from '../../base/index.ts'
import type { ClusterConfig, Entry, Member, Message, SnapshotMeta } from '../../raft/index.ts'
import {
  APPEND_FRAME_BYTES_MAX,
  APPEND_FRAME_ENTRIES_MAX,
  AppendFrame,
  CONFIG_MEMBERS_MAX,
  ControlFrame,
  checkInteger,
  checkName,
  checkPresent,
  decodeFrame,
  malformed,
  RECORD_BYTES_MAX,
  type ClusterConfig as WireConfig,
  type SnapshotMeta as WireSnapshotMeta,
} from '../../wire/index.ts'

type AppendMessage = Extract<Message, { type: 'append' }>

/** A frame, as one or more buffers. */
export type OutboundFrame = readonly Uint8Array[]

/** The codec for Raft log records. Each record is checksummed, and cached in `entry.record` once encoded. */
export interface EntryCodec {
  encodeEntry(entry: Entry): Uint8Array
  /** Throws if the bytes are not a complete, intact record. */
  decodeEntry(record: Uint8Array): Entry
}

/** Protobuf overhead per record: the field's tag and length. */
const FIELD_BYTES = 6

/** Bytes reserved for the fields before the records. */
const HEADER_BYTES = 64

/**
 * Encodes append messages. A leader sends the same run of entries to several followers, so the run is encoded once and
 * cached. Each follower's header fields are simply prepended, which works because protobuf merges concatenated
 * messages. Only the latest run is cached, because it goes to all up-to-date followers in the same pass of the Raft
 * driver.
 */
export class AppendEncoder {
  readonly #codec: EntryCodec
  readonly #group: number
  /**
   * The most recently encoded run of entries. Its first and last entry suffice as a cache key, because they determine
   * all entries in between.
   */
  #last: { first: Entry; last: Entry; count: number; records: Uint8Array } | undefined
  #runsEncoded = 0

  constructor(components: EntryCodec, init: { readonly group: number }) {
    this.#codec = components
    this.#group = init.group
  }

  /** How many runs of entries have been encoded. Several frames may reuse one run. */
  get runsEncoded(): number {
    return this.#runsEncoded
  }

  /**
   * Encodes a message as one frame, or as several if its entries do not fit in one. Each frame is an append message
   * that continues the previous one. Throws `P2P_ENTRY_TOO_LARGE` if a single entry exceeds the frame size.
   */
  encode(message: AppendMessage): OutboundFrame[] {
    if (message.entries.length === 0) return [[this.#header(message, message.prevIndex, message.prevTerm)]]
    const frames: OutboundFrame[] = []
    let prevIndex = message.prevIndex
    let prevTerm = message.prevTerm
    for (const run of this.#runs(message.entries)) {
      frames.push([this.#header(message, prevIndex, prevTerm), this.#records(run)])
      const last = run.at(-1)
      assert(last !== undefined, 'a run of entries is empty')
      prevIndex = last.index
      prevTerm = last.term
    }
    return frames
  }

  #header(message: AppendMessage, prevIndex: number, prevTerm: number): Uint8Array {
    const { term, commit } = message
    return AppendFrame.encode({ group: this.#group, term, prevIndex, prevTerm, commit })
  }

  /** Splits the entries into runs that each fit in a frame. */
  #runs(entries: readonly Entry[]): (readonly Entry[])[] {
    const runs: (readonly Entry[])[] = []
    let from = 0
    let bytes = HEADER_BYTES
    entries.forEach((entry, at) => {
      const recordBytes = this.#codec.encodeEntry(entry).length
      if (recordBytes > RECORD_BYTES_MAX) throw entryTooLarge(entry, recordBytes)
      const full = bytes + FIELD_BYTES + recordBytes > APPEND_FRAME_BYTES_MAX
      if (full || at - from === APPEND_FRAME_ENTRIES_MAX) {
        runs.push(entries.slice(from, at))
        from = at
        bytes = HEADER_BYTES
      }
      bytes += FIELD_BYTES + recordBytes
    })
    runs.push(from === 0 ? entries : entries.slice(from))
    return runs
  }

  #records(run: readonly Entry[]): Uint8Array {
    const first = run[0]
    const last = run.at(-1)
    assert(first !== undefined && last !== undefined, 'a run of entries is empty')
    const known = this.#last
    if (known?.first === first && known.last === last && known.count === run.length) return known.records
    const records = AppendFrame.encode({ records: run.map((entry) => this.#codec.encodeEntry(entry)) })
    this.#last = { first, last, count: run.length, records }
    this.#runsEncoded += 1
    return records
  }
}

/** Throws `WIRE_MALFORMED` if a correct leader could not have sent this append. */
export function decodeAppend(bytes: Uint8Array, context: StreamContext, codec: EntryCodec): AppendMessage {
  const frame = decodeFrame('append frame', () =>
    AppendFrame.decode(ownBytes(bytes), { limits: { records: APPEND_FRAME_ENTRIES_MAX } }),
  )
  checkGroup(frame.group, context)
  const term = checkInteger(frame.term, 'term')
  const prevIndex = checkInteger(frame.prevIndex, 'previous index')
  const prevTerm = checkInteger(frame.prevTerm, 'previous term')
  let last = { index: prevIndex, term: prevTerm }
  const entries = frame.records.map((record) => {
    if (record.length > RECORD_BYTES_MAX) throw malformed(`a record of ${record.length} bytes`)
    const entry = decodeFrame('log entry', () => codec.decodeEntry(record))
    if (entry.index !== last.index + 1) throw malformed(`entry ${entry.index} follows ${last.index}`)
    if (entry.term < last.term || entry.term > term) {
      throw malformed(`entry of term ${entry.term} after term ${last.term} in a message of term ${term}`)
    }
    last = entry
    return entry
  })
  const commit = checkInteger(frame.commit, 'commit')
  return { type: 'append', from: context.from, to: context.to, term, prevIndex, prevTerm, commit, entries }
}

/**
 * Copies a frame that is a small view of a larger buffer, such as a 64 KiB read. Decoded entries are long-lived views
 * of the frame, and would otherwise pin that whole buffer.
 */
function ownBytes(frame: Uint8Array): Uint8Array {
  return 2 * frame.byteLength < frame.buffer.byteLength ? new Uint8Array(frame) : frame
}

function entryTooLarge(entry: Entry, recordBytes: number): DebrosError {
  return new DebrosError(
    'P2P_ENTRY_TOO_LARGE',
    `entry ${entry.index} takes ${recordBytes} bytes where ${RECORD_BYTES_MAX} can be sent`,
  )
}

/** Every message that is neither entries nor a snapshot. */
export type ControlMessage = Exclude<Message, { type: 'append' | 'snapshot' }>

/** The common context of all frames on a stream: its Raft group, and the two nodes named in its Hello. */
export interface StreamContext {
  readonly group: number
  readonly from: string
  readonly to: string
}

export function encodeControl(message: ControlMessage, group: number): Uint8Array {
  return ControlFrame.encode(controlFrame(message, group))
}

export function encodePing(ping: number): Uint8Array {
  return ControlFrame.encode({ ping })
}

function controlFrame(message: ControlMessage, group: number): Partial<ControlFrame> {
  const { term } = message
  switch (message.type) {
    case 'pre-vote':
      return { group, term, preVote: message }
    case 'vote':
      return { group, term, vote: message }
    case 'pre-vote-response':
      return { group, term, preVoteResponse: message }
    case 'vote-response':
      return { group, term, voteResponse: message }
    case 'append-response':
      return { group, term, appendResponse: message }
    case 'heartbeat':
      return { group, term, heartbeat: message }
    case 'heartbeat-response':
      return { group, term, heartbeatResponse: message }
    case 'timeout-now':
      return { group, term, timeoutNow: {} }
    case 'read-index':
      return { group, term, readIndex: message }
    case 'read-index-response':
      return { group, term, readIndexResponse: message }
    default:
      return assertNever(message)
  }
}

/** Decodes a control frame into a Raft message or a ping's sequence number. Throws `WIRE_MALFORMED`. */
export function decodeControl(
  bytes: Uint8Array,
  context: StreamContext,
): ControlMessage | { readonly ping: number } {
  const frame = decodeFrame('control frame', () => ControlFrame.decode(bytes))
  if (frame.ping !== undefined) return { ping: checkInteger(frame.ping, 'ping') }
  checkGroup(frame.group, context)
  const header = { from: context.from, to: context.to, term: checkInteger(frame.term, 'term') }
  const request = frame.preVote ?? frame.vote
  if (request !== undefined) {
    return {
      ...header,
      type: frame.vote === undefined ? 'pre-vote' : 'vote',
      lastIndex: checkInteger(request.lastIndex, 'last index'),
      lastTerm: checkInteger(request.lastTerm, 'last term'),
      transfer: request.transfer,
    }
  }
  const response = frame.preVoteResponse ?? frame.voteResponse
  if (response !== undefined) {
    const type = frame.voteResponse === undefined ? 'pre-vote-response' : 'vote-response'
    return { ...header, type, granted: response.granted }
  }
  if (frame.appendResponse !== undefined) {
    const { index, reject, hintIndex, hintTerm } = frame.appendResponse
    return {
      ...header,
      type: 'append-response',
      index: checkInteger(index, 'index'),
      reject,
      hintIndex: checkInteger(hintIndex, 'hint index'),
      hintTerm: checkInteger(hintTerm, 'hint term'),
    }
  }
  if (frame.heartbeat !== undefined) {
    const { commit, round } = frame.heartbeat
    return {
      ...header,
      type: 'heartbeat',
      commit: checkInteger(commit, 'commit'),
      round: checkInteger(round, 'round'),
    }
  }
  if (frame.heartbeatResponse !== undefined) {
    const { round, lacksStateAfter } = frame.heartbeatResponse
    return {
      ...header,
      type: 'heartbeat-response',
      round: checkInteger(round, 'round'),
      ...(lacksStateAfter !== undefined && { lacksStateAfter: checkInteger(lacksStateAfter, 'index') }),
    }
  }
  if (frame.timeoutNow !== undefined) return { ...header, type: 'timeout-now' }
  if (frame.readIndex !== undefined) {
    return { ...header, type: 'read-index', id: checkInteger(frame.readIndex.id, 'read id') }
  }
  if (frame.readIndexResponse !== undefined) {
    const { id, index, reject } = frame.readIndexResponse
    return {
      ...header,
      type: 'read-index-response',
      id: checkInteger(id, 'read id'),
      index: checkInteger(index, 'index'),
      reject,
    }
  }
  throw malformed('a control frame without a body')
}

export function checkGroup(group: number, context: StreamContext): void {
  if (group !== context.group) throw malformed(`group ${group} where ${context.group} is expected`)
}

/** Maximum list lengths accepted when decoding a cluster configuration. */
export const CONFIG_LIMITS = Object.freeze({
  voters: CONFIG_MEMBERS_MAX,
  outgoing: CONFIG_MEMBERS_MAX,
  learners: CONFIG_MEMBERS_MAX,
  members: CONFIG_MEMBERS_MAX,
})

export function snapshotMetaToWire(snapshot: SnapshotMeta): WireSnapshotMeta {
  const { config } = snapshot
  return {
    index: snapshot.index,
    term: snapshot.term,
    configIndex: snapshot.configIndex,
    config: {
      voters: [...config.voters],
      outgoing: [...config.outgoing],
      learners: [...config.learners],
      members: config.members.map((member) => ({ ...member })),
    },
  }
}

/**
 * Validates snapshot metadata: the snapshot must cover at least one entry, and its configuration must have voters.
 * Throws `WIRE_MALFORMED`.
 */
export function snapshotMetaFromWire(wire: WireSnapshotMeta | undefined): SnapshotMeta {
  const meta = checkPresent(wire, 'snapshot')
  const index = checkInteger(meta.index, 'snapshot index')
  const configIndex = checkInteger(meta.configIndex, 'snapshot config index')
  if (index === 0) throw malformed('snapshot index is 0')
  if (configIndex > index) throw malformed('snapshot config index is beyond the snapshot')
  return {
    index,
    term: checkInteger(meta.term, 'snapshot term'),
    config: configFromWire(checkPresent(meta.config, 'snapshot config')),
    configIndex,
  }
}

/** Validates a decoded member. Throws `WIRE_MALFORMED`. */
export function memberFromWire(member: Member): Member {
  return {
    id: checkName(member.id, 'member id'),
    peerId: checkName(member.peerId, 'member peer id'),
    address: checkName(member.address, 'member address'),
    voter: member.voter,
  }
}

function configFromWire(wire: WireConfig): ClusterConfig {
  const members = wire.members.map(memberFromWire)
  const known = new Set(members.map((member) => member.id))
  if (known.size !== members.length) throw malformed('a member appears twice')
  const ids = (list: readonly string[], name: string): string[] =>
    list.map((id) => {
      if (!known.has(id)) throw malformed(`${name} ${JSON.stringify(id.slice(0, 64))} is not a member`)
      return id
    })
  if (wire.voters.length === 0) throw malformed('a configuration without voters')
  return {
    voters: ids(wire.voters, 'voter'),
    outgoing: ids(wire.outgoing, 'outgoing voter'),
    learners: ids(wire.learners, 'learner'),
    members,
  }
}
