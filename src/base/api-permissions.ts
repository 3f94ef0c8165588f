/** The permission that each path of a node's HTTP API requires, so that clients can tell users which one they lack. */
const PATH_PERMISSIONS: Readonly<Record<string, string>> = {
  'db/query': 'query',
  'db/execute': 'execute',
  'db/request': 'query and execute',
  'db/sql': 'query',
  'db/backup': 'backup',
  'db/load': 'load',
  'db/optimize': 'optimize',
  boot: 'load',
  backup: 'all',
  restore: 'all',
  branch: 'all',
  archive: 'all',
  status: 'status',
  nodes: 'status',
  checkups: 'status',
  metrics: 'metrics',
  debug: 'status',
  licenses: 'status',
  readyz: 'ready',
  snapshot: 'snapshot',
  reap: 'snapshot',
  leader: 'leader-ops',
  finalize: 'leader-ops',
  remove: 'remove',
  promote: 'promote',
  demote: 'demote',
  skip: 'all',
  secret: 'all',
  alerts: 'all',
}

/** The permission that `path` requires, or undefined if none. `path` may have a leading slash and a query string. */
export function permissionFor(path: string): string | undefined {
  return PATH_PERMISSIONS[/^\/?(db\/\w+|\w+)/.exec(path)?.[1] ?? '']
}
