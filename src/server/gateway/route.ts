/** A route: its parameters, who may call it, and its handler. The OpenAPI document is generated from it. */

import { z } from 'zod'
import type { Counters, Logger } from '../../base/index.ts'
import type { HttpHost, HttpReply, HttpRequest } from '../http/index.ts'
import type { Subscribe } from '../renewable-subscription.ts'
import type { Authentication, GatewayCaller, RouteAccess } from './authentication.ts'
import type { CallerOptions, CallerRights } from './caller-rights.ts'
import type { Origins } from './origins.ts'
import type { DataServices, GatewayServices, GatewaySettings, ResolveName } from './types.ts'

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE'

/** The information about the gateway that handlers need. */
export interface GatewayContext<Services = DataServices>
  extends Pick<GatewaySettings, 'build' | 'namespace' | 'wsFormat' | 'socksProxy'> {
  readonly host: HttpHost
  readonly logger: Logger
  readonly counters: Counters
  readonly startedAt: Date
  readonly requireAuth: boolean
  readonly resolveName: ResolveName
  readonly authentication: Authentication
  readonly origins: Origins
  readonly services: () => Services | undefined
  /** Subscribes to a topic. The subscription can later switch to another credential. */
  readonly subscribe: Subscribe
}

/** The information about a request that handlers need. */
export interface Call<Body = unknown, Services = DataServices> extends CallerRights {
  readonly gateway: GatewayContext<Services>
  readonly request: HttpRequest
  /** The node's services. Reading this property throws a 503 while the node is not open. */
  readonly services: Services
  /** The authenticated caller. Always anonymous on public routes. */
  readonly caller: GatewayCaller
  /** For public routes: identifies the caller if it presents a credential. Throws a 401 if that is not valid. */
  readonly recognize: () => Promise<GatewayCaller | undefined>
  /** The IP address of the caller. */
  readonly remoteAddress: string
  /** For public routes: whether the caller is a process or web page on this machine, and behind no known proxy. */
  readonly isLocal: boolean
  /** Path parameters, keyed by their names in braces. */
  readonly parts: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** The body as parsed by the route's schema. Undefined if the route has none. */
  readonly body: Body
  /** Reads the body, then refreshes the caller's rights. Use it in handlers whose permission check depends on the body. */
  readonly readBody: () => Promise<Buffer>
  readonly options: CallerOptions
}

export interface JsonBody<Body = unknown> {
  readonly schema: z.ZodType<Body>
  /** The error message for invalid bodies. */
  readonly refusal: string
  /**
   * Required fields that the schema leaves optional, so that the handler can report a missing field with its own
   * message.
   */
  readonly needs?: readonly string[]
  /** Named JSON Schemas that the schema's metadata refers to. */
  readonly components?: Readonly<Record<string, object>>
}

export interface Route<Body = unknown, Services = DataServices> {
  /** The URL path, in which `{name}` marks a path parameter. */
  readonly path: string
  readonly methods: readonly [Method, ...Method[]]
  readonly access: RouteAccess
  /** Whether the handler uses a credential. @default true unless the route is public */
  readonly takesCredential?: boolean
  /** One line for the documentation. */
  readonly summary: string
  /** More about the route, for the documentation. */
  readonly note?: string
  /** Each query parameter, as a string or a schema with a description. Others are rejected. Handlers check the values. */
  readonly query?: Readonly<Record<string, string | z.ZodType>>
  /** Whether the route's protocol, libSQL's, lets requests have other parameters and fields. @default false */
  readonly ignoresUnknown?: boolean
  /** The name of the required query parameter, if any. */
  readonly needs?: string
  readonly body?: JsonBody<Body>
  /** Whether large numbers in the body are parsed as `NumberText`, because a `number` would lose digits. @default false */
  readonly exactNumbers?: boolean
  /** Describes a body that is not JSON. The handler reads it. */
  readonly rawBody?: string
  /** Successful responses, by status: a schema for JSON, or the content type. */
  readonly replies: Readonly<Record<number, z.ZodType | string>>
  /** The schema of each server-sent event's data. */
  readonly event?: z.ZodType
  /**
   * Whether the response streams until the client disconnects or the gateway stops. Browsers cannot set headers on such
   * requests, so the credential may be in the query string. @default false
   */
  readonly isLasting?: boolean
  /** Whether the request may wait long, and is therefore aborted as soon as the gateway stops. @default false */
  readonly waits?: boolean
  readonly handle: (call: Call<Body, Services>) => Promise<HttpReply> | HttpReply
}

/** A route that needs more than an I/O worker has. Workers pass its requests to the main thread. */
export type MainRoute = Route<unknown, GatewayServices>
export type MainCall<Body = unknown> = Call<Body, GatewayServices>

type Described<Body, Services> = Omit<Route<Body, Services>, 'path' | 'methods' | 'access'> &
  Partial<Pick<Route, 'access'>>

/** Defines a route, and type-checks its handler against its schema. `access` is `owner` by default. */
export function route<Body, Services = DataServices>(
  path: string,
  methods: Route['methods'],
  described: Described<Body, Services>,
): Route<unknown, Services> {
  return { path, methods, access: 'owner', ...described } as Route<unknown, Services> // safe: `handle` only gets a parsed body
}

export function get<Body, Services = DataServices>(
  path: string,
  described: Described<Body, Services>,
): Route<unknown, Services> {
  return route(path, ['GET'], described)
}

export function post<Body, Services = DataServices>(
  path: string,
  described: Described<Body, Services>,
): Route<unknown, Services> {
  return route(path, ['POST'], described)
}

export const OK = z.object({ status: z.literal('ok') })

export function json(value: unknown, status = 200): HttpReply {
  return { status, type: 'json', body: JSON.stringify(value) }
}

/** Finds the routes for a path. */
export class RouteTable<One extends Pick<Route, 'path'>> {
  /** The routes without path parameters, by path. */
  readonly #exact = new Map<string, readonly One[]>()
  readonly #patterns = new Map<RegExp, readonly One[]>()

  constructor(routes: readonly One[]) {
    for (const [path, same] of Map.groupBy(routes, (route) => route.path)) {
      if (path.includes('{')) this.#patterns.set(patternOf(path), same)
      else this.#exact.set(path, same)
    }
  }

  /** Returns the matching routes and the path parameters, or undefined if no route matches. */
  find(path: string): { readonly routes: readonly One[]; readonly parts: Call['parts'] } | undefined {
    const exact = this.#exact.get(path) ?? this.#exact.get(path.replace(/(?<=.)\/$/, ''))
    if (exact !== undefined) return { routes: exact, parts: {} }
    for (const [pattern, routes] of this.#patterns) {
      const parts = pattern.exec(path)?.groups
      if (parts !== undefined) return { routes, parts }
    }
    return undefined
  }
}

function patternOf(path: string): RegExp {
  const escaped = path.replaceAll('.', '\\.')
  return new RegExp(`^${escaped.replaceAll(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`)
}

/** Picks the route for an HTTP method. HEAD is handled as a GET without the body. */
export function routeFor<One extends Pick<Route, 'methods'>>(
  routes: readonly One[],
  method: string,
): One | undefined {
  const wanted = method === 'HEAD' ? 'GET' : method
  return routes.find(({ methods }) => methods.includes(wanted as Method))
}

export function allowedMethods(routes: readonly Pick<Route, 'methods'>[]): string {
  return [...new Set([...routes.flatMap(({ methods }) => methods), 'OPTIONS'])].join(', ')
}
