/** One run of the shell: its settings, its connection, its output. */
import { once } from 'node:events'
import { type FileHandle, open } from 'node:fs/promises'
import type { Writable } from 'node:stream'
import { getSystemErrorMap } from 'node:util'
import { errorMessage, hasErrorCode } from '../../base/index.ts'
import type { Endpoint } from '../http/endpoint.ts'
import type { Style } from '../io.ts'
import { ConnectionSettings } from '../sql/pragmas.ts'
import type { SqlCall } from '../sql/requests.ts'
import { type Mode, type RenderOptions, type ResultRows, renderRows } from '../terminal/rows.ts'

export const LEVELS = ['none', 'weak', 'linearizable', 'strong'] as const

export interface ShellSettings {
  blobarray: boolean
  changes: boolean
  /** Read consistency level. As in rqlite's shell, `rqlite` uses it only for `.tables`, `.indexes` and `.schema`. */
  consistency: (typeof LEVELS)[number]
  forcewrites: boolean
  mode: Mode
  timer: boolean
}

interface SessionInit {
  readonly endpoint: Endpoint
  readonly output: ShellOutput
  /** Where errors are written. */
  readonly errors: Writable
  /** Whether the shell was started as `rqlite`. It must then match rqlite's output and streams, which scripts rely on. */
  readonly actsAsRqlite: boolean
  /** Whether the shell runs at a terminal. */
  readonly interactive: boolean
  readonly paint: (style: Style, text: string) => string
  /** Whether to exit at the first error. */
  readonly bail: boolean
  /** Shows the progress of a transfer. Missing if there is no terminal. */
  readonly showProgress?: (text: string) => void
}

export class ShellSession {
  readonly endpoint: Endpoint
  readonly output: ShellOutput
  readonly interactive: boolean
  readonly actsAsRqlite: boolean
  /**
   * Whether the server is debros; set after the first response. debros keeps no SQLite connection state between
   * requests, whereas rqlite shares one connection among all clients.
   */
  isDebrosServer = false
  readonly connection = new ConnectionSettings()
  readonly settings: ShellSettings = {
    blobarray: false,
    changes: false,
    consistency: 'linearizable',
    forcewrites: false,
    mode: 'column',
    timer: false,
  }
  readonly showProgress: ((text: string) => void) | undefined
  /** Runs a file as if it were typed. Set by the interpreter, which is built on the session. */
  readFile: (path: string) => Promise<void> = async () => {}
  /** The current transaction. Set by the interpreter. */
  transaction: { readonly open: boolean; readonly isBuffered: boolean; markRollbackOnly(): void } | undefined
  /** Set by `.quit`. */
  quit = false
  /** The position of the running statement in a script. */
  place: string | undefined
  readonly #init: SessionInit
  #failed = false
  #abort: AbortController | undefined

  constructor(init: SessionInit) {
    this.endpoint = init.endpoint
    this.output = init.output
    this.#init = init
    this.interactive = init.interactive
    this.actsAsRqlite = init.actsAsRqlite
    this.showProgress = init.showProgress
    if (init.actsAsRqlite) this.settings.consistency = 'weak'
  }

  /** The permissions of a new file with results. */
  get fileMode(): number {
    return this.actsAsRqlite ? 0o666 : 0o600
  }

  /**
   * Whether to print the welcome and exit messages. They are normally omitted in a pipe, where they would look like
   * data, but scripts written for rqlite's shell expect them.
   */
  get greets(): boolean {
    return this.interactive || this.actsAsRqlite
  }

  /** Aborts when the running command is interrupted. */
  get signal(): AbortSignal {
    this.#abort ??= new AbortController()
    return this.#abort.signal
  }

  /** How the running command sends SQL. */
  get sqlCall(): SqlCall {
    const { timer, blobarray, consistency, forcewrites } = this.settings
    return {
      endpoint: this.endpoint,
      signal: this.signal,
      pragmas: this.isDebrosServer ? this.connection.statements : [],
      parameters: {
        ...(timer && { timings: '' }),
        ...(blobarray && { blob_array: '' }),
        ...(!this.actsAsRqlite && { level: consistency }),
      },
      level: consistency,
      forcesWrites: forcewrites,
    }
  }

  /** Whether anything has failed. */
  get failed(): boolean {
    return this.#failed
  }

