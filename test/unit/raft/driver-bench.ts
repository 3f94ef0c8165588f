/** A driver whose disk, state machine, network and clock are controlled by the test. */
import { createPrng, silentLogger } from '../../../src/base/index.ts'
import {
  type Applied,
  type Callback,
  type Clock,
  type Entry,
  type LogPosition,
  type LogStore,
  type Member,
  type Message,
  RaftDriver,
  type RaftSettings,
  resolveRaftSettings,
  type Scopes,
  type SnapshotMeta,
  type StateMachine,
  type StateSnapshot,
  type StoredLog,
} from '../../../src/raft/index.ts'
import type { CatchUpStore, LogWrite } from '../../../src/raft/types.ts'

/** The outcome of a call. */
export interface Outcome<T = Applied> {
  error: Error | undefined
  value: T | undefined
  settled: boolean
}

export interface BenchInit {
  readonly settings?: Partial<RaftSettings>
  /** The members of a new cluster, of which the driver is the first. @default only itself */
  readonly members?: readonly Member[]
  /** The content of the log store. @default nothing */
  readonly stored?: StoredLog
  /** The size of its snapshot. @default unknown */
  readonly storedBytes?: number
  /** The progress noted by the previous process. @default none */
  readonly left?: LogPosition
  /** The seed of its random numbers. @default 1 */
  readonly seed?: number
  /** @default every read waits for all entries */
  readonly scopes?: Scopes
  readonly catchUpStore?: CatchUpStore
}

export function memberNamed(id: string): Member {
  return { id, peerId: `p${id}`, address: `${id}:1`, voter: true }
}

export const bytes = (length: number): Uint8Array => new Uint8Array(length)

export function command(index: number, term: number, data: Uint8Array = bytes(1)): Entry {
  return { index, term, kind: 'command', data, config: undefined }
}

/** After this error of the state machine, the state of another member helps. */
export const DAMAGED = new Error('damaged')

export class Bench {
  /** Requested operations that are not done yet, oldest first. */
  readonly writes: { readonly write: LogWrite; readonly done: Callback }[] = []
  readonly compactions: {
    readonly snapshot: SnapshotMeta
    readonly through: number
    readonly done: Callback
  }[] = []
  readonly applies: { readonly entries: readonly Entry[]; readonly done: Callback<readonly unknown[]> }[] = []
  /** All requested writes and applies in this order, done or not. */
  readonly begun: ('write' | 'apply')[] = []
  readonly wantedSnapshots: Callback<StateSnapshot>[] = []
  readonly restores: { readonly snapshot: SnapshotMeta; readonly done: Callback }[] = []
  readonly saves: { readonly snapshot: SnapshotMeta; readonly done: Callback<number> }[] = []
  /** The snapshots that made older ones superfluous, oldest first. */
  readonly retained: number[] = []
  /** The indexes of the snapshots on disk. Tests add the received ones. */
  readonly files = new Set<number>()
  readonly transfers: { readonly message: Message; readonly done: Callback }[] = []
  readonly timers: { readonly delayMs: number; readonly run: () => void }[] = []
  /** All sent messages except snapshots, oldest first. */
  readonly sent: Message[] = []
  readonly fatal: Error[] = []
  /** The noted progress, oldest first. */
  readonly notes: LogPosition[] = []
  /** The error of the next note. */
  noteError: Error | undefined
  /** Reported roles, oldest first: `leader 2`, with the term. */
  readonly roles: string[] = []
  /** Reported snapshots, oldest first: `taken 7`, with the index. */
  readonly snapshots: string[] = []
  readonly started: Outcome<void> = { error: undefined, value: undefined, settled: false }
  readonly driver: RaftDriver
  readonly stateMachine: StateMachine
  nowMs = 0
  /** Called when the driver reports that it leads. */
  onLeading = (): void => {}
  #deferred: (() => void)[] = []
  #ticks: (() => void)[] = []

