/** Opens the replica that all tabs of a site share (`tabs.ts`). */
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { type Channel, PortChannel } from './channel.ts'
import { replicaRemoved } from './device-storage.ts'
import { type Locks, locksOf } from './locks.ts'
import type { ReplicaThread, ReplicaThreadInit } from './open-replica.ts'
import {
  ended,
  type FromWorker,
  PROTOCOL,
  type ReplicaWorker,
  removalName,
  Tab,
  type ToWorker,
} from './tabs.ts'
import { unanswered, unansweredHost } from './unanswered-host.ts'
import { type Port, type WebWorker, web } from './web.ts'

/** Timeout for opening the replica. Only a worker that cannot open its storage takes this long. */
const OPEN_MS = 30_000

/**
 * A worker started by this tab. `kill` ends it like a crash, which is safe because every acknowledged write is in the
 * files.
 */
type OwnWorker = ReplicaWorker & { kill(): void }

/**
 * Connects this tab to the shared replica. Resolves after the first call of `onChannel`. Until then, a failure rejects
 * instead of calling `onFailure`.
 */
export async function openTab(init: ReplicaThreadInit): Promise<ReplicaThread> {
  const { replicaId, worker, onChannel, onFailure, onNetwork, onHidden } = init
  if (web.navigator.locks === undefined || web.BroadcastChannel === undefined) {
    const message = 'this browser is too old for a local replica, or the page was not served over https'
    throw new DebrosError('REPLICA_UNSUPPORTED', message)
  }
  const url = worker ?? (await codeUrl())
  const opened = Promise.withResolvers<void>()
  const closing = new AbortController()
  const removal = new web.BroadcastChannel(removalName(replicaId))
  let isOpen = false
  /** This tab's connection to the shared replica. Undefined while the page is suspended. */
  let tab: Tab | undefined
  let own: OwnWorker | undefined
  /** Whether clearing site data has made this page's Web Locks invisible to other pages. See `locks.ts`. */
  let hasStaleLocks = false
  let lockWorker: WebWorker | undefined
  let closed: Promise<void> | undefined
  const close = async (): Promise<void> => {
    closing.abort()
    removal.close()
    closed ??= tab?.close().finally(() => lockWorker?.terminate())
    await closed
  }
  const fail = (error: unknown): void => {
    if (isOpen) onFailure(error)
    else opened.reject(error)
    void close()
  }
  const resume = (): void => {
    if (tab !== undefined) return
    if (hasStaleLocks) {
      lockWorker = openWorker(replicaId, url)
      lockWorker.onerror = ({ message }) => fail(notStarted(message))
    }
    const locks = lockWorker && locksOf(lockWorker)
    tab = new Tab({
      replicaId,
      locks,
      startThread(id) {
        own = startWorker(replicaId, url, id, locks)
        return own
      },
      onChannel(channel) {
        isOpen = true
        opened.resolve()
        onChannel(channel)
      },
      onSilent: () => (isOpen ? onChannel(unansweredHost()) : fail(unanswered('not-applied'))),
      onFailure(error) {
        if (isOpen || hasStaleLocks || !hasErrorCode(error, 'REPLICA_REMOVED')) return fail(error)
        hasStaleLocks = true
        suspend()
        resume()
      },
    })
    tab.open().catch(fail)
  }
  // Release the replica before suspension. A suspended page would keep its locks and files, but could neither serve
  // other tabs nor relay for them.
  const suspend = (): void => {
    void tab?.close()
    own?.kill() // there is no time for a graceful stop
    lockWorker?.terminate()
    tab = undefined
  }
  removal.onmessage = ({ data: cleared }) => {
    // `cleared` is the id of the worker whose replica was removed, or null for all workers. A suspended tab is not
    // connected to any worker, so it assumes that the removal applies to it.
    if (cleared === null || (isOpen && (tab?.worker ?? cleared) === cleared)) fail(replicaRemoved())
  }
  const { signal } = closing
  web.addEventListener('pagehide', ({ persisted }) => persisted && suspend(), { signal })
  web.addEventListener('pageshow', resume, { signal })
  web.document?.addEventListener('freeze', suspend, { signal })
  web.document?.addEventListener('resume', resume, { signal })
  web.addEventListener('online', onNetwork, { signal })
  web.document?.addEventListener(
    'visibilitychange',
    () => (web.document?.hidden ? onHidden() : onNetwork()),
    { signal },
  )
  resume()
  const timer = setTimeout(() => fail(unanswered('not-applied')), OPEN_MS)
  await opened.promise.finally(() => clearTimeout(timer))
  // Request persistent storage, or the browser may evict the replica when the device gets full.
  void web.navigator.storage?.persist?.().catch(() => {})
  return { close }
}

