/** The shell at a terminal that is simulated by a pair of streams. */
import { PassThrough } from 'node:stream'
import { run } from '../../../../src/cli/program.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Types, and reads the output. */
export class Person {
  readonly home = temporaryDirectory()
  readonly input = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => {} })
  readonly output = Object.assign(new PassThrough(), { isTTY: true, columns: 200 })
  code: Promise<number> = Promise.resolve(-1)
  #seen = ''
  #wake = (): void => {}

  readonly port: number
  readonly env: Readonly<Record<string, string>>

  constructor(port: number, env: Readonly<Record<string, string>> = {}) {
    this.port = port
    this.env = env
    this.output.on('data', (chunk: Buffer) => {
      this.#seen += chunk.toString()
      this.#wake()
    })
  }

  start(): this {
    this.code = run(['shell', '--api', `127.0.0.1:${this.port}`], {
      env: { HOME: this.home, ...this.env },
      colors: false,
      out: () => {},
      error: () => {},
      streams: { input: this.input, output: this.output, error: this.output },
    })
    return this
  }

  type(text: string): void {
    this.input.write(text)
  }

  /** Waits for this text, and discards the output up to it. Returns the part before it. */
  async sees(text: string): Promise<string> {
    for (;;) {
      const at = this.#seen.indexOf(text)
      if (at !== -1) {
        const before = this.#seen.slice(0, at)
        this.#seen = this.#seen.slice(at + text.length)
        return before
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  async enters(line: string): Promise<void> {
    await this.sees('> ')
    this.type(`${line}\n`)
  }
}
