/** Asks Linux which user listens on a TCP port. */
import { closeSync, existsSync, openSync, readSync } from 'node:fs'

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6']
const LISTENING = '0A'
/** About one row. Listeners come first, and reading past them scans all connections, which takes milliseconds. */
const READ_BYTES = 150

/** Whether a socket of this user listens on the port, at any address. */
export function isListening(uid: number, port: number): boolean {
  for (const table of TABLES.filter((path) => existsSync(path))) {
    for (const row of rowsOf(table)) {
      const [, address = '', , state, , , , owner] = row.trim().split(/ +/)
      if (address === 'local_address') continue
      if (state !== LISTENING) break
      if (Number(owner) === uid && Number.parseInt(address.split(':')[1] ?? '', 16) === port) return true
    }
  }
  return false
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
