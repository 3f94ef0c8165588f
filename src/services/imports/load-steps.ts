/**
 * Replicates one step of an import (see staged-loads.ts in src/sql). Sends the step to the leader, retries if the
 * response is lost, and backs off if the log is overloaded.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { type Authorization, isBound, OWN_WORK } from '../../api/access/index.ts'
import { type DatabaseResponse, MODES, modeFromWire } from '../../api/index.ts'
import type { Identity, Payer, Quotas } from '../../auth/index.ts'
import { Backoff, checkNamespace, DebrosError, FIRST_LEVEL } from '../../base/index.ts'
import { randomUint32 } from '../../base/system/index.ts'
import {
  type CallerChecks,
  type CallLimits,
  callAborted,
  checkClient,
  commit,
  type FeatureLevel,
  freshRequestId,
  type LeaderCall,
  type LogSharer,
  loadFromWire,
  loadToWire,
  NEEDED,
  Proposer,
  type ProposerComponents,
  type RequestName,
  responseFromWire,
  responseToWire,
  sinceFirst,
  WORK_MS,
  type WriteHead,
} from '../../cluster/index.ts'
import { decodeBranch, type SqlLoad, type SqlMode, type SqlResult } from '../../sql/index.ts'
import { LoadRequest as WireRequest } from '../../wire/index.ts'

const METHOD = 'db/load'
const BUSY = new Set(['RAFT_BUSY', 'RPC_BUSY'])
/** The backoff for resending a chunk when the log is overloaded. */
const BACKOFF = { delayMs: 10, delayMaxMs: 500 }
const ABORT_TIMEOUT_MS = 5_000
const LOAD = { permissions: ['load'], what: 'load' } as const
/** Branching needs the permission `all`, because it exposes one namespace's data to the readers of another. */
const BRANCH = { permissions: ['all'], what: 'copy a database' } as const

export interface LoadStepsComponents extends CallerChecks, ProposerComponents {
  readonly identity: CallerChecks['identity'] & ProposerComponents['identity'] & Pick<Identity, 'tenants'>
  readonly featureLevel: FeatureLevel
  readonly quotas: Quotas
}

type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never

/** A step without the fields that the leader adds: time, seed and feature level. */
export type Step = DistributiveOmit<SqlLoad, 'mode' | 'timeMs' | 'seed' | 'featureLevel'>

export interface StepOptions extends Authorization {
  /** The idempotency key, which must be the same for every attempt. @default a new id */
  readonly requestId?: string
  /**
   * The SQL mode of the original request. Set only if this step is part of a large SQL request that was split into
   * chunks.
   * @default the step belongs to an import
   */
  readonly requestMode?: SqlMode | undefined
  readonly payer?: Payer
  /**
   * Gives each attempt a log index up to which the step cannot have been applied, for deduplication; see `sinceFirst`.
   * @default this is the first attempt
   */
  readonly since?: Since
  readonly sharer?: LogSharer | undefined
}

type Since = ReturnType<typeof sinceFirst>

export class LoadSteps {
  readonly #components: LoadStepsComponents
  readonly #servedBy: () => string
  readonly #proposer: Proposer<StepRequest, DatabaseResponse>

