/** Defines which folder of `src/` may import which, and finds violations. docs/internals/architecture.md draws the same order. */
import { folderOf, type Import } from './sources.ts'

/** Each folder imports only from those before it, types included. The library's entry point composes the servers. */
export const LAYERS: readonly string[] = [
  'base',
  'wire',
  'raft',
  'sql',
  'import',
  'kv',
  'api',
  'p2p',
  'cluster',
  'auth',
  'feeds',
  'pubsub',
  'services',
  'backup',
  'server',
  'console',
  'client',
  'deploy',
  'node',
  'cli',
  'index.ts',
  'testing',
]

/**
 * Subfolders with an entry point of their own, so that browsers, worker threads and commands can load them without the
 * rest of their folder.
 */
const SEPARATE = [
  'base/system',
  'base/garbage',
  'base/proxy',
  'wire/noise',
  'wire/rpc',
  'wire/steps',
  'raft/dedup',
  'sql/portable',
  'sql/legacy',
  'kv/operations',
  'import/postgres',
  'api/access',
  'api/namespaces',
  'cluster/doctor',
  'backup/format',
  'server/http',
  'server/rqlite',
  'server/gateway',
  'server/console',
  'server/client-protocol',
  'server/workers',
  'server/workers/bridge',
  'server/workers/thread',
  'deploy/format',
  'deploy/process',
  'deploy/workers',
  'node/config',
]

/** `server` only groups its subfolders, and nothing imports `cli` or `console`. */
const WITHOUT_ENTRY = ['server', 'console', 'cli', 'index.ts']

/** These also run in browsers, so they load neither Node's modules nor any other unit. */
const PORTABLE = [
  'base',
  'base/proxy',
  'wire',
  'wire/noise',
  'wire/rpc',
  'sql/portable',
  'import',
  'kv/operations',
  'api',
  'api/namespaces',
  'client',
]

/** Only Node loads these files of the client library. */
const FOR_NODE = /^src\/client\/replica\/.*\/node-[\w-]+\.ts$/

/** SQLite without threads. Only local replicas may contain it, because it would multiply the client's size. */
const EMBEDDED_SQL = 'src/sql/embedded.ts'

/** Deterministic state machines: the log drives them, never the other way round. */
const MACHINES = ['sql', 'kv']

/** The folder or separate subfolder whose `index.ts` is the way to this file. */
function unitOf(path: string): string {
  return SEPARATE.findLast((unit) => path.startsWith(`src/${unit}/`)) ?? folderOf(path)
}

/** A subfolder, or a file that lies directly in its folder. */
export function roomOf(path: string): string {
  if (path === 'src/wire/generated/runtime.ts') return 'protons-runtime' // an extract of that package
  return path.split('/').slice(1, 3).join('/')
}

/** All violations of the order, one sentence each. */
export function importViolations(imports: readonly Import[]): string[] {
  return imports.flatMap((one) => {
    const reason = violation(one)
    return reason === undefined ? [] : [`${one.file}:${one.line} imports ${one.specifier}: ${reason}`]
  })
}

function violation({ file, specifier, target, isType }: Import): string | undefined {
  const from = folderOf(file)
  if (!LAYERS.includes(from)) return `src/${from}/ is missing from LAYERS in test/tidy/imports.ts`
  if (file.startsWith('src/raft/core/') && !/^src\/(raft\/core\/|base\/index)/.test(target ?? '')) {
    return 'the core imports nothing but base'
  }
  const loadsInBrowsers = !isType && PORTABLE.includes(unitOf(file)) && !FOR_NODE.test(file)
  const forBrowsers = `src/${unitOf(file)}/ also runs in browsers`
  if (target === undefined) return loadsInBrowsers && specifier.startsWith('node:') ? forBrowsers : undefined
  if (!target.startsWith('src/')) return 'it leaves src/'
  const to = folderOf(target)
  const unit = unitOf(target)
  if (LAYERS.indexOf(to) > LAYERS.indexOf(from) || (to === 'cli' && from !== 'cli')) {
    return `src/${from}/ may not import src/${to}/`
  }
  if (target === EMBEDDED_SQL) {
    return file.startsWith('src/client/replica/') ? undefined : 'only local replicas embed SQLite'
  }
  if (loadsInBrowsers && !PORTABLE.includes(unit)) return forBrowsers
  if (MACHINES.includes(from) && unit === 'raft' && !isType) return 'state machines import only types of Raft'
  if (file.startsWith(`src/${unit}/`) || WITHOUT_ENTRY.includes(unit)) return undefined
  if (target.startsWith('src/wire/generated/')) return 'generated code stays inside src/wire/'
  return target === `src/${unit}/index.ts` ? undefined : `src/${unit}/ has one entry point, its index.ts`
}

/** Returns a cycle among these arrows as a list of places, or undefined if there is none. */
export function findCycle(arrows: ReadonlyMap<string, ReadonlySet<string>>): string[] | undefined {
  const done = new Set<string>()
  const path: string[] = []
  const visit = (place: string): string[] | undefined => {
    const at = path.indexOf(place)
    if (at !== -1) return [...path.slice(at), place]
    if (done.has(place)) return undefined
    path.push(place)
    for (const next of arrows.get(place) ?? []) {
      const cycle = visit(next)
      if (cycle !== undefined) return cycle
    }
    path.pop()
    done.add(place)
    return undefined
  }
  for (const place of arrows.keys()) {
    const cycle = visit(place)
    if (cycle !== undefined) return cycle
  }
  return undefined
}

/** The imports, types included, as arrows between the places that `placeOf` assigns to files. */
export function arrowsOf(
  imports: readonly Import[],
  placeOf: (path: string) => string,
): ReadonlyMap<string, ReadonlySet<string>> {
  const arrows = new Map<string, Set<string>>()
  for (const { file, target } of imports) {
    if (target === undefined) continue
    const from = placeOf(file)
    const to = placeOf(target)
    if (from === to) continue
    arrows.set(from, (arrows.get(from) ?? new Set()).add(to))
  }
  return arrows
}
