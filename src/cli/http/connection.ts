/** Turns the options that `withApi` adds to a command into a connection. */
import { DebrosError } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import type { ConnectionInit, Fetch } from '../../client/index.ts'
import type { ApiOptions, ConnectionOptions } from '../connect/api-options.ts'
import { readGivenText, toCredentials } from '../option-values.ts'
import { HttpClient, type TlsOptions } from './client.ts'
import { Endpoint, type EndpointInit } from './endpoint.ts'

export const REQUEST_TIMEOUT_MS = 30_000

/** Its `fetch` already sends the credentials. */
export interface ApiConnection extends ConnectionInit {
  readonly fetch: Fetch
}

/** For commands that address one node at a time. Throws `CONFIG_INVALID` if a file cannot be read, or options conflict. */
export function connectionInit(options: ConnectionOptions, env: Environment): ApiConnection {
  const { credentials, tls } = accessOf(options, env)
  const { fetch } = new HttpClient({
    credentials: credentials || undefined,
    tls,
    mayBeOperator: credentials === undefined,
  })
  return { fetch, ...(credentials && { credentials: toCredentials(credentials) }) }
}

/** For commands that may use any node. Throws as {@link connectionInit} does. */
export function endpointAt({ api, ...options }: ApiOptions, env: Environment): Endpoint {
  const access = accessOf(options, env)
  if (access.credentials !== undefined) toCredentials(access.credentials)
  return new Endpoint({ ...nodesOf(api), ...access, timeoutMs: REQUEST_TIMEOUT_MS, isChosenByApi: true })
}

/** Converts `--api` URLs, which share one scheme and path. */
export function nodesOf(api: readonly string[]): Pick<EndpointInit, 'scheme' | 'hosts' | 'prefix'> {
  const urls = api.map((one) => new URL(one)) as [URL, ...URL[]] // `--api` needs at least one
  const scheme = urls[0].protocol === 'https:' ? 'https' : 'http'
  const hosts = urls.map(({ hostname, port }) => `${hostname}:${port || (scheme === 'https' ? 443 : 80)}`)
  return { scheme, hosts, prefix: asPrefix(urls[0].pathname) }
}

/** Gives a path one slash at each end. */
export function asPrefix(path: string): string {
  const inside = path.replace(/^\/+|\/+$/g, '')
  return inside === '' ? '/' : `/${inside}/`
}

function accessOf(
  { user, userFile, caCert, clientCert, clientKey, insecure = false }: ConnectionOptions,
  env: Environment,
): { readonly credentials: string | undefined; readonly tls: TlsOptions } {
  if ((clientCert === undefined) !== (clientKey === undefined))
    throw new DebrosError('CONFIG_INVALID', '--client-cert and --client-key must be given together')
  return {
    credentials: user ?? (userFile === undefined ? env.DEBROS_USER : readGivenText(userFile).trim()),
    tls: {
      insecure,
      ...(caCert !== undefined && { ca: readGivenText(caCert) }),
      ...(clientCert !== undefined && { cert: readGivenText(clientCert) }),
      ...(clientKey !== undefined && { key: readGivenText(clientKey) }),
    },
  }
}
