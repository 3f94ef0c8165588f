/**
 * A transaction with a turn in its namespace's line. It runs on the tip while it can, and otherwise waits for the commits
 * in flight, and continues as a draft.
 *
 * The tip has commits that may yet fail. So a caller gets no row and no outcome that depends on them, until they have
 * taken effect. Only a write's success and a plain INSERT's row are given at once: the commit's digests cover them, and a
 * transaction that ends in another way waits, and fails if they were wrong.
 */
import { isDeepStrictEqual } from 'node:util'
import { unconfirmed } from '../../api/index.ts'
import { timerMs, waitWithin } from '../../base/index.ts'
import {
  commitRequest,
  type Draft,
  type DraftInit,
  type DraftOutcome,
  draftConflict,
  isSureCount,
  newTransaction,
  onlyReads,
  plainRoleOf,
  type RecordedTransaction,
  returnsOwnRow,
  type SqlResult,
  type Tip,
} from '../../sql/index.ts'
import { type BatchStep, isMet, type StepResult } from '../../sql/portable/index.ts'
import type { Lease, LineTransaction, RunningCall } from './backend.ts'
import type { BackendComponents } from './components.ts'
import { stepErrorOf } from './connection.ts'
import type { Line, Turn } from './line.ts'

/** How long a result waits for earlier commits. */
const WAIT = { timeoutMs: 5_000 }

interface TipTransactionInit extends DraftInit {
  readonly namespace: string
  readonly line: Line
  readonly turn: Turn
}

export class TipTransaction implements LineTransaction, Draft, Lease {
  readonly #components: BackendComponents
  readonly #init: TipTransactionInit
  readonly #lineage: Tip['lineage']
  /** How many commits of the lineage precede this transaction. */
  readonly #place: number
  readonly #endOfTurn = Promise.withResolvers<void>()
  readonly #timer: NodeJS.Timeout
  /** The steps whose results the caller has got, until a draft has replayed them. */
  #shown: RecordedTransaction
  #isOnTip: boolean
  #draft: Promise<Draft> | undefined
  #isReplayed = false
  #isClosed = false
  /** Whether the lease is this transaction's alone. */
  #ownsLease = false

