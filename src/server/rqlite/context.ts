import type { Authorizer, LoginLimiter, Principal, SqlAccessOptions } from '../../api/access/index.ts'
import type { CountOptions, ReadOptions, WriteOptions } from '../../api/index.ts'
import type { Counters, Logger } from '../../base/index.ts'
import {
  HttpError,
  type HttpHost,
  type HttpReply,
  type HttpRequest,
  type HttpTlsInit,
  type RequestBody,
  unlessLate,
} from '../http/index.ts'
import type { PacedRefusals } from './paced-refusals.ts'
import type { QueryParameters } from './parameters.ts'
import type { HttpBuildInfo, HttpNode } from './types.ts'

/** The information about the server that handlers need. */
export interface ServerContext {
  readonly host: HttpHost
  readonly node: () => HttpNode | undefined
  readonly logger: Logger
  readonly counters: Counters
  /** Checks permissions. If undefined, everything is allowed. */
  readonly authorizer: Authorizer | undefined
  readonly logins: LoginLimiter
  readonly build: HttpBuildInfo
  readonly allowOrigin: string | undefined
  /** The TLS settings, or undefined for plain HTTP. */
  readonly tls: HttpTlsInit | undefined
  readonly discovery: (() => object) | undefined
  readonly startedAt: Date
  /** The pragmas that `/status` shows. Undefined while the SQL engine is unavailable. */
  readonly pragmas: { read(node: HttpNode): Promise<Readonly<Record<string, string>> | undefined> }
  /** Rate-limits overload rejections, to slow down clients that retry immediately. */
  readonly refusals: PacedRefusals
}

/** The information about the request that handlers need. */
export interface RequestContext<Server = ServerContext> {
  readonly server: Server
  readonly method: string
  /** The URL-decoded path, without the query string. */
  readonly path: string
  readonly query: string
  readonly parameters: QueryParameters
  /** The Content-Type header as sent, or "" if there was none. */
  readonly contentType: string
  /** The caller. Pass it to every call of the node's services. */
  readonly principal: Principal
  /** The header `Idempotency-Key`, which is the same for every attempt at a write. */
  readonly requestId: string | undefined
  readonly body: RequestBody
  /** Aborted when the client disconnects or the server stops. */
  readonly signal: AbortSignal
  /** When the request arrived, in milliseconds on the monotonic clock. */
  readonly receivedAt: number
}

export function requestOf<Server>(
  server: Server,
  { method, headers, body, signal, receivedAt }: HttpRequest,
  { path, query, parameters }: Pick<RequestContext, 'path' | 'query' | 'parameters'>,
  principal: Principal,
): RequestContext<Server> {
  const { 'content-type': contentType = '', 'idempotency-key': key } = headers
  const requestId = Array.isArray(key) ? key[0] : key
  return {
    server,
    principal,
    method,
    path,
    query,
    parameters,
    contentType,
    requestId,
    body,
    signal,
    receivedAt,
  }
}

export type Handler = (context: RequestContext) => Promise<HttpReply> | HttpReply

/** Returns the node. Throws a 503 while it is starting, and after it has stopped. */
export function openNode({ node }: Pick<ServerContext, 'node'>): HttpNode {
  const opened = node()
  if (opened === undefined) throw new HttpError(503, 'store not open')
  return opened
}

export function servedByHeader(node: string): Readonly<Record<string, string>> {
  return { 'x-rqlite-served-by': node }
}

/** Converts the parameters of a request into options for the node's services. */
export function writeOptions(
  context: RequestContext<unknown>,
): WriteOptions & CountOptions & SqlAccessOptions {
  const { principal, parameters, signal, requestId } = context
  const namespace = parameters.get('namespace')
  return {
    ...(namespace !== undefined && { namespace }),
    principal,
    byPermissions: true,
    signal,
    timeoutMs: parameters.timeoutMs,
    transaction: parameters.has('transaction'),
    wholeText: parameters.has('whole_text'),
    ownCounts: parameters.has('own_counts'),
    executionTimeoutMs: parameters.executionTimeoutMs,
    requestId,
  }
}

export function readOptions(context: RequestContext<unknown>): ReadOptions & CountOptions & SqlAccessOptions {
  const { parameters } = context
  return {
    ...writeOptions(context),
    level: parameters.level,
    qualifyColumns: parameters.has('qualify_columns'),
    freshnessMs: parameters.freshnessMs,
    freshnessStrict: parameters.has('freshness_strict'),
    linearizableTimeoutMs: parameters.linearizableTimeoutMs,
  }
}

/** Limits how long `/status` waits for the engine, which may be busy for a long time. */
export async function within<T extends object>(timeoutMs: number, promise: Promise<T>): Promise<T> {
  const result = await unlessLate(promise, timeoutMs)
  if (result === undefined) throw new Error('the node is too busy to answer')
  return result
}
