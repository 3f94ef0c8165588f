/**
 * Converts a SQL script, as editors save it, to what SQLite reads: UTF-8 whose comments end where its lines do. Nodes
 * do this before they log an import. The CLI does it too, because it checks the script and adds statements of its own.
 */
import { DebrosError, decodeChunks } from '../../base/index.ts'
import { quoteCloser } from './scanner.ts'

type Chunks = AsyncIterable<Uint8Array>

const [LINE_FEED, RETURN, STAR, DASH, SLASH] = [10, 13, 42, 45, 47]

/** Iteration throws `LOAD_INVALID` for bytes that are not text. */
export function scriptBytes(chunks: Chunks): Chunks {
  return withLineFeedEnds(inUtf8(chunks))
}

function noText(what: string): DebrosError {
  return new DebrosError(
    'LOAD_INVALID',
    `neither a SQLite file nor SQL text in UTF-8: it ${what}. Convert it with iconv; if a dump has values that are not UTF-8, import the SQLite file (.db) instead`,
  )
}

function mixedLineEnds(): DebrosError {
  return new DebrosError(
    'LOAD_INVALID',
    'some lines of the SQL text end with CR, and others with LF; use one of them',
  )
}

/** Also drops the byte-order mark. */
async function* inUtf8(chunks: Chunks): AsyncGenerator<Uint8Array> {
  const encoder = new TextEncoder()
  for await (const text of decodeChunks(chunks, noText)) yield encoder.encode(text)
}

/**
 * Like `withLineFeeds`, for a stream, and only if its first line ends with a CR alone. In any other script, such a CR
 * may be part of a comment that SQLite has stored in the schema, and the rest of that comment must not run.
 */
async function* withLineFeedEnds(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let ends: 'unknown' | 'returns' | 'line feeds' = 'unknown'
  /** The byte that closes the open quote or comment, or 0. */
  let closer = 0
  let hasEndedComment = false
  let previous = 0
  /** The last byte of a chunk waits for the next one, which may complete a CRLF or a comment's delimiter. */
  let held = new Uint8Array(0)
  for await (const chunk of chunks) {
    if (ends === 'line feeds') {
      yield chunk
      continue
    }
    const bytes = new Uint8Array(held.length + chunk.length)
    bytes.set(held)
    bytes.set(chunk, held.length)
    let at = 0
    for (; at < bytes.length - 1 && ends !== 'line feeds'; at++) {
      const [byte, next] = [bytes[at] as number, bytes[at + 1]] // in bounds
      const isQuoted = closer !== 0 && closer !== LINE_FEED && closer !== STAR
      if (!isQuoted && byte === RETURN && next !== LINE_FEED) {
        ends = 'returns'
        hasEndedComment ||= closer === LINE_FEED
        bytes[at] = LINE_FEED
      } else if (!isQuoted && closer !== STAR && byte === LINE_FEED) {
        if (ends === 'unknown') ends = 'line feeds'
        // That CR was inside a line after all, so the rest of its comment would run.
        else if (hasEndedComment && previous !== RETURN) throw mixedLineEnds()
      }
      previous = byte
      if (closer === STAR || (closer === 0 && byte === SLASH)) {
        if (closer === 0 ? next !== STAR : byte !== STAR || next !== SLASH) continue
        closer = closer === 0 ? STAR : 0
        at++ // the delimiters of a block comment have two bytes
      } else if (closer !== 0) closer = bytes[at] === closer ? 0 : closer
      else closer = byte === DASH && next === DASH ? LINE_FEED : (quoteCloser(byte)?.charCodeAt(0) ?? 0)
    }
    held = bytes.slice(ends === 'line feeds' ? bytes.length : at)
    yield bytes.subarray(0, bytes.length - held.length)
  }
  yield held
}
