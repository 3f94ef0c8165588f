/** Sources of input lines: a pipe, or a terminal with editing, history, completion and Ctrl-C. */

import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { createInterface, type Interface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { hasErrorCode } from '../../base/index.ts'
import { readLines } from '../lines.ts'

/** The user has cancelled the line, and any statement that was open before it. */
const CANCELED = Symbol('canceled')
/** The user pressed Ctrl-C on an empty line. */
export const CANCELED_NOTHING = Symbol('canceled nothing')

type InputLine = string | typeof CANCELED | typeof CANCELED_NOTHING

export interface LineSource {
  /** The next line. Undefined at the end. */
  next(prompt: string): Promise<InputLine | undefined>
  close(): Promise<void>
}

/** Reads lines from a pipe or file, without prompts. */
export function pipeSource(input: Readable): LineSource {
  const lines = readLines(input)
  return {
    next: async () => (await lines.next()).value ?? undefined,
    close: async () => {
      // Destroy the stream instead of calling lines.return(), which would hang on a pending read.
      input.destroy()
    },
  }
}

/** The maximum number of typed or pasted lines to queue. Beyond this, input is paused. */
const LINES_AHEAD_MAX = 1_000

interface TerminalSourceInit {
  readonly input: Readable
  readonly output: Writable
  readonly history: HistoryFile
  /** Returns the completions for the line's last word, together with the word being completed. */
  readonly complete: (line: string) => Promise<[string[], string]>
  /** Cancels the running command. Returns false if there is none. */
  readonly interrupt: () => boolean
}

export async function terminalSource(init: TerminalSourceInit): Promise<LineSource> {
  return new TerminalSource(init, await readHistory(init.history))
}

class TerminalSource implements LineSource {
  readonly #init: TerminalSourceInit
  readonly #interface: Interface
  readonly #ahead: string[] = []
  readonly #typed: string[] = []
  #wake: ((line: InputLine | undefined) => void) | undefined
  #closed = false

  constructor(init: TerminalSourceInit, history: readonly string[]) {
    this.#init = init
    this.#interface = createInterface({
      input: init.input,
      output: init.output,
      terminal: true,
      history: history.toReversed(),
      historySize: init.history.size,
      removeHistoryDuplicates: true,
      completer: (line: string, done: (error: null, result: [string[], string]) => void) =>
        void init.complete(line).then((found) => done(null, found)),
    })
    // Complete only on a tab that arrives alone, as a key press. A tab among other characters was pasted, and is part
    // of the text.
    init.input.prependListener('data', (chunk: Buffer | string) => {
      // `isCompletionEnabled` exists in readline, but is missing from its types.
      Object.assign(this.#interface, { isCompletionEnabled: chunk.length === 1 })
    })
    this.#interface.on('line', (line) => this.#onLine(line))
    this.#interface.on('SIGINT', () => this.#onInterrupt())
    this.#interface.on('close', () => {
      this.#closed = true
      // Start a new line, because Ctrl-D leaves the cursor after the prompt.
      if (this.#wake !== undefined) init.output.write('\n')
      this.#wake?.(undefined)
    })
  }

  next(prompt: string): Promise<InputLine | undefined> {
    const line = this.#ahead.shift()
    if (line !== undefined) return Promise.resolve(line)
    if (this.#closed) return Promise.resolve(undefined)
    return new Promise((resolve) => {
      this.#wake = (value) => {
        this.#wake = undefined
        resolve(value)
      }
      this.#interface.setPrompt(prompt)
      // Keep the cursor at the end of any text that was typed ahead.
      this.#interface.prompt(true)
    })
  }

  async close(): Promise<void> {
    this.#interface.close()
    await addToHistory(this.#init.history, this.#typed)
  }

  #onLine(line: string): void {
    // As in other shells, a line that begins with a space is not remembered.
    if (line.trim() !== '' && !line.startsWith(' ')) this.#typed.push(line)
    if (this.#wake !== undefined) {
      this.#wake(line)
      return
    }
    this.#ahead.push(line)
    if (this.#ahead.length >= LINES_AHEAD_MAX) this.#interface.pause()
  }

  /** Cancels the running command, or else the line that is being typed. */
  #onInterrupt(): void {
    const { output, interrupt } = this.#init
    output.write('^C\n')
    this.#ahead.length = 0
    if (interrupt() || this.#wake === undefined) return
    const typing = this.#interface.line !== ''
    // Ctrl-E and Ctrl-U: move to the end of the line, and delete it.
    this.#interface.write(null, { ctrl: true, name: 'e' })
    this.#interface.write(null, { ctrl: true, name: 'u' })
    this.#wake(typing ? CANCELED : CANCELED_NOTHING)
  }
}

/** Keeps the typed lines from one session to the next. */
export interface HistoryFile {
  readonly path: string
  /** How many lines to keep. 0 keeps none and deletes the file. */
  readonly size: number
}

/** Reads the history, oldest line first. A missing or unreadable file counts as empty, so that the shell still starts. */
export async function readHistory({ path, size }: HistoryFile): Promise<string[]> {
  if (size === 0) return []
  try {
    const lines = (await readFile(path, 'utf8')).split('\n').filter((line) => line !== '')
    return lines.slice(-size)
  } catch {
    return []
  }
}

/**
 * Appends this session's lines to the history file, preserving any that other sessions have added. The file is readable
 * only by its owner, because statements contain data.
 */
export async function addToHistory(file: HistoryFile, lines: readonly string[]): Promise<void> {
  if (file.size === 0) return await rm(file.path, { force: true })
  const kept = withoutRepeats([...(await readHistory(file)), ...lines]).slice(-file.size)
  if (kept.length === 0) return
  const partial = `${file.path}.${process.pid}`
  try {
    await writeFile(partial, `${kept.join('\n')}\n`, { mode: 0o600 })
    await rename(partial, file.path)
  } catch (error) {
    await rm(partial, { force: true })
    // If the home directory is not writable, there is no history.
    if (!['EACCES', 'EPERM', 'EROFS', 'ENOENT'].some((code) => hasErrorCode(error, code))) throw error
  }
}

/** Removes consecutive duplicate lines. */
function withoutRepeats(lines: readonly string[]): string[] {
  return lines.filter((line, i) => line !== lines[i - 1])
}
