/**
 * The maximum sizes of everything that is sent over the network, in bytes unless the name says otherwise.
 * Receivers check an announced size before they buffer anything, and senders enforce the same limits.
 */

const KIB = 1024
const MIB = 1024 * KIB

/** A log entry's data. Checked when a command is proposed. */
export const ENTRY_BYTES_MAX = 8 * MIB

/** A log entry's record: its data and what the entry codec adds (at most a whole configuration). */
export const RECORD_BYTES_MAX = ENTRY_BYTES_MAX + 64 * KIB

/** A frame of log entries. A longer run of entries is sent as several frames. */
export const APPEND_FRAME_BYTES_MAX = RECORD_BYTES_MAX + 64 * KIB

/** Entries in one append frame, which limits the decoding work for tiny entries. */
export const APPEND_FRAME_ENTRIES_MAX = 16_384

/** A control frame, a handshake frame or a reply on a Raft stream. The longest names are far below it. */
export const CONTROL_FRAME_BYTES_MAX = 4 * KIB

/** Snapshot data per frame: small, so that heartbeats can be sent in between. */
export const SNAPSHOT_CHUNK_BYTES_MAX = 64 * KIB

/** A frame of a snapshot transfer: a chunk, or the header with the snapshot's configuration. */
export const SNAPSHOT_FRAME_BYTES_MAX = 256 * KIB

/** Unacknowledged snapshot data: the initial window, which is also the maximum in older releases. */
export const SNAPSHOT_WINDOW_BYTES = 512 * KIB

/** The size to which a window between members can grow: enough for 110 MB/s with a round trip of 150 ms. */
export const MEMBER_WINDOW_BYTES_MAX = 16 * MIB

/** Members in a configuration, and node ids in each of its lists. */
export const CONFIG_MEMBERS_MAX = 256

/** Characters of a node id, peer id, address, cluster id or RPC method name. */
export const NAME_LENGTH_MAX = 256

/** RPC data per received frame. We send {@link RPC_PART_BYTES}. */
export const RPC_PART_BYTES_MAX = 256 * KIB

/** RPC data per sent frame. Calls take turns after each. */
export const RPC_PART_BYTES = 64 * KIB

/** An RPC frame: a part and its fields (a method name, or an error with its message). */
export const RPC_FRAME_BYTES_MAX = RPC_PART_BYTES_MAX + 16 * KIB

/**
 * A frame from a non-member. Every frame we send must fit, because the receiver may not know yet that we are a member.
 */
export const RPC_STRANGER_FRAME_BYTES_MAX = RPC_PART_BYTES + 16 * KIB

/** Characters of an error's message; the rest is cut off. */
export const ERROR_MESSAGE_LENGTH_MAX = 4 * KIB

export const RPC_REQUEST_BYTES_MAX = 64 * MIB

export const RPC_RESPONSE_BYTES_MAX = 512 * MIB

/** A request to a method that anyone may call, from a peer that is not a member. */
export const RPC_STRANGER_REQUEST_BYTES_MAX = 64 * KIB

/** Simultaneous calls from one member. */
export const RPC_MEMBER_CALLS_MAX = 4_096

/** Simultaneous calls from one peer that is not a member. */
export const RPC_STRANGER_CALLS_MAX = 4

/** Total size of requests from one member that are arriving or being handled. */
export const RPC_MEMBER_REQUESTS_BYTES_MAX = 2 * RPC_REQUEST_BYTES_MAX

/**
 * How many bytes of a stream a client receives before it has read any. Part of the client protocol, so it cannot
 * change.
 */
export const STREAM_WINDOW_BYTES = 256 * KIB

/** Messages that a client publishes in one call. Each takes memory, however short it is. */
export const PUBLISHED_TOGETHER_MAX = 1_000

/** Total size of responses that wait to be sent to one peer. */
export const RPC_RESPONSES_BYTES_MAX = RPC_RESPONSE_BYTES_MAX
