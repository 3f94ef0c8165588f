/**
 * Node's HTTP parser keeps each header in native memory until a later request has one at the same position, and it goes
 * back to a pool with them. Without clearing, every connection could hold the large heads of earlier ones.
 */
import { createServer } from 'node:http'
import { Duplex } from 'node:stream'

/** The parser has 32 positions. */
const FILLER = `GET / HTTP/1.0\r\n${'a: b\r\n'.repeat(64)}\r\n`

/** Overwrites the headers in the parser that Node has just freed, which is the first that its pool hands out. */
export function clearFreedParser(): void {
  const stream = new Duplex({ read() {} })
  createServer(() => stream.destroy()).emit('connection', stream)
  stream.push(FILLER)
}
