import type { Connection } from '@libp2p/interface'
import { pageAddress } from '../auth/index.ts'
import { isStrangePage } from '../p2p/index.ts'

/** The caller's address for the identity service: an IP address, or the `pageAddress` of a web page. */
export function callerAddress(connection: Connection): string {
  const ip = String(connection.remoteAddr.getComponents()[0]?.value ?? '')
  return isStrangePage(connection) ? pageAddress(ip) : ip
}
