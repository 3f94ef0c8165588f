/**
 * Shares one replica among several tabs. All tabs queue for one lock, and the holder's worker has the files open. When
 * that tab closes, the next tab in the queue starts a worker, and the others connect to the new worker.
 *
 * A tab cannot pass a `MessagePort` to another, but both can open a `BroadcastChannel` by name. One such channel, the
 * bus, is for discovery: workers announce that they host the replica, and tabs ask to join. Each tab then gets a
 * private channel. A closing tab sends no message, so every tab and worker holds a liveness lock, whose release signals
 * its end.
 *
 * A tab that is notified of its suspension leaves (`open-tab.ts`). A tab that freezes without notice keeps the files
 * open, so the others can only detect the freeze with pings, and wait.
 */
import { DebrosError } from '../../base/index.ts'
import { type Channel, PortChannel } from './channel.ts'
import type { LockRequest, Locks } from './locks.ts'
import { running, watchdog } from './watchdog.ts'
import { type Port, web } from './web.ts'

/**
 * The version of the protocol between tabs and the worker, including messages defined in other files of this directory.
 * Open tabs may be running different releases of the app.
 */
export const PROTOCOL = 6

/** A broadcast to all tabs and workers of a replica. */
export type BusMessage =
  | { readonly type: 'serving'; readonly worker: string }
  /**
   * A liveness check. Both the worker and its tab respond, because a long query can block the worker, and a dialog can
   * block the tab.
   */
  | { readonly type: 'ping' | 'pong' }
  | { readonly type: 'join'; readonly tab: string; readonly connection: string; readonly protocol: number }

/** The first message on a tab's channel. */
interface Welcome {
  readonly worker: string
  readonly protocol: number
}

/** The first message from a tab to the worker that it has started. Later RPC calls go through `port`. */
export interface StartWorker {
  readonly type: 'start'
  readonly protocol: number
  /** Names the replica in this browser. */
  readonly replicaId: string
  /** The id of the tab that started the worker. */
  readonly tab: string
  readonly worker: string
  /** The port for the channel between the tab and its worker. */
  readonly port: Port
}

export type ToWorker = StartWorker | LockRequest | { readonly type: 'stop' }

export type FromWorker =
  /** The worker has acquired its liveness lock. From now on, a crash can be detected by the lock's release. */
  | { readonly type: 'living' }
  /** The replica is open. */
  | { readonly type: 'ready' }
  | { readonly type: 'failed'; readonly code: string; readonly message: string; readonly retryable: boolean }
  /** The files are closed. */
  | { readonly type: 'ended' }

export const leaderLock = (replicaId: string): string => `debros/${replicaId}`
export const lifeLock = (id: string): string => `debros/life/${id}`
export const busName = (replicaId: string): string => `debros/${replicaId}`
/**
 * The name of the channel that announces the replica's removal, as on logout. Suspended tabs close all channels but
 * this one, because receiving any message evicts a page from the back/forward cache.
 */
export const removalName = (replicaId: string): string => `debros/removal/${replicaId}`
export const connectionName = (connection: string): string => `debros/connection/${connection}`

/** Holds a lock until the returned function is called, or this tab or worker ends. */
export async function markAlive(id: string, locks: Locks = navigator.locks): Promise<() => void> {
  return await new Promise((resolve, reject) => {
    const holding = locks.request(lifeLock(id), {}, () => new Promise<void>((end) => resolve(() => end())))
    holding.catch(reject)
  })
}

/** Resolves when the tab or worker has ended. */
export async function ended(id: string, signal: AbortSignal, locks: Locks = navigator.locks): Promise<void> {
  await locks.request(lifeLock(id), { signal }, async () => {})
}

/** A worker that was asked to open the replica. */
export interface ReplicaWorker {
  /** Resolves once the replica is open. */
  readonly ready: Promise<Channel>
  readonly id: string
  /** Resolves when the worker has released the replica. The value is `crashed` if the worker exited without notice. */
  readonly ended: Promise<'ended' | 'crashed'>
  stop(): void
}

