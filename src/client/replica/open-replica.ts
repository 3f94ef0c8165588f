/** Opens the local replica for `client.replica`, with this platform's storage. */
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import {
  _,
  type CopiedTable,
  checkingOptions,
  checkOptions,
  type FileService,
  type Known,
  known,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type ClientCredential, jwtClaimsOf } from '../config.ts'
import { type BoundClusterInit, bindCluster, offline } from './bound-cluster.ts'
import type { Channel } from './channel.ts'
import { ChannelReplica, type LocalReplica, type ReplicaInit } from './local-replica.ts'
import { tablesOf } from './replica-options.ts'
import type { ReplicaStatus } from './replica-status.ts'

export interface ReplicaOptions {
  /** The tables to sync: names, or names with row conditions. Each table needs a PRIMARY KEY. */
  readonly tables: readonly (string | CopiedTable)[]
  /** CREATE statements for the device alone: local-only tables, views, indexes and FTS5 indexes. @default none */
  readonly schema?: readonly string[]
  /**
   * The replica's owner, such as the user's id. Each owner has a separate replica. If the cluster identifies a
   * different caller than the one the replica was synced for, the replica closes with `REPLICA_OWNER_OTHER`.
   * @default derived from the client's credential. Required with `getAccessToken`, because an offline client has no
   * token
   */
  readonly owner?: string
  /** In Node, the directory in which replicas are stored. @default 'debros-copies' */
  readonly directory?: string
  /** In Node, keep the replica in memory only: it is lost on exit, with its pending writes. @default false */
  readonly inMemory?: boolean
  /**
   * In a browser, the URL of `debros/replica-worker.js` on your site, for a Content Security Policy that forbids
   * `blob:` workers. @default the worker bundled with the page's scripts
   */
  readonly worker?: string | URL
  /** The idle timeout for downloading missing tables, in milliseconds. @default the client's timeout */
  readonly timeoutMs?: number
  /** Called with each status, including the `progress` of the first download, before `replica()` resolves. */
  readonly onStatus?: (status: ReplicaStatus) => void
  readonly signal?: AbortSignal
}

/** The connection to the thread that hosts a replica. */
export interface ReplicaThread {
  close(): Promise<void>
}

export interface ReplicaThreadInit extends Pick<ReplicaOptions, 'directory' | 'inMemory' | 'worker'> {
  /** Names the replica. Only letters and digits. */
  readonly replicaId: string
  /** Receives the channel to the host thread. Called again whenever another thread takes over. */
  readonly onChannel: (channel: Channel) => void
  readonly onFailure: (error: unknown) => void
  /** Called when the device has a network again. */
  readonly onNetwork: () => void
  /** Called when the page is hidden, after which it may end without notice. */
  readonly onHidden: () => void
}

interface OpenReplicaInit extends Pick<ReplicaInit, 'cluster'> {
  readonly files?: FileService<{ readonly signal: AbortSignal }>
  readonly identify: BoundClusterInit['identify']
  /**
   * Whether the cluster is likely to respond immediately. If so, a stored replica's owner is verified before its data
   * is shown. @default false
   */
  readonly isOnline?: boolean
  /**
   * Delete the replica instead of opening it, without contacting the cluster. The returned replica is closed. @default
   * false
   */
  readonly isRemoving?: boolean
  /** Called before the replica opens. Returns a function that is called when it closes. */
  readonly track?: (replica: LocalReplica) => () => void
  /** Identifies the application. It goes into the name of each of the application's replicas. */
  readonly program: readonly string[]
  readonly owner: string | undefined
  readonly timeoutMs: number
  readonly openThread: (init: ReplicaThreadInit) => Promise<ReplicaThread>
}

/**
 * When opening a stored replica, how long to wait for the cluster to identify the caller, who must be the replica's
 * owner.
 */
const CHECK_MS = 2_000
const OPTIONS: Known<keyof ReplicaOptions> = known(
  'tables schema owner directory inMemory worker timeoutMs onStatus signal',
)

