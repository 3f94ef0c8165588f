/** Asks Linux which sockets of a user listen on a TCP port. */
import { closeSync, existsSync, openSync, readSync } from 'node:fs'
import { isIPv4, SocketAddress } from 'node:net'
import { endianness } from 'node:os'

const TABLES = ['/proc/self/net/tcp', '/proc/self/net/tcp6']
const LISTENING = '0A'
/** About one row. Listeners come first, and reading past them scans all connections, which takes milliseconds. */
const READ_BYTES = 150

export interface ListeningSocket {
  /** Differs for a socket that listens there later. */
  readonly id: string
  readonly address: string
}

/** False on other systems, and on imitations of Linux such as gVisor, whose tables are incomplete. */
export function hasLinuxTables(): boolean {
  return existsSync('/proc/locks')
}

/** Where the system cannot say, a socket that accepts everything. */
export function listeningSockets(uid: number, port: number): readonly ListeningSocket[] {
  // systemd's ProcSubset=pid hides everything in /proc but the processes.
  const isSubset = existsSync('/proc/self/net') && !existsSync('/proc/net')
  if (!hasLinuxTables() && !isSubset) return [{ id: '', address: '::' }]
  try {
    return readSockets(uid, port)
  } catch {
    return [] // no listener is trusted that cannot be verified
  }
}

function readSockets(uid: number, port: number): ListeningSocket[] {
  const sockets: ListeningSocket[] = []
  for (const table of TABLES.filter((path) => existsSync(path))) {
    for (const row of rowsOf(table)) {
      const [, local = '', , state, , , , owner, , inode = ''] = row.trim().split(/ +/)
      if (local === 'local_address') continue
      if (state !== LISTENING) break
      const [address = '', itsPort = ''] = local.split(':')
      if (Number(owner) === uid && Number.parseInt(itsPort, 16) === port)
        sockets.push({ id: inode, address: decodeAddress(address) })
    }
  }
  return sockets
}

/** Whether the socket gets connections to this IP address. Node's sockets at `::` also get those of IPv4. */
export function accepts({ address }: ListeningSocket, destination: string): boolean {
  return address === '::' || address === destination || (address === '0.0.0.0' && isIPv4(destination))
}

/** The kernel prints each 32 bits in the machine's byte order. */
function decodeAddress(hex: string): string {
  const bytes = Buffer.from(hex, 'hex')
  if (endianness() === 'LE') bytes.swap32()
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')
  return new SocketAddress({ address, family: 'ipv6' }).address
}

function* rowsOf(path: string): Generator<string> {
  const file = openSync(path, 'r')
  try {
    const buffer = Buffer.alloc(READ_BYTES)
    let rest = ''
    for (let length = readSync(file, buffer); length > 0; length = readSync(file, buffer)) {
      const rows = (rest + buffer.toString('latin1', 0, length)).split('\n')
      rest = rows.pop() ?? ''
      yield* rows
    }
  } finally {
    closeSync(file)
  }
}
