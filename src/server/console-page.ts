/** The console's files, which scripts/console.ts bundles, and their hashes for the Content Security Policy. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { embeddedFile } from '../base/index.ts'

export interface ConsoleFile {
  readonly plain: Uint8Array
  readonly packed: Uint8Array
}

interface ConsolePage {
  readonly html: ConsoleFile
  readonly highlighter: ConsoleFile
  /** The Content-Security-Policy source expressions that allow only the page's own script and the highlighter. */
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
  const html = readOwn('console.html')
  const highlighter = readOwn('console-highlighter.js')
  if (html === undefined || highlighter === undefined) return undefined
  const text = html.toString('utf8')
  const [, script = ''] = /<script type="module">([\s\S]*?)<\/script>/.exec(text) ?? []
  const [, style = ''] = /<style>([\s\S]*?)<\/style>/.exec(text) ?? []
  return {
    html: fileOf(html),
    highlighter: fileOf(highlighter),
    scriptSource: `${sourceOf(script)} ${sourceOf(highlighter)}`,
    styleSource: sourceOf(style),
  }
}

function fileOf(plain: Buffer): ConsoleFile {
  return { plain, packed: gzipSync(plain, { level: 9 }) }
}

function readOwn(name: string): Buffer | undefined {
  const inside = embeddedFile(name)
  if (inside !== undefined) return inside
  try {
    return readFileSync(new URL(`../${name}`, import.meta.url))
  } catch {
    return undefined
  }
}

function sourceOf(content: string | Buffer): string {
  return `'sha256-${createHash('sha256').update(content).digest('base64')}'`
}
