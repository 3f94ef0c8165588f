/**
 * Cursors of durable topics. A cursor consists of a log index (the same on every node), a dot, and the message's offset
 * in the topic. The offset is needed because one log entry may hold several messages. A cursor also names its log; see
 * `feeds/core/cursor.ts`.
 */
import type { Cursor } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { KvStreams, StreamOperation, StreamPosition } from '../../kv/index.ts'
import type { TopicName } from '../topic-name.ts'

const CURSOR = /^(\d{1,16})(?:\.(\d{1,16}))?(?:-([0-9a-f]{8}))?$/

export interface TopicPosition extends StreamPosition {
  /** The name of the log that the cursor belongs to. Undefined matches any log. */
  readonly log: string | undefined
}

export function topicCursorOf({ index, offset }: StreamPosition, log?: string): Cursor {
  return `${index}${offset === undefined ? '' : `.${offset}`}${log === undefined ? '' : `-${log}`}`
}

/** Parses a cursor into a position in a topic. Throws `FEED_CURSOR_INVALID`. */
export function parseTopicCursor(cursor: Cursor): TopicPosition {
  const [, index, offset, log] = (typeof cursor === 'string' && CURSOR.exec(cursor)) || []
  const position = { index: Number(index), offset: offset === undefined ? undefined : Number(offset), log }
  if (!Number.isSafeInteger(position.index) || !Number.isSafeInteger(position.offset ?? 0)) {
    const message = 'this is not a cursor of a topic; use one exactly as received with a message'
    throw new DebrosError('FEED_CURSOR_INVALID', message)
  }
  return position
}

/**
 * Records where a restored topic's messages came from. Restored messages get new cursors, so this record is needed to
 * translate a subscriber's old cursor when it resumes. It is stored as the only record of a separate stream.
 */
export interface TopicOrigin {
  /** The log's name and index when the backup was taken. */
  readonly log: string
  readonly through: number
  /** At backup time, the topic still retained every message after this log index. */
  readonly since: number
  /** The offset that the first message had before the restore renumbered it to 1. */
  readonly first: number
  readonly messages: number
}

const ORIGIN_LIMITS = { count: 1, bytes: 1024 }

export function noteOrigin(topic: string, origin: TopicOrigin): StreamOperation {
  const data = Buffer.from(JSON.stringify(origin))
  return { kind: 'append', stream: originStream(topic), data, orKeep: ORIGIN_LIMITS }
}

export function forgetOrigin(topic: string): StreamOperation {
  return { kind: 'keep', stream: originStream(topic), limits: undefined }
}

/** Translates a cursor from before a restore. Undefined for other cursors, including those newer than the backup. */
export async function restoredPosition(
  streams: KvStreams,
  { namespace, topic }: TopicName,
  { log, index, offset }: TopicPosition,
): Promise<StreamPosition | undefined> {
  const stream = { namespace, name: originStream(topic) }
  if (offset === undefined || !streams.has(stream)) return undefined
  const record = (await streams.read(stream, { limit: 1, bytesMax: ORIGIN_LIMITS.bytes }))?.records[0]
  if (record === undefined) return undefined
  const origin = JSON.parse(Buffer.from(record.data).toString()) as TopicOrigin
  const seen = offset - origin.first + 1
  if (log !== origin.log || index > origin.through) return undefined
  // If messages after the cursor had already expired at backup time, return index 0. That is before the topic's start,
  // so the subscriber is told that it missed messages.
  if (index < origin.since || seen < 0) return { index: 0 }
  // If the restored topic has since been deleted, or has dropped messages after this position, the read from this
  // position reports the gap.
  return seen > origin.messages ? undefined : { index: record.index, offset: seen }
}

function originStream(topic: string): string {
  return `origin:${topic}`
}
