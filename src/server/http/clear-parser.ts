/**
 * Node's HTTP parser keeps each header in native memory until a later request has one at the same position, and it goes
 * back to a pool with them. Without clearing, every connection could hold the large heads of earlier ones.
 */
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { ORDINARY_HEAD_BYTES } from './defaults.ts'

/** The parser has 32 positions. */
const FILLER = `GET / HTTP/1.0\r\n${'a: b\r\n'.repeat(64)}\r\n`

/** Overwrites the headers in the parser that Node has just taken from a socket. Its pool hands that one out first. */
export function clearFreedParser({ bytesRead }: Socket): void {
  if (bytesRead <= ORDINARY_HEAD_BYTES) return
  const stream = new Duplex({ read() {} })
  createServer(() => stream.destroy()).emit('connection', stream)
  stream.push(FILLER)
}
