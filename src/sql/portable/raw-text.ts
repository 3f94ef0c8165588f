/**
 * SQLite can store text that is not valid UTF-8, and a local replica must get the same bytes. Synced rows therefore
 * escape such text: each byte from 0x80 up becomes a lone surrogate, as with Python's `surrogateescape`. This is
 * unambiguous, because valid UTF-8 never decodes to a lone surrogate.
 */
const ESCAPE = 0xdc00
const ARGUMENTS_MAX = 8_192
const UTF8 = new TextEncoder()
const FROM_UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** A parameter that binds these bytes as text. Only for a local replica's internal statements. */
export class RawText extends Uint8Array {}

/**
 * Returns `text` if its source bytes are valid UTF-8, and otherwise those bytes as a surrogate-escaped string. `text`
 * must be the result of decoding the bytes with replacement characters.
 */
export function exactText(text: string, bytesOf: () => Uint8Array): string {
  if (!text.includes('\uFFFD')) return text
  const [bytes, encoded] = [bytesOf(), UTF8.encode(text)]
  if (bytes.length === encoded.length && bytes.every((byte, i) => byte === encoded[i])) return text
  let escaped = ''
  for (let at = 0; at < bytes.length; at += ARGUMENTS_MAX) {
    const codes = new Uint16Array(bytes.subarray(at, at + ARGUMENTS_MAX))
    escaped += Reflect.apply(
      String.fromCharCode,
      null,
      codes.map((byte) => (byte < 0x80 ? byte : ESCAPE + byte)),
    )
  }
  return escaped
}

/** Recovers the original bytes of a surrogate-escaped string. Returns undefined for any other value. */
export function rawTextOf(value: unknown): RawText | undefined {
  if (typeof value !== 'string' || value.isWellFormed() || /[\x80-\udc7f\udd00-\uffff]/.test(value))
    return undefined
  const raw = new RawText(value.length)
  for (let i = 0; i < raw.length; i++) raw[i] = value.charCodeAt(i) % ESCAPE
  return raw
}

/** Converts a surrogate-escaped string to what a query would return, with replacement characters for invalid UTF-8. */
export function shownText(text: string): string {
  const raw = rawTextOf(text)
  return raw === undefined ? text : FROM_UTF8.decode(raw)
}
