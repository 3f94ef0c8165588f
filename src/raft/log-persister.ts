/**
 * The driver's disk I/O. Loads the log, then runs the core's writes one at a time, and compactions when no write is
 * pending. Any error is fatal, because a retried fsync may falsely succeed.
 */

import { initialConfig } from './core/config.ts'
import type { RaftCore } from './core/core.ts'
import { withoutConfirmations } from './core/replication.ts'
import type { Entry, HardState, Member, Message, Ready, SnapshotMeta } from './core/types.ts'
import type { SnapshotKeeper } from './snapshot-keeper.ts'
import type { SnapshotRetention } from './snapshot-retention.ts'
import type { Callback, LogStore, LogWrite, RaftDriverComponents, StoredLog } from './types.ts'

interface PendingWrite extends LogWrite {
  /** The sequence number of the last core write merged into this one. */
  readonly seq: number
  /** Messages to send once the write is durable. More may be added until then. */
  readonly messages: Message[]
}

interface Draft {
  seq: number
  hardState: HardState | undefined
  snapshot: SnapshotMeta | undefined
  entries: Entry[]
  messages: Message[]
}

/**
 * Group commit: everything that the core outputs while a write is in flight is merged into the next write.
 * Acknowledgements are sent once their write and all earlier ones are durable.
 */
export class GroupCommit {
  #draft: Draft | undefined
  #current: PendingWrite | undefined

  get idle(): boolean {
    return this.#current === undefined && this.#draft === undefined
  }

  /** Takes the core's output. Returns the messages that need not wait for a write. */
  add(ready: Ready): readonly Message[] {
    if (ready.seq === 0) {
      const waiting = this.#draft ?? this.#current
      if (waiting === undefined) return ready.messagesAfterPersist
      waiting.messages.push(...ready.messagesAfterPersist)
      return []
    }
    this.#draft ??= { seq: 0, hardState: undefined, snapshot: undefined, entries: [], messages: [] }
    const draft = this.#draft
    draft.seq = ready.seq
    draft.hardState = ready.hardState ?? draft.hardState
    if (ready.snapshot !== undefined) {
      draft.snapshot = ready.snapshot
      draft.entries = []
    }
    const first = ready.entries[0]
    if (first !== undefined) {
      const replacedFrom = draft.entries.findIndex((entry) => entry.index >= first.index)
      if (replacedFrom !== -1) {
        draft.entries.length = replacedFrom
        draft.messages = withoutConfirmations(draft.messages, first.index)
      }
      for (const entry of ready.entries) draft.entries.push(entry)
    }
    draft.messages.push(...ready.messagesAfterPersist)
    return []
  }

  /** Returns the accumulated changes as the next write. Undefined if a write is in flight or there is nothing to write. */
  begin(): PendingWrite | undefined {
    if (this.#current !== undefined || this.#draft === undefined) return undefined
    this.#current = this.#draft
    this.#draft = undefined
    return this.#current
  }

  finish(): void {
    this.#current = undefined
  }
}

interface LogPersisterInit {
  readonly keeper: SnapshotKeeper
  readonly retention: SnapshotRetention
  /** Called just before the core drops the entries up to `through`. */
  readonly onCompacting: (core: RaftCore, through: number) => void
  /** Called when a write is on disk, so that its messages can be sent. */
  readonly onWritten: (write: PendingWrite) => void
  /** Called when a write or compaction has ended. On success, the handler calls `proceed` to report it to the core. */
  readonly onStep: (error: Error | undefined, proceed: () => void) => void
}

export class LogPersister {
  readonly #components: RaftDriverComponents
  readonly #init: LogPersisterInit
  readonly #writes = new GroupCommit()
  #busy = false

  constructor(components: RaftDriverComponents, init: LogPersisterInit) {
    this.#components = components
    this.#init = init
  }

  get busy(): boolean {
    return this.#busy
  }

  /** Takes the core's output. Returns the messages that need not wait for a write. */
  add(ready: Ready): readonly Message[] {
    return this.#writes.add(ready)
  }

  /** Starts the next write or compaction, unless one is in flight. */
  next(core: RaftCore): void {
    if (this.#busy) return
    const write = this.#writes.begin()
    if (write === undefined) {
      this.#compact(core)
      return
    }
    this.#busy = true
    this.#components.logStore.write(write, (error) => {
      this.#ended(error, () => {
        this.#writes.finish()
        core.persisted(write.seq)
        this.#init.onWritten(write)
      })
    })
  }

  #compact(core: RaftCore): void {
    const { logStore } = this.#components
    const { keeper, retention } = this.#init
    const compaction = keeper.takeCompaction(core)
    if (compaction === undefined) return
    this.#busy = true
    logStore.compact(compaction.snapshot, compaction.through, (error) => {
      this.#ended(error, () => {
        this.#init.onCompacting(core, compaction.through)
        core.compact(compaction.snapshot, compaction.through)
        retention.retain(compaction.snapshot, keeper.inUse(core))
        keeper.compacted(compaction.isNew)
      })
    })
  }

  #ended(error: Error | undefined, proceed: () => void): void {
    this.#busy = false
    this.#init.onStep(error, proceed)
  }
}

/**
 * Loads the stored log, and restores the state machine from its snapshot. If there is no log, bootstraps a cluster
 * with the members in `bootstrap`.
 */
export function loadLog(
  { logStore, stateMachine }: RaftDriverComponents,
  bootstrap: readonly Member[] | undefined,
  done: Callback<StoredLog | undefined>,
): void {
  logStore.load((error, stored) => {
    if (error !== undefined) {
      done(error, undefined)
    } else if (stored === undefined && bootstrap !== undefined) {
      bootstrapLog(logStore, bootstrap, done)
    } else if (stored?.snapshot === undefined) {
      done(undefined, stored)
    } else {
      stateMachine.restore(stored.snapshot, (restoreError) => {
        done(restoreError, stored)
      })
    }
  })
}

function bootstrapLog(logStore: LogStore, members: readonly Member[], done: Callback<StoredLog>): void {
  const hardState = { term: 1, vote: undefined }
  const entry: Entry = {
    index: 1,
    term: 1,
    kind: 'config',
    data: new Uint8Array(0),
    config: initialConfig(members),
  }
  const stored = { hardState, snapshot: undefined, entries: [entry] }
  logStore.write(stored, (error) => done(error, stored))
}
