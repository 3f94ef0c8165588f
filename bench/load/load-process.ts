/** Controls a process of sliced.ts. It serves a whole scenario, so that its code is not compiled during the samples. */
import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import { parseResult } from './run-load.ts'
import type { LoadResult } from './types.ts'
import type { Slice } from './work.ts'

const PROGRAM = fileURLToPath(new URL('./sliced.ts', import.meta.url))

/** Takes one call at a time. */
export class LoadProcess implements AsyncDisposable {
  readonly #child: ChildProcess
  readonly #lines: AsyncIterator<string>
  readonly #closed: Promise<unknown>
  #problems = ''

  constructor() {
    const child = spawnTracked(process.execPath, ['--disable-warning=ExperimentalWarning', PROGRAM], {})
    child.stderr?.on('data', (chunk: Buffer) => (this.#problems += chunk))
    // If the process has ended, `#ask` reports it.
    child.stdin?.on('error', () => {})
    this.#lines = createInterface({ input: child.stdout as Readable })[Symbol.asyncIterator]()
    this.#closed = new Promise((resolve) => child.once('close', resolve))
    this.#child = child
  }

  async run(slice: Slice): Promise<LoadResult> {
    return parseResult(await this.#ask(JSON.stringify(slice)))
  }

  async disconnect(): Promise<void> {
    await this.#ask('')
  }

  async #ask(text: string): Promise<string> {
    this.#child.stdin?.write(`${text}\n`)
    const line = await this.#lines.next()
    if (line.done !== true) return line.value
    throw new Error(`the load process ended with ${await this.#closed}: ${this.#problems}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await endProcess(this.#child, 'SIGKILL')
  }
}
