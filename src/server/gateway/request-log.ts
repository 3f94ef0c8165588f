/**
 * Writes one line per request to a file, in batches. Logging never delays a request: if the disk cannot keep up, lines
 * are dropped, and the next line says how many. Query strings and bodies are not logged.
 */
import { appendFile } from 'node:fs/promises'
import { errorMessage, type Logger } from '../../base/index.ts'
import type { InterceptedRequest } from '../http/index.ts'
import { LOG_LINES_WAITING } from './limits.ts'

const FLUSH_MS = 1_000

export interface LoggedRequest {
  readonly method: string
  readonly path: string
  readonly status: number
  /** The size of the response body, or undefined if it was streamed. */
  readonly bytes: number | undefined
  readonly ms: number
  readonly ip: string
  readonly namespace: string | undefined
  /** Identifies the caller: by the key's id if it used an API key, and otherwise by name. */
  readonly caller: string | undefined
}

export class RequestLog {
  readonly #file: string
  readonly #logger: Logger
  #lines: string[] = []
  #dropped = 0
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  constructor(file: string, logger: Logger) {
    this.#file = file
    this.#logger = logger
  }

  /** Makes an empty write, so that an unwritable log file is reported at startup. */
  begin(): void {
    this.#writing = this.#writing.then(() =>
      this.#append('', 'cannot write to the request log; check its path and permissions'),
    )
  }

  add(request: LoggedRequest | InterceptedRequest): void {
    if (this.#lines.length >= LOG_LINES_WAITING) {
      this.#dropped += 1
      return
    }
    const dropped = this.#dropped > 0 ? { dropped: this.#dropped } : {}
    this.#dropped = 0
    this.#lines.push(`${JSON.stringify({ time: new Date().toISOString(), ...request, ...dropped })}\n`)
    this.#timer ??= setTimeout(() => void this.flush(), FLUSH_MS).unref()
  }

  /** Writes the buffered lines. Never rejects. */
  flush(): Promise<void> {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#writing = this.#writing.then(() => this.#write())
    return this.#writing
  }

  async #write(): Promise<void> {
    const lines = this.#lines
    if (lines.length === 0) return
    this.#lines = []
    await this.#append(lines.join(''), `failed to write to the request log; dropped ${lines.length} lines`)
  }

  async #append(text: string, failure: string): Promise<void> {
    try {
      await appendFile(this.#file, text, { mode: 0o600 })
    } catch (error) {
      this.#logger.warn({ file: this.#file, error: errorMessage(error) }, failure)
    }
  }
}