  constructor(components: LoadStepsComponents, { servedBy }: { servedBy: () => string }) {
    this.#components = components
    this.#servedBy = servedBy
    this.#proposer = new Proposer(components, {
      method: METHOD,
      runOnLeader: (...write) => this.#propose(...write),
      cost: ({ step }) => ({ workMs: step.step === 'commit' ? WORK_MS.full : 0 }),
      leased: ({ step }) => (step.step === 'commit' ? step.namespace : undefined),
      encode: ({ step, requestMode, payer }, head) =>
        WireRequest.encode({
          ...head,
          payer,
          step: loadToWire(completed(step, UNSTAMPED)),
          requestMode: requestMode && MODES[requestMode],
        }),
      receive: (bytes) => this.#receive(bytes),
      encodeResult: responseToWire,
      decodeResult: responseFromWire,
    })
  }

  /** Stages one chunk, and returns the reason if it was rejected. An import's first chunk waits for a free staging slot. */
  async stage(
    step: Extract<Step, { step: 'stage' }>,
    options: StepOptions,
    limits: CallLimits,
  ): Promise<string | undefined> {
    const pauses = new Pauses(limits)
    for (;;) {
      const [refusal] = (await this.send(step, options, pauses.remaining)).results
      if (refusal?.kind !== 'error') return undefined
      if (step.offset > 0 || !(await pauses.next())) return refusal.message
    }
  }

  /** Sends a step to the leader, retrying with backoff while the log is overloaded. Steps are safe to retry. */
  async send(step: Step, options: StepOptions, limits: CallLimits): Promise<DatabaseResponse> {
    const { consensus } = this.#components
    const { principal, needs, requestMode, payer, sharer, requestId = freshRequestId() } = options
    const { since = sinceFirst(() => consensus.commitIndex) } = options
    const call = { requestId, since, sharer, authorization: { principal, needs } }
    const pauses = new Pauses(limits)
    for (;;) {
      try {
        return await this.#proposer.submit({ step, requestMode, payer }, call, pauses.remaining)
      } catch (error) {
        const isBusy = error instanceof DebrosError && BUSY.has(error.code) && error.outcome === 'not-applied'
        if (!isBusy || !(await pauses.next())) throw error
      }
    }
  }

  /** Discards an import's staged chunks. Best effort, because they expire on all replicas anyway. */
  abandon(load: Pick<Step, 'loadId' | 'namespace'>, options: StepOptions): void {
    // As the node, because the caller's rights may have been withdrawn.
    const own = isBound(options.principal) ? { ...options, ...OWN_WORK } : options
    this.send({ ...load, step: 'abort' }, own, { timeoutMs: ABORT_TIMEOUT_MS }).catch(() => {})
  }

  async #propose(
    { step, payer }: StepRequest,
    name: RequestName,
    limits: CallLimits,
    { log }: LeaderCall,
  ): Promise<DatabaseResponse> {
    const { featureLevel, identity, quotas } = this.#components
    const timeMs = Date.now()
    const load = completed(step, { timeMs, seed: randomUint32(), featureLevel: featureLevel.inForce })
    const request = step.step === 'commit' ? { ...name, timeMs } : undefined
    const countTime = (ms: number) => identity.tenants.usage.add(step.namespace, 'writeTimeMs', ms)
    if ('data' in step) quotas.takeDisk(step.data.length)
    if ('data' in step) identity.tenants.usage.add(step.namespace, 'writtenBytes', step.data.length)
    const { result, index } = await quotas.grow(step, request && payer, limits, (space, left) => {
      const command = { kind: 'load', request, load: { ...load, ...space } } as const
      return commit<readonly SqlResult[]>(log, command, left, countTime)
    })
    return { results: result, raftIndex: index, servedBy: this.#servedBy() }
  }

  /** Decodes a step that another node has forwarded to this one as the presumed leader. */
  async #receive(bytes: Uint8Array): Promise<{ readonly write: StepRequest; readonly head: WriteHead }> {
    const { step, requestMode: mode, payer, ...head } = WireRequest.decode(bytes)
    if (step === undefined) throw new DebrosError('REQUEST_INVALID', 'a load without a step')
    checkNamespace(step.namespace)
    const made = loadFromWire(step, UNSTAMPED)
    const isLoad = mode === undefined || (made.step === 'commit' && made.content !== 'request')
    const requestMode = isLoad ? undefined : modeFromWire(mode)
    const isBranch = made.step === 'commit' && made.content === 'branch'
    if (isBranch) checkNamespace(decodeBranch(made.data).from)
    const { permissions, what } = requestMode === undefined ? (isBranch ? BRANCH : LOAD) : NEEDED[requestMode]
    await checkClient(this.#components, head, permissions, what)
    return { write: { step: made, requestMode, payer }, head }
  }
}

interface StepRequest extends Pick<StepOptions, 'requestMode' | 'payer'> {
  readonly step: Step
}

/** The fields that the leader adds. */
type Stamp = { readonly timeMs: number; readonly seed: number; readonly featureLevel: number }

const UNSTAMPED: Stamp = { timeMs: 0, seed: 0, featureLevel: FIRST_LEVEL }

function completed(step: Step, { seed, ...stamp }: Stamp): SqlLoad {
  const common = { mode: 'load', ...stamp } as const
  return step.step === 'commit' ? { ...step, ...common, seed } : { ...step, ...common }
}

/** Exponential backoff within the caller's timeout. */
class Pauses {
  readonly #deadlineMs: number
  readonly #signal: AbortSignal | undefined
  readonly #backoff = new Backoff(BACKOFF)

  constructor({ timeoutMs, signal }: CallLimits) {
    this.#deadlineMs = performance.now() + timeoutMs
    this.#signal = signal
  }

  get remaining(): CallLimits {
    return { timeoutMs: Math.max(1, this.#deadlineMs - performance.now()), signal: this.#signal }
  }

  /**
   * Waits for the next backoff delay. Returns false immediately if that would pass the deadline, and rejects if the
   * caller aborts.
   */
  async next(): Promise<boolean> {
    const signal = this.#signal
    const delayMs = this.#backoff.next()
    if (performance.now() + delayMs > this.#deadlineMs) return false
    await sleep(delayMs, undefined, signal && { signal }).catch(() => {
      throw callAborted('not-applied', signal?.reason)
    })
    return true
  }
}
