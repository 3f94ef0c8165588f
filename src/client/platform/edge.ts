/** Cloudflare's workerd. It cannot compile WebAssembly at run time, so it has no replicas. */
import { DebrosError } from '../../base/index.ts'
import type { Platform } from './types.ts'

export const platform: Platform = {
  newSocket: async (url) => new WebSocket(url),
  async openReplicaThread() {
    throw new DebrosError('REPLICA_UNSUPPORTED', 'this runtime has no local replicas; use database()')
  },
}
