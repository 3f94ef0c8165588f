/**
 * SQLite stores text that is not valid UTF-8, and a local replica must get the same bytes. In synced rows, such a text is a
 * string in which each byte from 0x80 on is a lone surrogate, as with Python's `surrogateescape`. No valid text decodes to that.
 */
const ESCAPE = 0xdc00
const ARGUMENTS_MAX = 8_192
const UTF8 = new TextEncoder()
const FROM_UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** A parameter that binds these bytes as text. Only for a replica's own statements. */
export class RawText extends Uint8Array {}

/** `text`: the bytes, decoded with replacement characters. */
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

/** Undefined unless the value is a string with escaped bytes. */
export function rawTextOf(value: unknown): RawText | undefined {
  if (typeof value !== 'string' || value.isWellFormed() || /[\x80-\udc7f\udd00-\uffff]/.test(value))
    return undefined
  const raw = new RawText(value.length)
  for (let i = 0; i < raw.length; i++) raw[i] = value.charCodeAt(i) % ESCAPE
  return raw
}

/** The text as queries return it. */
export function shownText(text: string): string {
  const raw = rawTextOf(text)
  return raw === undefined ? text : FROM_UTF8.decode(raw)
}
