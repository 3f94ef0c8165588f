/**
 * Tracks which namespaces are deleted, and which are branches of others. Like the feature level, this state is derived
 * only from the log. So SQL and the key-value store skip the same entries, even if one is replayed or rebuilt without
 * the other.
 */
import { TENANT_LEVEL } from '../../base/index.ts'
import type { Entry } from '../../raft/index.ts'
import { decodeBranch, readSqlEntryHead, readSqlEntryNamespace } from '../../sql/index.ts'
import { NamespaceAction } from '../../wire/index.ts'
import type { LogCommand } from './effects.ts'

export interface NamespaceRecord {
  /** The index of the last entry that deleted or reopened the namespace. */
  readonly index?: number
  readonly deletedMs?: number
  /** The namespaces from which this namespace's database may have been branched, directly or indirectly. */
  readonly sources?: readonly string[]
}

export class Tombstones {
  readonly records: Map<string, NamespaceRecord>

  constructor(records: Iterable<readonly [string, NamespaceRecord]> = []) {
    this.records = new Map(records)
  }

  has(namespace: string | undefined): boolean {
    return namespace !== undefined && this.records.get(namespace)?.deletedMs !== undefined
  }

  /** Call this once for each entry, in log order. Returns false if the entry must have no effect. */
  admit({ index, data }: Pick<Entry, 'index' | 'data'>, command: LogCommand | undefined): boolean {
    if (command?.kind === 'namespace') {
      const { action, namespace, seen } = command.change
      if (action === NamespaceAction.ERASE) return true
      // Apply the command only if the namespace's last change is still the one that the proposer saw (compare-and-set).
      // Otherwise a late retry could delete new data, or reopen a namespace that is still being purged.
      if (seen !== (this.records.get(namespace)?.index ?? 0)) return false
      const deletedMs = readSqlEntryHead(command.entry)?.timeMs ?? 0
      this.records.set(namespace, action === NamespaceAction.DELETE ? { index, deletedMs } : { index })
      return true
    }
    if (this.records.size > 0 && this.has(targetOf(command, data))) return false
    const load = command?.kind === 'load' && command.load.step === 'commit' ? command.load : undefined
    if (load?.content === 'branch' && (load.featureLevel ?? 0) >= TENANT_LEVEL) {
      const { from } = decodeBranch(load.data)
      const inherited = [from, load.namespace].flatMap((name) => this.records.get(name)?.sources ?? [])
      const sources = [...new Set([from, ...inherited])]
      this.records.set(load.namespace, { ...this.records.get(load.namespace), sources })
    }
    return true
  }
}

/** The namespace to which a command may add data. */
function targetOf(command: LogCommand | undefined, data: Uint8Array): string | undefined {
  if (command?.kind === 'sql-entry') return readSqlEntryNamespace(data)
  if (command?.kind === 'sql-with-messages') return command.messages.namespace
  if (command?.kind === 'load') return command.load.step === 'abort' ? undefined : command.load.namespace
  if (command?.kind === 'kv') return command.kv.namespace
  if (command?.kind === 'streams') return command.streams.namespace
  return command?.kind === 'kv-followed' ? command.followed.namespace : undefined
}
