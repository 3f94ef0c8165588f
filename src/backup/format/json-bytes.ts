/** Converts binary keys and values to and from text, for display and for JSON. */

/** Keeps a byte order mark, and fails on anything but UTF-8. */
const DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Bytes in JSON: a string if they are valid UTF-8, and otherwise base64. */
type JsonBytes = string | { readonly base64: string }

export function bytesToJson(bytes: Uint8Array): JsonBytes {
  try {
    return DECODER.decode(bytes)
  } catch {
    return { base64: Buffer.from(bytes).toString('base64') }
  }
}

/** Decodes bytes from JSON. Undefined if `value` is not {@link JsonBytes}. */
export function bytesFromJson(value: unknown): Uint8Array | undefined {
  if (typeof value === 'string') return Buffer.from(value)
  if (typeof value !== 'object' || value === null || !('base64' in value)) return undefined
  const { base64 } = value
  if (typeof base64 !== 'string' || !/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return undefined
  return Buffer.from(base64, 'base64')
}