  /** Whether to stop reading input. */
  get ended(): boolean {
    return this.quit || (this.#init.bail && this.#failed)
  }

  /**
   * Runs a command of the user, and reports errors instead of throwing them. If commands are nested, an
   * interruption ends all of them.
   */
  async attempt(work: () => Promise<void>): Promise<void> {
    const outermost = this.#abort === undefined
    const { signal } = this
    if (outermost) this.endpoint.writes = false
    try {
      await work()
    } catch (error) {
      if (!signal.aborted) await this.reportError(describeFailure(error))
      else if (outermost)
        await this.reportError(`canceled${this.endpoint.writes ? '; a write may still be applied' : ''}`)
      else throw error
    } finally {
      if (outermost) this.#abort = undefined
    }
  }

  /** Cancels the running command. Returns whether there was one. */
  interrupt(): boolean {
    this.#abort?.abort()
    return this.#abort !== undefined
  }

  /** Prints a result that consists of complete lines. */
  async print(pieces: Iterable<string>): Promise<void> {
    await this.output.write(pieces)
  }

  async printLine(line: string): Promise<void> {
    await this.output.write([`${line}\n`])
  }

  /** Prints rows. For a result printed in parts, `part` says whether this is the first or the last. @default both */
  async printRows(rows: ResultRows, part: Pick<RenderOptions, 'isFirst' | 'isLast'> = {}): Promise<void> {
    const terminal = this.interactive && !this.output.toFile
    const heading = (text: string): string => (terminal ? this.#init.paint('cyan', text) : text)
    await this.output.write(renderRows(rows, this.settings.mode, { terminal, heading, ...part }))
  }

  /**
   * Prints the status message of a statement that returns no rows. In CSV and JSON modes the message would look like
   * data, so there it is only shown at a terminal.
   */
  async remark(line: string): Promise<void> {
    const { mode } = this.settings
    await (mode === 'csv' || mode === 'json' ? this.confirm(line) : this.printLine(line))
  }

  /** Prints a message for users at a terminal. It never becomes part of a file or a pipe. */
  async confirm(line: string): Promise<void> {
    if (this.interactive) await this.output.say(`${line}\n`)
  }

  /** Prints a follow-up note to an error, such as that the transaction was rolled back. */
  async explain(line: string): Promise<void> {
    if (this.interactive || !this.actsAsRqlite) await this.warn(line)
  }

  /** Prints where errors go, even in scripts for rqlite. */
  async warn(line: string): Promise<void> {
    await writeText(this.#init.errors, `${line}\n`)
  }

  /** Reports a rejected statement. */
  async reportSqlError(message: string, place = this.place): Promise<void> {
    await this.#fail(`Error: ${message}`, place)
  }

  /** Reports an error other than a rejected SQL statement. */
  async reportError(message: string): Promise<void> {
    await this.#fail(`${this.#init.paint('red', 'ERR!')} ${message}`, this.place)
  }

  async #fail(text: string, place: string | undefined): Promise<void> {
    this.#failed = true
    await writeText(this.#init.errors, `${text}${place === undefined ? '' : ` (${place})`}\n`)
  }
}

/** A message for the user. File errors name the file and the problem, without codes and system calls. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return errorMessage(error)
  const { errno, path } = error as NodeJS.ErrnoException // both fields may be undefined
  const reason = typeof errno === 'number' ? getSystemErrorMap().get(errno)?.[1] : undefined
  return path !== undefined && reason !== undefined ? `${path}: ${reason}` : errorMessage(error)
}

/** Small writes are coalesced into chunks of this size. */
const CHUNK_CHARS = 64 * 1024

/** Writes results to the terminal or pipe, or to the file given by `.output`. */
export class ShellOutput {
  readonly #stream: Writable
  #file: FileHandle | undefined
  #name = 'stdout'

  constructor(stream: Writable) {
    this.#stream = stream
  }

  /** The file's name as given, or `stdout`. */
  get name(): string {
    return this.#name
  }

  get toFile(): boolean {
    return this.#file !== undefined
  }

  /** Writes results, with backpressure. */
  async write(pieces: Iterable<string>): Promise<void> {
    let chunk = ''
    for (const piece of pieces) {
      chunk += piece
      if (chunk.length < CHUNK_CHARS) continue
      await this.#put(chunk)
      chunk = ''
    }
    if (chunk !== '') await this.#put(chunk)
  }

  /** Writes to the terminal, even if results go to a file. */
  async say(text: string): Promise<void> {
    await writeText(this.#stream, text)
  }

  /** Redirects results to a file, replacing its contents. Pass undefined to switch back to standard output. */
  async redirect(
    file: { readonly path: string; readonly name: string; readonly mode: number } | undefined,
  ): Promise<void> {
    const next = file && (await open(file.path, 'w', file.mode))
    await this.close()
    this.#file = next
    this.#name = file?.name ?? 'stdout'
  }

  async close(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    this.#name = 'stdout'
    await file?.close()
  }

  async #put(text: string): Promise<void> {
    if (this.#file === undefined) await this.say(text)
    else await this.#file.writeFile(text)
  }
}

/** Writes text, and waits for the stream to drain if necessary. */
export async function writeText(stream: Writable, text: string): Promise<void> {
  if (stream.write(text)) return
  try {
    await once(stream, 'drain')
  } catch (error) {
    // On EPIPE, the reader has closed the pipe, and `runProcess` exits.
    if (!hasErrorCode(error, 'EPIPE')) throw error
  }
}
