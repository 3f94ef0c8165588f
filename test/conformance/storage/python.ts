/** Installs servers and clients from PyPI for the duration of a test. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { onTestFinished } from 'vitest'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { need } from '../../needs.ts'
import { ServerProcess } from '../../processes/server.ts'

const run = promisify(execFile)

export class Python {
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
  }

  program(name: string): string {
    return join(this.#directory, 'bin', name)
  }

  /** Returns the output of the script. */
  async run(script: string, ...args: readonly string[]): Promise<unknown> {
    const { stdout } = await run(this.program('python'), [script, ...args])
    return JSON.parse(stdout)
  }
}

export async function install(packages: readonly string[]): Promise<Python> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-python-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  await run('python3', ['-m', 'venv', directory])
  const python = new Python(directory)
  const options = ['--quiet', '--disable-pip-version-check', '--retries', '1', '--timeout', '15']
  try {
    await run(python.program('python'), ['-m', 'pip', 'install', ...options, ...packages])
  } catch (error) {
    const isCutOff = /Failed to establish|Name or service|timed out|Connection refused|ProxyError/i.test(
      String(error),
    )
    if (!isCutOff) throw error
    need(false, `PyPI, which has ${packages.join(' and ')}`)
  }
  return python
}

/** Listens on loopback, on a free port. */
export class PythonServer extends ServerProcess {
  readonly url: string

  constructor(name: string, port: number) {
    super(name, '')
    this.url = `http://127.0.0.1:${port}`
  }

  static async start(
    python: Python,
    name: string,
    args: (port: string) => readonly string[],
  ): Promise<PythonServer> {
    const [port = 0] = await freePorts(1)
    const server = new PythonServer(name, port)
    server.launch(python.program(name), args(String(port)))
    onTestFinished(() => server.kill())
    await server.until('it answers', async () => {
      const answer = await fetch(server.url).catch(() => undefined)
      await answer?.body?.cancel()
      return answer !== undefined
    })
    return server
  }
}