  constructor({
    settings = {},
    members = [memberNamed('a')],
    stored,
    storedBytes,
    left,
    seed = 1,
    scopes,
    catchUpStore,
  }: BenchInit = {}) {
    const clock: Clock = {
      now: () => this.nowMs,
      every: (_, run) => {
        this.#ticks.push(run)
        return { cancel: () => this.#ticks.splice(this.#ticks.indexOf(run), 1) }
      },
      after: (delayMs, run) => {
        this.timers.push({ delayMs, run })
        return { cancel: () => {} }
      },
      defer: (run) => {
        this.#deferred.push(run)
      },
    }
    const logStore: LogStore = {
      load: (done) => done(undefined, stored),
      write: (write, done) => {
        this.begun.push('write')
        this.writes.push({ write, done })
      },
      compact: (snapshot, through, done) => this.compactions.push({ snapshot, through, done }),
    }
    const stateMachine: StateMachine = {
      apply: (entries, done) => {
        this.begun.push('apply')
        this.applies.push({ entries, done })
      },
      snapshot: (_, done) => this.wantedSnapshots.push(done),
      restore: (snapshot, done) => this.restores.push({ snapshot, done }),
      isReplaceable: (error) => error === DAMAGED,
    }
    this.stateMachine = stateMachine
    this.driver = new RaftDriver(
      {
        clock,
        logStore,
        catchUpStore,
        stateMachine,
        scopes,
        appliedNote: { left, write: (position) => this.#note(position) },
        snapshots: {
          save: (snapshot, _, done) =>
            this.saves.push({
              snapshot,
              done: (error, size) => {
                if (error === undefined) this.files.add(snapshot.index)
                done(error, size)
              },
            }),
          sizeOf: () => storedBytes,
          retain: ({ index }, inUse) => {
            this.retained.push(index)
            for (const file of this.files)
              if (file < index && !inUse.some((used) => used.index === file)) this.files.delete(file)
          },
        },
        transport: {
          send: (message) => this.sent.push(message),
          sendSnapshot: (message, done) => this.transfers.push({ message, done }),
          setMembers: () => {},
        },
        prng: createPrng(seed),
        logger: silentLogger,
      },
      {
        id: 'a',
        // The delay is only enabled in its own tests.
        settings: resolveRaftSettings({ applyDelayMs: 0, ...settings }),
        bootstrap: members,
        onRoleChange: ({ role, term }) => {
          this.roles.push(`${role} ${term}`)
          if (role === 'leader') this.onLeading()
        },
        onSnapshot: (what, { index }) => this.snapshots.push(`${what} ${index}`),
        onFatal: (error) => this.fatal.push(error),
      },
    )
    this.driver.start((error) => Object.assign(this.started, { error, settled: true }))
    // A founder's first write.
    if (stored === undefined) this.finishWrite()
  }

  #note(position: LogPosition): void {
    if (this.noteError !== undefined) throw this.noteError
    this.notes.push(position)
  }

  /** Runs deferred work, and the work that it defers. */
  run(): void {
    while (this.#deferred.length > 0) for (const run of this.#deferred.splice(0)) run()
  }

  tick(count = 1): void {
    for (let i = 0; i < count; i++) {
      for (const tick of this.#ticks) tick()
      this.run()
    }
  }

  receive(message: Message): void {
    this.driver.receive(message)
    this.run()
  }

  finishWrite(error?: Error): void {
    this.writes.shift()?.done(error)
    this.run()
  }

  finishApply(error?: Error): void {
    const apply = this.applies.shift()
    apply?.done(
      error,
      apply.entries.map((entry) => `result of ${entry.index}`),
    )
    this.run()
  }

  /** Completes writes and applies until none is left. */
  finishAll(): void {
    this.run()
    while (this.writes.length + this.applies.length > 0) {
      this.finishWrite()
      this.finishApply()
    }
  }

  finishStateSnapshot(): void {
    const state: StateSnapshot = { chunks: async function* () {}, release: () => {} }
    this.wantedSnapshots.shift()?.(undefined, state)
    this.run()
  }

  finishSave(error?: Error): void {
    this.saves.shift()?.done(error, 0)
    this.run()
  }

  /** Requests a snapshot now. */
  takeSnapshot(trailingEntries?: number): Outcome<boolean> {
    const outcome = outcomeOf<boolean>((done) => this.driver.takeSnapshot(trailingEntries, done))
    this.run()
    return outcome
  }

  finishCompaction(): void {
    this.compactions.shift()?.done(undefined)
    this.run()
  }

  finishRestore(error?: Error): void {
    this.restores.shift()?.done(error)
    this.run()
  }

  propose(data: Uint8Array): Outcome {
    return outcomeOf((done) => this.driver.propose(data, done))
  }

  read(): Outcome<number> {
    return outcomeOf((done) => this.driver.readIndex(done))
  }

  /** Waits until it has reached the progress of its previous process. */
  resume(): Outcome<number> {
    return outcomeOf((done) => this.driver.resume(done))
  }
}

function outcomeOf<T>(start: (done: Callback<T>) => void): Outcome<T> {
  const outcome: Outcome<T> = { error: undefined, value: undefined, settled: false }
  start((error, value) => Object.assign(outcome, { error, value, settled: true }))
  return outcome
}

/** The only voter of a cluster, which leads and has applied its first two entries. */
export function soleLeader(settings: Partial<RaftSettings> = {}): Bench {
  const bench = new Bench({ settings })
  while (bench.driver.role !== 'leader') {
    bench.tick()
    bench.finishWrite()
  }
  bench.finishAll()
  return bench
}

/** One of the nodes a, b and c, which has not heard from any other yet. */
export function memberOfThree(settings: Partial<RaftSettings> = {}, seed = 1): Bench {
  return new Bench({ settings, members: ['a', 'b', 'c'].map(memberNamed), seed })
}

/** The leader of three nodes in term 2, elected by c. Its first two entries are committed with c, and applied. */
export function leaderOfThree(settings: Partial<RaftSettings> = {}, bench = memberOfThree(settings)): Bench {
  while (bench.driver.role !== 'pre-candidate') bench.tick()
  bench.receive({ type: 'pre-vote-response', from: 'c', to: 'a', term: 2, granted: true })
  bench.finishWrite()
  bench.receive({ type: 'vote-response', from: 'c', to: 'a', term: 2, granted: true })
  bench.finishWrite()
  acknowledge(bench, 'c', 2)
  bench.finishAll()
  return bench
}

/** The member reports that it has everything up to `index` on its disk. */
export function acknowledge(bench: Bench, from: string, index: number, term = 2): void {
  bench.receive({
    type: 'append-response',
    from,
    to: 'a',
    term,
    index,
    reject: false,
    hintIndex: 0,
    hintTerm: 0,
  })
}
