/**
 * Pauses and resumes a stream for backpressure. Unlike libp2p's own methods, these do not throw if the stream is
 * closing.
 *
 * Remove this once `resume` of `AbstractMessageStream` (`@libp2p/utils`) handles a pause that is requested while it
 * runs.
 */
import type { Stream } from '@libp2p/interface'

/** Streams that are about to be paused. */
const PAUSING = new WeakSet<Stream>()

/**
 * Pauses the stream in a microtask, because this may be called while `resume` delivers buffered data. A synchronous
 * pause would go unnoticed then, and yamux would keep granting credit until the read buffer overflows and the stream is
 * reset.
 */
export function pauseReading(stream: Stream): void {
  PAUSING.add(stream)
  queueMicrotask(() => {
    if (PAUSING.delete(stream) && stream.readStatus === 'readable') stream.pause()
  })
}

export function resumeReading(stream: Stream): void {
  PAUSING.delete(stream)
  if (stream.readStatus === 'paused') stream.resume()
}
