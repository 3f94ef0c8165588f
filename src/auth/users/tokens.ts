/** Access tokens: JWTs that any node can verify, and so can anybody with the published keys. */
import type { AccessToken } from '../../api/index.ts'
import { isNamespace } from '../../base/index.ts'
import { authInvalid, endOfGeneration } from '../errors.ts'
import { ACCESS_TOKEN_MS, TOKEN_SKEW_MS } from '../limits.ts'
import type { Secrets, SigningKey } from './secrets.ts'

const ISSUER = 'debros-gateway'
const AUDIENCE = 'gateway'
const ALGORITHM = 'RS256'
/**
 * How far tokens are backdated. Other verifiers' clocks may be behind, and many tolerate no skew. Some, such as PyJWT,
 * also reject tokens issued in the future.
 */
const ISSUED_EARLIER_MS = 5_000
const KEY_ID = /^gw-[0-9]{1,12}$/
/** A generous limit: the tokens that nodes issue have about 700 characters. */
const TOKEN_LENGTH_MAX = 4_096

export interface TokenSubject {
  readonly subject: string
  readonly namespace: string
  /** The generation of the secrets that the subject's credential depends on, if any. */
  readonly generation?: number | undefined
  /** If the token derives from a wallet's API key, that key's serial number. Revoking the key ends the token. */
  readonly keyNumber?: number | undefined
}

export async function issueToken(
  secrets: Pick<Secrets, 'signingKey'>,
  { subject, namespace, generation, keyNumber }: TokenSubject,
  nowMs: number,
): Promise<AccessToken> {
  const { id, sign, generation: current } = await secrets.signingKey()
  // A request that was admitted just before the secrets were replaced must not get a token from the new ones.
  const ended = endOfGeneration(generation, current)
  if (ended !== undefined) throw ended
  const seconds = Math.floor((nowMs - ISSUED_EARLIER_MS) / 1_000)
  const end = seconds + ACCESS_TOKEN_MS / 1_000
  const { SignJWT } = await import('jose') // imported here, because it would delay the start of a node
  const text = await new SignJWT({ namespace, key_number: keyNumber })
    .setProtectedHeader({ alg: ALGORITHM, typ: 'JWT', kid: id })
    .setIssuer(ISSUER)
    .setAudience(AUDIENCE)
    .setSubject(subject)
    .setIssuedAt(seconds)
    .setNotBefore(seconds - TOKEN_SKEW_MS / 1_000)
    .setExpirationTime(end)
    .sign(sign)
  return { text, expiresMs: end * 1_000, lifetimeMs: ACCESS_TOKEN_MS, namespace, subject }
}

/** Verifies and decodes an access token. Throws `AUTH_INVALID`. */
export async function readToken(
  secrets: Pick<Secrets, 'verifier'>,
  text: string,
  nowMs: number,
): Promise<TokenSubject & { readonly expiresMs: number }> {
  const { errors, jwtVerify } = await import('jose')
  const key = await keyOf(secrets, text)
  if (key === undefined)
    throw authInvalid(
      'this is not an access token of this cluster, and no login provider has its issuer ("iss")',
    )
  try {
    const { payload } = await jwtVerify(text, key.verify, {
      algorithms: [ALGORITHM],
      issuer: ISSUER,
      audience: AUDIENCE,
      requiredClaims: ['sub', 'iat', 'nbf', 'exp', 'namespace'],
      currentDate: new Date(nowMs),
      // Setting a maximum age also makes `jose` reject tokens issued in the future.
      maxTokenAge: ACCESS_TOKEN_MS / 1_000,
      clockTolerance: TOKEN_SKEW_MS / 1_000,
    })
    const { sub: subject = '', exp = 0, namespace, key_number: keyNumber } = payload
    const isKeyNumber = keyNumber === undefined || typeof keyNumber === 'number'
    if (typeof namespace !== 'string' || !isNamespace(namespace) || !isKeyNumber)
      throw authInvalid('the access token is malformed')
    return {
      subject,
      namespace,
      generation: key.generation,
      keyNumber,
      expiresMs: exp * 1_000 + TOKEN_SKEW_MS,
    }
  } catch (error) {
    if (error instanceof errors.JWTExpired) throw authInvalid('the access token has expired')
    if (error instanceof errors.JOSEError) throw authInvalid('the access token is not valid')
    throw error
  }
}

async function keyOf(secrets: Pick<Secrets, 'verifier'>, text: string): Promise<SigningKey | undefined> {
  if (text.length > TOKEN_LENGTH_MAX) return undefined
  const { decodeProtectedHeader } = await import('jose')
  try {
    const { alg, kid } = decodeProtectedHeader(text)
    if (alg !== ALGORITHM || typeof kid !== 'string' || !KEY_ID.test(kid)) return undefined
    return await secrets.verifier(kid)
  } catch (error) {
    if (error instanceof TypeError) return undefined // the header cannot be decoded
    throw error
  }
}
