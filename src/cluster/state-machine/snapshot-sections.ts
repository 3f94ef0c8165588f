/**
 * How the state machines share one snapshot, which is a sequence of frames
 *
 *    section (1 byte) | length (4 bytes, big endian) | that many bytes
 *
 * in the order of the sections below. Each section has one or more frames, and the last frame is `end`.
 * Checksums are added by the snapshot files.
 */

import type { IntegrityReport } from '../../api/index.ts'
import { assert, ChunkReader, checkRevised, DebrosError, FIRST_LEVEL } from '../../base/index.ts'
import type { SnapshotMeta } from '../../raft/index.ts'
import type { NamespaceRecord } from './tombstones.ts'

const SECTIONS = { meta: 1, sql: 2, kv: 3, end: 255 } as const
type Section = keyof typeof SECTIONS

export const HEADER_BYTES = 5
/** Sanity limit on a frame's length. The state machines produce chunks of only 64 KiB. */
const FRAME_BYTES_MAX = 16 * 1024 * 1024

export type OpenSnapshot = (snapshot: SnapshotMeta) => Promise<{ chunks(): AsyncIterable<Uint8Array> }>

export function frameHeader(section: Section, length: number): Uint8Array {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header[0] = SECTIONS[section]
  header.writeUInt32BE(length, 1)
  return header
}

export function frameLength(header: Buffer): number {
  return header.readUInt32BE(1)
}

export async function* framed(
  section: Section,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    assert(chunk.length <= FRAME_BYTES_MAX, 'a chunk fits a frame')
    yield frameHeader(section, chunk.length)
    yield chunk
  }
}

/** Splits a snapshot into its sections. Read them in order; a section may be skipped. */
export class SectionReader {
  readonly #source: ChunkReader
  #frame: { readonly section: number; readonly length: number } | undefined

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = new ChunkReader(source, () => invalid('it ends in the middle of a frame'))
  }

  /** The section's bytes. Throws `SNAPSHOT_INVALID` if the stream is not a snapshot. */
  async *section(section: Section): AsyncGenerator<Uint8Array> {
    for (;;) {
      this.#frame ??= await this.#readFrame()
      if (this.#frame.section > SECTIONS[section]) return
      const frame = this.#frame
      this.#frame = undefined
      const parts: Uint8Array[] = []
      for await (const part of this.#source.parts(frame.length)) parts.push(part)
      if (frame.section === SECTIONS[section])
        yield parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts)
    }
  }

  /** Reads the metadata, which is the first section. Throws `SNAPSHOT_INVALID`. */
  async about(): Promise<ReturnType<typeof parseAbout>> {
    const chunks: Uint8Array[] = []
    for await (const chunk of this.section('meta')) chunks.push(chunk)
    return parseAbout(Buffer.concat(chunks).toString())
  }

  async close(): Promise<void> {
    await this.#source.close()
  }

  async #readFrame(): Promise<{ section: number; length: number }> {
    const header = Buffer.from(await this.#source.take(HEADER_BYTES))
    const length = frameLength(header)
    if (length > FRAME_BYTES_MAX) throw invalid(`a frame of ${length} bytes`)
    return { section: header[0] as number, length }
  }
}

function invalid(what: string): DebrosError {
  return new DebrosError('SNAPSHOT_INVALID', `the snapshot's content cannot be read: ${what}`)
}

/**
 * The metadata section of a snapshot. Version 2 adds the feature level (`rules`). A build that supports only the first
 * level must reject version 2, because later entries may depend on a newer level.
 */
export interface SnapshotAbout {
  readonly version: 1 | 2
  /** The feature level. The on-disk format calls it `rules`. */
  readonly rules?: number
  readonly revision?: number | undefined
  /** Whether foreign keys are enforced. Recorded from feature level 5. */
  readonly foreignKeys?: boolean | undefined
  readonly namespaces?: readonly (readonly [string, NamespaceRecord])[]
  readonly dbAppliedIndex: number
  /** The applied index of the snapshot's key-value section. Never lower than the snapshot's own index. */
  readonly kvAppliedIndex: number
  /** True if nothing was ever written to this cluster. */
  readonly hasNoRequests?: boolean
  readonly integrity?: IntegrityReport
  /**
   * Whether the snapshot is local-only: it refers to the key-value store's checkpoint instead of containing its data.
   * See {@link StateSnapshot}.
   */
  readonly isOwn?: boolean
}

export function* aboutFrame(about: SnapshotAbout): Generator<Uint8Array> {
  const bytes = Buffer.from(JSON.stringify(about))
  for (let at = 0; at < bytes.length; at += FRAME_BYTES_MAX) {
    const part = bytes.subarray(at, at + FRAME_BYTES_MAX)
    yield* [frameHeader('meta', part.length), part]
  }
}

function parseAbout(text: string): SnapshotAbout & { readonly featureLevel: number } {
  const about = JSON.parse(text) as SnapshotAbout // safe cast: the checksum matched, and the version is checked next
  if (about.version !== 1 && about.version !== 2) {
    const message = `a snapshot of version ${about.version}; this version reads 1 and 2`
    throw new DebrosError('SNAPSHOT_INVALID', message)
  }
  const { rules: featureLevel = FIRST_LEVEL, revision } = about
  return { ...about, featureLevel: checkRevised({ featureLevel, revision }) }
}
