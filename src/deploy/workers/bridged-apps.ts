/**
 * An I/O worker's copy of the apps. Before each request, it compares a counter in shared memory, so no request that
 * arrives after a switch goes to the old deployment.
 */
import { Pool } from 'undici'
import type { Remote } from '../../base/index.ts'
import type { InterceptedRequest } from '../../server/http/index.ts'
import type { InterceptorContext } from '../../server/workers/thread/index.ts'
import type { AppBridge } from '../app-bridge.ts'
import { relay } from '../app-requests.ts'
import type { ServedApps } from '../served-apps.ts'
import { BridgedApp } from './bridged-app.ts'

/** The node's secret and readiness change without the counter. */
const REFRESH_MS = 500
/** Requests are reported in batches, so that they do not each wake the main thread. */
const REPORT_MS = 100

export class BridgedApps implements ServedApps {
  readonly #context: InterceptorContext
  readonly #revision: Int32Array
  readonly #apps = new Map<string, BridgedApp>()
  readonly #lifetime = new AbortController()
  #bridge!: Remote<AppBridge> // set before the worker listens
  #seen = -1
  #refreshing: Promise<void> | undefined
  #unreported: InterceptedRequest[] = []
  /** To the main thread's gateway on loopback. */
  #toMain: Pool | undefined
  isOpen = false

  constructor(context: InterceptorContext, revision: Int32Array) {
    this.#context = context
    this.#revision = revision
  }

  async start(): Promise<void> {
    const { calls, thread } = this.#context
    this.#bridge = await calls.root<{ intercepted(thread: number): AppBridge }>().open('intercepted', thread)
    await this.#refresh()
    void this.#follow()
  }

  /** Call this after the last request. */
  stop(): void {
    this.#lifetime.abort()
    this.#flush()
    for (const app of this.#apps.values()) app.stop()
    void this.#toMain?.destroy()
  }

  /** Whether a request is the gateway's is decided without waiting, so the copy also follows by itself. */
  async #follow(): Promise<void> {
    while (!this.#lifetime.signal.aborted) {
      await Atomics.waitAsync(this.#revision, 0, this.#seen, REFRESH_MS).value
      await this.#refresh()
    }
  }

  /** Resolves with a copy that is at least as new as this call. */
  readonly #refresh = async (): Promise<void> => {
    await this.#refreshing
    this.#refreshing ??= this.#fetch().finally(() => {
      this.#refreshing = undefined
    })
    await this.#refreshing
  }

  async #fetch(): Promise<void> {
    const bridge = this.#bridge
    const known = [...this.#apps.values()].flatMap(({ live }) => live?.id ?? [])
    const { revision, isOpen, apps } = await bridge.call('view', known)
    const { signal } = this.#lifetime
    if (signal.aborted) return
    for (const view of apps) {
      const { name, localUrl } = view
      const app =
        this.#apps.get(name) ??
        new BridgedApp({ ...this.#context, name, bridge, signal, refresh: this.#refresh })
      this.#apps.set(name, app)
      app.update(view)
      if (localUrl) this.#toMain ??= new Pool(localUrl, { headersTimeout: 0, bodyTimeout: 0 })
    }
    this.#seen = revision
    this.isOpen = isOpen
  }

  get(namespace: string): BridgedApp | undefined {
    return this.#apps.get(namespace)
  }

  untilCurrent(): Promise<void> | undefined {
    if (!this.isOpen) return this.#bridge.call('untilOpen', undefined).then(this.#refresh)
    // A refusal is never based on an old copy.
    for (const { hasSecret, isReady } of this.#apps.values())
      if (!hasSecret || !isReady) return this.#refresh()
    return Atomics.load(this.#revision, 0) === this.#seen ? undefined : this.#refresh()
  }

  readonly readiness: ServedApps['readiness'] = (only) => this.#bridge.call('readiness', only)

  readonly certificateOf: ServedApps['certificateOf'] = (name) => this.#bridge.call('certificateOf', name)

  /** These calls stream both ways, and trust only their key, so the gateway on loopback serves them as well. */
  readonly serveDeployCall: ServedApps['serveDeployCall'] = async (_, request, response) => {
    if (this.#toMain === undefined) throw new Error('the node has no gateway on loopback')
    const target = { connections: this.#toMain, ended: Promise.resolve(), log: { add() {} } }
    relay({ request, response, isUpgrade: false }, { host: 'localhost' }, target)
  }

  report(request: InterceptedRequest): void {
    if (this.#unreported.push(request) === 1) setTimeout(() => this.#flush(), REPORT_MS)
  }

  #flush(): void {
    if (this.#unreported.length > 0) this.#bridge.tell('report', this.#unreported)
    this.#unreported = []
  }
}
