import type { DialingPeer } from '../link/dialing.ts'
import type { ReplicaThread, ReplicaThreadInit } from '../replica/open-replica.ts'

/**
 * What differs between runtimes. The conditions in src/package.json select the module behind `#platform`, so a bundle
 * contains only the code that its target can run.
 */
export interface Platform {
  newSocket(url: string, signal: AbortSignal): Promise<WebSocket>
  openReplicaThread(init: ReplicaThreadInit): Promise<ReplicaThread>
  /** Loads the code for `/ws` addresses ahead of an outage. Never rejects. */
  readonly preloadPeer?: () => Promise<unknown>
  readonly createTcpPeer?: () => Promise<DialingPeer>
  /** Loads the code for a SOCKS5 proxy, if the environment names one. */
  readonly loadProxy?: () => Promise<typeof import('../../base/proxy/index.ts') | undefined>
}