interface TabInit {
  /** Names the replica in this browser. */
  readonly replicaId: string
  /** The lock manager. @default this page's `navigator.locks` */
  readonly locks?: Locks | undefined
  readonly startThread: (tab: string) => ReplicaWorker
  /** Receives a channel to the thread that hosts the replica. Each new channel replaces the previous one. */
  readonly onChannel: (channel: Channel) => void
  /**
   * Called when the hosting tab stops responding. `onChannel` follows once that tab responds again, or another has
   * taken over.
   */
  readonly onSilent: () => void
  /** Called on failure. The replica stays unusable unless `onChannel` is called again. */
  readonly onFailure: (error: unknown) => void
}

/** After this many crashes within {@link CRASHES_MS}, the failure counts as permanent. */
const CRASHES_MAX = 3
const CRASHES_MS = 60_000

export class Tab {
  readonly #init: TabInit
  readonly #id = crypto.randomUUID()
  readonly #bus: Port
  readonly #closing = new AbortController()
  #end: (() => void) | undefined
  /** The worker that this tab is connected to. */
  #worker: string | undefined
  #channel: Channel | undefined
  /** The channel on which this tab waits for a worker's {@link Welcome}. */
  #joining: Port | undefined
  #own: ReplicaWorker | undefined
  readonly #crashes: number[] = []

  constructor(init: TabInit) {
    this.#init = init
    this.#bus = new web.BroadcastChannel(busName(init.replicaId))
  }

  get worker(): string | undefined {
    return this.#worker
  }

