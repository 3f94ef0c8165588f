/**
 * An open transaction: its uncommitted state (the draft), and the namespace's write lease. The lease avoids conflicts
 * but is not needed for correctness, so the transaction survives losing it. Before its next write, the transaction
 * reacquires the lease and rebases the draft.
 */
import { assert, DebrosError, type FairSlots, hasErrorCode } from '../../base/index.ts'
import { batchOutcomeOf, beginningOf, type Draft, type DraftOutcome, draftConflict } from '../../sql/index.ts'
import {
  type BatchStep,
  BEGIN_REHEARSAL,
  type SessionState,
  type SqlBatch,
  type StepResult,
} from '../../sql/portable/index.ts'
import type { BatchBackend, Lease, LineTransaction, RunningCall } from './backend.ts'

/**
 * The fraction of a call's timeout that may be spent waiting for the write lease or the draft. Giving up early leaves
 * time to tell the caller that nothing was applied.
 */
const WAIT_SHARE = 0.9

/** A transaction that spans several requests. Calls must not overlap. Close it after any call rejects. */
export class OpenTransaction {
  readonly #backend: BatchBackend
  readonly #begin: BatchStep
  readonly #commitId: string
  /** Whether the transaction began with READONLY, in which case SQLite rejects its writes. */
  readonly #isReadOnly: boolean
  readonly #isRehearsal: boolean
  #releaseSlot: (() => void) | undefined
  #lease: Lease | undefined
  #draft: Draft | undefined
  #inLine: LineTransaction | undefined
  /**
   * Whether the draft (the uncommitted state) was just opened or rebased. If so, the next steps run even if the write
   * lease has been lost. This prevents a livelock in which a slow rebase loses the lease, which forces another rebase.
   */
  #isFresh = true

  constructor(backend: BatchBackend, begin: BatchStep) {
    const { sql } = begin
    this.#backend = backend
    this.#begin = begin
    this.#commitId = backend.newId()
    this.#isReadOnly = beginningOf(sql) === 'read-only'
    this.#isRehearsal = sql === BEGIN_REHEARSAL
  }

