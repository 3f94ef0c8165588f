/** Logs through pino: readable lines for people, JSON for programs. */
import { mkdirSync, openSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import pino from 'pino'
import { DebrosError, errorMessage, type Logger } from '../base/index.ts'
import type { LoggingSettings } from '../node/config/index.ts'
import { paint, type Style } from './io.ts'

export interface Logging {
  readonly logger: Logger
  /** The signals that reopen the log file, for rotation. The caller must not treat them as stop signals. */
  readonly signals: readonly string[]
  /** Changes the minimum log level. */
  setLevel(level: LoggingSettings['level']): void
  /** Flushes buffered lines, and closes the log. */
  close(): Promise<void>
}

/** Lines are dropped once this many bytes are buffered, so that a stalled reader does not block the node. */
const BUFFER_BYTES_MAX = 16 * 2 ** 20

const CLOSE_TIMEOUT_MS = 2_000

/** Names of fields that may contain secrets. They are masked everywhere. */
const SECRET_FIELDS = [
  'secret',
  'clusterSecret',
  'privateKey',
  'password',
  'authorization',
  'apiKey',
  'token',
]

const STREAMS = { stdout: 1, stderr: 2 } as const

/**
 * Logs to the stream, unless the settings name a file. Throws `LOG_FILE_UNUSABLE` if the file cannot be opened for
 * writing.
 */
export function openLogging(
  settings: LoggingSettings,
  colors: boolean,
  stream: keyof typeof STREAMS = 'stdout',
): Logging {
  const { file, format, level } = settings
  let destination = openDestination(file === undefined ? STREAMS[stream] : openFile(file))
  let retired: Promise<unknown> = Promise.resolve()
  const threshold = { level }
  const options: pino.LoggerOptions = {
    level: 'debug',
    base: null,
    serializers: { error: (error: unknown) => describeError(error, threshold.level === 'debug') },
    redact: { paths: SECRET_FIELDS.flatMap((field) => [field, `*.${field}`]), censor: '********' },
    ...(format === 'json' && {
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label: string) => ({ level: label }) },
    }),
  }
  const painted = colors && file === undefined
  const sink: pino.DestinationStream = {
    write: (line) => void destination.write(format === 'json' ? line : formatLogLine(line, painted)),
  }
  const logger = toLogger(pino(options, sink), threshold)
  const reopen = (): void => {
    if (file === undefined) return
    try {
      const next = openDestination(openFile(file))
      retired = Promise.all([retired, closeDestination(destination)])
      destination = next
    } catch (error) {
      logger.error({ error }, 'failed to reopen the log file; still writing to the old one')
    }
  }
  // SIGHUP reopens the log file, except on a terminal, where it means that the terminal was closed.
  const signals = file === undefined || process.stdout.isTTY ? [] : ['SIGHUP']
  for (const signal of signals) process.on(signal, reopen)
  return {
    logger,
    signals,
    setLevel: (next) => {
      threshold.level = next
    },
    close: async () => {
      for (const signal of signals) process.off(signal, reopen)
      await Promise.all([retired, closeDestination(destination)])
    },
  }
}

type Destination = ReturnType<typeof pino.destination>

function openDestination(descriptor: number): Destination {
  const destination = pino.destination({ dest: descriptor, sync: false, maxLength: BUFFER_BYTES_MAX })
  // If the disk is full or the pipe is closed, lines are lost, but the node keeps running.
  return destination.on('error', () => {})
}

async function closeDestination(destination: Destination): Promise<void> {
  const over = new Promise<void>((resolve) => {
    for (const event of ['close', 'error']) destination.once(event, () => resolve())
  })
  destination.end()
  // The log's reader may be gone, so limit the wait for the flush.
  const timer = new AbortController()
  const { signal } = timer
  await Promise.race([over, setTimeout(CLOSE_TIMEOUT_MS, undefined, { signal }).catch(() => {})])
  timer.abort()
}

function openFile(file: string): number {
  try {
    mkdirSync(dirname(file), { recursive: true })
    return openSync(file, 'a', 0o640)
  } catch (cause) {
    throw new DebrosError('LOG_FILE_UNUSABLE', `cannot log to ${file}: ${errorMessage(cause)}`, { cause })
  }
}

