/** What serving a request needs of the apps. The main thread has the real ones, and each I/O worker a copy. */
import type { Dispatcher } from 'undici'
import type { IncomingRequest, InterceptedRequest, OutgoingResponse } from '../server/http/index.ts'
import type { AppContents } from './contents.ts'
import type { Manifest } from './format/index.ts'
import type { Load } from './load.ts'

export interface ServedProcess {
  readonly connections: Dispatcher
  readonly load: Load
  readonly ended: Promise<unknown>
}

export interface ServedRelease {
  readonly manifest: Manifest
  readonly load: Load
  /** See `AppRelease.process`. */
  process(): Promise<ServedProcess | undefined>
}

export interface KeptFile {
  readonly status: number
  readonly file: Manifest['files'][string]
  readonly isImmutable: boolean
}

export interface ServedApp {
  readonly hasSecret: boolean
  /** Whether the node has reached the cluster. */
  readonly isReady: boolean
  readonly live: ServedRelease | undefined
  readonly contents: AppContents
  readonly log: { add(text: string): void }
  /** The caller, encoded for its header. Undefined if the cluster does not know the token, which may be the app's own. */
  callerOf(token: string, ip: string): Promise<string | undefined>
  /** A file that the live version lacks, but that open browser tabs may still request. */
  keptFile(path: string): Promise<KeptFile | undefined>
}

export interface Readiness {
  readonly status: number
  readonly text: string
}

export interface ServedApps {
  /** Whether the apps are loaded. */
  readonly isOpen: boolean
  get(namespace: string): ServedApp | undefined
  /** Returns undefined if `get` is up to date. Rejects if the node takes too long to start. */
  untilCurrent(): Promise<void> | undefined
  /** The response to a load balancer's check, of one app or of all. */
  readiness(only: string | undefined): Promise<Readiness>
  /** Rejects if the host name has no certificate. */
  certificateOf(name: string): Promise<{ readonly cert: string; readonly key: string }>
  serveDeployCall(
    call: { readonly namespace: string; readonly name: string },
    request: IncomingRequest,
    response: OutgoingResponse,
  ): Promise<void>
  /** Takes each request to an app, once it has ended. */
  report(request: InterceptedRequest): void
}
