/** A cluster of processes, and a project outside the checkout in which the tools are installed and run. */
import { execFile } from 'node:child_process'
import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'
import { ProcessCluster } from '../../processes/cluster.ts'
import type { ProcessNode } from '../../processes/node.ts'
import { ROOT, samplesOf } from '../../samples/pages.ts'

/** Only reached if something hangs, however slow the registries are. */
export const TIMEOUT_MS = 600_000

const QUIET = { NO_COLOR: '1', CHECKPOINT_DISABLE: '1', BETTER_AUTH_TELEMETRY: '0' }

/** The sample of the manual whose first line contains this. */
export function sample(title: string): string {
  const found = samplesOf('docs/libsql.md').find(({ text }) => text.split('\n')[0]?.includes(` ${title}`))
  if (found === undefined) throw new Error(`docs/libsql.md has no sample "${title}"`)
  return found.text
}

export class Project {
  readonly directory: string

  private constructor(directory: string) {
    this.directory = directory
  }

  static async install(source = join(import.meta.dirname, 'project')): Promise<Project> {
    const project = new Project(await temporaryDirectory('libsql'))
    await cp(source, project.directory, { recursive: true })
    // The scripts would download or compile native programs that only local database files need.
    await project.run(['npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund'])
    return project
  }

  write(name: string, text: string): Promise<void> {
    return writeFile(join(this.directory, name), text)
  }

  /** Returns the standard output. Rejects with all output if the program fails. */
  async run(command: readonly string[], env: NodeJS.ProcessEnv = {}, input = ''): Promise<string> {
    const [program = '', ...args] = command
    const options = { cwd: this.directory, env: { ...process.env, ...QUIET, ...env }, timeout: TIMEOUT_MS }
    const running = promisify(execFile)(program, args, options)
    running.child.stdin?.on('error', () => {}).end(input)
    const { stdout } = await running.catch((error) => {
      throw new Error(`${command.join(' ')}\n${error.stdout}${error.stderr}`)
    })
    return stdout
  }

  remove(): Promise<void> {
    return removeDirectory(this.directory)
  }
}

export function startCluster(): Promise<ProcessCluster> {
  return ProcessCluster.start({ flags: ['--gateway-addr', '127.0.0.1:0', '--gateway-require-auth', 'true'] })
}

/** An empty namespace, as the tools see it through the gateway of one node. */
export class Database {
  readonly env = { TURSO_DATABASE_URL: '', TURSO_AUTH_TOKEN: '' }
  readonly #project: Project
  readonly #node: ProcessNode
  readonly #namespace = `app-${crypto.randomUUID()}`

  private constructor(project: Project, node: ProcessNode) {
    this.#project = project
    this.#node = node
  }

  static async create(project: Project, node: ProcessNode): Promise<Database> {
    const database = new Database(project, node)
    const session = await fetch(`${node.url}/console/api/session`, { method: 'POST' })
    database.env.TURSO_DATABASE_URL = (await session.json()).places.gateway.replace(/\/$/, '')
    const key = await database.#debros([
      'key',
      'issue',
      '--rights',
      'read,write',
      '--peers',
      node.clientAddress,
    ])
    database.env.TURSO_AUTH_TOKEN = key.trim()
    return database
  }

  run(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
    return this.#project.run(command, { ...this.env, ...env })
  }

  node(...args: readonly string[]): Promise<string> {
    return this.run([process.execPath, ...args])
  }

  /** Runs a script in `debros shell`. */
  async shell(script: string): Promise<void> {
    await this.#debros(['shell', '--bail', '--api', this.#node.url], script)
  }

  async migrate(folder: string): Promise<void> {
    await this.#debros(['migrate', folder, '--peers', this.#node.clientAddress])
  }

  async restore(file: string, ...flags: readonly string[]): Promise<void> {
    await this.#debros(['restore', '--api', this.#node.url, file, ...flags])
  }

  /** Reads through rqlite's API, so that a defect of the gateway cannot hide itself. */
  async rows(sql: string): Promise<unknown[][]> {
    const query = new URLSearchParams({ namespace: this.#namespace, level: 'linearizable', q: sql })
    const body = await (await fetch(`${this.#node.url}/db/query?${query}`)).json()
    if (body.results?.[0]?.columns === undefined) throw new Error(JSON.stringify(body))
    return body.results[0].values ?? []
  }

  #debros(args: readonly string[], input = ''): Promise<string> {
    const command = [
      process.execPath,
      join(ROOT, 'dist/cli/main.js'),
      ...args,
      '--namespace',
      this.#namespace,
    ]
    return this.#project.run(command, {}, input)
  }
}

/** After a rebuild, drizzle-kit's dialect `sqlite` creates an index twice, also in a local file. A second run succeeds. */
export function pushTwice(push: () => Promise<string>): Promise<string> {
  return push().catch((error) =>
    /index \w+ already exists/.test(error.message) ? push() : Promise.reject(error),
  )
}