let madeUrl: Promise<string> | undefined

/**
 * A blob URL for the worker's code. Every tab loads the code up front, because the site may be unreachable by the time
 * that tab takes over the replica.
 */
function codeUrl(): Promise<string> {
  madeUrl ??= import('./worker-code.ts').then(({ workerCode }) =>
    URL.createObjectURL(new Blob([workerCode()], { type: 'text/javascript' })),
  )
  madeUrl.catch(() => {
    madeUrl = undefined // the next call tries again
  })
  return madeUrl
}

/** Starts the replica's worker from its script. */
function startWorker(replicaId: string, url: string | URL, tab: string, locks: Locks | undefined): OwnWorker {
  const id = crypto.randomUUID()
  const worker = openWorker(replicaId, url)
  const { port1, port2 } = new web.MessageChannel()
  const over = new AbortController()
  const ready = Promise.withResolvers<Channel>()
  const end = Promise.withResolvers<'ended' | 'crashed'>()
  const channel = new PortChannel(port1)
  const finish = (how: 'ended' | 'crashed', error: unknown): void => {
    over.abort()
    worker.terminate()
    ready.reject(error)
    channel.lose()
    end.resolve(how)
  }

  const tell = (message: ToWorker, ...ports: Port[]): void => worker.postMessage(message, ports)

  worker.onmessage = (event) => {
    const data = event.data as FromWorker
    if (data.type === 'ready') ready.resolve(channel)
    if (data.type === 'failed') finish('ended', new DebrosError(data.code, data.message, data))
    if (data.type === 'ended') finish('ended', replicaClosed())
    if (data.type === 'living')
      ended(id, over.signal, locks).then(() => finish('crashed', replicaClosed()), ignore)
  }
  worker.onerror = (event) => {
    event.preventDefault()
    finish('crashed', notStarted(event.message))
  }
  ready.promise.catch(ignore) // avoids an unhandled rejection if nobody is waiting
  tell({ type: 'start', protocol: PROTOCOL, replicaId, tab, worker: id, port: port2 }, port2)
  const kill = (): void => finish('ended', replicaClosed())
  return { id, ready: ready.promise, ended: end.promise, stop: () => tell({ type: 'stop' }), kill }
}

function openWorker(replicaId: string, url: string | URL): WebWorker {
  try {
    return new web.Worker(url, { name: `debros: ${replicaId}` })
  } catch (error) {
    throw notStarted(errorMessage(error))
  }
}

function ignore(): void {}

function replicaClosed(): DebrosError {
  return new DebrosError('REPLICA_CLOSED', 'the local replica was closed')
}

/**
 * The error for a worker that failed to start. Browsers give no reason if the Content Security Policy forbids the
 * worker, or its script is missing.
 */
function notStarted(reason: string | undefined): DebrosError {
  const message =
    reason ||
    "its script was not loaded. If the page's Content-Security-Policy has no `worker-src blob:`, copy " +
      'debros/replica-worker.js to the site, and pass its address as `worker`'
  return new DebrosError('REPLICA_WORKER_FAILED', `the replica worker did not start: ${message}`)
}
