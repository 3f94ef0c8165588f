/**
 * Shows database values safely: always as text rather than markup, with their text direction isolated from the page,
 * and with invisible characters made visible.
 */
import type { JSX } from 'preact'
import type { Cell } from '../server/console/index.ts'

/** Control characters, invisible ones, and those that change the direction of text (Trojan Source). */
const HIDDEN = /[\p{Cc}\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/u
const PARTS = /([\p{Cc}\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff])/u
const SHOWN_CHARS = 400

export function Value({ cell }: { readonly cell: Cell }): JSX.Element {
  if (cell === null) return <i class="null">null</i>
  if (typeof cell === 'number') return <>{cell}</>
  if (typeof cell === 'string') return <Text text={cell} />
  if ('integer' in cell) return <>{cell.integer}</>
  if ('real' in cell) return <>{cell.real}</>
  if ('bytes' in cell) return <Bytes bytes={toBytes(cell.bytes)} />
  return cell.isText ? (
    <Text text={`${cell.start}…`} />
  ) : (
    <Bytes bytes={toBytes(cell.start)} size={cell.length} />
  )
}

interface TextInit {
  readonly text: string
  /** The most characters to show. */
  readonly limit?: number
  /** Shows the whole text, with its line breaks and tabs. */
  readonly isBlock?: boolean
}

export function Text({ text, isBlock, limit = isBlock ? Infinity : SHOWN_CHARS }: TextInit): JSX.Element {
  const short = text.length > limit ? `${text.slice(0, limit)}…` : text
  if (!HIDDEN.test(short)) return <bdi>{short}</bdi>
  return (
    <bdi>
      {short
        .split(PARTS)
        .map((part, i) =>
          i % 2 === 0 || (isBlock && /[\n\r\t]/.test(part)) ? part : <span class="mark">{nameOf(part)}</span>,
        )}
    </bdi>
  )
}

function nameOf(character: string): string {
  const known = { '\n': '⏎', '\t': '⇥', '\r': '␍', '\0': '␀' }[character]
  return known ?? `‹${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}›`
}

/** Shows the first bytes in hexadecimal, and the total size if there are more. */
export function Bytes({
  bytes,
  size = bytes.length,
}: {
  readonly bytes: Uint8Array
  readonly size?: number
}): JSX.Element {
  const shown = bytes.subarray(0, 24)
  const isCut = size > shown.length
  return (
    <span class="bytes" title={`${size} bytes`}>
      {`x'${hex(shown)}${isCut ? '…' : ''}'`}
      {isCut && ` ${size.toLocaleString()} bytes`}
    </span>
  )
}

export function isNumeric(cell: Cell): boolean {
  return (
    typeof cell === 'number' ||
    (typeof cell === 'object' && cell !== null && ('integer' in cell || 'real' in cell))
  )
}

export function isCut(cell: Cell): cell is Extract<Cell, { start: string }> {
  return typeof cell === 'object' && cell !== null && 'start' in cell
}

/** Whether a shown cell matches a whole value: by length and prefix if it is truncated. */
export function standsFor(shown: Cell, whole: Cell): boolean {
  if (!isCut(shown)) return JSON.stringify(shown) === JSON.stringify(whole)
  const matches = (all: string, start: string): boolean =>
    all.length === shown.length && all.startsWith(start)
  if (shown.isText) return typeof whole === 'string' && matches(whole, shown.start)
  return (
    typeof whole === 'object' &&
    whole !== null &&
    'bytes' in whole &&
    matches(atob(whole.bytes), atob(shown.start))
  )
}

/** The text for editing the value in a field. */
export function textOfCell(cell: Cell): string {
  if (cell === null) return ''
  if (typeof cell !== 'object') return String(cell)
  if ('integer' in cell) return cell.integer
  if ('real' in cell) return cell.real
  return 'bytes' in cell ? hex(toBytes(cell.bytes)) : cell.start
}

export function sizeOf(base64: string): number {
  return (base64.length / 4) * 3 - (base64.endsWith('==') ? 2 : Number(base64.endsWith('=')))
}

export function toBytes(base64: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0))
}

export function toBase64(bytes: Uint8Array): string {
  let text = ''
  for (let at = 0; at < bytes.length; at += 8_192)
    text += String.fromCharCode(...bytes.subarray(at, at + 8_192))
  return btoa(text)
}

export function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}

/** Decodes hexadecimal text, ignoring whitespace. Returns undefined if it is invalid. */
export function fromHex(text: string): Uint8Array | undefined {
  const digits = text.replace(/\s/g, '')
  if (!/^(?:[\da-f]{2})*$/i.test(digits)) return undefined
  return Uint8Array.from(digits.match(/../g) ?? [], (byte) => Number.parseInt(byte, 16))
}

/** Decodes UTF-8. Returns undefined if the bytes are invalid. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined
  }
}
