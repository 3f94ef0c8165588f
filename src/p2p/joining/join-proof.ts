/**
 * Proves knowledge of the cluster's secret without revealing it.
 *
 * ```
 *   joiner                                    member
 *     | -- joiner nonce ------------------------> |
 *     | <------------------------ member nonce -- |
 *     | -- request, joiner's proof -------------> |  checks, then handles the request
 *     | <------------ response, member's proof -- |  checks, then believes the response
 * ```
 *
 * A proof is an HMAC-SHA256, keyed by the secret, over everything that identifies this exchange: whose proof
 * it is, both nonces, both peer ids, and the content. The peer ids are those proven by the connection's
 * handshake, so whoever relays an exchange between two others ends up with a proof for a different
 * connection. The joiner proves first, so a peer that merely asks learns nothing to test secrets against.
 * (A joiner that is led to a false member does reveal that, so secrets should be long and random.)
 */
import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto'
import { decodeFrame, JoinCredentials, malformed } from '../../wire/index.ts'
import type { JoinerCredentials } from './join-codec.ts'

export const NONCE_BYTES = 32

/** The data that both sides of an exchange know. */
export interface JoinExchange {
  readonly joinerNonce: Uint8Array
  readonly memberNonce: Uint8Array
  readonly joinerPeerId: string
  readonly memberPeerId: string
  readonly request: Uint8Array
}

export function joinerProof(secret: string, exchange: JoinExchange): Uint8Array {
  return prove(secret, 'debros/join/1/joiner', exchange)
}

export function memberProof(secret: string, exchange: JoinExchange, response: Uint8Array): Uint8Array {
  return prove(secret, 'debros/join/1/member', exchange, response)
}

/** The key for encrypting credentials. Valid for this exchange only, because both sides contribute a new nonce. */
function sealingKey(secret: string, exchange: Parties): Uint8Array {
  return prove(secret, 'debros/join/1/credentials', { ...exchange, request: new Uint8Array() })
}

/** Constant-time comparison. */
export function proofsEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b)
}

function prove(
  secret: string,
  role: string,
  exchange: JoinExchange,
  ...rest: readonly Uint8Array[]
): Uint8Array {
  const { joinerNonce, memberNonce, joinerPeerId, memberPeerId, request } = exchange
  return proofOf(secret, [role, joinerNonce, memberNonce, joinerPeerId, memberPeerId, request, ...rest])
}

/** An HMAC-SHA256 over the parts, keyed by the cluster's secret. */
export function proofOf(secret: string, parts: readonly (string | Uint8Array)[]): Uint8Array {
  const hmac = createHmac('sha256', Buffer.from(secret, 'utf8'))
  const length = Buffer.alloc(4)
  for (const part of parts) {
    const bytes = typeof part === 'string' ? Buffer.from(part, 'utf8') : part
    // The length prefix makes the boundaries between parts unambiguous.
    length.writeUInt32BE(bytes.length)
    hmac.update(length).update(bytes)
  }
  return hmac.digest()
}

type Parties = Omit<JoinExchange, 'request'>

const ALGORITHM = 'aes-256-gcm'
const VECTOR = new Uint8Array(12)
const TAG_BYTES = 16

/**
 * Encrypts a joining node's credentials, so that only a node that knows the cluster secret can read them. This is
 * needed because the joiner sends them before the other side has proven that it knows the secret.
 *
 * The cipher is AES-256-GCM. Its key is an HMAC-SHA256 of both nonces and both peer ids, keyed by the secret. Every
 * exchange thus has a different key, so a fixed initialization vector is safe.
 */
export function sealCredentials(
  secret: string,
  exchange: Parties,
  credentials: JoinerCredentials,
): Uint8Array {
  const cipher = createCipheriv(ALGORITHM, sealingKey(secret, exchange), VECTOR)
  const plain = JoinCredentials.encode(credentials)
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/**
 * Decrypts a joining node's credentials. Throws `WIRE_MALFORMED` if they were encrypted with another secret or for
 * another exchange.
 */
export function openCredentials(secret: string, exchange: Parties, sealed: Uint8Array): JoinerCredentials {
  if (sealed.length < TAG_BYTES) throw malformed('the length of the credentials')
  const decipher = createDecipheriv(ALGORITHM, sealingKey(secret, exchange), VECTOR, {
    authTagLength: TAG_BYTES,
  })
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
  let plain: Uint8Array
  try {
    plain = Buffer.concat([decipher.update(sealed.subarray(0, -TAG_BYTES)), decipher.final()])
  } catch {
    throw malformed('the seal of the credentials')
  }
  return decodeFrame('join credentials', () => JoinCredentials.decode(plain))
}
