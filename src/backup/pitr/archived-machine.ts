/** Feeds the archive from the node's state machine: applied entries, and base snapshots. */
import { aboutFrame, bothSnapshots, framed, frameHeader, type NodeStateMachine } from '../../cluster/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { LogPosition, StateMachine, StoredLog } from '../../raft/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import type { Archive } from './archive.ts'
import type { FullState } from './archive-store.ts'

/** Wraps a state machine so that the archive gets every entry that it has applied. */
export function archivedMachine(
  machine: StateMachine,
  archive: Pick<Archive, 'applied' | 'sync' | 'restored'>,
): StateMachine {
  return {
    apply: (entries, done) => {
      machine.apply(entries, (error, results) => {
        if (error === undefined) archive.applied(entries)
        done(error, results)
      })
    },
    snapshot: (isForAll, done) => {
      void archive.sync() // after a snapshot, Raft may compact entries that are not archived yet
      machine.snapshot(isForAll, done)
    },
    get hasOwnSnapshots() {
      return machine.hasOwnSnapshots ?? false
    },
    get staleBytes() {
      return machine.staleBytes ?? 0
    },
    isOwn: (snapshot) => machine.isOwn?.(snapshot) ?? false,
    restore: (snapshot, done) => {
      machine.restore(snapshot, (error) => {
        if (error === undefined) archive.restored()
        done(error)
      })
    },
    isReplaceable: (error) => machine.isReplaceable?.(error) ?? false,
    get replaceableFrom() {
      return machine.replaceableFrom ?? 0
    },
  }
}

/**
 * Archives entries that were applied before a restart, but may not have been archived. The normal log replay at startup
 * cannot be relied on for this. It skips the entries before the Raft snapshot, and it does not run at all if the state
 * is corrupt, which is when the archive is needed most. Entries from `suspectFrom` on have failed, and may yet be skipped.
 */
export function archiveStored(
  archive: Pick<Archive, 'applied'>,
  stored: StoredLog | undefined,
  applied?: LogPosition,
  suspectFrom = Number.POSITIVE_INFINITY,
): void {
  const { snapshot, entries = [] } = stored ?? {}
  const last = entries.find(({ index, term }) => index === applied?.index && term === applied.term)
  const through = Math.max(snapshot?.index ?? 0, Math.min(last?.index ?? 0, suspectFrom - 1))
  archive.applied(entries.filter(({ index }) => index <= through))
}

interface FullStateComponents {
  readonly stateMachine: Pick<NodeStateMachine, 'withApplyPaused' | 'about'>
  readonly sql: Pick<SqlMachine, 'snapshot'>
  readonly kv: Pick<KvMachine, 'snapshot' | 'appliedIndex'>
}

/** Takes a copy-on-write snapshot of the whole state. Call this once the node has caught up. */
export async function fullState({ stateMachine, sql, kv }: FullStateComponents): Promise<FullState> {
  return await stateMachine.withApplyPaused(async (index) => {
    const [databases, keys] = await bothSnapshots(sql.snapshot(), kv.snapshot())
    // Use the higher index. The key-value store's applied index can lag, because it may not see entries that do not
    // affect it.
    const about = stateMachine.about(Math.max(index, keys.appliedIndex))
    const chunks = async function* () {
      yield* aboutFrame(about)
      yield* framed('sql', databases.chunks())
      yield* framed('kv', keys.chunks())
      yield frameHeader('end', 0)
    }
    return {
      index,
      chunks: chunks(),
      release: () => {
        databases.release()
        keys.release()
      },
    }
  })
}
