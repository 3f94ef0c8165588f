/** A `fetch` that takes custom certificates, which Node's built-in `fetch` does not. */
import http from 'node:http'
import https from 'node:https'
import type { Fetch } from '../../client/index.ts'

export interface TlsFetchInit {
  /** The CA certificates to trust instead of Node's default roots. */
  readonly ca?: Buffer | string
  /** Sent to nodes that require a client certificate. */
  readonly cert?: Buffer | string
  readonly key?: Buffer | string
  /** The host name to verify the node's certificate against. @default the URL's host */
  readonly servername?: string
  /** Accept any certificate from the node. */
  readonly insecure: boolean
}

/**
 * Creates a `fetch` with these TLS settings. It does not follow redirects, and rejects with the underlying error if the
 * connection fails.
 */
export function createTlsFetch({ insecure, ...material }: TlsFetchInit): Fetch {
  return (url, { method = 'GET', headers = {}, body, signal }) =>
    new Promise((resolve, reject) => {
      const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }
      const options = { method, headers: { ...headers, ...length }, agent: false as const, signal }
      const onResponse = (response: http.IncomingMessage): void => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const { statusCode: status = 500 } = response
          const content = Buffer.concat(chunks)
          // Convert to a fetch `Response`, whose body must be null for the statuses 204 and 304.
          const fields = new Headers()
          for (const [name, values = []] of Object.entries(response.headersDistinct))
            for (const value of values) fields.append(name, value)
          resolve(new Response([204, 304].includes(status) ? null : content, { status, headers: fields }))
        })
      }
      const request = url.startsWith('https:')
        ? https.request(url, { ...options, ...material, rejectUnauthorized: !insecure }, onResponse)
        : http.request(url, options, onResponse)
      request.on('error', reject).end(body)
    })
}
