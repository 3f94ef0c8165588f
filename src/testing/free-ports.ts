import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

/**
 * The range to allocate from. It lies below the ephemeral range, so that an outgoing connection cannot take a stopped
 * node's port.
 */
const PORTS = { from: 15_000, to: 32_000 }
/**
 * The number of disjoint port ranges for test files that run in parallel. With thousands of ports in use, random picks
 * from one range would collide.
 */
const LANES = 8
const LANE_PORTS = Math.floor((PORTS.to - PORTS.from) / LANES)
/** How many recently allocated ports to avoid, because their users may not have bound them yet. */
const RECENT_MAX = LANE_PORTS / 4
const recent = new Set<number>()

/** Returns ports that were free a moment ago. */
export async function freePorts(count: number): Promise<number[]> {
  const worker = Number(process.env.VITEST_POOL_ID ?? process.env.JEST_WORKER_ID ?? randomInt(LANES))
  const from = PORTS.from + (worker % LANES) * LANE_PORTS
  const servers: Server[] = []
  const ports: number[] = []
  while (ports.length < count) {
    const port = randomInt(from, from + LANE_PORTS)
    if (recent.has(port)) continue
    const server = createServer()
    servers.push(server)
    if (!(await listens(server, port))) continue
    ports.push(port)
    recent.add(port)
    for (const oldest of recent) if (recent.size > RECENT_MAX) recent.delete(oldest)
  }
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}

async function listens(server: Server, port: number): Promise<boolean> {
  server.listen(port, '127.0.0.1')
  return await once(server, 'listening').then(
    () => true,
    () => false,
  )
}
