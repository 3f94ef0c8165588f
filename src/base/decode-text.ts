/**
 * Turns the bytes of files and requests into text. A byte-order mark decides the encoding. Without one, it is UTF-8 or
 * what the caller names: nothing is guessed, because a wrong guess changes data silently.
 */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

type Decoder = InstanceType<typeof TextDecoder>

interface DecoderOptions {
  /** For text without a byte-order mark. @default utf-8 */
  readonly encoding?: string | undefined
  /** As for `TextDecoder`: invalid bytes throw, instead of becoming U+FFFD. */
  readonly fatal?: boolean
  /** As for `TextDecoder`: the mark stays in the text. */
  readonly ignoreBOM?: boolean
}

const BLOCK_BYTES = 64 * 1024
const MARK_BYTES_MAX = 3
const HAS_NUL = 'has a NUL character, as UTF-16 without a byte-order mark does'

/** The decoder for a text that begins with `start`. Throws a `RangeError` for an unknown encoding. */
export function decoderFor(start: Uint8Array, { encoding, ...options }: DecoderOptions = {}): Decoder {
  return new TextDecoder(getBOMEncoding(start) ?? encoding, options)
}

/** Throws at invalid bytes and at a NUL, and gives the position. `charset` is that of a Content-Type header. */
export function decodeText(bytes: Uint8Array, charset?: string): string {
  let text: string
  try {
    text = decoderFor(bytes, { encoding: charset, fatal: true }).decode(bytes)
  } catch (error) {
    if (error instanceof RangeError) throw new Error(`its charset ${charset} is not known; use UTF-8`)
    const { encoding } = decoderFor(bytes, { encoding: charset })
    if (encoding !== 'utf-8') throw new Error(`it is not ${encoding.toUpperCase()}`)
    const offset = firstBad(bytes)
    const byte = bytes[offset]?.toString(16).padStart(2, '0')
    throw new Error(`it is not UTF-8: byte 0x${byte} at offset ${offset}, in line ${lineAt(bytes, offset)}`)
  }
  const nul = text.indexOf('\0')
  if (nul !== -1) throw new Error(`line ${text.slice(0, nul).split('\n').length} ${HAS_NUL}: use UTF-8`)
  return text
}

/** Like {@link decodeText}, but the comments of a PEM file may have any encoding. */
export function decodeKeyFile(bytes: Uint8Array): string {
  const text = decoderFor(bytes).decode(bytes)
  return /^-----BEGIN /m.test(text) ? text : decodeText(bytes)
}

/**
 * Decodes a stream. At invalid bytes or a NUL, it yields the text before them, so that the caller knows the line, and
 * throws the result of `invalid`. Its argument completes "line 3 ".
 */
export async function* decodeChunks(
  chunks: AsyncIterable<Uint8Array>,
  invalid: (what: string) => Error,
  options: Omit<DecoderOptions, 'fatal'> = {},
): AsyncGenerator<string, void, undefined> {
  let strict: Decoder | undefined
  let lenient: Decoder | undefined
  for await (const { bytes, stream } of withWholeMark(chunks)) {
    // Only the strict decoder tells invalid bytes from a written U+FFFD, and only the lenient one shows where they are.
    strict ??= decoderFor(bytes, { ...options, fatal: true })
    lenient ??= decoderFor(bytes, options)
    const text = lenient.decode(bytes, { stream })
    let end = text.indexOf('\0')
    let what = HAS_NUL
    try {
      strict.decode(bytes, { stream })
    } catch {
      if (end === -1) {
        end = Math.max(text.indexOf('\ufffd'), 0)
        what = `is not ${strict.encoding.toUpperCase()}`
      }
    }
    yield end === -1 ? text : text.slice(0, end)
    if (end !== -1) throw invalid(what)
  }
}

/** Joins the first chunks until they can hold a byte-order mark. `stream` is false at the end. */
async function* withWholeMark(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly stream: boolean }> {
  let held: Uint8Array = new Uint8Array(0)
  let isBegun = false
  for await (const chunk of chunks) {
    const bytes = held.length === 0 ? chunk : Uint8Array.from([...held, ...chunk])
    isBegun ||= bytes.length >= MARK_BYTES_MAX
    held = isBegun ? new Uint8Array(0) : bytes
    if (isBegun) yield { bytes, stream: true }
  }
  yield { bytes: held, stream: false }
}

/** Offset of the first byte that is not part of a UTF-8 character. */
function firstBad(bytes: Uint8Array): number {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  let start = 0
  try {
    for (; start < bytes.length; start += BLOCK_BYTES) {
      decoder.decode(bytes.subarray(start, start + BLOCK_BYTES), { stream: true })
    }
  } catch {
    // The invalid byte is in the block at `start`, or the previous block ends with an incomplete character.
  }
  let at = Math.max(0, Math.min(start, bytes.length) - 1)
  while (at > 0 && isContinuation(bytes[at])) at--
  // Decode and re-encode, then find the first difference: valid bytes round-trip, but an invalid sequence becomes a
  // replacement character.
  const window = bytes.subarray(at, at + 2 * BLOCK_BYTES)
  const repaired = new TextEncoder().encode(new TextDecoder('utf-8', { ignoreBOM: true }).decode(window))
  let offset = repaired.findIndex((byte, i) => byte !== window[i])
  while (isContinuation(repaired[offset])) offset--
  return at + offset
}

function isContinuation(byte: number | undefined): boolean {
  return byte !== undefined && (byte & 0xc0) === 0x80
}

function lineAt(bytes: Uint8Array, offset: number): number {
  let line = 1
  for (let at = bytes.indexOf(10); at >= 0 && at < offset; at = bytes.indexOf(10, at + 1)) line++
  return line
}
