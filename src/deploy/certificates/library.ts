/** All uses of the ACME library. Its client is not among them, because it hides statuses and headers, and cannot be aborted. */

const REQUEST_MS = 30_000

export interface CaResponse<Body> {
  readonly status: number
  readonly data: Body
  readonly headers: Readonly<Record<string, unknown>>
}

export async function sendToCa<Body>(request: {
  method: string
  url: string
  data: object | undefined
  signal: AbortSignal
}): Promise<CaResponse<Body>> {
  const { axios } = (await import('acme-client')).default
  // The library's retries would outlive the lock, and hide a rate limit behind a timeout.
  Object.assign(axios.defaults, { timeout: REQUEST_MS, acmeSettings: { retryMaxAttempts: 0 } })
  const headers = { 'content-type': 'application/jose+json' }
  return await axios.request({ ...request, headers, validateStatus: null }).catch(() => {
    request.signal.throwIfAborted()
    throw new Error(`no valid response from ${request.url}`) // the library's error hides the cause
  })
}

export async function signingRequest(host: string, key: string): Promise<string> {
  const { crypto } = (await import('acme-client')).default
  const [, pem] = await crypto.createCsr({ altNames: [host] }, key)
  return crypto.getPemBodyAsB64u(pem)
}
