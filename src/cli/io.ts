/** The I/O and environment variables that commands use, so that tests can replace them. */
import type { Readable, Writable } from 'node:stream'
import { styleText } from 'node:util'
import type { Environment } from '../base/system/index.ts'

export interface Io {
  /** Writes lines to standard output. */
  out(text: string): void
  /** Writes lines to standard error. */
  error(text: string): void
  readonly env: Environment
  /** Whether standard output shows colours. */
  readonly colors: boolean
  /** Width of the terminal; undefined if standard output is not a terminal. */
  readonly terminalColumns?: number | undefined
  /** The standard streams, for interactive commands. @default the process's streams */
  readonly streams?: Streams
}

/** Standard streams. Each may be a terminal, a pipe or a file. */
export interface Streams {
  readonly input: Readable & { readonly isTTY?: boolean }
  readonly output: Writable & { readonly isTTY?: boolean }
  readonly error: Writable & { readonly isTTY?: boolean }
}

export function processIo(): Io {
  const { env, stdout } = process
  return {
    out: (text) => void stdout.write(`${text}\n`),
    error: (text) => void process.stderr.write(`${text}\n`),
    env,
    // See https://no-color.org. By default, colours are used on a terminal.
    colors: env.NO_COLOR ? false : env.FORCE_COLOR ? env.FORCE_COLOR !== '0' : stdout.isTTY === true,
    terminalColumns: stdout.columns,
  }
}

export function processStreams(): Streams {
  const { stdin: input, stdout: output, stderr: error } = process
  return { input, output, error }
}

export type Style = Parameters<typeof styleText>[0]

export function paint(io: Pick<Io, 'colors'>, style: Style, text: string): string {
  return io.colors ? styleText(style, text, { validateStream: false }) : text
}

export function prettyJson(value: unknown): string {
  return JSON.stringify(value, undefined, 2)
}

/** Formats a count with its noun: `1 key`, `1,000 keys`. */
export function formatCount(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}
