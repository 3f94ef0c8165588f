/**
 * Scrubbing: reads the databases back from disk, and verifies their checksums and block hashes. Nothing else would
 * notice a corrupt cold page, because digests use cached hashes, and a page is otherwise only verified when a query
 * reads it.
 *
 * The scrub pins no version: each step checks the blocks' current content.
 */
import { EngineFailure } from '../errors.ts'
import type { BlockFile } from './block-file.ts'
import { FILE_BLOCK_BYTES } from './pages.ts'

/** Blocks checked per step. A step holds up writes, and takes about a millisecond. */
const STEP_BLOCKS = 8

export interface ScrubStep {
  /** Whether this step completed a pass. The next step then starts a new pass. */
  readonly isLast: boolean
  /** Pages that were corrupt on disk, but intact in memory. They are rewritten, unless that write fails. */
  readonly rewritten: number
  /**
   * Namespaces in which any pass has found corruption. They stay listed until their databases are replaced, because a
   * later write hides the checksum mismatch, but may have been computed from the corrupt data.
   */
  readonly corrupt: readonly string[]
}

export function* scrubSteps(
  databases: ReadonlyMap<string, { readonly file: BlockFile }>,
): Generator<ScrubStep, never> {
  const corrupt = new Map<BlockFile, string>()
  let rewritten = 0
  const step = (isLast: boolean): ScrubStep => {
    for (const file of corrupt.keys()) if (file.isDiscarded) corrupt.delete(file)
    const result = { isLast, rewritten, corrupt: [...corrupt.values()] }
    rewritten = 0
    return result
  }
  for (;;) {
    let blocks = 0
    for (const [name, { file }] of databases) {
      for (let block = 0; block * FILE_BLOCK_BYTES < file.size && !file.isDiscarded; block++) {
        try {
          rewritten += file.scrub(block)
        } catch (error) {
          if (!(error instanceof EngineFailure)) throw error
          corrupt.set(file, name)
        }
        if (++blocks % STEP_BLOCKS === 0) yield step(false)
      }
    }
    yield step(true)
  }
}