function describeError(error: unknown, withStack: boolean): object | string {
  if (!(error instanceof Error)) return String(error)
  return {
    ...(error instanceof DebrosError && { code: error.code }),
    message: error.message,
    ...(error.cause !== undefined && { cause: describeError(error.cause, withStack) }),
    ...(withStack && { stack: error.stack }),
  }
}

const LEVELS: readonly LoggingSettings['level'][] = ['debug', 'info', 'warn', 'error']

/** `threshold` is shared with all child loggers, and may change. */
function toLogger(target: pino.Logger, threshold: { readonly level: LoggingSettings['level'] }): Logger {
  const at =
    (level: LoggingSettings['level']): Logger['info'] =>
    (fields, message) => {
      if (LEVELS.indexOf(level) >= LEVELS.indexOf(threshold.level)) target[level](fields, message)
    }
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (fields) => toLogger(target.child(fields), threshold),
    wantsDebug: () => threshold.level === 'debug',
  }
}

const LEVEL_STYLES: Readonly<Record<number, { readonly label: string; readonly style: Style }>> = {
  20: { label: 'DEBUG', style: 'gray' },
  30: { label: 'INFO ', style: 'green' },
  40: { label: 'WARN ', style: 'yellow' },
  50: { label: 'ERROR', style: 'red' },
}

const COMPONENT_STYLES: Readonly<Record<string, Style>> = {
  NODE: 'blueBright',
  RAFT: 'magenta',
  SQL: 'cyan',
  KV: 'cyanBright',
  P2P: 'yellowBright',
  HTTP: 'blue',
}

/** Turns a line of pino into `2026-01-31 12:34:56.789 INFO  RAFT became leader term=3`. Both end with a line feed. */
export function formatLogLine(line: string, colors: boolean): string {
  const { level, time, component, msg, ...fields } = JSON.parse(line) as Record<string, unknown> // pino's own JSON
  const io = { colors }
  const { label, style } = LEVEL_STYLES[Number(level)] ?? { label: 'OTHER', style: 'white' as const }
  const name = typeof component === 'string' ? component.toUpperCase() : 'NODE'
  const parts = [
    paint(io, 'gray', localTime(Number(time))),
    paint(io, style, label),
    paint(io, COMPONENT_STYLES[name] ?? 'white', name.padEnd(4)),
    printable(String(msg)),
    ...Object.entries(fields).map(([key, value]) => paint(io, 'gray', `${key}=`) + formatValue(value)),
  ]
  // Stack traces are only logged on request, so show any that are present in full.
  const stacks = Object.values(fields).flatMap((value) =>
    isError(value) && value.stack ? [value.stack] : [],
  )
  return `${[parts.join(' '), ...stacks].join('\n')}\n`
}

function localTime(ms: number): string {
  const date = new Date(ms)
  const two = (value: number) => String(value).padStart(2, '0')
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()].map(two).join('-')
  return `${day} ${clock}.${String(date.getMilliseconds()).padStart(3, '0')}`
}

/**
 * Formats a log field's value. Strings are quoted only if they would be ambiguous. Errors show their message, code and
 * cause.
 */
function formatValue(value: unknown): string {
  if (typeof value === 'string') return /^[^\s"=\p{Cc}]+$/u.test(value) ? value : quoted(value)
  if (!isError(value)) return quoted(value)
  const { code, message, cause } = value
  const head = quoted(code === undefined ? message : `${code}: ${message}`)
  return cause === undefined ? head : `${head} cause=${formatValue(cause)}`
}

interface LoggedError {
  readonly message: string
  readonly code?: string
  readonly cause?: unknown
  readonly stack?: string
}

function isError(value: unknown): value is LoggedError {
  return (
    typeof value === 'object' && value !== null && 'message' in value && typeof value.message === 'string'
  )
}

/** Quotes a value as JSON, and escapes the control characters that JSON leaves alone. */
function quoted(value: unknown): string {
  return printable(String(JSON.stringify(value)))
}

/** Escapes control characters, which could overwrite earlier lines on a terminal. */
function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, (character) =>
    character === '\n' ? ' ' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
