/** Decides which cluster a command means. Every command that connects to a running cluster asks here. */
import { DebrosError } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'

/** The ways to name a cluster, in order of precedence, each with the kind of address that it takes. */
const KINDS = {
  '--api': 'api',
  '--peers': 'peers',
  '--url': 'url',
  DEBROS_URL: 'url',
  BOOTSTRAP_PEERS: 'peers',
  RQLITE_NODES: 'api',
  RQLITE_HOST: 'shell',
} as const

export interface NamedCluster {
  readonly by: keyof typeof KINDS
  readonly kind: (typeof KINDS)[keyof typeof KINDS]
  /** Comma-separated, and not validated. */
  readonly addresses: string
}

/** The options that the user has given. */
type AddressOptions = Partial<Readonly<Record<'api' | 'peers' | 'url', unknown>>>

/** Undefined if nothing names a cluster. Only then may a command use whichever runs on this machine. */
export function namedCluster(
  { api, peers, url }: AddressOptions,
  env: Environment,
): NamedCluster | undefined {
  const given: Readonly<Record<string, unknown>> = { ...env, '--api': api, '--peers': peers, '--url': url }
  for (const by of Object.keys(KINDS) as NamedCluster['by'][]) {
    const addresses = String(given[by] ?? '').trim()
    // An empty variable counts as unset. An empty option is a mistake, which its parser reports.
    if (addresses !== '' || (by.startsWith('--') && given[by] !== undefined))
      return { by, kind: KINDS[by], addresses }
  }
  return undefined
}

/** `RQLITE_HOST` may name an rqlite server, so other commands than the shell can neither follow nor ignore it. */
export function onlyForShell(flag: string): DebrosError {
  const message = `RQLITE_HOST names a node only for the shell. Name it with ${flag}, or unset the variable to use this machine's`
  return new DebrosError('CONFIG_INVALID', message)
}
