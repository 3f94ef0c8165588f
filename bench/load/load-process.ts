/** A load process that runs one plan after another, so that its code is compiled once, and not during every sample. */
import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import type { AppPlan } from './app-plan.ts'
import type { ClientsPlan } from './clients-plan.ts'
import { parseResult } from './run-load.ts'
import type { LoadPlan, LoadResult } from './types.ts'

/** By the name of the program in this folder. */
export interface Plans {
  readonly app: AppPlan
  readonly clients: ClientsPlan
  readonly generator: LoadPlan
}

export class LoadProcess<Program extends keyof Plans> implements AsyncDisposable {
  readonly #child: ChildProcess
  readonly #results: AsyncIterator<string>
  readonly #closed: Promise<unknown>
  #problems = ''

  constructor(program: Program) {
    const file = fileURLToPath(new URL(`./${program}.ts`, import.meta.url))
    const child = spawnTracked(process.execPath, ['--disable-warning=ExperimentalWarning', file], {})
    child.stderr?.on('data', (chunk: Buffer) => (this.#problems += chunk))
    // If the process has ended, `run` reports it.
    child.stdin?.on('error', () => {})
    this.#results = createInterface({ input: child.stdout as Readable })[Symbol.asyncIterator]()
    this.#closed = new Promise((resolve) => child.once('close', resolve))
    this.#child = child
  }

  /** One plan at a time. */
  async run(plan: Plans[Program]): Promise<LoadResult> {
    this.#child.stdin?.write(`${JSON.stringify(plan)}\n`)
    const line = await this.#results.next()
    if (line.done !== true) return parseResult(line.value)
    throw new Error(`the load process ended with ${await this.#closed}: ${this.#problems}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await endProcess(this.#child, 'SIGKILL')
  }
}
