/** Maps each log entry to the reads that must wait for it (see raft/scoped-reads.ts). In doubt, all reads wait. */
import { SYSTEM_NAMESPACE } from '../../base/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { Entry, ReadScope, Scopes, WriteScope } from '../../raft/index.ts'
import { readSqlEntryNamespace } from '../../sql/index.ts'
import { readCommand } from '../codec/command-codec.ts'

export const sqlScope = (namespace: string): ReadScope => ({ machine: 'sql', namespace })
/** Keys only: durable topics are in the same store, but are not in this scope. */
export const keysScope = (namespace: string): ReadScope => ({ machine: 'kv', namespace })

export function scopesOf(kv: Pick<KvMachine, 'appliedIndex'>): Scopes {
  return { of: scopeOf, appliedIndex: (machine) => (machine === 'kv' ? kv.appliedIndex : 0) }
}

function scopeOf({ kind, data }: Entry): WriteScope {
  try {
    return kind === 'command' ? commandScope(data) : 'none'
  } catch {
    return 'all' // applying it reports the error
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
      // A branch only reads its origin.
      return command.load.step === 'commit' ? databaseScope(command.load.namespace) : 'none'
    case 'kv':
      return keysScope(command.kv.namespace)
    // The only entry that deletes expired keys. Others advance log time, which only shows in the TTLs of a list.
    case 'kv-expiry':
      return { machine: 'kv' }
    case 'streams':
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

/** `_system` holds the credentials, rights and limits of all namespaces. */
function databaseScope(namespace: string): WriteScope {
  return namespace === SYSTEM_NAMESPACE ? 'all' : sqlScope(namespace)
}
