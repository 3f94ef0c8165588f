/** Requests to a CA, by ACME (RFC 8555). */
import { createPublicKey, hash, sign } from 'node:crypto'
import { pause } from '../../base/system/index.ts'
import { type CaResponse, sendToCa } from './library.ts'

const POST_ATTEMPTS = 6
const REPLICA_LAG_MS = 1_000
export const RETRY_AFTER_MS_MAX = 7 * 86_400_000

interface AcmeResponse<Body> extends CaResponse<Body> {
  /** 0 without a `Retry-After`. */
  readonly retryAfterMs: number
}

export interface AcmeDirectory {
  readonly newNonce: string
  readonly newAccount: string
  readonly newOrder: string
  readonly renewalInfo?: string
}

export interface AcmeAccount {
  readonly url: string
  readonly thumbprint: string
  /** Without a payload, it reads the resource. */
  post<Body>(url: string, payload?: object): Promise<AcmeResponse<Body>>
}

export class AcmeError extends Error {
  readonly type: string
  readonly retryAfterMs: number
  /** Whether repeating the request is pointless. */
  readonly isFinal: boolean
  /** The CA does not know the resource. Its lagging replicas also say that of a new one. */
  readonly isMissing: boolean

  constructor(message: string, { type = '', retryAfterMs = 0, isFinal = false, isMissing = false }) {
    super(message)
    this.type = type
    this.retryAfterMs = retryAfterMs
    this.isFinal = isFinal
    this.isMissing = isMissing
  }
}

export class CertificateAuthority {
  readonly url: string
  #clockOffsetMs: number | undefined

  constructor(directoryUrl: string) {
    this.url = directoryUrl
  }

  /** The CA's time once it has responded, advanced by the monotonic clock. So nodes with wrong clocks agree on it. */
  get nowMs(): number {
    return this.#clockOffsetMs === undefined ? Date.now() : this.#clockOffsetMs + performance.now()
  }

  async request<Body>(
    method: string,
    url: string,
    signal: AbortSignal,
    data?: object,
  ): Promise<AcmeResponse<Body>> {
    const response = await sendToCa<Body>({ method, url, data, signal })
    const { status, headers } = response
    const dateMs = Date.parse(String(headers.date))
    const after = String(headers['retry-after'])
    const waitMs = /^\d+$/.test(after) ? Number(after) * 1_000 : Date.parse(after) - (dateMs || this.nowMs)
    const retryAfterMs = waitMs > 0 ? Math.min(waitMs, RETRY_AFTER_MS_MAX) : 0
    if (status >= 300) {
      const problem = Object(response.data)
      const type = String(problem.type).replace('urn:ietf:params:acme:error:', '')
      const isTransient =
        status >= 500 || [408, 429].includes(status) || /^(badNonce|orderNotReady)$/.test(type)
      const message = `the CA responded with status ${status}: ${problem.detail ?? url}`
      const isFinal = !isTransient && retryAfterMs === 0
      const isMissing = isFinal && (status === 404 || type === 'accountDoesNotExist')
      throw new AcmeError(message, { type, retryAfterMs, isFinal, isMissing })
    }
    // Errors may come from a proxy, and other resources from a cache.
    if (dateMs && url === this.url) this.#clockOffsetMs = dateMs - performance.now()
    return { ...response, retryAfterMs }
  }

  /** Also sets `nowMs`. */
  async directory(signal: AbortSignal): Promise<AcmeDirectory> {
    const { data } = await this.request<AcmeDirectory | null>('GET', this.url, signal)
    if (typeof data?.newOrder !== 'string') throw new Error(`${this.url} is not an ACME directory`)
    return data
  }

  /** Makes a key useless at this CA (RFC 8555 §7.3.6). Succeeds if it already is. */
  async deactivate(directory: AcmeDirectory, key: string, signal: AbortSignal): Promise<void> {
    try {
      const account = await this.account(directory, key, signal, { onlyReturnExisting: true })
      await account.post(account.url, { status: 'deactivated' })
    } catch (error) {
      if (!(error instanceof AcmeError && ['unauthorized', 'accountDoesNotExist'].includes(error.type)))
        throw error
    }
  }

  /** Finds or registers the account of a P-256 key. */
  async account(
    directory: AcmeDirectory,
    key: string,
    signal: AbortSignal,
    request: object = { termsOfServiceAgreed: true },
  ): Promise<AcmeAccount> {
    const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' })
    const jwk = { crv, kty, x, y } // the thumbprint needs this order
    const post = async <Body>(signer: object, url: string, payload?: object): Promise<AcmeResponse<Body>> => {
      for (let attempt = 1; ; attempt++) {
        const nonce = (await this.request('HEAD', directory.newNonce, signal)).headers['replay-nonce']
        try {
          return await this.request('POST', url, signal, signed(key, { ...signer, nonce, url }, payload))
        } catch (error) {
          if (!(error instanceof AcmeError) || attempt === POST_ATTEMPTS) throw error
          if (error.isMissing) await pause(REPLICA_LAG_MS, signal)
          else if (error.type !== 'badNonce') throw error
        }
      }
    }
    const { headers } = await post({ jwk }, directory.newAccount, request)
    return {
      url: String(headers.location),
      thumbprint: hash('sha256', JSON.stringify(jwk), 'base64url'),
      post: (url, payload) => post({ kid: headers.location }, url, payload),
    }
  }
}

function signed(key: string, header: object, payload: object | undefined): object {
  const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const jws = { protected: encode({ alg: 'ES256', ...header }), payload: payload ? encode(payload) : '' }
  const signature = sign('sha256', Buffer.from(`${jws.protected}.${jws.payload}`), {
    key,
    dsaEncoding: 'ieee-p1363',
  })
  return { ...jws, signature: signature.toString('base64url') }
}
