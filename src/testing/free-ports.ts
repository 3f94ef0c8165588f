/**
 * Hands out ports that no other test process gets, even while their node is stopped. A process owns a block of ports by
 * listening on the first, so the system releases the block when the process ends.
 */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

/** The blocks lie below the ephemeral range, so that an outgoing connection cannot take a stopped node's port. */
const FIRST_PORT = 15_000
const BLOCKS = 256
const BLOCK_PORTS = 64
/** Beyond this, a process gives up its oldest block. So a port is reserved until about 1,000 more were handed out. */
const OWNED_MAX = 16

let ports = allocate()

/** Returns ports that were free a moment ago. */
export async function freePorts(count: number): Promise<number[]> {
  const taken = await Promise.all(Array.from({ length: count }, () => ports.next())).catch(
    (error: unknown) => {
      ports = allocate() // an error ends a generator
      throw error
    },
  )
  if (taken.some(({ done }) => done)) return await freePorts(count)
  return taken.map(({ value }) => value)
}

async function* allocate(): AsyncGenerator<number, never> {
  const owned: Server[] = []
  for (let block = randomInt(BLOCKS), misses = 0; ; block = (block + 1) % BLOCKS) {
    const first = FIRST_PORT + block * BLOCK_PORTS
    const lock = await listening(first)
    if (lock !== undefined) owned.push(lock.unref())
    misses = lock === undefined ? misses + 1 : 0
    if (misses > (OWNED_MAX + 1) * BLOCKS) throw new Error(`no port from ${FIRST_PORT} on is free`)
    // Also if all blocks are taken, because the other processes may be waiting too.
    if (owned.length > OWNED_MAX || (lock === undefined && misses % BLOCKS === 0)) owned.shift()?.close()
    for (let port = first + 1; lock !== undefined && port < first + BLOCK_PORTS; port++) {
      const probe = await listening(port)
      if (probe !== undefined) yield await once(probe.close(), 'close').then(() => port)
    }
  }
}

async function listening(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1')
  return await once(server, 'listening').then(
    () => server,
    (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' || error.code === 'EACCES' ? undefined : Promise.reject(error),
  )
}
