import type { Connections } from './connections.ts'

/** Eviction starts once this fraction of the connection limit is in use. */
const EVICT_THRESHOLD = 0.9
/** How many connections are evicted at a time, as a fraction of the limit. */
const EVICT_FRACTION = 0.1
const IDLE_MS_MIN = 1_000

/**
 * Near the connection limit, evicts the connections that have been idle longest. Idle connections accumulate because
 * load balancers need a long keep-alive timeout. Recently used connections are spared, as they may be about to get a
 * request.
 */
export function evictIdle(connections: Connections, connectionsMax: number): void {
  const { total } = connections
  if (total < connectionsMax * EVICT_THRESHOLD) return
  const beforeMs = performance.now() - IDLE_MS_MIN
  const idle = [...connections.all()].flatMap(([socket, { idleSinceMs, dismiss }]) =>
    idleSinceMs !== undefined && idleSinceMs < beforeMs ? [{ socket, idleSinceMs, dismiss }] : [],
  )
  idle.sort((a, b) => a.idleSinceMs - b.idleSinceMs)
  // Each thread evicts in proportion to the number of connections that it holds.
  const closed = Math.ceil((connectionsMax * EVICT_FRACTION * connections.size) / total)
  for (const { socket, dismiss } of idle.slice(0, closed)) {
    dismiss?.()
    if (dismiss === undefined) socket.destroy()
    else setImmediate(() => socket.destroy()) // once the GOAWAY is written
  }
}
