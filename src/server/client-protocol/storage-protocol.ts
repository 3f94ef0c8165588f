/**
 * Serves the key-value store over `/network/storage/1.0.0`, the protocol of the original network. Each stream carries
 * one JSON request and one JSON reply. The original network trusted whichever namespace the caller named. Here, a
 * request may carry an API key or access token to prove its access to the namespace.
 */
import type { Connection, Stream } from '@libp2p/interface'
import type { Principal } from '../../api/access/index.ts'
import type { Credential, NodeServices } from '../../api/index.ts'
import {
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  errorMessage,
  type Logger,
} from '../../base/index.ts'
import type { PeerHost } from '../../p2p/index.ts'
import { callerAddress } from './greeting.ts'
import { CLIENT_LIMITS } from './limits.ts'

const STORAGE_PROTOCOL = '/network/storage/1.0.0'

const STREAMS_MAX = 16
/** Timeout for the whole exchange: reading the request and sending its response. */
const TIMEOUT_MS = 30_000
const PAGE_KEYS = 1_000

interface Reply {
  readonly success: boolean
  readonly error?: string
  /** The value, encoded as base64. */
  readonly value?: string
  readonly keys?: readonly string[]
  readonly exists?: boolean
}

interface Call {
  readonly storage: NodeServices['storage']
  readonly name: string
  readonly key: Uint8Array
  readonly request: Readonly<Record<string, unknown>>
  readonly options: {
    readonly principal: Principal
    readonly namespace: string
    readonly signal: AbortSignal
  }
}

interface Operation {
  /** The prefix of the operation's error messages, worded as in the protocol's original implementation. */
  readonly failure: string
  run(call: Call): Promise<Omit<Reply, 'success'>>
}

export const STORAGE_OPERATIONS: ReadonlyMap<unknown, Operation> = new Map<unknown, Operation>([
  ['put', { failure: 'failed to store key', run: put }],
  ['get', { failure: 'failed to get key', run: get }],
  ['delete', { failure: 'failed to delete key', run: remove }],
  ['list', { failure: 'failed to list keys', run: list }],
  ['exists', { failure: 'failed to check key', run: exists }],
])

/** An error whose message is sent to the caller unchanged, without a prefix. */
class Refusal extends Error {}

async function put({ storage, key, request, options }: Call): Promise<Omit<Reply, 'success'>> {
  const { value = '' } = request
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : undefined
  if (bytes === undefined || bytes.toString('base64') !== value) throw new Error('the value must be base64')
  await storage.put(key, bytes, options)
  return {}
}

async function get({ storage, name, key, options }: Call): Promise<Omit<Reply, 'success'>> {
  const entry = await storage.get(key, options)
  if (entry === undefined) throw new Refusal(`key not found: ${name}`)
  return { value: Buffer.from(entry.value).toString('base64') }
}

async function remove({ storage, name, key, options }: Call): Promise<Omit<Reply, 'success'>> {
  const result = await storage.delete(key, options)
  if (result.kind === 'applied' && result.existed[0] !== true) throw new Refusal(`key not found: ${name}`)
  return {}
}

async function exists({ storage, key, options }: Call): Promise<Omit<Reply, 'success'>> {
  return { exists: await storage.exists(key, options) }
}

/** Lists the keys with the given prefix; all of them if the request sets no limit. */
async function list({ storage, request, options }: Call): Promise<Omit<Reply, 'success'>> {
  const prefix = Buffer.from(textOf(request.prefix, 'prefix'))
  const limit =
    typeof request.limit === 'number' && request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY
  const keys: string[] = []
  let bytes = 0
  let cursor: Uint8Array | undefined
  do {
    const pageLimit = Math.min(PAGE_KEYS, Math.ceil(limit - keys.length))
    const page = await storage.list({ ...options, prefix, limit: pageLimit, keysOnly: true, cursor })
    for (const { key } of page.entries) {
      keys.push(Buffer.from(key).toString())
      bytes += key.byteLength
    }
    if (bytes > CLIENT_LIMITS.storageReplyBytesMax) throw new Error('too many keys; set a limit')
    cursor = page.cursor
  } while (cursor !== undefined && keys.length < limit)
  return { keys }
}

function textOf(value: unknown, name: string): string {
  if (value === undefined || value === null) return ''
  if (typeof value === 'string') return value
  throw new Error(`${name} must be text`)
}

