/**
 * An app's recent output on this node. It is held only in memory, and is readable with a deploy key or by the
 * namespace's administrators.
 */
import { unescape as percentDecoded } from 'node:querystring'
import type { Readable } from 'node:stream'
import { inspect, stripVTControlCharacters } from 'node:util'
import type { AppLogLine } from './format/index.ts'

const LINES_MAX = 2_000
const LINE_CHARS_MAX = 2_000
const PAGE_CHARS = 128 * 1024
/** Throttles an app's output, so that it cannot slow down the Raft thread. */
const CHARS_PER_MS = 1_000
/** The shortest secret that is masked in logs. Masking shorter values, such as `1`, would garble every line. */
const SECRET_CHARS_MIN = 6

export class AppLog {
  readonly #node: string
  #lines: AppLogLine[] = []
  /**
   * The sequence number of the last line. It is seeded from the clock, so that it exceeds any cursor from before a
   * restart.
   */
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

/** Returns a function that masks secrets in text, and their parts, also when they are escaped. */
export function maskerOf(secrets: readonly string[]): (text: string) => string {
  const parts = secrets
    .flatMap(partsOf)
    .flatMap((part) => [
      part,
      JSON.stringify(part).slice(1, -1),
      inspect(part).slice(1, -1),
      encodeURIComponent(part.toWellFormed()),
      String(new URLSearchParams({ '': part })).slice(1),
    ])
    .filter(({ length }) => length >= SECRET_CHARS_MIN)
  const longestFirst = [...new Set(parts)].sort((a, b) => b.length - a.length)
  return (text) => longestFirst.reduce((masked, part) => masked.replaceAll(part, '[secret]'), text)
}

/** What an app gets by parsing a secret: lines, versions of a generated one, credentials in a URL, and values in JSON. */
function partsOf(value: string): string[] {
  return [value, ...valuesInJson(value)].flatMap((text) => [
    text,
    ...text.split(/\r?\n|(?:^|,)\d+:/),
    ...credentialsIn(text),
  ])
}

/** Not every connection string is a URL: it may name several hosts, or be a list of `Name=value`. */
function credentialsIn(text: string): string[] {
  const [, user = '', password = ''] = /^[\w+.:-]+\/\/([^:/\s]*)(?::([^/\s]*))?@/.exec(text) ?? []
  const basic = Buffer.from(percentDecoded(`${user}:${password}`)).toString('base64')
  const named = [...text.matchAll(/(?:key|token|secret|pass|pwd|sig|auth)\w{0,20}=([^&;\s]+)/gi)].map(
    ([, value = '']) => value,
  )
  // A user name may be a token too.
  return [user, password, basic, ...named].flatMap((one) => [one, percentDecoded(one)])
}

function valuesInJson(text: string): string[] {
  const values: string[] = []
  try {
    JSON.parse(text, (_, value: unknown) => {
      if (typeof value === 'string' || typeof value === 'number') values.push(String(value))
      return value
    })
  } catch {
    // Most secrets are not JSON.
  }
  return values
}

/** Removes colors, which many loggers print even to a pipe. */
export function readOutputLines(output: Readable, take: (line: string) => void): void {
  const onLine = (line: string): void => take(stripVTControlCharacters(line))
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