  /**
   * Opens the transaction's draft (its uncommitted state). `slots` limits this node's open transactions. A transaction
   * that is still waiting for the write lease takes no slot, because the lease's wait queue has its own limit.
   */
  async open(state: SessionState, call: RunningCall, slots: FairSlots): Promise<void> {
    const holder = await this.#backend.admit(call)
    if (call.mayWrite && !this.#isReadOnly && !this.#isRehearsal) {
      this.#inLine = await waitForTurn(call, (waiting) =>
        this.#backend.joinLine?.(this.#begin, state, waiting),
      )
      this.#lease = this.#draft = this.#inLine
      if (this.#inLine === undefined) await this.#acquire(call)
    }
    this.#releaseSlot = slots.take(holder)
    if (this.#releaseSlot === undefined) {
      holder.count?.('rejections', 1)
      const message = 'too many transactions are open on this node; end one, or try again shortly'
      throw new DebrosError('TRANSACTION_BUSY', message, { retryable: true })
    }
    if (this.#inLine !== undefined) return
    await this.#busy(async () => {
      // Catch up first. A transaction without writes is not validated at commit, so it must not begin on stale data.
      await this.#backend.readIndex(call.namespace, call.left())
      this.#draft = await this.#backend.draft(call, state)
    })
  }

  /**
   * Runs steps on the draft. May stop early: after the step that ends the transaction, or before a write that needs
   * {@link prepareWrite}.
   */
  run(steps: readonly BatchStep[], call: RunningCall): Promise<DraftOutcome> {
    const { mayWrite, left } = call
    const hasLease = this.#isFresh || this.#lease?.isHeld === true
    const stopsAtWrite = !this.#isReadOnly && !(mayWrite && (hasLease || this.#isRehearsal))
    this.#isFresh = false
    const late = Promise.withResolvers<never>()
    const timer = this.#backend.clock.after(left().timeoutMs * WAIT_SHARE, () => late.reject(tooSlow()))
    const running = this.#busy(() =>
      this.#backend.reauthorized(call, this.draft.run(steps, { stopsAtWrite })),
    )
    return Promise.race([running, late.promise]).finally(() => timer.cancel())
  }

  async prepareWrite(call: RunningCall): Promise<void> {
    await this.#acquire(call)
    await this.#busy(() => this.#backend.readIndex(call.namespace, call.left()))
    if (!(await this.#busy(() => this.draft.rebase())))
      throw draftConflict('another write has changed what the transaction has read')
    this.#isFresh = true
  }

  /**
   * Proposes the draft's commit, and returns the result of the committing step. `requestId` defaults to the id for
   * which the lease was acquired.
   */
  async commit(
    entry: NonNullable<DraftOutcome['commit']>,
    batch: SqlBatch,
    call: RunningCall,
    requestId?: string,
  ): Promise<StepResult> {
    if (!call.mayWrite) throw new DebrosError('NOT_AUTHORIZED', 'the caller has lost the right to write')
    if (this.#isRehearsal) throw new DebrosError('SQL_REFUSED', 'a rehearsal cannot commit')
    const inLine = requestId === undefined ? this.#inLine?.commitInLine(entry, call) : undefined
    const { results } = inLine
      ? batchOutcomeOf(await inLine, batch)
      : await this.#commitAlone(entry, batch, call, requestId)
    assert(results[0] !== undefined, 'a commit has a result')
    return results[0]
  }

  async #commitAlone(...[entry, batch, call, named]: Parameters<OpenTransaction['commit']>) {
    const leaseId = (await this.#inLine?.takeLease()) ?? this.#commitId
    // While the write lease is held, it blocks all writes except the commit whose id it was acquired with. So if the
    // commit uses a different request id, release the lease first, or the transaction would block itself.
    if (named !== undefined) this.#lease?.release()
    const outcome = await this.#busy(() => this.#backend.commit(entry, batch, call, named ?? leaseId))
    this.#lease?.release(true)
    return outcome
  }

  get isUnconfirmed(): boolean {
    return this.#inLine?.isUnconfirmed === true
  }

  get draft(): Draft {
    assert(this.#draft !== undefined, 'the transaction is open')
    return this.#draft
  }

  /** Releases the transaction's resources. Idempotent. */
  close(): void {
    this.#lease?.release()
    this.#releaseSlot?.()
    this.#draft?.close()
  }

  async #acquire(call: RunningCall): Promise<void> {
    this.#lease?.release()
    this.#lease = await waitForTurn(call, ({ namespace, left }) =>
      this.#backend.acquire(namespace, this.#commitId, left()),
    )
  }

  #busy<T>(work: () => Promise<T>): Promise<T> {
    return this.#lease?.during(work) ?? work()
  }
}

async function waitForTurn<T>(call: RunningCall, wait: (call: RunningCall) => Promise<T> | T): Promise<T> {
  const { timeoutMs, signal } = call.left()
  const waitMs = Math.ceil(timeoutMs * WAIT_SHARE)
  const left = () => ({ timeoutMs: Math.max(1, call.left().timeoutMs - (timeoutMs - waitMs)), signal })
  try {
    return await wait({ ...call, left })
  } catch (error) {
    if (hasErrorCode(error, 'CALL_TIMEOUT'))
      throw draftConflict(`it has waited ${waitMs} ms for other transactions that write to the namespace`)
    throw hasErrorCode(error, 'RAFT_BUSY')
      ? draftConflict('too many transactions wait to write to the namespace')
      : error
  }
}

function tooSlow(): DebrosError {
  const message = 'the transaction was rolled back, because a statement took longer than its request may'
  return new DebrosError('TRANSACTION_TIMEOUT', message, {
    details: { reason: 'timeout', keptChanges: false },
  })
}
