/** The settings that a machine gets. They differ only in name and address, and can never bootstrap a cluster. */
import { readFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { basename, join } from 'node:path'
import { parseDocument, stringify } from 'yaml'
import { embeddedFile, formatHostPort } from '../../base/index.ts'
import { packageRoot } from '../init/template.ts'
import { type BucketCredentials, backupConfigOf, isSameDestination, withKeysOf } from './backup-url.ts'
import type { ClusterSpec, Host } from './cluster-file.ts'
import { CONFIGS, DATA, PACKAGED, PORTS, type RestoreRecord } from './layout.ts'

export function packaged(path: string): string {
  return embeddedFile(basename(path))?.toString() ?? readFileSync(join(packageRoot(), path), 'utf8')
}

export const FILE_NAMES = ['node.yaml', 'node.env', 'backup.json', 'google.json', 'unit'] as const

/** The content of each file, which is empty if the file is not needed. */
export type NodeFiles = Readonly<Record<(typeof FILE_NAMES)[number], string>>

export interface Wanted extends Pick<ClusterSpec, 'apps' | 'backup' | 'settings'> {
  readonly hosts: readonly Host[]
  readonly credentials: BucketCredentials
  /** Each member's `node.env`, by name. An operator may have added secrets that no other machine has. */
  readonly ownVariables: ReadonlyMap<string, string>
  readonly restore: RestoreRecord | undefined
}

const JOIN_ADDRESSES = 'database.rqlite_join_address'
export const OWN_ADDRESS = 'discovery.raft_adv_address'

export function peerAddressOf({ address }: Host): string {
  return formatHostPort({ host: address, port: PORTS.peers })
}

/** A restored cluster leaves its source alone until it takes it over, because the restore may be a drill. */
export function backsUp({ backup, restore }: Pick<Wanted, 'backup' | 'restore'>): boolean {
  return (
    backup !== undefined &&
    (restore === undefined ||
      restore.stage === 'taken over' ||
      (restore.stage === 'finished' && !isSameDestination(restore.from, backup)))
  )
}

export function nodeFilesOf(wanted: Wanted, host: Host): NodeFiles {
  const { hosts, apps, backup, settings, credentials, restore } = wanted
  const own = {
    'node.id': host.name,
    'node.data_dir': DATA,
    'node.require_wallet_grant': true,
    'node.listen_addresses': [`/ip4/0.0.0.0/tcp/${PORTS.clients}`],
    'http.host': '127.0.0.1',
    // Behind NAT, the machine does not have its own public address.
    'raft.host': hosts.some(({ address }) => isIPv6(address)) ? '::' : '0.0.0.0',
    [OWN_ADDRESS]: host.address,
    'cluster.join_only': true,
    [JOIN_ADDRESSES]: hosts.map(peerAddressOf).join(),
    ...(apps.length > 0 && { 'gateway.apps': apps }),
    ...(backsUp(wanted) && { 'database.auto_backup_file': `${CONFIGS}/backup.json` }),
    ...(restore?.stage === 'taken over' && { 'database.backup_take_over': restore.owner }),
  }
  const variables = wanted.ownVariables.get(host.name) ?? credentials.variables
  const yaml = stringify({ ...settings, ...own }, { lineWidth: 0 })
  return {
    'node.yaml': `# "debros cluster up" overwrites this file. Change "settings" in cluster.yaml instead.\n${yaml}`,
    'node.env': backup === undefined ? variables : withKeysOf(credentials.variables, variables),
    'backup.json': backup === undefined ? '' : `${JSON.stringify(backupConfigOf(backup), undefined, 2)}\n`,
    'google.json': credentials.google,
    unit: packaged(PACKAGED.unit),
  }
}

/** The installed settings, by name. */
export function settingsIn(files: NodeFiles): Record<string, unknown> {
  const flat = (value: unknown, path: string[]): [string, unknown][] =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.entries(value).flatMap(([name, inner]) => flat(inner, [...path, name]))
      : [[path.join('.'), value]]
  const document = parseDocument(files['node.yaml'])
  return document.errors.length > 0 ? {} : Object.fromEntries(flat(document.toJS() ?? {}, []))
}

/** Describes the changes that need a restart. A member reads its join addresses only at a later start. */
export function changesIn(installed: NodeFiles, wanted: NodeFiles): string[] {
  const [before, after] = [settingsIn(installed), settingsIn(wanted)]
  const show = (value: unknown): string => (value === undefined ? 'unset' : JSON.stringify(value))
  const settings = Object.keys({ ...before, ...after })
    .filter((name) => name !== JOIN_ADDRESSES && show(before[name]) !== show(after[name]))
    // An operator may have put a secret into the installed file.
    .map(
      (name) =>
        `${name}: ${/^gateway.apps$|_address$/.test(name) ? `${show(before[name])} to ` : ''}${show(after[name])}`,
    )
  return [
    ...settings,
    ...FILE_NAMES.filter((name) => name !== 'node.yaml' && installed[name] !== wanted[name]),
  ]
}
