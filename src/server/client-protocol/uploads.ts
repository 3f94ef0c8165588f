/**
 * Chunked uploads (see `ClientUpload`). They survive a reconnect, and count against their caller's fair share of the
 * node's memory. One that is left alone gives way, and is then sent again.
 */
import { DebrosError } from '../../base/index.ts'
import { callerMemory } from '../../base/system/index.ts'
import { ClientUpload, ClientUploaded, decodeFrame, malformed } from '../../wire/index.ts'
import { type ClientMethod, NO_RESULT } from './client-call.ts'
import { CLIENT_LIMITS } from './limits.ts'

/** The minimum that an upload is charged in memory, which bounds the number of small uploads. */
const COUNTED_BYTES_MIN = 16 * 1024

const uploads = new Map<
  string,
  { request: Uint8Array; offset: number; isRunning: boolean; expiry: NodeJS.Timeout; forget(): void }
>()

/**
 * Creates the method for chunked uploads. A call either stores a chunk, or names another method to run with the
 * reassembled request.
 */
export function uploadMethod(methodOf: (name: string) => ClientMethod | undefined): ClientMethod {
  return async (components, bytes, call) => {
    const { id, sizeBytes, offset, data, method } = decodeFrame('upload', () => ClientUpload.decode(bytes))
    const holder = components.services.identity.holderOf?.(call.principal) ?? { share: '' }
    const key = JSON.stringify([components.peerId, holder.share, holder.caller, ...id.subarray(0, 32)])
    let upload = uploads.get(key)
    if (method !== undefined) {
      const run = methodOf(method)
      // Only one call may use an upload at a time, because each call decodes the request into another copy in memory.
      if (!run || !upload || upload.offset < upload.request.length || upload.isRunning)
        throw new DebrosError('RPC_STREAM_EXPIRED', 'the upload is not ready on this node; send it again')
      upload.isRunning = true
      try {
        const response = await run(components, upload.request, call)
        upload.forget() // deleted only on success, so that a retry need not upload again
        return response
      } finally {
        upload.isRunning = false
      }
    }
    if (upload === undefined) {
      const isAllowed = sizeBytes <= CLIENT_LIMITS.requestBytesMax
      const caller = {
        progress: () => (upload?.isRunning ? undefined : upload?.offset),
        giveWay: () => forget(),
      }
      const memory = callerMemory.open({ use: 'transactions', holder, caller })
      if (!isAllowed || !memory.tryResize(Math.max(sizeBytes, COUNTED_BYTES_MIN))) return NO_RESULT
      const forget = (): void => {
        clearTimeout(expiry)
        if (uploads.get(key) === upload) uploads.delete(key)
        memory.release()
      }
      const expiry = setTimeout(forget, CLIENT_LIMITS.uploadIdleMs).unref()
      upload = { request: Buffer.alloc(sizeBytes), offset: 0, isRunning: false, expiry, forget }
      uploads.set(key, upload)
    }
    if (offset + data.length > upload.request.length) throw malformed('more data than announced')
    if (offset === upload.offset && data.length > 0) {
      upload.request.set(data, offset)
      upload.offset += data.length
      upload.expiry.refresh()
    }
    return ClientUploaded.encode({ offset: upload.offset })
  }
}
