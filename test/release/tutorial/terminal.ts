import { expect } from 'vitest'
import { isRunning, spawnTracked } from '../../processes/children.ts'
import { waitFor } from '../../processes/wait.ts'
import type { Machine } from './network.ts'

/** A shell that ends at the first failure. Its process group includes its background jobs. */
export class Terminal {
  readonly #shell
  output = ''

  constructor(cwd: string, env: NodeJS.ProcessEnv, machine?: Machine) {
    const [command = '', ...args] = [...(machine?.enter ?? []), 'bash', '-euo', 'pipefail']
    this.#shell = spawnTracked(command, args, { cwd, env, detached: true })
    for (const stream of [this.#shell.stdout!, this.#shell.stderr!])
      stream.on('data', (chunk) => {
        this.output += chunk
      })
  }

  /** Returns its output once it has ended, or has printed `until`. */
  async run(text: string, until = '[done]') {
    const from = this.output.length
    this.#shell.stdin!.write(`{\n${text}\n} < /dev/null\necho '[done]'\n`)
    const look = async () =>
      this.output.includes(until, from) || (!isRunning(this.#shell) && expect.fail(text))
    await waitFor(text, look, { servers: [], timeoutMs: 600_000 })
    return this.output.slice(from)
  }

  signal(name: NodeJS.Signals) {
    try {
      process.kill(-this.#shell.pid!, name)
    } catch {
      // All of its processes have ended.
    }
  }
}
