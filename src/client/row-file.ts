/**
 * Creates a URL for a file: a data URL for SVG, and an object URL otherwise. An object URL has the app's origin, so a
 * script in an SVG opened in a tab could read the user's tokens. A data URL has an opaque origin. Giving the SVG a
 * harmless MIME type is no alternative, because `<img>` would not show it.
 */
import { type RowFile, safeMediaType } from '../api/index.ts'

export function rowFileOf(bytes: Uint8Array | undefined): RowFile | undefined {
  if (bytes === undefined) return undefined
  const blob = new Blob([bytes as Uint8Array<ArrayBuffer>], { type: safeMediaType(bytes) })
  const head = new TextDecoder().decode(bytes.subarray(0, 2048)).trimStart()
  const isSvg = head.startsWith('<') && /<(\w+)/.exec(head)?.[1] === 'svg'
  const url = isSvg ? `data:image/svg+xml;base64,${base64Of(bytes)}` : URL.createObjectURL(blob)
  return { url, blob, revoke: () => URL.revokeObjectURL(url) }
}

function base64Of(bytes: Uint8Array): string {
  let text = ''
  for (let at = 0; at < bytes.length; at += 8192)
    text += String.fromCharCode(...bytes.subarray(at, at + 8192))
  return btoa(text)
}
