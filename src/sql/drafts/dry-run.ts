/** Applies commands with the code that applies log entries, but to a private copy of the database that is then discarded. */
import { randomInt, randomUUID } from 'node:crypto'
import { Database } from '../engine/database.ts'
import { databaseComponents } from '../engine/open-database.ts'
import { DRAFT_WRITTEN_BYTES_MAX } from '../limits.ts'
import type { BlockFile, UndoableFile } from '../pages/block-file.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import type { SqlResult } from '../types.ts'
import { type DraftComponents, tooLarge } from './draft-session.ts'
import { type OverlayBase, OverlayFile } from './overlay-file.ts'
import type { DryRunCommand } from './types.ts'

/** See `Draft.dryRun`. */
export function dryRun(
  { sessions, analyses, now }: DraftComponents,
  base: OverlayBase,
  commands: readonly DryRunCommand[],
): SqlResult[] {
  const database = new Database(
    databaseComponents(() => sessions, { analyses, now }),
    new LayeredFile(base),
  )
  const { featureLevel } = analyses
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

/** Each undo scope is an overlay on the previous one. */
class LayeredFile implements DatabaseFile, UndoableFile {
  #below: OverlayBase
  #top: OverlayFile

  constructor(base: OverlayBase) {
    this.#below = base
    this.#top = overlayOn(base)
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
    this.#top = overlayOn(this.#below)
  }

  revert(): void {
    this.#top = overlayOn(this.#below)
  }

  /** The next scope begins on top of these changes. */
  settle(): void {}
}

function overlayOn(base: OverlayBase): OverlayFile {
  return new OverlayFile(base, (bytes) => {
    if (bytes > DRAFT_WRITTEN_BYTES_MAX) throw tooLarge(`${DRAFT_WRITTEN_BYTES_MAX} bytes of written pages`)
  })
}
