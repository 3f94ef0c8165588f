/** Files in memory, for nodes that store nothing on disk, and for tests. */
import { assert } from '../../../base/index.ts'
import type { Callback } from '../../types.ts'
import type { LogFile, LogFiles } from './files.ts'

/** An in-memory disk that outlives its node. Pass it to a new node to simulate a restart. */
export class MemoryDisk {
  readonly files = new Map<string, Uint8Array>()
  #crashes = 0

  get crashes(): number {
    return this.#crashes
  }

  /** Simulates a crash: operations in flight are dropped, and the disk's current users never get another callback. */
  crash(): void {
    this.#crashes++
  }
}

/** Creates one simulated process's view of the files on the in-memory `disk`. */
export function createMemoryFiles({ disk }: { readonly disk: MemoryDisk }): LogFiles {
  const { crashes, files } = disk
  /** Simulates I/O completion: resolves in a microtask, or never if the disk has crashed by then. */
  const turn = (): Promise<void> =>
    new Promise((resolve) => {
      queueMicrotask(() => {
        if (disk.crashes === crashes) resolve()
      })
    })
  const find = (name: string): Uint8Array => {
    const bytes = files.get(name)
    assert(bytes !== undefined, `there is no file ${name}`)
    return bytes
  }
  const open = async (name: string): Promise<LogFile> => {
    await turn()
    const bytes = find(name)
    return {
      size: bytes.byteLength,
      write: (position: number, written: Uint8Array, done: Callback) => {
        queueMicrotask(() => {
          if (disk.crashes !== crashes) return
          bytes.set(written, position)
          done(undefined)
        })
      },
      read: async (position, target) => {
        await turn()
        target.set(bytes.subarray(position, position + target.byteLength))
      },
      sync: turn,
      close: async () => {},
    }
  }
  return {
    location: 'memory',
    open,
    names: async () => {
      await turn()
      return [...files.keys()]
    },
    create: async (name, size) => {
      await turn()
      files.set(name, new Uint8Array(size))
      return await open(name)
    },
    replace: async (name, bytes) => {
      await turn()
      files.set(name, bytes.slice())
    },
    rename: async (from, to) => {
      await turn()
      files.set(to, find(from))
      files.delete(from)
    },
    remove: async (names) => {
      await turn()
      for (const name of names) files.delete(name)
    },
    close: async () => {},
  }
}
