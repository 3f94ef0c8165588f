import type { Permission } from '../../api/access/index.ts'
import type { SqlMode } from '../../sql/index.ts'
import { HttpError } from '../http/index.ts'
import type { Handler } from './context.ts'
import {
  handleArchive,
  handleBackup,
  handleBoot,
  handleBranch,
  handleClusterBackup,
  handleClusterRestore,
  handleLoad,
} from './handlers/backup.ts'
import { handleCheckups, handleLeader, handleNodes, handleReadyz } from './handlers/cluster.ts'
import { handleExecute, handleParse, handleQuery, handleRequest } from './handlers/database.ts'
import { handleDebugVars } from './handlers/debug.ts'
import { handleMetrics } from './handlers/metrics.ts'
import {
  handleAlertTest,
  handleFinalize,
  handleOptimize,
  handleReap,
  handleRemove,
  handleSecret,
  handleSkipEntry,
  handleSnapshot,
  handleStepdown,
  handleVote,
} from './handlers/operations.ts'
import { handleStatus } from './handlers/status.ts'
import { QueryParameters } from './parameters.ts'

export interface ApiRoute {
  readonly path: string
  /**
   * How the path is matched. As in rqlite, `prefix` is a plain string prefix: `/status` also matches `/status/` and
   * `/statusx`.
   */
  readonly match: 'prefix' | 'exact'
  readonly methods: readonly string[]
  /** The permissions that a caller needs; all are required. */
  readonly permissions: readonly Permission[]
  /** Whether `namespace` may differ from `default`. @default false */
  readonly anyNamespace?: boolean
  /** The counter in group `http` that counts requests of this route. */
  readonly counter?: string
  /** The SQL mode. Set only for routes that run statements, which I/O workers can also serve. */
  readonly mode?: SqlMode
  readonly handle: Handler
}

const INDEX_TEXT = `debros, with rqlite's HTTP API: POST /db/execute, /db/query, /db/request, /db/sql, /db/load, /db/optimize, /boot, /restore, /branch; GET /db/backup, /backup, /status, /nodes, /checkups, /leader, /readyz, /metrics, /debug/vars, /licenses; POST /leader, /promote, /demote, /snapshot, /reap, /finalize, /skip-entry, /secret, /alerts/test, DELETE /remove
`

const GET = ['GET']
const POST = ['POST']
const GET_POST = ['GET', 'POST']

export const API_ROUTES: readonly ApiRoute[] = [
  prefix('/db/execute', POST, ['execute'], handleExecute, { counter: 'executions', mode: 'execute' }),
  prefix('/db/query', GET_POST, ['query'], handleQuery, {
    anyNamespace: true,
    counter: 'queries',
    mode: 'query',
  }),
  prefix('/db/request', POST, ['query', 'execute'], handleRequest, { counter: 'requests', mode: 'request' }),
  prefix('/db/backup', GET, ['backup'], handleBackup, { anyNamespace: true, counter: 'backups' }),
  prefix('/db/load', POST, ['load'], handleLoad, { anyNamespace: true, counter: 'loads' }),
  exact('/boot', POST, ['load'], handleBoot, { counter: 'boot' }),
  // These four routes need the permission `all`, because they expose or replace the cluster's secrets, which grant full
  // access.
  exact('/backup', GET, ['all'], handleClusterBackup, { anyNamespace: true }),
  exact('/restore', POST, ['all'], handleClusterRestore, { anyNamespace: true }),
  exact('/branch', POST, ['all'], handleBranch, { anyNamespace: true }),
  exact('/archive', GET, ['all'], handleArchive),
  prefix('/db/sql', GET_POST, ['query'], handleParse, { counter: 'sql' }),
  prefix('/status', GET, ['status'], handleStatus, { counter: 'num_status' }),
  prefix('/nodes', GET, ['status'], handleNodes),
  exact('/checkups', GET, ['status'], handleCheckups),
  exact('/metrics', GET, ['metrics'], handleMetrics),
  exact('/debug/vars', GET, ['status'], handleDebugVars),
  exact('/licenses', GET, ['status'], ({ server }) => {
    return {
      status: 200,
      type: 'text',
      body: server.build.licenses?.() ?? 'debros is under the MIT license.\n',
    }
  }),
  exact('/leader', GET_POST, ['leader-ops'], (context) =>
    context.method === 'POST' ? handleStepdown(context) : handleLeader(context),
  ),
  exact('/snapshot', POST, ['snapshot'], handleSnapshot),
  exact('/reap', POST, ['snapshot'], handleReap),
  prefix('/remove', ['DELETE'], ['remove'], handleRemove),
  prefix('/promote', POST, ['promote'], handleVote('promote')),
  prefix('/demote', POST, ['demote'], handleVote('demote')),
  exact('/db/optimize', POST, ['optimize'], handleOptimize, { anyNamespace: true }),
  exact('/finalize', POST, ['leader-ops'], handleFinalize),
  exact('/secret', POST, ['all'], handleSecret),
  exact('/skip-entry', POST, ['all'], handleSkipEntry),
  exact('/alerts/test', POST, ['all'], handleAlertTest),
  prefix('/readyz', GET, ['ready'], handleReadyz, { counter: 'num_readyz' }),
  exact('/', GET, [], () => ({ status: 200, type: 'text', body: INDEX_TEXT })),
]

