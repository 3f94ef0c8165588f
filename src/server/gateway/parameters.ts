/** Reads values from the query or the body of a request. */
import { invalidRequest } from './errors.ts'

/**
 * Reads a boolean query parameter, which is set only if its value is `true`. With `isStrict`, throws a 400 for values
 * other than `true` and `false`.
 */
export function flagIn(query: URLSearchParams, name: string, { isStrict = false } = {}): boolean {
  const text = query.get(name) ?? 'false'
  if (isStrict && text !== 'true' && text !== 'false') throw invalidRequest(`'${name}' must be true or false`)
  return text === 'true'
}

/** Throws a 400 if the parameter is missing or empty. */
export function requiredIn(query: URLSearchParams, name: string): string {
  const text = query.get(name)
  if (!text) throw invalidRequest(`missing '${name}'`)
  return text
}

/** Returns a member's metadata, unless parsing it may have rounded an integer: members get it as parsed. */
export function exactMeta(meta: unknown): unknown {
  // No recursion, because nothing has limited the depth yet.
  const values = [meta]
  for (const value of values) {
    if (typeof value === 'object') for (const inner of Object.values(value ?? {})) values.push(inner)
    else if (Number.isInteger(value) && !Number.isSafeInteger(value))
      throw invalidRequest("a member's metadata cannot hold integers beyond 2^53: send them as strings")
  }
  return meta
}

export const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}(?:==)?|[A-Za-z0-9+/]{3}=?)?$/

/** Decodes base64. If the input is invalid, throws a 400 with the message `refusal`. */
export function fromBase64(text: unknown, refusal = 'invalid base64 data'): Buffer {
  if (typeof text !== 'string' || !BASE64.test(text)) throw invalidRequest(refusal)
  return Buffer.from(text, 'base64')
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
}
