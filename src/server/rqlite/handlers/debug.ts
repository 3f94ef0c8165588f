/** GET /debug/vars: counters since the start, in the format of Go's expvar. */

import type { Counters } from '../../../base/index.ts'
import { type HttpReply, jsonReply } from '../../http/index.ts'
import type { RequestContext } from '../context.ts'

/** Returns all counter groups, or only the one named by the `key` parameter. */
export async function handleDebugVars({ server, parameters }: RequestContext): Promise<HttpReply> {
  await server.host.refresh()
  const groups: Record<string, unknown> = {
    cmdline: process.argv.map(withoutSecrets),
    memstats: describeMemory(),
    ...server.counters.toJSON(),
  }
  const key = parameters.get('key') ?? ''
  const names = Object.keys(groups).sort()
  const shown = names.filter((name) => key === '' || name === key).map((name) => [name, groups[name]])
  return jsonReply(Object.fromEntries(shown), parameters.has('pretty'))
}

/** Masks passwords in URLs, and inline JSON configurations, which may contain secrets. */
export function withoutSecrets(argument: string): string {
  if (/^(?:-{1,2}[\w-]+=)?\s*[[{]/.test(argument)) return argument.replace(/[[{].*$/s, '********')
  return argument.replace(/:\/\/[^/?#]*@/g, '://********@')
}

/** Node's memory statistics in bytes, under Go's names where there is an equivalent. */
function describeMemory(): object {
  const { arrayBuffers, external, heapTotal, heapUsed, rss } = process.memoryUsage()
  return {
    Alloc: heapUsed,
    HeapAlloc: heapUsed,
    HeapInuse: heapUsed,
    HeapSys: heapTotal,
    Sys: rss,
    external,
    array_buffers: arrayBuffers,
  }
}

/**
 * The counters that rqlite's tools expect in `/debug/vars`, declared at startup. Counters that do not apply here stay
 * at 0. Other modules declare more.
 */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  cluster: ['num_join_req', 'num_client_force_new_conn'],
  'cdc.service': [],
  db: [],
  downloader: [],
  http: [
    'auth_fail',
    'auth_ok',
    'auth_throttled',
    'backups',
    'boot',
    'executions',
    'loads',
    'num_readyz',
    'num_status',
    'queries',
    'requests',
    'user_reaps',
    'user_snapshots',
  ],
  mux: [],
  proto: [],
  proxy: [],
  queue: [],
  snapshot: ['upgrade_ok'],
  'sql.processor': [],
  store: [
    'num_ignored_joins',
    'num_removed_before_joins',
    'num_restores',
    'num_restores_start',
    'num_restores_start_skipped',
    'num_snapshots',
  ],
  uploader: ['num_uploads_fail', 'num_uploads_ok', 'num_uploads_skipped', 'num_uploads_skipped_id'],
}

export function declareCounters(counters: Counters): void {
  for (const [group, names] of Object.entries(NAMES)) counters.declare(group, names)
}