interface StorageProtocolComponents {
  readonly host: Pick<PeerHost, 'handle' | 'unhandle'>
  readonly node: () => NodeServices | undefined
  readonly logger: Logger
}

export class StorageProtocol {
  readonly url = undefined
  readonly #components: StorageProtocolComponents
  readonly #lifetime = new AbortController()
  readonly #exchanges = new Set<Promise<void>>()

  constructor(components: StorageProtocolComponents) {
    this.#components = components
  }

  async start(): Promise<void> {
    const accept = (stream: Stream, connection: Connection): void => {
      const exchange = this.#exchange(stream, connection).finally(() => this.#exchanges.delete(exchange))
      this.#exchanges.add(exchange)
    }
    await this.#components.host.handle(STORAGE_PROTOCOL, accept, { streamsMax: STREAMS_MAX }, accept)
  }

  async stop(): Promise<void> {
    await this.#components.host.unhandle(STORAGE_PROTOCOL)
    this.#lifetime.abort(new Error('the node is stopping'))
    await Promise.all(this.#exchanges)
  }

  /** Serves the stream's single request. Never rejects. */
  async #exchange(stream: Stream, connection: Connection): Promise<void> {
    const signal = AbortSignal.any([this.#lifetime.signal, AbortSignal.timeout(TIMEOUT_MS)])
    const abort = (): void => stream.abort(new Error('not complete in time'))
    signal.addEventListener('abort', abort)
    try {
      const reply = await this.#answer(stream, { host: callerAddress(connection), signal })
      if (!stream.send(Buffer.from(JSON.stringify(reply)))) await stream.onDrain({ signal })
      await stream.close({ signal })
    } catch (error) {
      this.#components.logger.debug({ error: errorMessage(error) }, 'a storage stream was interrupted')
      stream.abort(new Error('the exchange failed'))
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  async #answer(stream: Stream, caller: Caller): Promise<Reply> {
    if (this.#exchanges.size > CLIENT_LIMITS.storageRequestsMax) return failed('too many requests; try again')
    let failure: string | undefined
    try {
      const request = await readRequest(stream)
      const operation = STORAGE_OPERATIONS.get(request.type)
      if (operation === undefined) return failed(`unknown message type: ${String(request.type)}`)
      ;({ failure } = operation)
      return { success: true, ...(await operation.run(await this.#admit(request, caller))) }
    } catch (error) {
      if (error instanceof Refusal || failure === undefined) return failed(errorMessage(error))
      return failed(`${failure}: ${errorMessage(error)}`)
    }
  }

  async #admit(request: Call['request'], { host, signal }: Caller): Promise<Call> {
    const node = this.#components.node()
    if (node === undefined) throw new DebrosError('NODE_NOT_STARTED', 'the node is still starting')
    const { identity, storage } = node
    const principal = await identity.authenticate(credentialOf(request), host)
    const proven = 'namespace' in principal ? principal.namespace : DEFAULT_NAMESPACE
    const namespace = checkNamespace(textOf(request.namespace, 'namespace') || proven)
    const isList = request.type === 'list'
    const name = textOf(isList ? request.prefix : request.key, isList ? 'prefix' : 'key')
    const key = Buffer.from(name)
    return { storage, name, key, request, options: { principal, namespace, signal } }
  }
}

interface Caller {
  /** The caller's address; see {@link callerAddress}. */
  readonly host: string
  readonly signal: AbortSignal
}

function failed(error: string): Reply {
  return { success: false, error }
}

function credentialOf({ api_key: apiKey, token }: Call['request']): Credential {
  if (apiKey) return { kind: 'key', text: textOf(apiKey, 'api_key') }
  return token ? { kind: 'token', text: textOf(token, 'token') } : { kind: 'none' }
}

async function readRequest(stream: Stream): Promise<Call['request']> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of stream) {
    bytes += chunk.byteLength
    if (bytes > CLIENT_LIMITS.storageRequestBytesMax) throw new Error('the request is too large')
    chunks.push(chunk.subarray())
  }
  let request: unknown
  try {
    request = JSON.parse(Buffer.concat(chunks).toString())
  } catch {
    throw new Error('the request must be JSON')
  }
  if (typeof request !== 'object' || request === null) throw new Error('the request must be a JSON object')
  return request as Call['request']
}
