/**
 * An app's recent output on this node. It is held only in memory, and is readable with a deploy key or by the
 * namespace's administrators.
 */
import { unescape as percentDecoded } from 'node:querystring'
import type { Readable } from 'node:stream'
import { inspect, stripVTControlCharacters } from 'node:util'
import type { AppLogLine } from './format/index.ts'

const LINES_MAX = 2_000
/** This many earlier errors are kept too, so that ordinary lines cannot push them out. */
const ERRORS_MAX = 1_000
/** For loggers that write errors to standard output. 50 and 60 are pino's levels. */
const ERROR = /^debros: |Error\b|\bERROR\b|\bFATAL\b|"level": ?(?:[56]0|"error"|"fatal")/
const LINE_CHARS_MAX = 2_000
const WHOLE_LINE_CHARS_MAX = 2 * 1024 * 1024
const SOME_LINES = /^(?:[^\n]*\n){300}/
const PAGE_CHARS = 128 * 1024
/** Throttles an app's output, so that it cannot slow down the Raft thread. */
const CHARS_PER_MS = 1_000
/** The shortest secret that is masked in logs. Masking shorter values, such as `1`, would garble every line. */
const SECRET_CHARS_MIN = 6

interface KeptLine {
  readonly number: number
  readonly isError: boolean
  readonly line: AppLogLine
}

export class AppLog {
  readonly #node: string
  #lines: KeptLine[] = []
  /**
   * The sequence number of the last line. It is seeded from the clock, so that it exceeds any cursor from before a
   * restart.
   */
  #last = Date.now() * 1_000

  constructor(node: string) {
    this.#node = node
  }

  add(text: string, isError = false): void {
    const line = { timeMs: Date.now(), node: this.#node, text: text.slice(0, LINE_CHARS_MAX) }
    this.#lines.push({ number: ++this.#last, isError: isError || ERROR.test(line.text), line })
    if (this.#lines.length >= 2 * LINES_MAX + ERRORS_MAX) this.#lines = this.#kept()
  }

  #kept(): KeptLine[] {
    const errors = this.#lines.slice(0, -LINES_MAX).filter(({ isError }) => isError)
    return [...errors.slice(-ERRORS_MAX), ...this.#lines.slice(-LINES_MAX)]
  }

  after(cursor: number): { readonly cursor: number; readonly lines: readonly AppLogLine[] } {
    let chars = 0
    const page = this.#kept().filter(({ number, line }) => {
      if (number > cursor) chars += line.text.length
      return number > cursor && chars <= PAGE_CHARS
    })
    return { cursor: page.at(-1)?.number ?? this.#last, lines: page.map(({ line }) => line) }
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

/**
 * Removes colors, which many loggers print even to a pipe. It skips part of a flood of tiny lines, and cuts long ones,
 * unless it is given `onTooLong`, which it calls for a line that is too long even then.
 */
export function readOutputLines(
  output: Readable,
  take: (line: string) => void,
  onTooLong?: () => void,
): void {
  const onLine = (line: string): void => take(stripVTControlCharacters(line))
  let rest = ''
  output.setEncoding('utf8').on('data', (all: string) => {
    output.pause()
    // Each line costs Raft's thread time, so many of them take several turns.
    const [text = all] = (onTooLong && SOME_LINES.exec(all)) ?? []
    if (text.length < all.length) output.unshift(all.slice(text.length))
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > WHOLE_LINE_CHARS_MAX) onTooLong?.()
    if (!onTooLong || rest.length > WHOLE_LINE_CHARS_MAX) rest = rest.slice(0, PAGE_CHARS)
    for (const line of lines.slice(-LINES_MAX)) onLine(line)
    setTimeout(() => output.resume(), text.length / CHARS_PER_MS)
  })
  output.on('end', () => rest && onLine(rest))
}
