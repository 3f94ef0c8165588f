/**
 * Quotes values for a shell and for code. The values are untrusted, so control characters and bidirectional overrides
 * are escaped.
 */

/** Control characters, invisible ones, and those that change the direction of text (Trojan Source). */
const HIDDEN = /[\p{Cc}\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu

export function shell(value: string): string {
  const text = value.toWellFormed()
  if (/^[\w./:=@%+,-]+$/.test(text)) return text
  const isPlain = text.replaceAll('\n', '').search(HIDDEN) < 0
  if (isPlain) return `'${text.replaceAll("'", "'\\''")}'`
  const escaped = text.replace(/['\\]/g, '\\$&').replaceAll('\n', '\\n')
  return `$'${escaped.replace(HIDDEN, (one) => octal(new TextEncoder().encode(one)))}'`
}

/**
 * Returns a shell prefix that pipes these bytes into a command. A pipe is needed because arguments cannot contain a NUL
 * byte.
 */
export function piped(bytes: Uint8Array): string {
  return `printf '${octal(bytes)}' | `
}

function octal(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('')
}

/** Serializes to JSON with invisible characters escaped. Also serves to produce JavaScript string literals. */
export function json(value: unknown): string {
  return JSON.stringify(value).replace(
    HIDDEN,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
