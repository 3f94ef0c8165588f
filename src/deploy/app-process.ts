/** The node's handle to a child process that runs an app's server code. */
import { type ChildProcess, spawn } from 'node:child_process'
import { addAbortListener } from 'node:events'
import { realpathSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { type Dispatcher, Pool } from 'undici'
import { errorMessage, isSingleExecutable } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import type { ScheduledEvent } from '../client/index.ts'
import { createAppFolder, hasLostSocket, removeAppFolder } from './app-folders.ts'
import { type AppLog, maskerOf, readOutputLines } from './app-log.ts'
import type { AppContents } from './contents.ts'
import { type CodeTree, deployFailed } from './format/index.ts'
import type { RecordLock } from './locks.ts'
import {
  APP_FILES,
  type FromApp,
  HEADER_BYTES_MAX,
  machineMs,
  type StartApp,
  type ToApp,
} from './process/index.ts'
import { touch, unpack } from './unpack.ts'

export const APP_START_MS = 30_000
const TICK_MS_MAX = 15 * 60_000
const LEASE_RENEWAL_MS = 500
const SOCKET_CHECK_MS = 1_000
const ERROR_CHARS_MAX = 4_000
const TOUCH_MS = 6 * 60 * 60_000
const HEALTH_MS = 20_000
/** How long a failed request's error may take to appear in the output. */
const OUTPUT_MS = 200
const LAST_OUTPUT_MS = 1_000
/** What libraries read to choose a native module, a time zone or a font. */
const SYSTEM_FILES = [
  '/usr/bin/ldd',
  '/proc/self/exe',
  '/etc/os-release',
  '/etc/alpine-release',
  '/usr/share',
]

export interface AppProcessInit {
  readonly start: Omit<StartApp, 'type' | 'directory' | 'entry'>
  readonly code: CodeTree
  readonly contents: AppContents
  readonly childProcesses?: boolean
  readonly log: Pick<AppLog, 'add'>
  /** Serves the process's connections to its database. */
  readonly onSocket: (socket: Socket) => void
  /** Aborting this signal kills the process. */
  readonly signal: AbortSignal
}

export class AppProcess {
  readonly #child: ChildProcess
  readonly #directory: string
  readonly #lifetime = new AbortController()
  #hasLostSocket = false
  readonly #mask: (text: string) => string
  #lastOutput = ''
  readonly socketPath: string
  readonly connections: Pool
  /** Resolves with the reason when the process exits. */
  readonly ended: Promise<string>

  /** Resolves once the process accepts requests. Rejects with the server code's error. */
  static async start(init: AppProcessInit): Promise<AppProcess> {
    const directory = await createAppFolder()
    let app: AppProcess | undefined
    try {
      await unpack(init.code, join(directory, APP_FILES.code), init.contents, init.signal, {
        isExecutable: init.childProcesses === true, // packages such as ffmpeg-static bring their own programs
      })
      await writeFile(join(directory, APP_FILES.loader), 'module.exports = (url) => import(url)')
      // Otherwise Node would look for one in the shared folders above.
      await writeFile(join(directory, 'package.json'), '{}')
      init.signal.throwIfAborted()
      app = new AppProcess(directory, init)
      const entry = join(directory, APP_FILES.code, init.code.entry)
      const error = await app.#call({ ...init.start, type: 'start', directory, entry }, APP_START_MS)
      if (error !== undefined) throw deployFailed(withAdvice(error + app.#lastOutput))
      return app
    } catch (error) {
      await (app?.kill() ?? removeAppFolder(directory))
      throw error
    }
  }

  private constructor(directory: string, init: AppProcessInit) {
    const { start, code, log, onSocket, signal, childProcesses } = init
    // If it cannot listen, the process fails to connect, and says so.
    const database = createServer(onSocket).on('error', () => {})
    if (start.database) database.listen(join(directory, APP_FILES.database)).unref()
    const root = join(directory, APP_FILES.code)
    const script = isSingleExecutable() ? undefined : realpathSync(process.argv[1] ?? '')
    const { NODE_EXTRA_CA_CERTS, SSL_CERT_FILE, SSL_CERT_DIR } = process.env
    const inherited = { NODE_EXTRA_CA_CERTS, SSL_CERT_FILE, SSL_CERT_DIR }
    const child = spawn(process.execPath, [...(script ? [script] : []), 'app-process'], {
      cwd: join(root, code.cwd ?? ''),
      // Pass Node's flags through the environment, because the single executable ignores them on the command line.
      env: {
        ...inherited,
        ...(childProcesses && { PATH: process.env.PATH ?? '/usr/local/bin:/usr/bin:/bin' }),
        TZ: 'UTC',
        TMPDIR: directory,
        HOME: directory,
        NODE_ENV: 'production',
        NODE_OPTIONS: nodeOptions(directory, script, init),
      },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true, // so that Ctrl-C reaches only the node, which drains requests first
    })
    const aborting = addAbortListener(signal, () => void this.kill())
    this.#child = child
    this.#directory = directory
    this.#mask = maskerOf([start.apiKey, encodeURIComponent(start.apiKey), ...Object.values(start.secrets)])
    this.socketPath = join(directory, APP_FILES.socket)
    this.connections = new Pool('http://app', {
      socketPath: this.socketPath,
      maxHeaderSize: HEADER_BYTES_MAX,
      // Disable undici's timeouts, because each request has its own.
      headersTimeout: 0,
      bodyTimeout: 0,
    })
    const touching = setInterval(() => void touch(code, root), TOUCH_MS).unref()
    const print = (line: string): void => {
      const text = this.#mask(line)
      log.add(text)
      this.#lastOutput = `\n${`${this.#lastOutput}\n${text}`.slice(1).slice(-ERROR_CHARS_MAX)}`
    }
    if (child.stdout) readOutputLines(child.stdout, print)
    if (child.stderr) readOutputLines(child.stderr, print)
    child.on('error', (error) => print(error.message))
    child.on('exit', () => {
      killGroup(child)
      // A child in another group may keep the output open.
      setTimeout(() => child.stdio.map((stream) => stream?.destroy()), LAST_OUTPUT_MS).unref()
    })
    this.ended = new Promise<string>((resolve) => {
      child.on('close', (code, how) =>
        resolve(`the process ended with ${how ?? `exit code ${code}`}${this.#lastOutput}`),
      )
    }).finally(() => {
      this.#lifetime.abort()
      clearInterval(touching)
      aborting[Symbol.dispose]()
      void this.connections.destroy()
      database.close()
      return removeAppFolder(directory)
    })
  }

  /** Whether the process can take requests. */
  get isRunning(): boolean {
    return this.#child.connected && !this.#hasLostSocket
  }

  /** Resolves with true if the socket's file vanishes, as when the system cleans `/tmp`, or with false on exit. */
  async watchSocket(): Promise<boolean> {
    while (!this.#hasLostSocket && (await pause(SOCKET_CHECK_MS, this.#lifetime.signal)))
      this.#hasLostSocket = await hasLostSocket(this.#directory)
    return !this.#lifetime.signal.aborted
  }

  /** Makes a request of the node's own, which looks to the code like one from a visitor on this machine. */
  get(url: string, signal: AbortSignal, accept = '*/*'): Promise<Dispatcher.ResponseData> {
    const { protocol, host, pathname, search } = new URL(url)
    const headers = {
      host,
      accept,
      'user-agent': 'debros',
      'x-forwarded-for': '127.0.0.1',
      'x-forwarded-host': host,
      'x-forwarded-proto': protocol.slice(0, -1),
    }
    return this.connections.request({ method: 'GET', path: pathname + search, headers, signal })
  }

  /** Rejects, with the code's last output, if the URL gets a 5xx status or no response. */
  async checkHealth(url: string): Promise<void> {
    const signal = AbortSignal.timeout(HEALTH_MS)
    const problem = await this.get(url, signal).then(
      ({ statusCode, body }) => {
        body.on('error', () => {}).resume() // an endless stream ends with the timeout
        return statusCode >= 500 && `status ${statusCode}`
      },
      (error) => `no response (${errorMessage(error)})`,
    )
    if (!problem) return
    throw deployFailed(
      `the health check ("health" in debros.json), GET ${url}, got ${problem}${await this.lastOutput()}`,
    )
  }

  /** The last lines, each after a newline. */
  async lastOutput(): Promise<string> {
    await pause(OUTPUT_MS, this.#lifetime.signal)
    return this.#lastOutput
  }

  /** Waits for running handlers and their `waitUntil` work. Returns false if time runs out, or the process exits. */
  finishWork(timeoutMs: number): Promise<boolean> {
    return this.#call({ type: 'finish' }, timeoutMs).then(
      (error) => error === undefined,
      () => false,
    )
  }

  async kill(): Promise<void> {
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
    await this.ended
  }

  /** Runs a scheduled event in the app. Resolves with the server code's error, if any. Rejects if the process exits. */
  async tick(event: ScheduledEvent, lock: RecordLock): Promise<string | undefined> {
    if (lock.leftMs() <= 0) throw deployFailed('the lock was lost')
    const sendLease = (): void => this.#send({ type: 'lease', untilMs: machineMs() + lock.leftMs() })
    sendLease()
    using _timer = setInterval(sendLease, LEASE_RENEWAL_MS)
    return await this.#call({ type: 'tick', event }, TICK_MS_MAX)
  }

  /** Runs a process that was started as a script. Resolves with how it ended, unless it has succeeded. */
  async runScript(): Promise<string | undefined> {
    this.#send({ type: 'run' })
    const [how] = (await this.ended).split('\n', 1)
    return this.#child.exitCode === 0 ? undefined : how
  }

  #send(message: ToApp): void {
    if (this.#child.connected) this.#child.send(message, () => {}) // `ended` reports a closed channel
  }

  async #call(message: ToApp, timeoutMs: number): Promise<string | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<string | undefined>()
    this.#child.on('message', (response: FromApp | null) => {
      if (response?.type === 'debros:done')
        resolve(response.error && this.#mask(response.error).slice(0, ERROR_CHARS_MAX))
    })
    void this.ended.then((why) => reject(deployFailed(withAdvice(why))))
    const timer = setTimeout(() => resolve(`it timed out after ${timeoutMs / 1_000} seconds`), timeoutMs)
    this.#send(message)
    return await promise.finally(() => clearTimeout(timer))
  }
}

function withAdvice(error: string): string {
  if (error.includes('--allow-child-process'))
    return `${error}\nTo allow that, set "childProcesses": true in debros.json`
  const lacksFile = /Cannot find (?:module|package)|ENOENT/.test(error)
  return lacksFile
    ? `${error}\nIf the file exists in the project, list it in "include" in debros.json`
    : error
}

/** Ends what the process has started. */
function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group is empty.
  }
}