  /** Connects to the worker that has the replica, or starts one. */
  async open(): Promise<void> {
    this.#end = await markAlive(this.#id, this.#init.locks)
    if (this.#closing.signal.aborted) {
      this.#end()
      return
    }
    let onPong = (): void => {}
    const ping = (onResponse: () => void): void => {
      onPong = onResponse
      if (this.#own === undefined) this.#tell({ type: 'ping' })
      else onResponse()
    }
    const stop = watchdog(ping, () => {
      this.#worker = undefined
      this.#join()
      this.#init.onSilent()
    })
    this.#closing.signal.addEventListener('abort', stop)
    this.#bus.onmessage = ({ data }) => {
      const message = data as BusMessage
      if (message.type === 'pong') onPong()
      if (message.type === 'ping' && this.#own) void running().then(() => this.#tell({ type: 'pong' }))
      const isKnown = (worker: string): boolean => worker === this.#worker || worker === this.#own?.id
      if (message.type === 'serving' && !isKnown(message.worker)) this.#join()
    }
    this.#join()
    this.#lead().catch((error) => this.#fail(error))
  }

  /** Leaves the replica. If this tab was hosting it, another tab takes over. Idempotent. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    this.#channel?.close()
    this.#joining?.close()
    this.#bus.close()
    this.#own?.stop()
    await this.#own?.ended
    this.#end?.()
  }

  /** Waits for the leader lock, then hosts the replica in a worker. Tries again if the worker crashes. */
  async #lead(): Promise<void> {
    const { signal } = this.#closing
    const locks: Locks = this.#init.locks ?? navigator.locks
    while (!signal.aborted) {
      const how = await locks.request(leaderLock(this.#init.replicaId), { signal }, () => this.#serve())
      if (how === 'crashed') this.#noteCrash()
    }
  }

  async #serve(): Promise<'ended' | 'crashed'> {
    if (this.#closing.signal.aborted) return 'ended' // the lock was granted just before the abort
    const thread = this.#init.startThread(this.#id)
    this.#own = thread
    this.#joining?.close() // no other worker is left to accept the join
    this.#joining = undefined
    try {
      this.#use(thread.id, await thread.ready)
      return await thread.ended
    } finally {
      thread.stop()
      await thread.ended
      this.#own = undefined
    }
  }

  #noteCrash(): void {
    const now = performance.now()
    this.#crashes.push(now)
    if (this.#crashes.length > CRASHES_MAX) this.#crashes.shift()
    if (this.#crashes.length < CRASHES_MAX || now - (this.#crashes[0] as number) > CRASHES_MS) return
    throw new DebrosError('REPLICA_FAILED', 'the replica worker has crashed several times')
  }

  #join(): void {
    this.#joining?.close()
    const connection = crypto.randomUUID()
    const port = new web.BroadcastChannel(connectionName(connection))
    this.#joining = port
    port.onmessage = ({ data }) => {
      const { worker, protocol } = data as Welcome
      this.#joining = undefined
      if (protocol === PROTOCOL) this.#use(worker, new PortChannel(port))
      else {
        port.close()
        this.#fail(outdated())
      }
    }
    this.#tell({ type: 'join', tab: this.#id, connection, protocol: PROTOCOL })
  }

  #tell(message: BusMessage): void {
    if (!this.#closing.signal.aborted) this.#bus.postMessage(message)
  }

  #use(worker: string, channel: Channel): void {
    const last = this.#channel
    this.#worker = worker
    this.#channel = channel
    this.#init.onChannel(channel)
    last?.close()
  }

  #fail(error: unknown): void {
    if (this.#closing.signal.aborted) return
    this.#init.onFailure(error)
    void this.close()
  }
}

function outdated(): DebrosError {
  const message = 'another tab has a newer version of this app; load this page again'
  return new DebrosError('REPLICA_PAGE_OUTDATED', message)
}

interface ServeTabsInit {
  /** Names the replica in this browser. */
  readonly replicaId: string
  /** This worker's id. */
  readonly worker: string
  /** Whether to respond to a tab that asks to join. @default always */
  readonly admits?: (tab: string) => Promise<boolean>
  /** Connects a tab with the replica. The channel ends when the tab does. */
  readonly attach: (channel: Channel) => void
  /** Called when a tab with a newer version of the app is waiting for the replica. */
  readonly onNewer: () => void
}

interface TabServer {
  end(): void
  /**
   * Closes the replica in all tabs. Waits until they have released it, because a tab that still had it open would
   * recreate it.
   */
  remove(): Promise<void>
}

/** How long a removal waits for other tabs, because a suspended tab never responds. */
const GIVE_UP_MS = 2_000

/** Runs in the worker, and accepts connections from tabs. Call this once the replica is open. */
export function serveTabs({ replicaId, worker, admits, attach, onNewer }: ServeTabsInit): TabServer {
  const bus = new web.BroadcastChannel(busName(replicaId))
  const tabs = new Map<string, PortChannel>()
  const closing = new AbortController()

  bus.onmessage = async ({ data }) => {
    const message = data as BusMessage
    if (message.type === 'ping') tell({ type: 'pong' })
    if (message.type !== 'join') return
    const { tab, connection, protocol } = message
    if (admits !== undefined && (!(await admits(tab)) || closing.signal.aborted)) return
    if (protocol > PROTOCOL) {
      onNewer()
      return
    }
    const port = new web.BroadcastChannel(connectionName(connection))
    port.postMessage({ worker, protocol: PROTOCOL } satisfies Welcome)
    if (protocol < PROTOCOL) {
      port.close()
      return
    }
    const channel = new PortChannel(port)
    tabs.get(tab)?.lose() // the tab has abandoned its previous channel
    tabs.set(tab, channel)
    attach(channel)
    ended(tab, closing.signal).then(
      () => {
        channel.lose()
        if (tabs.get(tab) === channel) tabs.delete(tab)
        if (tabs.size === 0) onEmpty()
      },
      () => {},
    )
  }
  const tell = (message: BusMessage): void => bus.postMessage(message)
  tell({ type: 'serving', worker })

  let onEmpty = (): void => {}
  const end = (): void => {
    closing.abort()
    bus.close()
    for (const channel of tabs.values()) channel.close()
  }
  return {
    end,
    async remove() {
      announceRemoval(replicaId)
      await new Promise<void>((resolve) => {
        onEmpty = resolve
        if (tabs.size === 0) resolve()
        setTimeout(resolve, GIVE_UP_MS)
      })
      end()
    },
  }
}

/**
 * Tells the tabs that the replica was removed. Pass `worker` to affect only that worker's tabs: after site data was
 * cleared, other tabs may already have created a new replica.
 */
export function announceRemoval(replicaId: string, worker: string | null = null): void {
  const removal = new web.BroadcastChannel(removalName(replicaId))
  removal.postMessage(worker)
  removal.close()
}
