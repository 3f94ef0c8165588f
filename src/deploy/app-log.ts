/** The recent output of an app on this node. It stays in memory, for deploy keys and the namespace's administrators. */
import type { Readable } from 'node:stream'
import { inspect } from 'node:util'
import type { AppLogLine } from './format/index.ts'

const LINES_MAX = 2_000
const LINE_CHARS_MAX = 2_000
const PAGE_CHARS = 128 * 1024
/** Throttles an app's output, so that it cannot slow down the Raft thread. */
const CHARS_PER_MS = 1_000
/** Masking shorter values, such as `1`, would garble every line. */
const SECRET_CHARS_MIN = 6

export class AppLog {
  readonly #node: string
  #lines: AppLogLine[] = []
  /** The number of the last line. It starts from the clock, so that cursors from before a restart are smaller. */
  #last = Date.now() * 1_000

  constructor(node: string) {
    this.#node = node
  }

  add(text: string): void {
    this.#last++
    this.#lines.push({ timeMs: Date.now(), node: this.#node, text: text.slice(0, LINE_CHARS_MAX) })
    if (this.#lines.length >= 2 * LINES_MAX) this.#lines = this.#lines.slice(-LINES_MAX)
  }

  after(cursor: number): { readonly cursor: number; readonly lines: readonly AppLogLine[] } {
    const left = Math.max(0, Math.min(this.#last - cursor, this.#lines.length, LINES_MAX))
    let chars = 0
    const lines = this.#lines.slice(this.#lines.length - left).filter(({ text }) => {
      chars += text.length
      return chars <= PAGE_CHARS
    })
    return { cursor: this.#last - left + lines.length, lines }
  }
}

/** Also masks escaped values, their lines, the versions of a generated secret, and the password of a URL. */
export function maskerOf(secrets: readonly string[]): (text: string) => string {
  const parts = secrets
    .flatMap((value) => [value, ...value.split(/\r?\n|(?:^|,)\d+:/), URL.parse(value)?.password ?? ''])
    .flatMap((part) => [
      part,
      JSON.stringify(part).slice(1, -1),
      inspect(part).slice(1, -1),
      encodeURIComponent(part.toWellFormed()),
    ])
    .filter(({ length }) => length >= SECRET_CHARS_MIN)
  const longestFirst = [...new Set(parts)].sort((a, b) => b.length - a.length)
  return (text) => longestFirst.reduce((masked, part) => masked.replaceAll(part, '[secret]'), text)
}

export function readOutputLines(output: Readable, onLine: (line: string) => void): void {
  let rest = ''
  output.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop()?.slice(0, PAGE_CHARS) ?? ''
    for (const line of lines.slice(-LINES_MAX)) onLine(line)
    output.pause()
    setTimeout(() => output.resume(), text.length / CHARS_PER_MS)
  })
  output.on('end', () => rest && onLine(rest))
}
