/**
 * How a client identifies itself: by its address, and by the credential in its first call. It may present a new
 * credential later.
 */

import { isLoopback, pageAddress } from '../../api/access/index.ts'
import type { Credential } from '../../api/index.ts'
import { isUntrustedPage, type Source } from '../../p2p/index.ts'
import { ClientHello, decodeFrame } from '../../wire/index.ts'

export const GREETING = 'hello'

export interface Presented {
  readonly credential: Credential
  /** Whether the client may stay connected without a credential, in order to log in. */
  readonly wantsLogin: boolean
}

/** Decodes the credential in a client's greeting. Throws `WIRE_MALFORMED`. */
export function readGreeting(request: Uint8Array): Presented {
  const hello = decodeFrame('greeting', () => ClientHello.decode(request))
  return { credential: credentialOf(hello), wantsLogin: hello.login === true }
}

function credentialOf({ apiKey, accessToken, user }: ClientHello): Credential {
  if (apiKey !== undefined) return { kind: 'key', text: apiKey }
  if (accessToken !== undefined) return { kind: 'token', text: accessToken }
  return user === undefined ? { kind: 'none' } : { kind: 'user', ...user }
}

/** Whether a caller at `host` may be a standalone gateway, and so may present a configured API key. */
export function mayBeGateway(host: string, isTrustedGateway: (address: string) => boolean): boolean {
  return isLoopback(host) || isTrustedGateway(host)
}

/** The caller's address for the identity service: an IP address, or the `pageAddress` of a web page. */
export function callerAddress(connection: Source): string {
  const ip = String(connection.remoteAddr.getComponents()[0]?.value ?? '')
  return isUntrustedPage(connection) ? pageAddress(ip) : ip
}
