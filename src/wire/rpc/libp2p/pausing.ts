/**
 * Applies backpressure to a stream. libp2p's own methods throw if the stream is being closed.
 *
 * Remove this once `resume` of `AbstractMessageStream` (`@libp2p/utils`) notices a pause that begins during it.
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
