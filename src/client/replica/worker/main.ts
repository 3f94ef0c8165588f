/**
 * The worker of a local replica: opens it when its tab says so, serves all tabs, and closes it. `scripts/replica-worker.ts`
 * bundles it into one file, with SQLite.
 */

import { DebrosError, toError } from '../../../base/index.ts'
import { compileSqlite, NEWEST_BUILD } from '../../../sql/embedded.ts'
import { PortChannel } from '../channel.ts'
import { type DeviceStorage, replicaRemoved } from '../device-storage.ts'
import { ReplicaHost } from '../host/replica-host.ts'
import { holdLock, isHeld } from '../locks.ts'
import {
  announceRemoval,
  type FromWorker,
  lifeLock,
  markAlive,
  PROTOCOL,
  type StartWorker,
  serveTabs,
  type ToWorker,
} from '../tabs.ts'
import { hasIndexedFiles, openIndexedFiles } from './indexed-files.ts'
import { openPrivateFiles } from './private-files.ts'
import compressed from './sqlite-text.ts'

let opened: Promise<ReplicaHost> | undefined
let isStopped = false
const tell = (message: FromWorker): void => postMessage(message)

globalThis.onmessage = ({ data }: MessageEvent<ToWorker>) => {
  if (data.type === 'start') start(data).catch((error) => tell(failure(error)))
  else if (data.type === 'lock') holdLock(data).catch(reportError)
  else {
    isStopped = true
    opened?.then((host) => host.close()).catch(() => {}) // `start` reports a failure to open the replica
  }
}

async function start({ protocol, replicaId, tab, worker, port }: StartWorker): Promise<void> {
  if (protocol !== PROTOCOL) throw wrongVersion()
  const wasm = sqliteWasm() // loads in parallel with opening the files
  if (!(await isHeld(lifeLock(tab)))) throw replicaRemoved() // the tab's locks are stale
  await markAlive(worker)
  tell({ type: 'living' })
  let isRemoved = false
  let isCleared = false
  // Site data may have been cleared by a logout, so remove the replica in all tabs instead of storing it again.
  const onCleared = (): void => {
    if (!isCleared) announceRemoval(replicaId, worker) // first, because the browser may stall storage calls now
    isCleared = true
    opened?.then((host) => host.remove()).catch(() => {}) // fails if the host is already closing
  }
  const opening = openStorage(replicaId, onCleared)
  opened = opening.then(async (storage) => {
    const remove = async (): Promise<void> => {
      await storage.remove()
      isRemoved = true
    }
    const sqlite = compileSqlite({ build: NEWEST_BUILD, wasm: await wasm })
    return new ReplicaHost({ storage: { ...storage, remove }, sqlite })
  })
  const host = await opened
  const channel = new PortChannel(port)
  host.attach(channel)
  const server = serveTabs({
    replicaId,
    worker,
    async admits(other) {
      await (await opening).verify?.().catch(() => {}) // calls `onCleared` if the files are gone
      return (await isHeld(lifeLock(other))) && !isCleared // turns away a tab with stale locks (see `locks.ts`)
    },
    attach: (one) => host.attach(one),
    onNewer: () => void host.close(),
  })
  tell({ type: 'ready' })
  if (isStopped) await host.close()
  await host.ended
  if (isRemoved && !isCleared) await server.remove()
  else server.end()
  channel.close()
  tell({ type: 'ended' })
}

/** Decodes SQLite's WebAssembly binary from the gzipped base64 string in the bundle. */
async function sqliteWasm(): Promise<Uint8Array<ArrayBuffer>> {
  const bytes = Uint8Array.from(atob(compressed), (character) => character.charCodeAt(0))
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))
  return new Uint8Array(await new Response(stream).arrayBuffer())
}

function failure(thrown: unknown): FromWorker {
  const { message, ...more } = toError(thrown)
  const { code = 'REPLICA_FAILED', retryable = false } = more as Partial<DebrosError>
  return { type: 'failed', code, message, retryable }
}

function wrongVersion(): DebrosError {
  const message =
    'the file given as `worker` is from another version of debros; copy debros/replica-worker.js again'
  return new DebrosError('REPLICA_WORKER_FAILED', message)
}

/**
 * Opens a replica's storage, which nobody else may have open. OPFS is preferred: it is faster, and the files need not
 * fit in memory. But a replica that was created in IndexedDB stays there even once OPFS is available, because it may
 * hold pending writes.
 */
async function openStorage(name: string, onCleared: () => void): Promise<DeviceStorage> {
  await markAlive(`files/${name}`) // waits for the previous worker, which may still write to IndexedDB
  const stored = (await hasIndexedFiles(name)) ? undefined : await openPrivateFiles(name, onCleared)
  return stored ?? (await openIndexedFiles(name, onCleared))
}
