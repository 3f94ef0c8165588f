/** The interface for structured logging. The command line connects it to pino. */
export interface Logger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  /** A logger that adds `component` (and other fields) to every line. */
  child(fields: object): Logger
  /** Whether `debug` is enabled, so that callers can skip building its fields. @default true */
  wantsDebug?(): boolean
}

export const silentLogger: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLogger,
  wantsDebug: () => false,
}

const PAUSE_MS = 60_000

/** A rate-limited warning: logged at most once a minute, with the number of occurrences since the last line. */
export class PacedWarning {
  readonly #logger: Pick<Logger, 'warn'>
  readonly #message: string
  readonly #nowMs: () => number
  #loggedMs = Number.NEGATIVE_INFINITY
  #times = 0

  constructor(logger: Pick<Logger, 'warn'>, message: string, nowMs: () => number = () => performance.now()) {
    this.#logger = logger
    this.#message = message
    this.#nowMs = nowMs
  }

  /** Counts an occurrence. Only the latest occurrence's fields are logged. */
  note(fields: object): void {
    this.#times++
    const nowMs = this.#nowMs()
    if (nowMs - this.#loggedMs < PAUSE_MS) return
    this.#logger.warn({ ...fields, times: this.#times }, this.#message)
    this.#loggedMs = nowMs
    this.#times = 0
  }
}
