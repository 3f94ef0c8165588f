/** The scenarios' view of a measured system: usually three processes of any database. */
import type { ServerProcess } from '../../test/processes/server.ts'
import type { SystemName } from '../types.ts'

/** The kind of requests that it accepts. */
export type Api = 'rqlite' | 'etcd' | 'nats'

export interface System {
  readonly name: SystemName
  readonly api: Api
  /** The working copy, for a build of debros. */
  readonly root?: string
  /** Its version. Throws NotAvailable with the reason if it cannot be measured here. */
  version(): Promise<string>
  start(init: ClusterInit): Promise<Cluster>
}

export class NotAvailable extends Error {}

export interface ClusterInit {
  /** @default 3 */
  readonly nodes?: number
  /** The place of each node. @default all on loopback */
  readonly places?: readonly Place[]
  /** Run programs that each embed a node (debros only), see load/embedded-node.ts. @default false */
  readonly embedded?: boolean
  /** Directory for V8's CPU profiles of every thread (debros only). @default none are taken */
  readonly profileTo?: string
  /** Additional flags for every node, in the system's own form. */
  readonly flags?: readonly string[]
  /** Start the nodes with `debros node` and these flags of it. @default with rqlite's command line */
  readonly settings?: readonly string[]
  /** With `settings`: give each node a gateway. @default false */
  readonly gateway?: boolean
}

/** A host on a separate network, see network.ts. */
export interface Place {
  readonly host: string
  /** The prefix of a command that runs there. */
  readonly enter: readonly string[]
}

export interface Cluster extends AsyncDisposable {
  readonly system: SystemName
  readonly api: Api
  /** The working copy whose build runs. Undefined for other systems than debros. */
  readonly root?: string
  readonly nodes: readonly ClusterNode[]
  /** Waits until one of the running nodes leads. */
  leader(): Promise<ClusterNode>
  close(): Promise<void>
}

/** Its process can be killed, stopped, paused, and restarted with the same data. */
export interface ClusterNode extends ServerProcess {
  /** `127.0.0.1:port` of its HTTP API. */
  readonly address: string
  /** `127.0.0.1:port` where it listens for other nodes and, if it belongs to debros, for the client library. */
  readonly raftAddress?: string
  /** Of `debros node`: the multiaddr of its port for clients, and `127.0.0.1:port` of its gateway. */
  readonly clientAddress?: string
  readonly gatewayAddress?: string
  /** The control port of a program that embeds a node. */
  readonly control?: string
  start(): void
}
