/** Requests in flight, whose callers wait for a callback: proposals, reads and leadership transfers. */
import { DebrosError, TransitMap } from '../base/index.ts'
import type { RaftCore } from './core/core.ts'
import type { Entry, NodeId } from './core/types.ts'
import type { Shortcut } from './scoped-reads.ts'
import { type RaftSettings, ticksOf } from './settings.ts'
import type { Callback, Clock } from './types.ts'

interface Read {
  readonly done: Callback<number>
  readonly shortcut: Shortcut | undefined
}

/**
 * Reads in flight. They are batched until the next driver pass, then submitted to the core as one request. Each is
 * served once the state machine reaches the confirmed read index, or earlier if its {@link Shortcut} allows.
 */
export class ReadRequests {
  #gathered: Read[] = []
  /** Reads submitted to the core, keyed by request id. */
  readonly #asked = new Map<number, Read[]>()
  /** Reads with a confirmed read index, waiting for the state machine to reach it. */
  #confirmed: (Read & { readonly index: number })[] = []
  #id: number

  /** `firstId` is random, so that a late response to a read from before a restart cannot match a new read. */
  constructor(firstId: number) {
    this.#id = firstId
  }

  add(done: Callback<number>, shortcut?: Shortcut): void {
    this.#gathered.push({ done, shortcut })
  }

