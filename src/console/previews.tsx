/** Readable forms of timestamps, JSON and images. The stored value is always available beside them. */
import type { JSX } from 'preact'
import type { Cell } from '../server/console/index.ts'
import { isoOf, unitsOf } from './dates.ts'
import { bytesText } from './parts.tsx'
import { sizeOf, Text, Value } from './values.tsx'

interface PreviewInit {
  readonly cell: Cell
  /** The column's name and type. */
  readonly column: string
}

/** Magic bytes of the image formats to preview. SVG is excluded, because it can contain scripts. */
const IMAGES = { png: /^.PNG/s, jpeg: /^ÿØÿ/, gif: /^GIF8/, webp: /^RIFF.{4}WEBP/s, avif: /^.{4}ftypavif/s }
const JSON_CHARS_MAX = 100_000

/** The compact preview of a value, for a grid cell. */
export function ReadableValue({ cell, column }: PreviewInit): JSX.Element {
  const [time, image] = [timestampOf(cell, column), imageOf(cell)]
  if (time) return <time title={String(cell)}>{time}</time>
  return image ? (
    <span class="bytes">
      {image.format.toUpperCase()} image, {bytesText(image.bytes)}
    </span>
  ) : (
    <Value cell={cell} />
  )
}

/** The full preview, shown below the value's field. */
export function Preview({ cell, column }: PreviewInit): JSX.Element | null {
  const image = imageOf(cell)
  if (image)
    return (
      <img
        class="preview"
        alt={`Preview of ${column}`}
        src={`data:image/${image.format};base64,${image.base64}`}
      />
    )
  const text = timestampOf(cell, column) ?? indentedJson(cell)
  return text === undefined || text === cell ? null : (
    <pre class="preview">
      <Text text={text} isBlock />
    </pre>
  )
}

export function timestampOf(cell: Cell, column: string): string | undefined {
  const units = unitsOf(cell, column)
  return units ? `${isoOf((Number(cell) / units) * 1_000).replace('T', ' ')} UTC` : undefined
}

export function imageOf(cell: Cell): { format: string; base64: string; bytes: number } | undefined {
  if (typeof cell !== 'object' || cell === null) return undefined
  const base64 = 'bytes' in cell ? cell.bytes : 'start' in cell && !cell.isText ? cell.start : ''
  const [format] = Object.entries(IMAGES).find(([, magic]) => magic.test(atob(base64.slice(0, 16)))) ?? []
  return format ? { format, base64, bytes: 'length' in cell ? cell.length : sizeOf(base64) } : undefined
}

/** Pretty-prints a JSON cell. Changes only whitespace, because parsing and re-serializing would round large numbers. */
export function indentedJson(cell: Cell): string | undefined {
  if (typeof cell !== 'string' || cell.length > JSON_CHARS_MAX || !/^\s*[[{]/.test(cell)) return undefined
  try {
    JSON.parse(cell)
  } catch {
    return undefined
  }
  let depth = 0
  const newLine = (level: number): string => `\n${'  '.repeat(Math.min(level, 20))}`
  return cell.replace(/"(?:[^"\\]|\\.)*"|\[\]|\{\}|[\s[\]{},:]/g, (token) => {
    if (token === '[' || token === '{') return token + newLine(++depth)
    if (token === ']' || token === '}') return newLine(--depth) + token
    if (token === ',') return token + newLine(depth)
    return token === ':' ? ': ' : token.trim()
  })
}
