/**
 * A terminal for input and output. Lines appear above the input, which stays unchanged. Everything is written in one
 * piece, so nothing flickers, and the terminal's own scrolling and searching work.
 */

import process from 'node:process'
import { createInterface, emitKeypressEvents, type Interface } from 'node:readline'
import { PassThrough } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { widthOf } from '../core/text.ts'
import { fromOneLine, MARK_PASTES, pasteJoiner, toOneLine, UNMARK_PASTES } from './paste.ts'

/** Terminals that support this display everything between the two codes at once. */
const HOLD = '\x1b[?2026h'
const RELEASE = '\x1b[?2026l'
const CLEAR_BELOW = '\r\x1b[J'

export interface ScreenInit {
  readonly prompt: () => string
  readonly complete: (line: string) => readonly string[]
  readonly onInput: (text: string) => void
  readonly onClose: () => void
}

export class Screen {
  readonly #init: ScreenInit
  readonly #input: Interface
  #isClosed = false

  constructor(init: ScreenInit) {
    this.#init = init
    const completer = (line: string): [string[], string] => [[...init.complete(line)], line]
    // Keys reach readline through `pasteJoiner`, so it only needs to switch the terminal's mode.
    const setRawMode = (isRaw: boolean): void => {
      process.stdin.setRawMode(isRaw)
      process.stdout.write(isRaw ? MARK_PASTES : UNMARK_PASTES)
    }
    this.#input = createInterface({
      input: Object.assign(new PassThrough(), { setRawMode }),
      output: process.stdout,
      completer,
      historySize: 500,
    })
    emitKeypressEvents(process.stdin)
    process.stdin.on(
      'keypress',
      pasteJoiner((text, key) => this.#isClosed || this.#input.write(text, key)),
    )
    process.stdin.on('end', () => this.close())
    this.#input.on('line', (text) => {
      // The input appears again as a message, with its time.
      const width = widthOf(stripVTControlCharacters(init.prompt())) + widthOf(text)
      const rows = Math.floor(width / (process.stdout.columns || 80)) + 1
      process.stdout.write(`\x1b[${rows}A${CLEAR_BELOW}`)
      this.draw()
      init.onInput(fromOneLine(text))
    })
    this.#input.on('close', () => {
      this.#isClosed = true
      process.stdout.write(CLEAR_BELOW)
      init.onClose()
    })
    this.#input.on('SIGINT', () => {
      if (this.#input.line === '') this.#input.close()
      else this.#input.write(null, { ctrl: true, name: 'u' })
    })
    this.draw()
  }

  draw(): void {
    if (this.#isClosed) return
    this.#input.setPrompt(this.#init.prompt())
    this.#input.prompt(true)
  }

  print(text: string): void {
    if (this.#isClosed) {
      process.stdout.write(`${text}\n`)
      return
    }
    const { rows } = this.#input.getCursorPos()
    process.stdout.write(`${HOLD}${rows > 0 ? `\x1b[${rows}A` : ''}${CLEAR_BELOW}${text}\n`)
    this.draw()
    process.stdout.write(RELEASE)
  }

  get isTyping(): boolean {
    return this.#input.line !== ''
  }

  /** Returns a rejected input to the prompt. */
  restore(text: string): void {
    if (!this.#isClosed) this.#input.write(toOneLine(text))
  }

  close(): void {
    this.#input.close()
  }
}
