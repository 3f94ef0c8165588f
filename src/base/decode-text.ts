/**
 * Decodes text from files and requests, as UTF-8 by default. A byte-order mark is stripped, and may select UTF-16,
 * which Windows editors and shells write.
 */

const UTF8 = new TextDecoder('utf-8', { fatal: true })

const BLOCK_BYTES = 64 * 1024

/**
 * Decodes text strictly: invalid bytes cause an error that gives the position of the first one. `charset` is the
 * charset from a Content-Type header. UTF-16 is detected even without a byte-order mark, because all expected input
 * starts with an ASCII character, which has a zero byte in UTF-16.
 */
export function decodeText(bytes: Uint8Array, charset?: string): string {
  const utf16 = utf16Of(bytes, charset)
  if (utf16 !== undefined) return decodeAs(utf16, bytes)
  try {
    return UTF8.decode(bytes)
  } catch {
    // Many programs declare a charset and still send UTF-8, so valid UTF-8 takes precedence.
    if (charset !== undefined && !/^utf-?8$/i.test(charset)) return decodeAs(charset, bytes)
    const offset = firstBad(bytes)
    const byte = bytes[offset]?.toString(16).padStart(2, '0')
    throw new Error(`it is not UTF-8: byte 0x${byte} at offset ${offset}, in line ${lineAt(bytes, offset)}`)
  }
}

/**
 * Decodes a key, password or PEM file as UTF-8 or UTF-16. Never throws, because a PEM file's comments may have any
 * encoding.
 */
export function decodeKeyFile(bytes: Uint8Array): string {
  return new TextDecoder(utf16Of(bytes)).decode(bytes)
}

/** The variant of UTF-16 that a text's first bytes or its charset indicate, if any. */
export function utf16Of([first, second]: Uint8Array, charset = ''): string | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  if (first === 0 && second !== 0 && second !== undefined) return 'utf-16be'
  if (second === 0 && first !== 0) return 'utf-16le'
  return /^utf-?16/i.test(charset) ? charset : undefined
}

function decodeAs(charset: string, bytes: Uint8Array): string {
  try {
    return new TextDecoder(charset, { fatal: true }).decode(bytes)
  } catch (error) {
    // A RangeError means an unknown charset. Any other error means invalid bytes.
    if (error instanceof RangeError) throw new Error(`its charset ${charset} is not known; use UTF-8`)
    throw new Error(`it is not ${charset.toUpperCase()}`)
  }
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
