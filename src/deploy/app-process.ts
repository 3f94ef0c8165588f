/** The node's handle to a child process that runs an app's server code. */
import { type ChildProcess, spawn } from 'node:child_process'
import { addAbortListener } from 'node:events'
import { realpathSync } from 'node:fs'
import { lutimes, mkdir, writeFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Dispatcher, Pool } from 'undici'
import { errorMessage, isSingleExecutable } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import type { ScheduledEvent } from '../client/index.ts'
import { isDeniedWrite, READ_ONLY_ADVICE, withAdvice } from './advice.ts'
import { createAppFolder, hasLostSocket, removeAppFolder } from './app-folders.ts'
import { type AppLog, maskerOf, readOutputLines } from './app-log.ts'
import { connectionsTo } from './app-requests.ts'
import type { AppContents } from './contents.ts'
import { type CodeTree, deployFailed } from './format/index.ts'
import { launcherFor } from './launcher.ts'
import { Load } from './load.ts'
import type { RecordLock } from './locks.ts'
import { APP_FILES, type FromApp, LEASE_FD, machineMs, type StartApp, type ToApp } from './process/index.ts'
import { environmentOf } from './process-options.ts'
import { READ_ONLY_FOLDER, touch, unpack } from './unpack.ts'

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
/** Enough to read all that the pipes hold. */
const LAST_RESULT_MS = 15_000
const ADVICE_MS = 60_000

export interface AppProcessInit {
  readonly start: Omit<StartApp, 'type' | 'directory' | 'entry'>
  readonly code: CodeTree
  readonly contents: AppContents
  readonly childProcesses?: boolean
  /** Whether its output is a result, of which nothing may be skipped. */
  readonly keepsOutput?: boolean | undefined
  readonly log: Pick<AppLog, 'add'>
  /** Serves the process's connections to its database. */
  readonly onSocket: (socket: Socket) => void
  /** Aborting this signal kills the process. */
  readonly signal: AbortSignal
  /** @default 0 */
  readonly ioWorkers?: number
}

let servers = 0

export class AppProcess {
  readonly #child: ChildProcess
  readonly directory: string
  readonly #lifetime = new AbortController()
  #hasLostSocket = false
  readonly #mask: (text: string) => string
  #lastOutput = ''
  readonly #code: CodeTree
  #advisedMs = -Infinity
  readonly connections: Pool
  readonly load: Load
  /** Counts the node's processes that serve requests, to spread their reads over the I/O workers. */
  readonly number: number
  /** Resolves when it can take no more requests, which is before `ended`. */
  readonly disconnected: Promise<unknown>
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
      await mkdir(join(directory, APP_FILES.temporary))
      const home = join(directory, APP_FILES.home)
      await mkdir(home, { mode: READ_ONLY_FOLDER })
      const launcher = init.code.scratch ? await launcherFor(home, programFiles()) : []
      init.signal.throwIfAborted()
      app = new AppProcess(directory, launcher, init)
      const entry = join(directory, APP_FILES.code, init.code.entry)
      const error = await app.#call({ ...init.start, type: 'start', directory, entry }, APP_START_MS)
      if (error !== undefined) throw deployFailed(withAdvice(error + app.#lastOutput))
      return app
    } catch (error) {
      await (app?.kill() ?? removeAppFolder(directory))
      throw error
    }
  }

