/**
 * Looks up and verifies blocks of the last checkpoint on a separate thread, because that can take as long as reading
 * all databases.
 */
import { join } from 'node:path'
import type { WantedBlock } from '../engine/known-blocks.ts'
import { engineFailed } from '../errors.ts'
import { callWorker } from './protocol.ts'
import { spawnWorker } from './spawn-worker.ts'
import type { KnownBlocksCalls } from './worker.ts'

/**
 * Looks up blocks in the local checkpoint. Supports one caller and one call at a time. After an error, no more blocks
 * are found.
 */
export interface SqlKnownBlocks {
  /** Returns the bytes of each wanted block, in order, with undefined for blocks that the checkpoint lacks. */
  find(wanted: readonly WantedBlock[]): Promise<readonly (Uint8Array<ArrayBuffer> | undefined)[]>
  end(): Promise<void>
}

/**
 * Starts a thread that looks up blocks in `checkpoint`, the output of `SqlMachine.checkpoint`. `directory` contains the
 * page file.
 */
export function findKnownBlocks(checkpoint: AsyncIterable<Uint8Array>, directory: string): SqlKnownBlocks {
  const worker = spawnWorker({ role: 'known-blocks', path: join(directory, 'pages') })
  const { call } = callWorker<KnownBlocksCalls>(worker, (cause) =>
    engineFailed('cannot look for known blocks', cause),
  )
  const opening = (async () => {
    for await (const chunk of checkpoint) await call('push', chunk)
    await call('finish', undefined)
  })()
  opening.catch(() => {}) // `find` reports the error
  return {
    find: (wanted) => opening.then(() => call('find', wanted)),
    end: async () => void (await worker.terminate()),
  }
}