const NO_OPTIONS = [_, _, new Map<string, boolean>()]
const [SIGNAL, WAIT] = [known('signal'), known('signal timeoutMs')]
const METHOD_OPTIONS = {
  query: NO_OPTIONS,
  live: { stream: NO_OPTIONS },
  // `list.map(write)` passes an index and the list.
  write: ([, second]: readonly unknown[]) => (typeof second === 'number' ? [] : NO_OPTIONS),
  file: [_, SIGNAL],
  synced: [WAIT],
  setTables: [_, WAIT],
  statusChanges: { stream: [SIGNAL] },
} satisfies Partial<Record<keyof LocalReplica, unknown>>

/** Opens a local replica. Rejects with `REPLICA_NOT_COMPLETE` if none is stored and the first download times out. */
export async function openReplica(init: OpenReplicaInit, options: ReplicaOptions): Promise<LocalReplica> {
  const { signal, timeoutMs = init.timeoutMs } = options
  signal?.throwIfAborted()
  checkOptions(options, OPTIONS, 'replica()')
  const owner = options.owner ?? init.owner
  if (!owner) {
    const message = 'the local replica needs an `owner`, such as the id of the user'
    throw new DebrosError('CLIENT_CONFIG_INVALID', message)
  }
  const tables = tablesOf(options.tables)
  let thread: Promise<ReplicaThread> | undefined
  const closed = new AbortController()
  const cluster = bindCluster({
    ...init,
    ...(init.isRemoving && { identify: () => Promise.reject(offline('the replica is being removed')) }),
    bind: (binding) => replica.ask('bind', binding),
    onOther: (error) => {
      replica.fail(error)
      replica.close().catch(() => {}) // the app's own `close` call gets any error
    },
  })
  const { files } = init
  const replica: ChannelReplica = new ChannelReplica({
    cluster,
    what: { owner, tables, schema: options.schema },
    timeoutMs,
    fetchFile:
      files &&
      (async (request, signal) => {
        const { isCurrent } = await cluster.check(signal)
        const file = await files.readFile(request, { signal })
        if (!isCurrent()) await cluster.check(signal) // another caller's response must not reach this cache
        return file
      }),
    onStatus: options.onStatus,
    onClosed: async () => {
      closed.abort()
      untrack?.()
      await (await thread?.catch(() => undefined))?.close()
    },
  })
  const untrack = init.track?.(replica)
  try {
    thread = init.openThread({
      ...options,
      replicaId: hashOf(JSON.stringify([...init.program, owner])).slice(0, 32),
      onChannel: (channel) => replica.reconnect(channel),
      onFailure: (error) => replica.fail(error),
      onNetwork: () => void replica.hurry().catch(() => {}), // fails only if the replica is closed
      onHidden: () => void replica.ask('save', undefined).catch(() => {}), // the next regular save reports a problem
    })
    await thread
    if (init.isRemoving) return await replica.remove().then(() => replica)
    // The replica may be syncing through another tab's connection, so each tab must check that its own caller owns the
    // replica. A failure closes the replica, or is reported in its status.
    const checked = cluster.check(closed.signal).catch(() => {})
    if (init.isOnline) await Promise.race([checked, once(AbortSignal.timeout(CHECK_MS))])
    await replica.ready({ signal, timeoutMs: options.timeoutMs })
    return checkingOptions(replica, METHOD_OPTIONS)
  } catch (error) {
    await replica.close()
    throw error
  }
}

function hashOf(text: string): string {
  return bytesToHex(sha256(new TextEncoder().encode(text)))
}

function once(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', resolve))
}

/** The default `owner`, which must be stable for each user. Undefined if the credential does not identify one. */
export function ownerOf({ apiKey, accessToken, credentials }: ClientCredential): string | undefined {
  if (credentials !== undefined) return `user ${credentials.username}`
  // The owner is stored on the device, so hash the secret API key.
  if (apiKey !== undefined) return `key ${hashOf(apiKey)}`
  const { iss = '', sub } = (accessToken !== undefined && jwtClaimsOf(accessToken)) || {}
  return typeof sub === 'string' && sub !== '' ? `subject ${JSON.stringify([iss, sub])}` : undefined
}
