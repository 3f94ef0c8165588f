/** Maps each log entry to the reads that must wait for it (see raft/scoped-reads.ts). In doubt, all reads wait. */
import { SYSTEM_NAMESPACE } from '../../base/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { Entry, ReadScope, Scopes, WriteScope } from '../../raft/index.ts'
import { readSqlEntryNamespace } from '../../sql/index.ts'
import { readCommand } from '../codec/command-codec.ts'

export const sqlScope = (namespace: string): ReadScope => ({ machine: 'sql', namespace })
/** The read scope of a namespace's keys. It excludes durable topics, although they are in the same store. */
export const keysScope = (namespace: string): ReadScope => ({ machine: 'kv', namespace })
/** The read scope of the list of durable topics, in all namespaces. It excludes their messages. */
export const TOPICS_SCOPE = keysScope('_streams')

export function scopesOf(kv: Pick<KvMachine, 'appliedIndex'>): Scopes {
  return { of: scopeOf, appliedIndex: (machine) => (machine === 'kv' ? kv.appliedIndex : 0) }
}

function scopeOf({ kind, data }: Entry): WriteScope {
  try {
    return kind === 'command' ? commandScope(data) : 'none'
  } catch {
    return 'all' // the error is reported when the entry is applied
  }
}

function commandScope(data: Uint8Array): WriteScope {
  const namespace = readSqlEntryNamespace(data)
  if (namespace !== undefined) return databaseScope(namespace)
  const command = readCommand(data)
  switch (command.kind) {
    case 'sql-with-messages':
      return commandScope(command.entry)
    case 'load':
      // Branching only reads the source database, so only the target namespace is affected.
      return command.load.step === 'commit' ? databaseScope(command.load.namespace) : 'none'
    case 'kv':
      return keysScope(command.kv.namespace)
    // An expiry entry may delete keys in any namespace, so all key reads wait for it. Other entries advance log time
    // too, but expire no keys: they only change the remaining TTLs shown in listings.
    case 'kv-expiry':
      return { machine: 'kv' }
    case 'streams':
      return command.streams.operations.some(({ kind }) => kind === 'keep') ? TOPICS_SCOPE : 'none'
    case 'kv-followed':
    case 'rows-followed':
    case 'changes-delivered':
    case 'requests-forgotten':
    case 'digest':
    case 'report':
      return 'none'
    default:
      return 'all'
  }
}

/**
 * The scope of a write to a database. A write to `_system` affects all reads, because it holds the credentials, rights
 * and limits of all namespaces.
 */
function databaseScope(namespace: string): WriteScope {
  return namespace === SYSTEM_NAMESPACE ? 'all' : sqlScope(namespace)
}