/**
 * The Node flags for an app's process. The permission model keeps well-behaved code out of the data directory, but is
 * not a sandbox.
 */
function nodeOptions(
  directory: string,
  script: string | undefined,
  { start: { memoryMiB }, childProcesses }: AppProcessInit,
): string {
  const known = process.allowedNodeEnvironmentFlags
  const program =
    script === undefined ? [] : ['../..', '../../../package.json'].map((path) => join(script, path))
  // An ORM makes much short-lived garbage. The young generation takes three times this.
  const semiSpaceMiB = memoryMiB >= 1024 ? 32 : memoryMiB >= 512 ? 16 : 8
  return [
    known.has('--permission') ? '--permission' : '--experimental-permission',
    ...['--allow-net', '--allow-worker', '--allow-addons'].filter((flag) => known.has(flag)),
    ...(childProcesses ? ['--allow-child-process'] : []),
    ...[directory, ...program, ...SYSTEM_FILES].map((path) => `--allow-fs-read=${JSON.stringify(path)}`),
    `--allow-fs-write=${JSON.stringify(directory)}`,
    '--disable-warning=SecurityWarning --disable-warning=ExperimentalWarning',
    // Cap the heap, or V8 would let uncollected garbage exceed the app's memory limit.
    `--max-old-space-size=${Math.floor(memoryMiB * 0.6)} --max-semi-space-size=${semiSpaceMiB}`,
  ].join(' ')
}
