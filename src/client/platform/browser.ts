/** Browsers. A replica is in a worker that all tabs share. */
import type { Platform } from './types.ts'

export const platform: Platform = {
  newSocket: async (url) => new WebSocket(url),
  openReplicaThread: async (init) => await (await import('../replica/open-tab.ts')).openTab(init),
  // The site may be unreachable when a replica first connects, and some browsers never retry a failed import.
  preloadPeer: () => Promise.allSettled([import('../link/peer-dialer.ts'), import('../link/web-peer.ts')]),
}
