/** Compresses the large events of offline sync. */
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { REPLICA_INFLATED_BYTES_MAX } from '../../api/index.ts'
import { ClientCopyEvent, framePrefix } from '../../wire/index.ts'

const BYTES_MIN = 4 * 1024
/** The compression level. Twice as fast as the default, and compresses nearly as well. */
const LEVEL = 4
/** When more bytes than this await compression, new frames are sent uncompressed, because CPU is then the bottleneck. */
const QUEUED_BYTES_MAX = 8 * 1024 * 1024

const compressed = new WeakMap<Uint8Array, Promise<Uint8Array>>()
/**
 * The tail of the compression queue. Frames are compressed one at a time, because Raft's log writes need the same
 * thread pool.
 */
let last: Promise<unknown> = Promise.resolve()
let queuedBytes = 0

/**
 * Compresses a frame, or returns it unchanged if compression is not worthwhile. A frame that goes to several
 * subscribers is compressed only once.
 */
export function compressFrame(frame: Uint8Array): Uint8Array | Promise<Uint8Array> {
  if (frame.length < BYTES_MIN || frame.length > REPLICA_INFLATED_BYTES_MAX) return frame
  const known = compressed.get(frame)
  if (known !== undefined || queuedBytes > QUEUED_BYTES_MAX) return known ?? frame
  queuedBytes += frame.length
  const result = last.then(() => compress(frame)).catch(() => frame)
  last = result.then(() => {
    queuedBytes -= frame.length
  })
  compressed.set(frame, result)
  return result
}

async function compress(frame: Uint8Array): Promise<Uint8Array> {
  const message = ClientCopyEvent.encode({ gzip: await promisify(gzip)(frame, { level: LEVEL }) })
  return message.length < frame.length ? Buffer.concat([framePrefix(message.length), message]) : frame
}
