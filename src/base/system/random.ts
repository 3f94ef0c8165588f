/**
 * A pool of random bytes, prefetched from the operating system. Fetching them for each write would cost more than all
 * other processing of the command.
 */
import { randomFillSync } from 'node:crypto'

const POOL_BYTES = 4096

const pool = Buffer.alloc(POOL_BYTES)
let used = POOL_BYTES

/** Takes `count` unused bytes from the pool. The result is a view that the next call may overwrite. */
function take(count: number): Buffer {
  if (used + count > POOL_BYTES) {
    randomFillSync(pool)
    used = 0
  }
  used += count
  return pool.subarray(used - count, used)
}

/** Returns up to 4096 random bytes as a Latin-1 string, one character per byte. */
export function randomLatin1(bytes: number): string {
  return take(bytes).toString('latin1')
}

export function randomUint32(): number {
  return take(4).readUInt32LE()
}
