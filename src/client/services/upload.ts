/**
 * Sends a large request ahead in pieces, one call each. So the timeout applies to a piece, other calls wait for one
 * piece at most, and the same request resumes after a lost connection or a restart: its hash identifies it.
 */
import { hasErrorCode } from '../../base/index.ts'
import { ClientUpload, ClientUploaded, decodeFrame } from '../../wire/index.ts'
import type { LinkCall } from '../link/cluster-link.ts'
import type { ServiceContext } from './service-call.ts'

/** Each piece is sized to take about `ms`, at the speed of the one before. */
const PIECE = { bytesMin: 8 * 1024, bytesMax: 1024 * 1024, growthMax: 8, ms: 1_000 }

/** Returns the call to make instead. That is `call` itself if it is small, or if the node does not take pieces. */
export async function upload({ link }: ServiceContext, call: LinkCall): Promise<LinkCall> {
  const { method, request } = call
  // Insecure pages have no `subtle`.
  if (request.length <= PIECE.bytesMin || crypto.subtle === undefined) return call
  const id = new Uint8Array(await crypto.subtle.digest('SHA-256', request as Uint8Array<ArrayBuffer>))
  const whole = { id, sizeBytes: request.length, offset: 0, data: new Uint8Array() }
  let { bytesMin: bytes, bytesMax } = PIECE
  for (let offset: number | undefined = 0; offset !== request.length; ) {
    if (offset === undefined) return call
    const piece = ClientUpload.encode({ ...whole, offset, data: request.subarray(offset, offset + bytes) })
    const [isTriedOnce, beganMs] = [bytes > PIECE.bytesMin, performance.now()]
    try {
      const response = await link().call({ ...call, method: 'upload', request: piece, isTriedOnce })
      offset = decodeFrame('upload', () => ClientUploaded.decode(response)).offset
      bytes *= Math.min(PIECE.growthMax, PIECE.ms / (performance.now() - beganMs))
    } catch (error) {
      if (hasErrorCode(error, 'RPC_METHOD_UNKNOWN')) return call
      if (!isTriedOnce) throw error
      // Connections may not last long enough for a piece of this size.
      bytesMax = bytes / 2
      bytes = 0
    }
    bytes = Math.max(PIECE.bytesMin, Math.floor(Math.min(bytes, bytesMax)))
  }
  return { ...call, method: 'upload', request: ClientUpload.encode({ ...whole, method }) }
}
