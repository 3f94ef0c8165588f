/** Reads the credentials of a request, in all the forms that clients send. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Credentials } from '../../api/access/index.ts'

/** The credentials that a caller presents, not verified yet. */
interface SentCredentials {
  /** A JSON Web Token. */
  readonly token: string | undefined
  /** API keys, in the order in which they are tried. */
  readonly keys: readonly string[]
  /**
   * The Basic auth username and password, for a user in the credentials file. The name is empty if the header is
   * malformed.
   */
  readonly user: Credentials | undefined
}

/** Authentication schemes used between browsers and proxies. They are not meant for this server. */
const FOREIGN = /^(?:digest|negotiate|ntlm)\b/i

export const CREDENTIAL_PARAMETERS = ['api_key', 'token', 'jwt']

export function hasCredentialInUrl(query: URLSearchParams): boolean {
  return CREDENTIAL_PARAMETERS.some((name) => query.has(name))
}

/**
 * Extracts a request's credentials. Pass `query` for WebSocket and EventSource requests, on which browsers cannot set
 * headers.
 */
export function readCredentials(headers: IncomingHttpHeaders, query?: URLSearchParams): SentCredentials {
  const { 'x-api-key': header } = headers
  const authorization = (headers.authorization ?? '').trim()
  const isBasic = /^basic\b/i.test(authorization)
  const texts = [
    String(header ?? '').trim(),
    // With an unknown scheme, the whole header is treated as an API key, which then fails to authenticate.
    isBasic || FOREIGN.test(authorization) ? '' : authorization.replace(/^(?:bearer|apikey)(?: +|$)/i, ''),
    ...CREDENTIAL_PARAMETERS.map((name) => query?.get(name) ?? ''),
  ].filter((text) => text !== '')
  return {
    token: texts.find(isToken),
    keys: texts.filter((text) => !isToken(text)),
    user: isBasic ? readBasicAuth(authorization) : undefined,
  }
}

/** Whether the credential looks like a JWT, which has exactly two dots. An API key has none. */
function isToken(text: string): boolean {
  return /^[^.]+\.[^.]+\.[^.]+$/.test(text)
}

/** The placeholder for missing credentials. It matches no user, because usernames are never empty. */
const NO_CREDENTIALS: Credentials = Object.freeze({ username: '', password: '' })

const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/** HTTP Basic, RFC 7617. Returns {@link NO_CREDENTIALS} if the header is missing, invalid, or uses another scheme. */
export function readBasicAuth(authorization: string | undefined): Credentials {
  if (authorization === undefined) return NO_CREDENTIALS
  const [, encoded] = /^basic +([^ ]+)$/i.exec(authorization) ?? []
  if (encoded === undefined || !BASE64.test(encoded)) return NO_CREDENTIALS
  const text = Buffer.from(encoded, 'base64').toString('utf8')
  const colon = text.indexOf(':')
  if (colon < 0) return NO_CREDENTIALS
  return { username: text.slice(0, colon), password: text.slice(colon + 1) }
}
