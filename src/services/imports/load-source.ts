/**
 * Reads an upload as it arrives: decompresses it, limits its size, and detects its type from its first bytes.
 */
import { pipeline, Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { scriptBytes } from '../../sql/portable/index.ts'

/** The size of the chunks in which an import is replicated. */
export const LOAD_PIECE_BYTES = 1024 * 1024
/** The prefix that identifies an upload as a database file, as in rqlite. */
const FILE_START = Buffer.from('SQLite format')
const GZIP_START = Buffer.of(0x1f, 0x8b)
/** How many bytes are needed to detect the type. */
const START_BYTES = 32

interface LoadSource {
  readonly kind: 'file' | 'text'
  /** The upload's first {@link START_BYTES} bytes, or all of a shorter upload. `chunks` includes them, too. */
  readonly start: Uint8Array
  /** The whole upload, a script in UTF-8. Iteration throws `LOAD_TOO_LARGE`, `LOAD_INVALID`, or any error of the source. */
  readonly chunks: AsyncIterable<Uint8Array>
}

export async function openLoadSource(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<LoadSource> {
  let begun = await peek(source)
  if (begun.start.subarray(0, GZIP_START.length).equals(GZIP_START))
    begun = await peek(unpacked(begun.chunks))
  const { start } = begun
  const isFile = start.length > FILE_START.length && start.subarray(0, FILE_START.length).equals(FILE_START)
  const chunks = isFile ? begun.chunks : scriptBytes(begun.chunks)
  return { kind: isFile ? 'file' : 'text', start, chunks: bounded(chunks, bytesMax) }
}

interface Begun {
  readonly start: Buffer
  readonly chunks: AsyncIterable<Uint8Array>
}

/** Reads enough to detect the type. Afterwards, read the source through `chunks`. */
async function peek(source: AsyncIterable<Uint8Array>): Promise<Begun> {
  const iterator = source[Symbol.asyncIterator]()
  const first: Uint8Array[] = []
  let bytes = 0
  while (bytes < START_BYTES) {
    const next = await iterator.next()
    if (next.done === true) break
    first.push(next.value)
    bytes += next.value.length
  }
  return { start: Buffer.concat(first).subarray(0, START_BYTES), chunks: resumed(first, iterator) }
}

async function* resumed(
  first: readonly Uint8Array[],
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    yield* first
    for (;;) {
      const next = await rest.next()
      if (next.done === true) return
      yield next.value
    }
  } finally {
    await rest.return?.()
  }
}

/** Decompresses gzip as a stream, with backpressure, because a file may expand to a thousand times its size. */
async function* unpacked(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let failure: unknown
  const watched = (async function* () {
    try {
      yield* chunks
    } catch (error) {
      failure = error
      throw error
    }
  })()
  const gunzip = createGunzip()
  pipeline(Readable.from(watched, { objectMode: false }), gunzip, () => {}) // errors surface when reading `gunzip`
  try {
    yield* gunzip
  } catch (error) {
    throw (
      failure ??
      new DebrosError('LOAD_INVALID', `cannot be unpacked: ${errorMessage(error)}`, { cause: error })
    )
  }
}

async function* bounded(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > bytesMax) {
      throw new DebrosError('LOAD_TOO_LARGE', `too large to be loaded: the limit is ${bytesMax} bytes`)
    }
    yield chunk
  }
}

/** Rechunks a byte stream into chunks of `size` bytes. The last chunk may be shorter or empty. */
export async function* inPieces(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  size: number,
): AsyncGenerator<Uint8Array> {
  let piece = Buffer.allocUnsafe(size)
  let filled = 0
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      if (filled === size) {
        yield piece
        piece = Buffer.allocUnsafe(size)
        filled = 0
      }
      const part = chunk.subarray(at, at + size - filled)
      piece.set(part, filled)
      filled += part.length
      at += part.length
    }
  }
  yield piece.subarray(0, filled)
}
