/**
 * The maximum sizes of everything that is sent over the network, in bytes unless the name says otherwise.
 * Receivers check an announced size before they buffer anything, and senders enforce the same limits.
 */

const KIB = 1024
const MIB = 1024 * KIB

/** The maximum size of a log entry's data. Checked when a command is proposed. */
export const ENTRY_BYTES_MAX = 8 * MIB

/**
 * The maximum size of an encoded log entry: its data plus codec overhead, which is at most a whole cluster
 * configuration.
 */
export const RECORD_BYTES_MAX = ENTRY_BYTES_MAX + 64 * KIB

/** The maximum size of a frame of log entries. A longer run of entries is sent as several frames. */
export const APPEND_FRAME_BYTES_MAX = RECORD_BYTES_MAX + 64 * KIB

/** The maximum number of entries in one append frame, which bounds the decoding work for tiny entries. */
export const APPEND_FRAME_ENTRIES_MAX = 16_384

/** The maximum size of a control frame, handshake frame or reply on a Raft stream. Ample even for the longest names. */
export const CONTROL_FRAME_BYTES_MAX = 4 * KIB

/** Snapshot data per frame: small, so that heartbeats can be sent in between. */
export const SNAPSHOT_CHUNK_BYTES_MAX = 64 * KIB

/** The maximum size of a snapshot frame, which holds a chunk or the header with the cluster configuration. */
export const SNAPSHOT_FRAME_BYTES_MAX = 256 * KIB

/** The initial flow-control window for unacknowledged snapshot data. Older releases never grow it. */
export const SNAPSHOT_WINDOW_BYTES = 512 * KIB

/** The maximum flow-control window between members: enough for 110 MB/s with a round trip of 150 ms. */
export const MEMBER_WINDOW_BYTES_MAX = 16 * MIB

/** The maximum number of members in a cluster configuration, and of node ids in each of its lists. */
export const CONFIG_MEMBERS_MAX = 256

/** The maximum length, in characters, of a node id, peer id, address, cluster id or RPC method name. */
export const NAME_LENGTH_MAX = 256

/** The maximum RPC payload accepted in one frame. Outgoing frames use the smaller {@link RPC_PART_BYTES}. */
export const RPC_PART_BYTES_MAX = 256 * KIB

/** The RPC payload per outgoing frame. Concurrent calls are interleaved round-robin, one frame each. */
export const RPC_PART_BYTES = 64 * KIB

/** The maximum size of an RPC frame: a payload chunk plus other fields, such as a method name or an error message. */
export const RPC_FRAME_BYTES_MAX = RPC_PART_BYTES_MAX + 16 * KIB

/**
 * The maximum size of a frame from a non-member. Every frame we send must fit, because the receiver may not know yet
 * that we are a member.
 */
export const RPC_STRANGER_FRAME_BYTES_MAX = RPC_PART_BYTES + 16 * KIB

/** Error messages are truncated to this many characters. */
export const ERROR_MESSAGE_LENGTH_MAX = 4 * KIB

export const RPC_REQUEST_BYTES_MAX = 64 * MIB

export const RPC_RESPONSE_BYTES_MAX = 512 * MIB

/** The maximum size of a non-member's request to a public method. */
export const RPC_STRANGER_REQUEST_BYTES_MAX = 64 * KIB

/** The maximum number of concurrent calls from one member. */
export const RPC_MEMBER_CALLS_MAX = 4_096

/** The maximum number of concurrent calls from one non-member. */
export const RPC_STRANGER_CALLS_MAX = 4

/** The maximum total size of one member's requests that are arriving or being handled. */
export const RPC_MEMBER_REQUESTS_BYTES_MAX = 2 * RPC_REQUEST_BYTES_MAX

/**
 * The flow-control window of a response stream: how many unread bytes a client may be sent. Part of the client
 * protocol, so it cannot change.
 */
export const STREAM_WINDOW_BYTES = 256 * KIB

/** The maximum number of messages that a client may publish in one call, since even a tiny message takes memory. */
export const PUBLISHED_TOGETHER_MAX = 1_000

/** The maximum total size of responses queued for one peer. */
export const RPC_RESPONSES_BYTES_MAX = RPC_RESPONSE_BYTES_MAX
