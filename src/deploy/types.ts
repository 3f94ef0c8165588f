import type { ClusterService, RefusedRequest } from '../api/index.ts'
import type { CatchUp, EndUsers, Identity, NamespaceChanges, Quotas } from '../auth/index.ts'
import type { Logger } from '../base/index.ts'
import type { Consensus, Router } from '../cluster/index.ts'
import type { Rpc } from '../p2p/index.ts'
import type { ServeAppSocket } from '../server/gateway/index.ts'
import type { DeploymentStore } from '../services/index.ts'
import type { Content } from './format/index.ts'

/** The parts of a node that its apps use. */
export interface HostingNode {
  readonly selfId: string
  readonly multiaddrs: readonly string[]
  /** Undefined if the node keeps its data in memory. */
  readonly dataDirectory?: string | undefined
  /** The loopback gateway for server code. It always requires a credential. */
  readonly localGatewayUrl?: string | undefined
  /** The same gateway, for the Unix sockets of the server code. */
  readonly serveAppSocket?: ServeAppSocket | undefined
  /** Throws if this node lacks the cluster's secret. */
  readonly secret: () => string
  /** Also the next and the retired ones, which may decrypt a record. */
  readonly knownSecrets: () => readonly string[]
  readonly secretWatch: {
    readonly hasSecret: boolean
    readonly isRotating: boolean
    check(options?: { readonly rereads: boolean }): Promise<void>
  }
  readonly featureLevel: { readonly inForce: number }
  readonly stopping: AbortSignal
  readonly router: Pick<Router, 'hasLostLeader'>
  readonly guard: { readonly stuck: object | undefined }
  readonly deployments: DeploymentStore
  readonly cluster: Pick<ClusterService, 'ready'>
  readonly consensus: Pick<Consensus, 'config' | 'status' | 'resumed'>
  readonly rpc: Rpc
  readonly catchUp: CatchUp
  readonly identity: Identity
  readonly namespaceChanges: Pick<NamespaceChanges, 'deletedMs'>
  readonly endUsers: EndUsers
  readonly failureLog: { addRefusal(request: RefusedRequest): void }
  readonly quotas: Pick<Quotas, 'takeDisk'>
  readonly logger: Logger
}

export interface HostingInit {
  readonly sites: readonly AppSite[]
  /** The ACME directory URL. Undefined if a proxy or the operator's certificate provides TLS. */
  readonly acmeDirectory: string | undefined
  /** The operator's certificate, if browsers get it rather than a proxy. */
  readonly certificateFile: string | undefined
  readonly trustedProxies: readonly string[]
  /** The most I/O workers that may serve the gateway's port. */
  readonly ioWorkers: number
}

export interface WorkerSettings extends HostingInit {
  /** See `HostedApps.revision`. */
  readonly revision: Int32Array
}

/** An app that the operator has configured this node to host. */
export interface AppSite {
  readonly namespace: string
  /** The app's primary origin. */
  readonly url: string
  /** Its further origins, each with a host name of its own. */
  readonly aliases?: readonly string[]
}

export type AppSecrets = Readonly<Record<string, string>>

export interface AppVersion {
  readonly number: number
  readonly timeMs: number
  readonly manifest: Content
  /** The number of the version that this one replaced. */
  readonly replaced: number | undefined
}

/**
 * The replicated record that decides which version of an app runs. Switching versions replaces it in a single log
 * entry.
 */
export interface AppState {
  /** The current generation of the deploy key. Keys of earlier generations are revoked. */
  readonly generation: number
  readonly current?: number | undefined
  /** The version of the record `restored` that was last activated. */
  readonly activatedRestore?: number
  /** The retained versions, oldest first. */
  readonly versions: readonly AppVersion[]
  readonly secrets: AppSecrets
  /** Those of a restore that awaits activation. The code does not get them. */
  readonly restoredSecrets?: AppSecrets | undefined
  /** When each current schedule was last added, by name. It has no earlier ticks. Lacks those that 0.3.0 added. */
  readonly schedulesAddedMs?: Readonly<Record<string, number | undefined>>
}
