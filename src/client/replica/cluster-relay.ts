/**
 * A local replica's thread has no connection to the cluster, so it relays its calls through the app's tabs. This module
 * implements both ends of that relay.
 */
import type { ClusterSide, DeviceWrites, ReplicaEvent, ReplicaRequest } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { ChannelCalls } from './channel-calls.ts'
import { running, watchdog } from './watchdog.ts'

/**
 * Gives the replica's thread access to the cluster through the connections of the app's tabs. It uses one tab until
 * that tab fails, closes or stops responding.
 */
export class PageCluster implements ClusterSide {
  /** The connected tabs. The first is used for the next call. */
  #pages: ChannelCalls<ClusterHandlers>[] = []
  #lastFeed = 0

  add(page: ChannelCalls<ClusterHandlers>): void {
    this.#pages.push(page)
    page.closed.addEventListener('abort', () => {
      this.#pages = this.#pages.filter((one) => one !== page)
    })
  }

  async *follow(
    request: ReplicaRequest,
    { signal }: { readonly signal: AbortSignal },
  ): AsyncGenerator<ReplicaEvent> {
    const page = this.#page()
    const { options, stop } = this.#watch(page, signal)
    const id = ++this.#lastFeed
    try {
      await page.call('cluster/follow', { id, request }, options)
      for (;;) {
        const events = await page.call('cluster/next', id, options)
        if (events.length === 0) return
        yield* events
      }
    } catch (error) {
      this.#failed(page)
      throw error
    } finally {
      stop()
      page.call('cluster/end', id).catch(() => {}) // the page may be gone
    }
  }

  async write(writes: DeviceWrites, { signal }: { readonly signal: AbortSignal }): Promise<void> {
    const page = this.#page()
    const { options, stop } = this.#watch(page, signal)
    await page.call('cluster/write', writes, options).finally(stop)
  }

  /**
   * Starts a watchdog for a tab. Returns call options whose signal aborts if the tab stops responding while another tab
   * is available.
   */
  #watch(page: ChannelCalls<ClusterHandlers>, signal: AbortSignal) {
    const silent = new AbortController()
    const options = { signal: AbortSignal.any([signal, silent.signal]), isBackground: true }
    const ping = (onResponse: () => void): void => {
      if (this.#pages.length === 1) onResponse()
      else page.call('cluster/ping', undefined, options).then(onResponse, () => {})
    }
    const stop = watchdog(ping, () => {
      const message = 'the tab with the connection does not respond'
      silent.abort(new DebrosError('REPLICA_OFFLINE', message, { retryable: true, outcome: 'unknown' }))
    })
    return { options, stop }
  }

  #page(): ChannelCalls<ClusterHandlers> {
    const [page] = this.#pages
    if (page !== undefined) return page
    throw new DebrosError('REPLICA_OFFLINE', 'no page of the app is connected', { retryable: true })
  }

  /** Moves a failed tab to the back of the list, because another tab may have a better connection. */
  #failed(page: ChannelCalls<ClusterHandlers>): void {
    if (this.#pages[0] !== page) return
    this.#pages.push(...this.#pages.splice(0, 1))
  }
}

/** The most events buffered for the replica's thread before backpressure applies. */
const EVENTS_MAX = 256

export type ClusterHandlers = ReturnType<typeof clusterHandlers>

/** The handlers with which a tab relays calls to the cluster. `closed` aborts when the channel ends. */
export function clusterHandlers(cluster: ClusterSide, closed: AbortSignal) {
  const feeds = new Map<number, RelayedFeed>()
  return {
    'cluster/ping': (_: undefined) => running(),
    'cluster/follow': ({ id, request }: { readonly id: number; readonly request: ReplicaRequest }) => {
      feeds.set(id, new RelayedFeed(cluster, request, closed))
    },
    'cluster/next': async (id: number) => (await feeds.get(id)?.next()) ?? [],
    'cluster/end': (id: number) => {
      feeds.get(id)?.end()
      feeds.delete(id)
    },
    'cluster/write': (writes: DeviceWrites, signal: AbortSignal) => cluster.write(writes, { signal }),
  }
}

/** Buffers incoming events, so that the thread gets them in batches. */
class RelayedFeed {
  readonly #end = new AbortController()
  #events: ReplicaEvent[] = []
  #isOver = false
  #failure: unknown
  #arrived = Promise.withResolvers<void>()
  #taken = Promise.withResolvers<void>()

  constructor(cluster: ClusterSide, request: ReplicaRequest, closed: AbortSignal) {
    const signal = AbortSignal.any([this.#end.signal, closed])
    void this.#read(cluster.follow(request, { signal }))
    signal.addEventListener('abort', () => this.#taken.resolve(), { once: true })
  }

  async #read(events: AsyncIterable<ReplicaEvent>): Promise<void> {
    try {
      for await (const event of events) {
        this.#events.push(event)
        this.#arrived.resolve()
        if (this.#events.length >= EVENTS_MAX) await this.#taken.promise
        if (this.#end.signal.aborted) break
      }
    } catch (error) {
      this.#failure = error
    } finally {
      this.#isOver = true
      this.#arrived.resolve()
    }
  }

  /** Waits for events and returns all that are buffered. An empty array means that the feed has ended. */
  async next(): Promise<readonly ReplicaEvent[]> {
    if (this.#events.length === 0 && !this.#isOver) await this.#arrived.promise
    const events = this.#events
    this.#events = []
    this.#arrived = Promise.withResolvers()
    this.#taken.resolve()
    this.#taken = Promise.withResolvers()
    if (events.length === 0 && this.#failure !== undefined) throw this.#failure
    return events
  }

  end(): void {
    this.#end.abort(new DebrosError('CALL_ABORTED', 'the local replica has stopped syncing'))
    this.#taken.resolve()
  }
}
