/**
 * Uploads a large request in chunks, one call each, before it is run. The timeout then applies per chunk, and other
 * calls wait behind at most one chunk. An upload is identified by the request's hash, so it resumes after a lost
 * connection or a restart.
 */
import { ClientUpload, ClientUploaded, decodeFrame } from '../../wire/index.ts'
import type { LinkCall } from '../link/cluster-link.ts'
import type { ServiceContext } from './service-call.ts'

/** Adaptive chunk sizing: each chunk should take about `ms` at the throughput of the previous one. */
const PIECE = { bytesMin: 8 * 1024, bytesMax: 1024 * 1024, growthMax: 8, ms: 1_000 }

/**
 * Uploads the request in chunks, and returns a replacement call that refers to the upload. Returns `call` unchanged if
 * it is small, or if the node has no room for it.
 */
export async function upload({ link }: ServiceContext, call: LinkCall): Promise<LinkCall> {
  const { method, request } = call
  // Browsers have no `crypto.subtle` outside secure contexts.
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
      if (!isTriedOnce) throw error
      // The connection may keep dropping before a chunk this large gets through, so use smaller chunks.
      bytesMax = bytes / 2
      bytes = 0
    }
    bytes = Math.max(PIECE.bytesMin, Math.floor(Math.min(bytes, bytesMax)))
  }
  return { ...call, method: 'upload', request: ClientUpload.encode({ ...whole, method }) }
}
