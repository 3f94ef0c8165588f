/** Tells debros from rqlite. */
import type { Endpoint } from '../http/endpoint.ts'
import { asObject, invalidResponse, responseText } from '../http/responses.ts'

interface Server {
  readonly isDebros: boolean
  /** Such as `debros 1.2.3`. */
  readonly description: string
}

/** Also tells the endpoint whether it may retry writes. */
export async function identifyServer(endpoint: Endpoint, signal: AbortSignal): Promise<Server> {
  const response = await endpoint.call({ path: 'status', signal })
  // Tolerate a denied request: a user who may not read `/status` can still use the rest of the API.
  const text = await responseText(response)
  if (response.status === 404) throw invalidResponse(`${endpoint.host} has no such API under this prefix`)
  const version = response.status === 200 ? versionOfDebros(text) : undefined
  endpoint.knowsKeys = version !== undefined
  if (version !== undefined) return { isDebros: true, description: `debros ${version}` }
  // If `/status` is unavailable, assume that the server is debros. But do not assume that it supports idempotency keys:
  // if it does not, a retried write could be applied twice.
  const description = `version ${response.headers['x-rqlite-version'] ?? 'unknown'}`
  return { isDebros: response.status !== 200, description }
}

/** The version in a `/status` document. Undefined if the server is rqlite. */
function versionOfDebros(status: string): string | undefined {
  try {
    const { build, http } = asObject(JSON.parse(status))
    // Only debros reports `idempotent_writes`, because rqlite does not deduplicate writes.
    return asObject(http).idempotent_writes === true ? String(asObject(build).version) : undefined
  } catch {
    return undefined
  }
}
