/** The interface, limits and HTTP connections that the S3 and Google Cloud Storage adapters share. */
import { once } from 'node:events'
import { type Agent, Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import type { Socket } from 'node:net'
import tls from 'node:tls'
import { Worker } from 'node:worker_threads'
import { CONNECTING } from '../../base/index.ts'
import { type SocksProxy, throughProxy } from '../../base/proxy/index.ts'
import type { Precondition, UploadedFile } from './object-store.ts'

/**
 * The part size for uploading large files. One or two parts are in memory at a time. S3 requires at least 5 MiB; Google
 * requires a multiple of 256 KiB.
 */
export const STORAGE_PART_BYTES = 8 * 1024 * 1024

/** S3's limit on the number of parts in a multipart upload. */
export const STORAGE_PARTS_MAX = 10_000

/** Maximum attempts for a request that fails transiently. */
export const STORAGE_ATTEMPTS = 3

/** A request fails if nothing was sent or received for this long. */
const STORAGE_SILENCE_MS = 60_000

/** An adapter for a vendor's storage library. Methods reject with the library's errors, untranslated. */
export interface StorageLibrary {
  /** Fetches the object's metadata. Rejects if the object does not exist. */
  head(key: string, signal: AbortSignal): Promise<ObjectHead>
  /** Uploads the file, and returns the object's new version. */
  upload(key: string, file: UploadedFile, options: UploadOptions, signal: AbortSignal): Promise<string>
  remove(key: string, signal: AbortSignal): Promise<void>
  /** Downloads the object. Resolves as soon as its contents begin to arrive. */
  download(key: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>
  /** Translates an error thrown by the library. Returns undefined if the error is not about the bucket's response. */
  explain(error: unknown): Error | undefined
  close(): void
}

export interface ObjectHead {
  /** The `id` option that the object was uploaded with. */
  readonly id: string | undefined
  /** When the object was stored, by the bucket's clock, in milliseconds since the epoch. */
  readonly timeMs: number | undefined
  /** The ETag or generation; '' if the bucket reports none. */
  readonly version: string
}

export interface UploadOptions {
  readonly id?: string
  /** The upload fails with status 412 unless this precondition holds. */
  readonly expected?: Precondition | undefined
}

export interface BucketConnection {
  /** @default the proxy from the environment */
  readonly proxy?: SocksProxy | undefined
  /** Idle timeout of a connection. */
  readonly silenceMs?: number | undefined
}

export interface Agents {
  readonly http: HttpAgent
  readonly https: HttpsAgent
}

/**
 * Creates HTTP agents that use the node's or the environment's proxy, trust the system's CAs, and close idle
 * connections.
 */
export async function createAgents(connection: BucketConnection): Promise<Agents> {
  const { proxy, silenceMs = STORAGE_SILENCE_MS } = connection
  const proxyEnv = proxy === undefined && { proxyEnv: proxiesOf(process.env) }
  const options = { ...CONNECTING, keepAlive: true, timeout: silenceMs, ...proxyEnv }
  // An unreadable certificate store must not prevent backups.
  trusted ??= trustSystem().catch(() => tls.createSecureContext())
  const secure = { ...options, secureContext: await trusted }
  return {
    http: withIdleTimeout(throughProxy(new HttpAgent(options), proxy), silenceMs),
    https: withIdleTimeout(throughProxy(new HttpsAgent(secure), proxy), silenceMs),
  }
}

/** Bypasses the proxy for loopback addresses, as rqlite and other Go programs do. */
function proxiesOf(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const except = [env.no_proxy || env.NO_PROXY, 'localhost', '127.0.0.1-127.255.255.255', '[::1]']
  return { ...env, no_proxy: except.filter(Boolean).join(',') }
}

let trusted: Promise<tls.SecureContext> | undefined

/** Trusts both Node's bundled CAs and the system's. */
async function trustSystem(): Promise<tls.SecureContext> {
  if (tls.getCACertificates === undefined) return tls.createSecureContext() // before Node 22.15
  // Read the system's CA certificates in a worker thread, because it would block the event loop for 0.1 s.
  const script = `require('node:worker_threads').parentPort.postMessage(require('node:tls').getCACertificates('system'))`
  const [system] = (await once(new Worker(script, { eval: true, execArgv: [] }), 'message')) as [string[]]
  return tls.createSecureContext({ ca: [...new Set([...tls.getCACertificates(), ...system])] })
}

function withIdleTimeout<Used extends Agent>(agent: Used, silenceMs: number): Used {
  const connect = agent.createConnection.bind(agent)
  const watched = <Given>(socket: Given, host: unknown): Given => {
    const end = (): void => {
      const silent = new Error(`${host} was silent for ${silenceMs / 1_000} s`)
      ;(socket as Socket).destroy(Object.assign(silent, { code: 'ETIMEDOUT' })) // the SDKs retry on this code
    }
    ;(socket as Socket | undefined)?.on('timeout', end)
    return socket
  }
  agent.createConnection = (options, callback) => {
    const { host } = options as { readonly host?: string }
    return watched(
      connect(options, (error, socket) => callback?.(error, watched(socket, host))),
      host,
    )
  }
  return agent
}
