/** The permissions for the paths of a node's HTTP API, so that clients can say what is missing. */
const PATH_PERMISSIONS: Readonly<Record<string, string>> = {
  'db/query': 'query',
  'db/execute': 'execute',
  'db/request': 'query and execute',
  'db/sql': 'query',
  'db/backup': 'backup',
  'db/load': 'load',
  boot: 'load',
  backup: 'all',
  restore: 'all',
  branch: 'all',
  archive: 'all',
  status: 'status',
  nodes: 'status',
  metrics: 'status',
  debug: 'status',
  licenses: 'status',
  readyz: 'ready',
  snapshot: 'snapshot',
  reap: 'snapshot',
  leader: 'leader-ops',
  finalize: 'leader-ops',
  remove: 'remove',
}

/** `path` may have a leading slash and a query. Undefined for paths that need none. */
export function permissionFor(path: string): string | undefined {
  return PATH_PERMISSIONS[/^\/?(db\/\w+|\w+)/.exec(path)?.[1] ?? '']
}
