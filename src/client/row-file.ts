/**
 * Creates a URL for a file: a data URL for SVG, and an object URL otherwise.
 *
 * An SVG can contain scripts, which run if it is opened in a tab. With an object URL, they would have the app's origin
 * and could read the user's tokens, whereas a data URL has an opaque origin. Changing the SVG's MIME type instead would
 * stop `<img>` from showing it.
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
