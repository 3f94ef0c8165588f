/** The console's web page and its security headers. The build bundles the page into one file (scripts/console.ts). */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { embeddedFile } from '../base/index.ts'

const FILE = 'console.html'

interface ConsolePage {
  readonly html: Uint8Array
  readonly packed: Uint8Array
  /** The Content-Security-Policy source expression that allows only the page's own script. */
  readonly scriptSource: string
  readonly styleSource: string
}

let read: ConsolePage | undefined

/** Returns the bundled console page, or undefined when the program runs from source. */
export function readConsolePage(): ConsolePage | undefined {
  read ??= load()
  return read
}

function load(): ConsolePage | undefined {
  const html = readOwn()
  if (html === undefined) return undefined
  const text = html.toString('utf8')
  return {
    html,
    packed: gzipSync(html, { level: 9 }),
    scriptSource: sourceOf(text, /<script type="module">([\s\S]*?)<\/script>/),
    styleSource: sourceOf(text, /<style>([\s\S]*?)<\/style>/),
  }
}

function readOwn(): Buffer | undefined {
  const inside = embeddedFile(FILE)
  if (inside !== undefined) return inside
  try {
    return readFileSync(new URL(`../${FILE}`, import.meta.url))
  } catch {
    return undefined
  }
}

function sourceOf(html: string, part: RegExp): string {
  const [, content = ''] = part.exec(html) ?? []
  return `'sha256-${createHash('sha256').update(content).digest('base64')}'`
}
