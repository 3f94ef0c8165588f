/** The destination of captured changes: an HTTP server, or standard output. */
import { readFile } from 'node:fs/promises'
import { Agent as HttpAgent, type IncomingMessage, request as requestHttp } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import { finished } from 'node:stream/promises'
import { CONNECTING, decodeKeyFile, hasErrorCode } from '../../base/index.ts'
import { type SocksProxy, throughProxy } from '../../base/proxy/index.ts'
import type { ChangeCaptureConfig, ChangeCaptureTls } from './change-capture-config.ts'

export interface ChangeEndpoint {
  /** The endpoint's display name, without any password. */
  readonly name: string
  /** Resolves once the endpoint has accepted the batch. Rejects if delivery failed or its outcome is unknown. */
  send(body: Uint8Array, signal: AbortSignal): Promise<void>
  close(): void
}

/** How much of an error response is read. */
const RESPONSE_BYTES_MAX = 64 * 1024

const DELIVERED = new Set([200, 202])
/** Redirects that preserve the method and body. Others would turn the request into a GET. */
const REDIRECTED = new Set([307, 308])
const REDIRECTS_MAX = 10

/** Opens the CDC endpoint. Rejects if a certificate or key file cannot be read. */
export async function openChangeEndpoint(
  { endpoint, tls = {} }: Pick<ChangeCaptureConfig, 'endpoint' | 'tls'>,
  proxy?: SocksProxy,
): Promise<ChangeEndpoint> {
  if (endpoint === 'stdout') return STANDARD_OUTPUT
  const url = new URL(endpoint)
  const tlsSettings = await tlsOptions(tls)
  const agents = new Map<string, HttpAgent>()
  const agentFor = ({ protocol }: URL): HttpAgent => {
    const known = agents.get(protocol)
    if (known !== undefined) return known
    const init = { ...CONNECTING, keepAlive: true, maxSockets: 1 }
    const agent = protocol === 'https:' ? new HttpsAgent({ ...init, ...tlsSettings }) : new HttpAgent(init)
    throughProxy<HttpAgent>(agent, proxy)
    agents.set(protocol, agent)
    return agent
  }
  const auth = url.username === '' ? undefined : `${decode(url.username)}:${decode(url.password)}`
  /** Resolves with the URL of a redirect, or undefined if the endpoint has accepted the batch. */
  const post = (to: URL, body: Uint8Array, signal: AbortSignal, again: boolean): Promise<URL | undefined> =>
    new Promise((resolve, reject) => {
      const headers = { 'Content-Type': 'application/json', 'Content-Length': body.length }
      const isOwn = to.host === url.host // never send the password to another host
      const options = { method: 'POST', agent: agentFor(to), headers, signal, ...(isOwn && auth && { auth }) }
      const request = to.protocol === 'https:' ? requestHttps : requestHttp
      const sent = request(withoutCredentials(to), options, (response) => {
        readResponse(response, to).then(resolve, reject)
      })
      sent.on('error', (error) => {
        // The endpoint had closed this idle keep-alive connection, so retry once instead of failing.
        if (again && sent.reusedSocket && hasErrorCode(error, 'ECONNRESET')) {
          post(to, body, signal, false).then(resolve, reject)
        } else reject(error)
      })
      sent.end(body)
    })
  return {
    name: nameOf(url),
    send: async (body, signal) => {
      let next = await post(url, body, signal, true)
      for (let redirects = 1; next !== undefined; redirects++) {
        if (redirects > REDIRECTS_MAX)
          throw new Error(`the endpoint redirects more than ${REDIRECTS_MAX} times`)
        next = await post(next, body, signal, true)
      }
    },
    close: () => {
      for (const agent of agents.values()) agent.destroy()
    },
  }
}

/** Reads the response to its end, because the connection cannot be used again otherwise. */
async function readResponse(response: IncomingMessage, from: URL): Promise<URL | undefined> {
  let bytes = 0
  response.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes > RESPONSE_BYTES_MAX) response.destroy()
  })
  const status = response.statusCode ?? 0
  if (!DELIVERED.has(status)) {
    response.resume()
    const { location } = response.headers
    if (REDIRECTED.has(status) && location !== undefined) return redirected(location, from)
    throw new Error(`the endpoint responded with ${status} ${response.statusMessage ?? ''}`.trimEnd())
  }
  // Only the status code matters, so ignore errors while draining the body.
  await finished(response).catch(() => {})
  return undefined
}

function redirected(location: string, from: URL): URL {
  const to = URL.parse(location, from.href)
  if (to === null || !/^https?:$/.test(to.protocol)) {
    throw new Error('the endpoint redirects to something that is not an http or https URL')
  }
  if (from.protocol === 'https:' && to.protocol === 'http:') {
    throw new Error('the endpoint redirects from https to http, which would send changes unencrypted')
  }
  return to
}

export async function tlsOptions(tls: ChangeCaptureTls): Promise<object> {
  const { caFile, certFile, keyFile, serverName, insecureSkipVerify = false } = tls
  return {
    rejectUnauthorized: !insecureSkipVerify,
    ...(caFile !== undefined && { ca: decodeKeyFile(await readFile(caFile)) }),
    ...(certFile !== undefined && { cert: decodeKeyFile(await readFile(certFile)) }),
    ...(keyFile !== undefined && { key: decodeKeyFile(await readFile(keyFile)) }),
    servername: serverName,
  }
}

function withoutCredentials(url: URL): URL {
  const bare = new URL(url)
  bare.username = ''
  bare.password = ''
  return bare
}

function nameOf(url: URL): string {
  const shown = new URL(url)
  if (shown.password !== '') shown.password = 'xxxxx'
  return shown.href
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

/** The `stdout` endpoint, which prints one line per batch. It is used only if the operator configures it. */
const STANDARD_OUTPUT: ChangeEndpoint = {
  name: 'stdout',
  send: (body) =>
    new Promise((resolve, reject) => {
      process.stdout.write(Buffer.concat([body, Buffer.from('\n')]), (error) =>
        error == null ? resolve() : reject(error),
      )
    }),
  close: () => {},
}