  /** Passes all collected reads to the core under one id. */
  ask(core: RaftCore): void {
    if (this.#gathered.length === 0) return
    this.#asked.set(++this.#id, this.#gathered)
    this.#gathered = []
    core.readIndex(this.#id)
  }

  /** Call this when the core has confirmed the read index `index`. `machineIndex` is the state machine's applied index. */
  confirmed(id: number, index: number, machineIndex: number): void {
    for (const { done, shortcut } of this.#take(id)) this.serve(index, machineIndex, done, shortcut)
  }

  /** Serves a read once the state machine, now at `machineIndex`, has reached `index`. */
  serve(index: number, machineIndex: number, done: Callback<number>, shortcut?: Shortcut): void {
    if (index <= machineIndex || shortcut?.(index)) done(undefined, index)
    else this.#confirmed.push({ index, done, shortcut })
  }

  aborted(id: number, error: Error): void {
    for (const { done } of this.#take(id)) done(error, 0)
  }

  /** Call this whenever a waiting read may have become servable. */
  applied(machineIndex: number): void {
    const waiting = this.#confirmed.splice(0)
    for (const { index, done, shortcut } of waiting) this.serve(index, machineIndex, done, shortcut)
  }

  fail(error: Error): void {
    const all = [this.#gathered, ...this.#asked.values(), this.#confirmed].flat()
    this.#gathered = []
    this.#asked.clear()
    this.#confirmed = []
    for (const { done } of all) done(error, 0)
  }

  #take(id: number): Read[] {
    const waiting = this.#asked.get(id) ?? []
    this.#asked.delete(id)
    return waiting
  }
}

export interface Applied {
  readonly index: number
  readonly term: number
  /** The state machine's result. */
  readonly result: unknown
}

/**
 * Tracks proposals until their outcome is known. A proposal counts as dropped only once a different entry is committed
 * at its index. Even if it is overwritten in this node's log, another node may still have the entry, and a later leader
 * may commit it (Raft paper, figure 8).
 */
export class PendingProposals {
  readonly #byIndex = new TransitMap<number, { readonly term: number; readonly done: Callback<Applied> }>()

  get size(): number {
    return this.#byIndex.size
  }

  add(index: number, term: number, done: Callback<Applied>): void {
    const overwritten = this.#byIndex.get(index)
    this.#byIndex.delete(index)
    this.#byIndex.set(index, { term, done })
    overwritten?.done(leadershipLost(), undefined as never)
  }

  awaits(entry: Entry): boolean {
    return this.#byIndex.get(entry.index)?.term === entry.term
  }

  applied(entry: Entry, result: unknown): void {
    const pending = this.#byIndex.get(entry.index)
    if (pending === undefined) return
    this.#byIndex.delete(entry.index)
    if (pending.term === entry.term) {
      pending.done(undefined, { index: entry.index, term: entry.term, result })
      return
    }
    const message = 'a new leader replaced the write before it was committed'
    pending.done(new DebrosError('RAFT_PROPOSAL_DROPPED', message, { retryable: true }), undefined as never)
  }

  /** Fails the proposals selected by `which`. Their outcome is unknown: they may have been applied, or may still be. */
  abandon(
    which: (proposal: { readonly index: number; readonly term: number }) => boolean,
    error: Error,
  ): void {
    for (const [index, { term, done }] of this.#byIndex.entries()) {
      if (!which({ index, term })) continue
      this.#byIndex.delete(index)
      done(error, undefined as never)
    }
  }
}

export function leadershipLost(cause?: unknown): DebrosError {
  return new DebrosError(
    'RAFT_LEADERSHIP_LOST',
    'leadership lost while committing log: the write may or may not have been applied',
    { outcome: 'unknown', cause },
  )
}

export function stoppedError(outcome: 'not-applied' | 'unknown'): DebrosError {
  return new DebrosError('RAFT_STOPPED', 'the node is stopping', { retryable: true, outcome })
}

export function noLeader(): DebrosError {
  return new DebrosError('RAFT_NO_LEADER', 'no leader can confirm the read now', { retryable: true })
}

export function transferFailed(reason: string): DebrosError {
  return new DebrosError('RAFT_TRANSFER_FAILED', reason, { retryable: true })
}

/** The candidates for a leadership transfer: one voter, a map from voters to priorities, or undefined for any voter. */
export type Successors = NodeId | ReadonlyMap<NodeId, number> | undefined

interface LeadershipTransfer {
  readonly to: Successors
  readonly clock: Clock
  readonly settings: RaftSettings
  readonly isStopped: () => boolean
  /** Call this when the core has output. */
  readonly wake: () => void
}

/**
 * Transfers leadership away from this node. Calls back once it is no longer the leader, or with `RAFT_TRANSFER_FAILED`.
 *
 * Writes pause during an attempt, so the target must first prove that it is alive by answering a fresh heartbeat. The
 * best candidate (by priority, then match index) gets half an election timeout to respond. After that, the best
 * responsive candidate is chosen. Each candidate is tried once.
 */
export function runLeadershipTransfer(core: RaftCore, init: LeadershipTransfer, done: Callback): void {
  const { to, clock, settings } = init
  const priorities = typeof to === 'string' ? new Map([[to, 0]]) : to
  const tried: NodeId[] = []
  const candidates = () =>
    core.successors
      .filter(({ id }) => !tried.includes(id) && (priorities?.has(id) ?? true))
      .sort((a, b) => (priorities?.get(b.id) ?? 0) - (priorities?.get(a.id) ?? 0))
  if (candidates().length === 0) {
    clock.defer(() => done(transferFailed('no other voter can take over'), undefined))
    return
  }
  const electionTicks = ticksOf(settings.electionTimeoutMs, settings)
  /** The heartbeat round that candidates must acknowledge. Undefined while a transfer attempt is in progress. */
  let round: number | undefined = core.pollFollowers()
  let ticks = 0
  /** Advances the transfer by one step. Returns false to give up. */
  const proceed = (): boolean => {
    if (round === undefined) {
      if (core.transferTarget !== undefined) return ticks <= 2 * electionTicks
      round = core.pollFollowers()
      ticks = 0
      return candidates().length > 0
    }
    const asked = round
    const target = candidates().find(
      (one, rank) => one.round >= asked && (rank === 0 || 2 * ticks > electionTicks),
    )
    if (target === undefined) return ticks <= electionTicks
    tried.push(target.id)
    round = undefined
    ticks = 0
    return core.transferLeadership(target.id)
  }
  const poll = clock.every(settings.tickMs, () => {
    ticks++
    const leads = core.role === 'leader'
    if (leads && !init.isStopped() && proceed()) return init.wake()
    poll.cancel()
    done(leads ? transferFailed('the chosen node did not take over in time') : undefined, undefined)
  })
}
