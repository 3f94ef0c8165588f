/** Authorizes and validates batches. Those of a transaction go to the node that has its draft, the others run here. */
import { requirePrincipal } from '../../api/access/index.ts'
import {
  decodeBatchCall,
  decodeBatchResponse,
  decodeDescription,
  encodeBatchCall,
  encodeBatchResponse,
  encodeDescription,
  type GuardedBatches,
  type TransactionHandle,
  toStatements,
} from '../../api/index.ts'
import { BATCH_LEVEL, DEFAULT_NAMESPACE, DebrosError, hasErrorCode, withinLimits } from '../../base/index.ts'
import {
  type CallerChecks,
  type CallLimits,
  type Consensus,
  callAborted,
  callTimeout,
  checkClient,
  countdown,
  freshRequestId,
  limitsOf,
  NEEDED,
  namedRequestId,
  principalFromWire,
  principalIn,
  principalToWire,
} from '../../cluster/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import { batchRequest, checkSqlSize, describeRequest, descriptionOf } from '../../sql/index.ts'
import { checkParameters, type StatementDescription, type StepError } from '../../sql/portable/index.ts'
import { TransactionCall } from '../../wire/index.ts'
import type { BatchCaller } from './backend.ts'
import { Coordinator, expired, nodeOf } from './coordinator.ts'
import { type BackendComponents, nodeBackend, requestOf } from './node-backend.ts'

const METHOD = 'db/transaction'

type BatchesComponents = BackendComponents &
  CallerChecks & { readonly consensus: Consensus; readonly rpc: Rpc }

export class Batches implements GuardedBatches {
  readonly #components: BatchesComponents
  readonly #selfId: string
  readonly #coordinator: Coordinator

  constructor(components: BatchesComponents, selfId: string) {
    this.#components = components
    this.#selfId = selfId
    this.#coordinator = new Coordinator(nodeBackend(components), selfId)
    components.rpc.handle(METHOD, 'member', (bytes) => this.#serve(TransactionCall.decode(bytes)))
  }

  run: GuardedBatches['run'] = async (batch, options) => {
    const { transaction } = batch
    const caller = this.#components.database.authorizeBatch(toStatements(batch.steps), options)
    checkSqlSize(batch.steps)
    checkParameters(batch.steps)
    // Validates the state and all conditions before any part runs.
    batchRequest(batch)
    const limits = limitsOf(options)
    if (transaction === undefined) {
      const { requestId: name } = options
      if (name === undefined) return await this.#coordinator.run(batch, caller, limits)
      const content = Buffer.concat([
        encodeBatchCall(batch),
        Buffer.from(JSON.stringify([caller.restricted, caller.mayWrite])),
      ])
      const requestId = namedRequestId(name, caller.namespace, content)
      return await this.#coordinator.run(batch, { ...caller, requestId }, limits)
    }
    if (!this.#isLocal(transaction, caller))
      return decodeBatchResponse(
        await this.#forward({ transaction, run: encodeBatchCall(batch) }, caller, limits),
      )
    // The batch continues when its caller gives up.
    const running = this.#coordinator.run(batch, caller, limits)
    const settled = running.catch(() => {})
    await withinLimits<void>(limits, 'unknown', (done) => settled.then(() => done(undefined)))
    return await running
  }

  describe: GuardedBatches['describe'] = async ({ sql, transaction }, options) => {
    const statements = toStatements([{ sql }])
    checkSqlSize(statements)
    const caller = this.#components.database.authorizeBatch(statements, options)
    const limits = limitsOf(options)
    if (transaction === undefined || this.#isLocal(transaction, caller))
      return await this.#describe(sql, transaction, caller, limits)
    return decodeDescription(await this.#forward({ transaction, describe: sql }, caller, limits))
  }

  /** Needs no rights, so that a caller who has lost them can still release the lease. */
  abandon: GuardedBatches['abandon'] = async (transaction, options) => {
    requirePrincipal(options)
    const caller = {
      namespace: options.namespace ?? DEFAULT_NAMESPACE,
      principal: principalIn(options),
      mayWrite: false,
    }
    if (this.#isLocal(transaction, caller)) return this.#coordinator.abandon(transaction, caller)
    // If its node cannot be reached, the transaction times out there.
    await this.#forward({ transaction }, caller, limitsOf(options)).catch(() => {})
  }

  /** Rolls back the transactions of this node. */
  stop(): void {
    this.#coordinator.stop()
  }

  #isLocal(transaction: TransactionHandle, { restricted }: BatchCaller): boolean {
    // A draft ignores rules, and the caller may have been restricted since it began.
    if (restricted !== undefined) throw expired()
    return nodeOf(transaction) === this.#selfId
  }

  async #describe(
    sql: string,
    transaction: TransactionHandle | undefined,
    caller: BatchCaller,
    limits: CallLimits,
  ): Promise<StatementDescription | StepError> {
    const found =
      transaction === undefined ? undefined : await this.#coordinator.describe(sql, transaction, caller)
    if (found !== undefined) return found
    const read = { request: requestOf(caller, 'query', describeRequest(sql)), principal: caller.principal }
    return descriptionOf(
      await this.#components.database.runBatch({ ...read, requestId: freshRequestId() }, limits),
    )
  }

  /** Retries once after a broken connection, which is safe because the other node runs a request once. */
  async #forward(
    call: Pick<TransactionCall, 'transaction' | 'run' | 'describe'>,
    { namespace, principal, mayWrite }: BatchCaller,
    limits: CallLimits,
  ): Promise<Uint8Array> {
    const { consensus, rpc } = this.#components
    const node = nodeOf(call.transaction)
    const member = consensus.config.members.find(({ id }) => id === node)
    if (member === undefined) throw expired()
    const head = { namespace, mayWrite, ...principalToWire(principal, { inForce: BATCH_LEVEL }) }
    const left = countdown(limits)
    const send = () =>
      rpc.call(member, METHOD, TransactionCall.encode({ ...call, ...head, ...left() }), left())
    try {
      return await send()
    } catch (error) {
      if (hasErrorCode(error, 'PEER_UNREACHABLE') || hasErrorCode(error, 'RPC_METHOD_UNKNOWN'))
        throw expired(error)
      if (hasErrorCode(error, 'PEER_CALL_TIMEOUT')) throw callTimeout(limits.timeoutMs, 'unknown')
      if (limits.signal?.aborted === true) throw callAborted('unknown', limits.signal.reason)
      if (!hasErrorCode(error, 'PEER_CALL_LOST')) throw error
      return await send().catch((cause: unknown) => {
        const message =
          "the transaction's node did not respond; if this request commits, it may have been applied"
        throw new DebrosError('PEER_CALL_LOST', message, { outcome: 'unknown', cause })
      })
    }
  }

  /** The other member has authorized, counted and validated the call. */
  async #serve(call: TransactionCall): Promise<Uint8Array> {
    const { transaction, namespace, mayWrite, run, describe } = call
    const caller = { namespace, principal: principalFromWire(call), mayWrite }
    if (run === undefined && describe === undefined) {
      this.#coordinator.abandon(transaction, caller)
      return new Uint8Array()
    }
    const { permissions, what } = NEEDED[mayWrite ? 'request' : 'query']
    await checkClient(this.#components, call, permissions, what)
    const limits = { timeoutMs: call.timeoutMs }
    if (run === undefined)
      return encodeDescription(await this.#describe(describe ?? '', transaction, caller, limits))
    return encodeBatchResponse(await this.#coordinator.run(decodeBatchCall(run), caller, limits))
  }
}