  private constructor(directory: string, launcher: readonly string[], init: AppProcessInit) {
    const { start, code, log, onSocket, signal, childProcesses } = init
    // If it cannot listen, the process fails to connect, and says so.
    const database = createServer(onSocket).on('error', () => {})
    if (start.database) database.listen(join(directory, APP_FILES.database)).unref()
    const root = join(directory, APP_FILES.code)
    const files = programFiles()
    const [, script] = files
    const [program = '', ...args] = [...launcher, ...files, 'app-process']
    const child = spawn(program, args, {
      cwd: join(root, code.cwd ?? ''),
      env: environmentOf({ directory, script, code, childProcesses, memoryMiB: start.memoryMiB }),
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', 'pipe'],
      detached: true, // so that Ctrl-C reaches only the node, which drains requests first
    })
    const aborting = addAbortListener(signal, () => void this.kill())
    this.#child = child
    this.directory = directory
    this.#code = code
    this.#mask = maskerOf([start.apiKey, encodeURIComponent(start.apiKey), ...Object.values(start.secrets)])
    this.connections = connectionsTo(directory)
    this.load = Load.create(init.ioWorkers ?? 0)
    this.number = start.servesRequests ? servers++ : 0
    this.disconnected = new Promise((resolve) => child.once('disconnect', resolve))
    const touching = setInterval(() => void this.#touch(), TOUCH_MS).unref()
    const print = (line: string, isError = true): void => {
      const text = this.#mask(line)
      log.add(text, isError)
      this.#lastOutput = `\n${`${this.#lastOutput}\n${text}`.slice(1).slice(-ERROR_CHARS_MAX)}`
      if (!code.scratch || performance.now() < this.#advisedMs + ADVICE_MS || !isDeniedWrite(text)) return
      this.#advisedMs = performance.now()
      log.add(`debros: ${READ_ONLY_ADVICE}`, true)
    }
    const tooLong = (): void => {
      print('debros: a line of the output exceeds 2 MiB')
      void this.kill()
    }
    const onTooLong = init.keepsOutput ? tooLong : undefined
    if (child.stdout) readOutputLines(child.stdout, (line) => print(line, false), onTooLong)
    if (child.stderr) readOutputLines(child.stderr, print, onTooLong)
    child.stdio[LEASE_FD]?.on('error', () => {}) // `ended` reports the exit
    child.on('error', (error) => print(error.message))
    child.on('exit', () => {
      killGroup(child)
      // A child in another group may keep the output open.
      const waitMs = init.keepsOutput ? LAST_RESULT_MS : LAST_OUTPUT_MS
      setTimeout(() => child.stdio.map((stream) => stream?.destroy()), waitMs).unref()
    })
    this.ended = new Promise<string>((resolve) => {
      child.on('close', (code, how) =>
        resolve(`the process ended with ${how ?? `exit code ${code}`}${this.#lastOutput}`),
      )
    }).finally(async () => {
      this.#lifetime.abort()
      clearInterval(touching)
      aborting[Symbol.dispose]()
      void this.connections.destroy()
      database.close()
      await removeAppFolder(directory)
    })
  }

  /** Whether the process can take requests. */
  get isRunning(): boolean {
    return this.#child.connected && !this.#hasLostSocket
  }

  get hasDeniedWrite(): boolean {
    return this.#advisedMs > -Infinity
  }

  async #touch(): Promise<void> {
    const now = new Date()
    for (const name of [APP_FILES.temporary, APP_FILES.home])
      await lutimes(join(this.directory, name), now, now).catch(() => {}) // the process may have ended
    await touch(this.#code, join(this.directory, APP_FILES.code))
  }

  /** Resolves with true if the socket's file vanishes, as when the system cleans `/tmp`, or with false on exit. */
  async watchSocket(): Promise<boolean> {
    while (!this.#hasLostSocket && (await pause(SOCKET_CHECK_MS, this.#lifetime.signal)))
      this.#hasLostSocket = await hasLostSocket(this.directory)
    return !this.#lifetime.signal.aborted
  }

  /** Tells the process that an I/O worker now listens for its reads. */
  offerReads(): void {
    this.#send({ type: 'reads' })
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

  /** Resolves with the URL's status. Rejects, with the code's last output, on a 5xx or no response. */
  async checkHealth(url: string): Promise<number> {
    const signal = AbortSignal.timeout(HEALTH_MS)
    const status = await this.get(url, signal).then(({ statusCode, body }) => {
      body.on('error', () => {}).resume() // an endless stream ends with the timeout
      return statusCode
    }, errorMessage)
    if (typeof status === 'number' && status < 500) return status
    const problem = typeof status === 'number' ? `status ${status}` : `no response (${status})`
    const error = `the health check ("health" in debros.json), GET ${url}, got ${problem}${await this.lastOutput()}`
    const advised = withAdvice(error)
    // Some apps print nothing when their database's file cannot be created.
    const mayWrite = advised === error && this.#code.scratch !== undefined && typeof status === 'number'
    throw deployFailed(mayWrite ? `${error}\nDoes the app keep data in a file? ${READ_ONLY_ADVICE}` : advised)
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
    using _lease = this.keepLeased(lock)
    return await this.#call({ type: 'tick', event }, TICK_MS_MAX)
  }

  /** Until the result is disposed of, the process kills itself when the lock expires, even if this node hangs. */
  keepLeased(lock: RecordLock): Disposable {
    const pipe = this.#child.stdio[LEASE_FD] as Socket // it was spawned with one
    const sendLease = (): void => void pipe.write(`${machineMs() + lock.leftMs()}\n`)
    sendLease()
    return setInterval(sendLease, LEASE_RENEWAL_MS)
  }

  /** Runs a process that was started as a script. It has no exit code if a signal has ended it. */
  async runScript(): Promise<{ readonly exitCode: number | undefined; readonly how: string }> {
    this.#send({ type: 'run' })
    const [how = ''] = (await this.ended).split('\n', 1)
    return { exitCode: this.#child.exitCode ?? undefined, how }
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

/** The executable, and the main module unless that is part of it. */
function programFiles(): string[] {
  return [process.execPath, ...(isSingleExecutable() ? [] : [realpathSync(process.argv[1] ?? '')])]
}

/** Ends what the process has started. */
function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group is empty.
  }
}
