/** Applies commands with the code that applies log entries, but to a private copy of the database that is then discarded. */
import { randomInt, randomUUID } from 'node:crypto'
import { Database } from '../engine/database.ts'
import { DRAFT_WRITTEN_BYTES_MAX } from '../limits.ts'
import type { BlockFile, UndoableFile } from '../pages/block-file.ts'
import { databaseComponents } from '../session/open-database.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlResult } from '../types.ts'
import { type DraftComponents, tooLarge } from './draft-session.ts'
import { type OverlayBase, OverlayFile } from './overlay-file.ts'
import type { DryRunCommand } from './types.ts'

/** See `DryRunner`. */
export function dryRun(
  { sessions, analyses: { featureLevel }, now }: DraftComponents,
  base: OverlayBase,
  commands: readonly DryRunCommand[],
  startsWithKeys = false,
): SqlResult[] {
  using file = new LayeredFile(base)
  // A cache of its own, because the thread's is shared with real transactions.
  const analyses = Object.assign(new AnalysisCache(), { featureLevel, mayExplain: true })
  const database = new Database(
    { ...databaseComponents(() => sessions, { analyses, now }), startsWithKeys },
    file,
  )
  let results: SqlResult[] = []
  for (const command of commands) {
    const entry = { featureLevel, timeMs: now(), seed: randomInt(2 ** 32), salt: randomUUID() }
    results = database.apply(
      { ...command, ...entry, mode: 'request', transaction: true },
      new RowKeeper({ isWanted: true }),
    )
    if (results.some(({ kind }) => kind === 'error')) break
  }
  database.releaseSession()
  return results
}

/** An undoable file made of stacked copy-on-write overlays, one per undo scope. */
class LayeredFile implements DatabaseFile, UndoableFile {
  readonly #layers: OverlayFile[] = []
  #below: OverlayBase
  #top: OverlayFile

  constructor(base: OverlayBase) {
    this.#below = base
    this.#top = this.#overlay()
  }

  get size(): number {
    return this.#top.size
  }

  readonly read: OverlayFile['read'] = (target, offset) => this.#top.read(target, offset)
  readonly write: OverlayFile['write'] = (source, offset) => this.#top.write(source, offset)
  readonly truncate: OverlayFile['truncate'] = (size) => this.#top.truncate(size)
  readonly newTemporary = (): BlockFile => this.#top.newTemporary()

  begin(): void {
    this.#below = this.#top
    this.#top = this.#overlay()
  }

  revert(): void {
    this.#top.discard()
    this.#top = this.#overlay()
  }

  /**
   * Keeps the changes made since `begin`. This is a no-op, because the next `begin` stacks a new overlay on top of
   * them.
   */
  settle(): void {}

  /** Frees the temporary files without waiting for the garbage collector. */
  [Symbol.dispose](): void {
    for (const layer of this.#layers.splice(0)) layer.discard()
  }

  #overlay(): OverlayFile {
    const used = this.#layers.reduce((sum, { writtenBytes }) => sum + writtenBytes, 0)
    const layer = new OverlayFile(this.#below, (bytes) => {
      if (used + bytes > DRAFT_WRITTEN_BYTES_MAX)
        throw tooLarge(`${DRAFT_WRITTEN_BYTES_MAX} bytes of written pages`)
    })
    this.#layers.push(layer)
    return layer
  }
}