  constructor(components: BackendComponents, init: TipTransactionInit) {
    const { tip, lease } = init.turn
    this.#components = components
    this.#init = init
    this.#lineage = tip.lineage
    this.#place = tip.lineage.length
    this.#shown = newTransaction(init.state)
    this.#isOnTip = tip.begin(this.#shown)
    void lease.during(() => this.#endOfTurn.promise)
    this.#timer = setTimeout(() => {
      // The draft pins the version that this transaction has seen, before others change it.
      const release = (): void => this.release()
      this.#leave().then(release, release)
    }, timerMs(components.writeLeases.turnMs)).unref()
  }

  get isHeld(): boolean {
    const { line, turn } = this.#init
    return line.isCurrent(turn) && turn.lease.isHeld
  }

  get isUnconfirmed(): boolean {
    return !this.#isReplayed && this.#lineage.holds(this.#place) !== true
  }

  during<T>(work: () => Promise<T>): Promise<T> {
    return work()
  }

  release(isCommitted = false): void {
    const { line, turn } = this.#init
    clearTimeout(this.#timer)
    this.#isOnTip = false
    this.#endOfTurn.resolve()
    if (this.#ownsLease) turn.lease.release(isCommitted)
    line.end(turn)
  }

  async run(
    steps: readonly BatchStep[],
    options?: { readonly stopsAtWrite?: boolean },
  ): Promise<DraftOutcome> {
    const mayRun = this.#isOnTip && !(options?.stopsAtWrite && !onlyReads(steps))
    const outcome = mayRun ? await this.#runOnTip(steps) : undefined
    if (outcome !== undefined) return outcome
    // A conflict in the replay would end the transaction, which a ROLLBACK takes for its success.
    const [first] = steps
    if (this.isUnconfirmed && first && plainRoleOf(first) === 'rollback' && !(await this.#isFounded()))
      return this.#unfounded(1)
    const ran = await (await this.#leave()).run(steps, options)
    this.#isReplayed = true
    return ran
  }

  /** Returns undefined, having shown nothing, if the steps must run on a draft. */
  async #runOnTip(steps: readonly BatchStep[]): Promise<DraftOutcome | undefined> {
    const { tip } = this.#init.turn
    const results: StepResult[] = []
    let mustWait = false
    let role: ReturnType<typeof plainRoleOf>
    tip.allow(steps.length)
    for (const step of steps) {
      const hasBegun = this.#shown.steps.length > 0 || results.length > 0
      if (!isMet(step.condition, results, !hasBegun)) return undefined
      role = plainRoleOf(step)
      if (hasBegun === (role === 'begin')) return undefined
      const result = tip.run(step)
      if (result === undefined) return undefined
      results.push(result)
      mustWait ||= this.#lineage.holds(this.#place) !== true && !mayShow(tip, step, result)
      if (role === 'commit' || role === 'rollback') break
    }
    const { replay, state, hasWritten } = tip.transaction
    const commits = role === 'commit' && hasWritten
    if (role === 'rollback' || (role === 'commit' && !commits)) {
      this.release()
      return (await this.#isFounded()) ? { results, state, isOpen: false } : this.#unfounded(results.length)
    }
    if (mustWait && !((await this.#isFounded()) && this.#isOnTip)) return undefined
    if (commits) return { results, state, isOpen: false, commit: commitRequest(replay) }
    this.#shown = { ...replay, steps: [...replay.steps] }
    return { results, state, isOpen: true }
  }

  /** Whether the commits that this transaction has built on have taken effect. */
  async #isFounded(): Promise<boolean> {
    const known = this.#lineage.holds(this.#place)
    if (known === undefined) this.#init.line.hurry()
    return known ?? (await waitWithin(WAIT, this.#lineage.untilKnown(this.#place)).catch(() => false))
  }

  /** The outcome of a call whose step number `count` has ended the transaction. */
  #unfounded(count: number): DraftOutcome {
    const results = Array(count).fill(stepErrorOf(unconfirmed()))
    return { results, state: this.#init.state, isOpen: false }
  }

  #leave(): Promise<Draft> {
    this.#isOnTip = false
    this.#draft ??= this.#openDraft()
    return this.#draft
  }

  async #openDraft(): Promise<Draft> {
    const { line, namespace, state, limits } = this.#init
    await line.drain()
    if (this.#lineage.isReplaced) throw draftConflict('the database was loaded, restored or deleted')
    const draft = await this.#components.sql.draft(namespace, { state, limits, replay: this.#shown })
    if (this.#isClosed) draft.close()
    return draft
  }

  async describe(sql: string): ReturnType<Draft['describe']> {
    return await (await this.#leave()).describe(sql)
  }

  async rebase(): Promise<boolean> {
    return await (await this.#leave()).rebase()
  }

  commitInLine(
    entry: NonNullable<DraftOutcome['commit']>,
    call: RunningCall,
  ): Promise<readonly SqlResult[]> | undefined {
    const { line, turn } = this.#init
    if (!this.#isOnTip) return undefined
    const committing = line.commit(turn, { entry, caller: call, left: call.left })
    this.release()
    return committing
  }

  async takeLease(): Promise<string | undefined> {
    const { line, turn } = this.#init
    if (!this.#isReplayed && line.isCurrent(turn)) await line.drain()
    if (!this.isHeld) return undefined
    // Nobody else may commit with this id, or their commit would be taken for a retry.
    line.handOver()
    this.#ownsLease = true
    return turn.lease.id
  }

  close(): void {
    this.#isClosed = true
    this.#isOnTip = false
    this.#draft?.then((draft) => draft.close()).catch(() => {})
  }
}

/** Whether the result may be given while the commits before it could still fail. */
function mayShow(tip: Tip, step: BatchStep, result: Extract<StepResult, { kind: 'done' }>): boolean {
  if (result.lastInsertId !== undefined) {
    if (result.columns.length > 0 && !returnsOwnRow(step)) return false
    return isSureCount(step, result.rowsAffected, (query) => {
      const counted = tip.readApplied(query)
      return counted?.kind === 'done' ? counted.values[0]?.[0] : undefined
    })
  }
  if (result.columns.length === 0) return true
  const applied = step.wantsRows === false ? undefined : tip.readApplied(step)
  return applied?.kind === 'done' && isDeepStrictEqual(applied.values, result.values)
}