function exact(
  path: string,
  methods: readonly string[],
  permissions: readonly Permission[],
  handle: Handler,
  options: Pick<ApiRoute, 'anyNamespace' | 'counter' | 'mode'> = {},
): ApiRoute {
  return { path, match: 'exact', methods, permissions, handle, ...options }
}

function prefix(...route: Parameters<typeof exact>): ApiRoute {
  return { ...exact(...route), match: 'prefix' }
}

function findRoute(path: string): ApiRoute | undefined {
  return API_ROUTES.find((route) =>
    route.match === 'exact' ? path === route.path : path.startsWith(route.path),
  )
}

/** The validated path and query of a request, and its route. */
export interface Target {
  /** The URL-decoded path, without the query string. */
  readonly path: string
  readonly query: string
  readonly parameters: QueryParameters
  readonly route: ApiRoute | undefined
}

/**
 * Limits of the cache of parsed URLs: the number of entries, and the URL length. Both can be small, because clients
 * reuse only a few short URLs. URLs that contain data are long or unique, and not worth caching.
 */
const CACHED_MAX = 256
const CACHED_LENGTH_MAX = 128

/** Parses request targets, with a cache. */
export class Targets {
  readonly #cache = new Map<string, Target>()

  /** Parses a request's URL and finds its route. Throws a 400 if the URL is invalid. */
  resolve(url: string): Target {
    if (url.length > CACHED_LENGTH_MAX) return parseTarget(originForm(url))
    const known = this.#cache.get(url)
    if (known !== undefined) return known
    const target = parseTarget(originForm(url))
    // Evict everything when full. At worst, a client that never repeats a URL makes this as slow as having no cache.
    if (this.#cache.size >= CACHED_MAX) this.#cache.clear()
    this.#cache.set(url, target)
    return target
  }
}

/**
 * Matches the `/db` routes of a given namespace. The namespace is in the path, so that rqlite responds with 404. If it
 * were a query parameter, rqlite would ignore it and write to its only database.
 */
const IN_NAMESPACE = /^\/namespaces\/([^/]+)(\/db\/.*)$/

function parseTarget(url: string): Target {
  const mark = url.indexOf('?')
  const path = decodePath(mark < 0 ? url : url.slice(0, mark))
  const query = mark < 0 ? '' : url.slice(mark + 1)
  const [, namespace, routePath = path] = IN_NAMESPACE.exec(path) ?? []
  const route = findRoute(routePath)
  return { path, query, parameters: QueryParameters.parse(query, route, namespace), route }
}

function decodePath(path: string): string {
  if (!path.includes('%')) return path
  try {
    return decodeURIComponent(path)
  } catch {
    throw new HttpError(400, `'${path}' is not a valid url component`)
  }
}

/** Strips the scheme and host from an absolute URL, which proxies may send (RFC 9112, 3.2.2). */
function originForm(url: string): string {
  if (url.startsWith('/')) return url
  const [, path] = /^https?:\/\/[^/?#]*(.*)$/i.exec(url) ?? []
  if (path === undefined) return url
  return path.startsWith('/') ? path : `/${path}`
}
