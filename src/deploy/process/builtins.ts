/** Adjusts Node's built-in functions where ordinary server code would otherwise fail in an app's process. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { callbackify } from 'node:util'

/** `readableFile` is any file that this process may open. */
export async function patchBuiltins(readableFile: string): Promise<void> {
  describeDecodedBodies()
  softenPermissions()
  await using handle = await fs.promises.open(readableFile)
  softenDescriptors(Object.getPrototypeOf(handle))
  syncBuiltinESMExports()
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
}

/**
 * The model also disables changes of metadata through a descriptor, whose path it does not know. They are made by path
 * instead, so that it still decides.
 */
function softenDescriptors(handlePrototype: fs.promises.FileHandle): void {
  const paths = new Map<number, fs.PathLike>()
  const { open, openSync } = fs
  const openHandle = fs.promises.open
  const noted = (fd: number, path: fs.PathLike): number => paths.set(fd, path) && fd
  Object.assign(fs, {
    openSync: (...call: Parameters<typeof openSync>) => noted(openSync(...call), call[0]),
    open(path: fs.PathLike, ...rest: unknown[]) {
      const done = rest.pop() as (error: Error | null, fd?: number) => void // `open` throws if it is no function
      const onOpen = (error: Error | null, fd: number): void =>
        error ? done(error) : done(null, noted(fd, path))
      Reflect.apply(open, fs, [path, ...rest, typeof done === 'function' ? onOpen : done])
    },
  })
  fs.promises.open = async (...call) => {
    const handle = await openHandle(...call)
    noted(handle.fd, call[0])
    return handle
  }
  /** Undefined if the file has been moved or deleted. */
  const pathOf = (fd: number): fs.PathLike | undefined => {
    const path = paths.get(fd)
    const [opened, named] = [fs.fstatSync(fd), path && fs.statSync(path, { throwIfNoEntry: false })]
    return named && named.ino === opened.ino && named.dev === opened.dev ? path : undefined
  }
  for (const name of ['chmod', 'chown', 'utimes'] as const) {
    const denied = fs[`f${name}Sync`]
    const change = (fd: number, ...args: unknown[]): void => {
      const path = pathOf(fd)
      Reflect.apply(path === undefined ? denied : fs[`${name}Sync`], fs, [path ?? fd, ...args])
    }
    const later = async (...call: Parameters<typeof change>): Promise<void> => change(...call)
    Object.assign(fs, { [`f${name}Sync`]: change, [`f${name}`]: callbackify(later) })
    Object.assign(handlePrototype, {
      [name](this: fs.promises.FileHandle, ...args: unknown[]) {
        return later(this.fd, ...args)
      },
    })
  }
  Object.assign(handlePrototype, { async sync() {}, async datasync() {} })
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
