/**
 * A redundant copy of the term and vote, updated whenever either changes or the log rolls over to a new file. The
 * update happens after the corresponding log write, and before any message that depends on it is sent. The copy also
 * records which log write it followed, so that the loss of that write can be detected.
 *
 * Two slots are written alternately, so that a torn write leaves the previous copy intact.
 */
import { viewOf } from '../../../base/index.ts'
import type { HardState } from '../../core/types.ts'
import type { Callback } from '../../types.ts'
import { decodeLogState, encodeLogState } from '../codec.ts'
import { BLOCK_BYTES, type LogFile, type LogFiles, readWhole } from './files.ts'
import { findFrame, sealFrame, writeAt } from './frame.ts'

/** The file number used in the vote file's frames. No log segment ever reaches it. */
const FILE_NUMBER = 0xffff_ffff

export interface VoteRecord {
  readonly hardState: HardState | undefined
  /** The segment number and write number of the log write that this record accompanies. */
  readonly segment: number
  readonly write: number
}

export interface ReadVote {
  readonly exists: boolean
  readonly newest: VoteRecord | undefined
  /** Whether both slots are intact. If one is corrupt or missing, the newest vote record may be lost. */
  readonly whole: boolean
}

export class VoteFile {
  readonly #files: LogFiles
  readonly #name: string
  readonly #log: number
  #file: LogFile | undefined
  #writes = 0

  constructor(files: LogFiles, { name, log }: { readonly name: string; readonly log: number }) {
    this.#files = files
    this.#name = name
    this.#log = log
  }

  async read(names: readonly string[]): Promise<ReadVote> {
    if (!names.includes(this.#name)) return { exists: false, newest: undefined, whole: false }
    const file = await this.#files.open(this.#name)
    this.#file = file
    await file.sync()
    const bytes = await readWhole(file)
    let newest: VoteRecord | undefined
    let whole = true
    for (const place of [0, BLOCK_BYTES]) {
      const write = writeAt(bytes, place)
      const found = findFrame(bytes, place, { log: this.#log, file: FILE_NUMBER, write })
      if (found.kind === 'whole') {
        if (write > this.#writes) newest = decodeVoteRecord(found.content)
        this.#writes = Math.max(this.#writes, write)
      } else if (bytes.subarray(place, place + BLOCK_BYTES).some((byte) => byte !== 0)) {
        whole = false
      }
    }
    return { exists: true, newest, whole: whole && newest !== undefined }
  }

  write(noted: VoteRecord, done: Callback): void {
    if (this.#file !== undefined) {
      this.#write(this.#file, noted, done)
      return
    }
    this.#files.create(this.#name, 2 * BLOCK_BYTES, BLOCK_BYTES).then(
      (file) => {
        this.#file = file
        this.#write(file, noted, done)
      },
      (error: Error) => done(error),
    )
  }

  async close(): Promise<void> {
    await this.#file?.close()
  }

  #write(file: LogFile, noted: VoteRecord, done: Callback): void {
    this.#writes++
    const place = (this.#writes % 2) * BLOCK_BYTES
    const name = { log: this.#log, file: FILE_NUMBER, write: this.#writes }
    file.write(place, sealFrame(encodeVoteRecord(noted), name, place), done)
  }
}

/** Encodes the segment number and write number (4 bytes each), then the term and vote as a record (see codec.ts). */
function encodeVoteRecord({ hardState, segment, write }: VoteRecord): Uint8Array[] {
  const head = new Uint8Array(8)
  viewOf(head).setUint32(0, segment)
  viewOf(head).setUint32(4, write)
  return [head, encodeLogState({ hardState, lastIndex: 0 })]
}

function decodeVoteRecord(bytes: Uint8Array): VoteRecord {
  const view = viewOf(bytes)
  const { hardState } = decodeLogState(bytes.subarray(8))
  return { hardState, segment: view.getUint32(0), write: view.getUint32(4) }
}
