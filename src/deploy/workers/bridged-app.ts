/** An I/O worker's copy of one app, with its own connections to the app's processes. */
import { addAbortListener, once } from 'node:events'
import { rm } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import type { Remote } from '../../base/index.ts'
import type { InterceptorContext } from '../../server/workers/thread/index.ts'
import type { AppBridge, ProcessView, ReleaseView } from '../app-bridge.ts'
import { connectionsTo } from '../app-requests.ts'
import { AppContents } from '../contents.ts'
import { Load, leastBusy } from '../load.ts'
import { APP_FILES } from '../process/index.ts'
import type { ServedApp, ServedProcess, ServedRelease } from '../served-apps.ts'

interface BridgedAppInit extends InterceptorContext {
  readonly name: string
  readonly bridge: Remote<AppBridge>
  readonly signal: AbortSignal
  readonly refresh: () => Promise<void>
}

interface BridgedProcess extends ServedProcess {
  readonly directory: string
  /** Requests that have begun can still use it. Its idle connections time out. */
  close(): void
}

interface BridgedRelease extends ServedRelease {
  readonly id: number
  running: readonly BridgedProcess[]
}

/** Small, because each worker has a cache for each app, and the main thread's is behind it. */
const CACHE_BYTES = 4 * 1024 * 1024

export class BridgedApp implements ServedApp {
  readonly #init: BridgedAppInit
  readonly contents: AppContents
  readonly log: ServedApp['log']
  hasSecret = false
  isReady = false
  live: BridgedRelease | undefined

  constructor(init: BridgedAppInit) {
    const { bridge, name: app } = init
    this.#init = init
    this.contents = new BridgedContents(bridge, app)
    this.log = { add: (text) => bridge.tell('log', { app, text }) }
  }

  update(view: { hasSecret: boolean; isReady: boolean; live: ReleaseView | undefined }): void {
    const { live } = view
    this.hasSecret = view.hasSecret
    this.isReady = view.isReady
    const before = this.live?.running ?? []
    if (live === undefined) this.live = undefined
    else if (live.manifest !== undefined) {
      const { id, manifest } = live
      const load = new Load(live.load, this.#init.thread)
      const release: BridgedRelease = {
        id,
        manifest,
        load,
        running: [],
        process: () => this.#processOf(release),
      }
      this.live = release
    }
    const running = (live?.running ?? []).map(
      (one) => before.find(({ directory }) => directory === one.directory) ?? this.#connect(one),
    )
    if (this.live !== undefined) this.live.running = running
    for (const process of before) if (!running.includes(process)) process.close()
  }

  stop(): void {
    for (const process of this.live?.running ?? []) process.close()
  }

  callerOf(token: string, ip: string): Promise<string | undefined> {
    return this.#init.bridge.call('callerOf', { app: this.#init.name, token, ip })
  }

  readonly keptFile: ServedApp['keptFile'] = (path) =>
    this.#init.bridge.call('keptFile', { app: this.#init.name, path })

  async #processOf(release: BridgedRelease): Promise<ServedProcess | undefined> {
    const { bridge, name, refresh } = this.#init
    if (release.running.length === 0 && (await bridge.call('untilProcess', name))) await refresh()
    const process = leastBusy(release.running)
    if (process === undefined) throw new Error('no process is running')
    return process
  }

  #connect({ directory, load, sendsReads }: ProcessView): BridgedProcess {
    const connections = connectionsTo(directory)
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    // If this fails, the process's reads stay with the main thread.
    const listening = sendsReads ? this.#offerReads(directory).catch(() => undefined) : undefined
    const close = (): void => {
      resolve()
      void listening?.then((server) => server?.close())
    }
    return { directory, connections, ended, load: new Load(load, this.#init.thread), close }
  }

  async #offerReads(directory: string): Promise<Server> {
    const { bridge, name: app, signal, appSocketServer } = this.#init
    const serve = await appSocketServer()
    const used = new Set<string>()
    const server = createServer((socket) => {
      const stopping = addAbortListener(signal, () => socket.destroy())
      socket.once('close', () => stopping[Symbol.dispose]())
      serve(socket, (kind) => {
        if (!used.has(kind)) bridge.tell('used', { app, kind })
        used.add(kind)
      })
    })
    const path = join(directory, APP_FILES.reads)
    await rm(path, { force: true }) // left by a worker that has crashed
    await once(server.on('error', () => {}).listen(path), 'listening')
    bridge.tell('offerReads', { app, directory })
    return server
  }
}

/** Caches small files. Parts of large ones come from the main thread, which has them unpacked on disk. */
class BridgedContents extends AppContents {
  readonly #bridge: Remote<AppBridge>
  readonly #app: string
  protected override readonly cacheBytes = CACHE_BYTES

  constructor(bridge: Remote<AppBridge>, app: string) {
    super({ chunk: (_, hash) => bridge.call('chunk', { app, hash }) }, app)
    this.#bridge = bridge
    this.#app = app
  }

  override async readPart(hash: string, offset: number, part: Uint8Array): Promise<Uint8Array> {
    part.set(await this.#bridge.call('part', { app: this.#app, hash, offset, bytes: part.length }))
    return part
  }
}
