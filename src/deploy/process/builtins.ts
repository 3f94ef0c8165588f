/** Adjusts Node's built-in functions where ordinary server code would otherwise fail in an app's process. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

export function patchBuiltins(): void {
  describeDecodedBodies()
  softenPermissions()
}

/** The permission model makes `existsSync` throw, and disables `fsync`. No file outlives this process, so none needs it. */
function softenPermissions(): void {
  const { existsSync } = fs
  const skip = (_: number, done: (error: null) => void): void => process.nextTick(done, null)
  Object.assign(fs, {
    fsync: skip,
    fdatasync: skip,
    fsyncSync() {},
    fdatasyncSync() {},
    existsSync(path: fs.PathLike): boolean {
      try {
        return existsSync(path)
      } catch {
        return false // as without the model, for a file that may not be read
      }
    },
  })
  syncBuiltinESMExports()
}

/**
 * Patches `fetch` so that response headers match the decoded body. Node decompresses a body but keeps its original
 * headers, so clients could not read the response of `return fetch(url)`.
 */
function describeDecodedBodies(): void {
  const { fetch } = globalThis
  globalThis.fetch = async (...call) => {
    const response = await fetch(...call)
    if (!/^(?:gzip|deflate|br)$/i.test(response.headers.get('content-encoding') ?? '')) return response
    const value = new Headers(response.headers)
    for (const name of ['content-encoding', 'content-length']) value.delete(name)
    return Object.defineProperty(response, 'headers', { value })
  }
}
