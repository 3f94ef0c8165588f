/** The leader's side of a SQL request: it adds the time, seed and time limit, and proposes the entry or serves the read. */

import { MAINTAINER } from '../../api/access/index.ts'
import {
  type DatabaseResponse,
  forwardedSqlFromWire,
  forwardedSqlToWire,
  type SqlRequest,
} from '../../api/index.ts'
import { type Identity, payerFor, type Quotas } from '../../auth/index.ts'
import { checkNamespace, DebrosError, KEPT_ROWIDS_LEVEL } from '../../base/index.ts'
import { randomUint32 } from '../../base/system/index.ts'
import {
  type CallerChecks,
  type CallLimits,
  type Cost,
  checkClient,
  commit,
  type FeatureLevel,
  inspect,
  type LeaderCall,
  type LeaderHandler,
  type LoadShedders,
  NEEDED,
  type Prepared,
  principalFromWire,
  type RequestName,
  responseFromWire,
  responseToWire,
  stepsIn,
  streamsFromWire,
  streamsToWire,
  type Turn,
  WORK_MS,
  type WriteHead,
} from '../../cluster/index.ts'
import type { TransactionMessages } from '../../pubsub/index.ts'
import {
  encodeSqlEntry,
  hasVacuum,
  SHARE_WORK_MIN,
  type SqlMachine,
  type SqlResult,
} from '../../sql/index.ts'
import { DatabaseRequest as WireRequest } from '../../wire/index.ts'
import type { LocalReads } from './local-reads.ts'
import type { TimeLimits } from './time-limits.ts'
import { checkVacuum } from './vacuum-check.ts'

/**
 * The most values that a forwarded read may return. Encoding one takes a microsecond or two on the leader's main
 * thread, which delays heartbeats.
 */
const FORWARDED_VALUES_MAX = 500_000

export interface LeaderRequest extends Omit<Prepared, 'requestId' | 'principal' | 'asked' | 'right'> {
  /** Whether the request goes through the log. */
  readonly logged: boolean
}

export interface SqlLeaderComponents extends CallerChecks {
  readonly identity: CallerChecks['identity'] & Pick<Identity, 'logins' | 'tenants'>
  readonly featureLevel: FeatureLevel
  readonly sql: SqlMachine
  readonly shedders: LoadShedders
  readonly quotas: Quotas
  readonly messages: Pick<TransactionMessages, 'stamp'>
}

interface SqlLeaderInit {
  readonly reads: LocalReads
  readonly servedBy: () => string
  readonly timeLimits: TimeLimits
}

export class SqlLeader implements LeaderHandler<LeaderRequest, DatabaseResponse> {
  readonly method = 'db/request'
  readonly mayBeOrdered = true
  readonly decodeResult = responseFromWire
  readonly #components: SqlLeaderComponents
  readonly #init: SqlLeaderInit

  constructor(components: SqlLeaderComponents, init: SqlLeaderInit) {
    this.#components = components
    this.#init = init
  }

  async runOnLeader(
    submitted: LeaderRequest,
    { id, since }: RequestName,
    limits: Turn,
    call: LeaderCall,
  ): Promise<DatabaseResponse> {
    const { request, messages } = submitted
    if (!submitted.logged || request.mode === 'query') return await this.#read(submitted, since, limits, call)
    const { featureLevel, sql, quotas, messages: outbox } = this.#components
    const { timeLimits, servedBy } = this.#init
    if (
      featureLevel.inForce < KEPT_ROWIDS_LEVEL &&
      request.caller === undefined &&
      request.statements.some(hasVacuum)
    )
      await checkVacuum(this.#components, request, limits)
    const timeMs = Date.now()
    const limited = timeLimits.ofWrite(request)
    const trial = limits.isTrial === true && trialOf(request, limited.stepsMax)
    // A literal that begins with a spread and adds properties takes V8's slow path.
    const stamp = { featureLevel: featureLevel.inForce, timeMs, seed: randomUint32() }
    const command = Object.assign({}, request, limited, trial, stamp)
    const payer = request.isMaintenance ? undefined : payerFor(request.caller ?? request.publicCaller)
    const { usage } = this.#components.identity.tenants
    let applyMs = 0
    const countTime = (ms: number): void => {
      applyMs = ms
      usage.add(request.namespace, 'writeTimeMs', ms)
    }
    const write = () =>
      quotas.grow(request, payer, limits, (space, left) => {
        const entry = encodeSqlEntry({
          request: { id, since, timeMs },
          command: Object.assign(command, space),
        })
        usage.add(request.namespace, 'writtenBytes', entry.length)
        const both =
          messages && ({ kind: 'sql-with-messages', entry, messages, stamp: outbox.stamp() } as const)
        return commit<readonly SqlResult[]>(call.log, both ?? entry, left, countTime)
      })
    const { result, index } = await (messages === undefined
      ? write()
      : quotas.store(messages, payer, id, write))
    // A statement that failed, such as by a timeout, reports no time of its own.
    const hasFailed = result.some(({ kind }) => kind === 'error')
    sql.activity.slow.note('write', request, Math.max(timeOf(result), hasFailed ? applyMs : 0))
    return { results: timeLimits.explained(request, result), raftIndex: index, servedBy: servedBy() }
  }

  async #read(
    { request, executionTimeoutMs, logged }: LeaderRequest,
    since: number,
    limits: CallLimits,
    { authorization, log }: LeaderCall,
  ): Promise<DatabaseResponse> {
    const { reads, servedBy } = this.#init
    const reading = { request, executionTimeoutMs, authorization }
    if (!logged) return { ...(await reads.asLeader(reading, limits)), servedBy: servedBy() }
    const response = await reads.throughLog(reading, since, limits, async (entry) => {
      const { index } = await commit(log, { kind: 'sql', ...entry }, limits)
      return { results: [], raftIndex: index }
    })
    return { ...response, servedBy: servedBy() }
  }

  encode({ request, logged, executionTimeoutMs, messages }: LeaderRequest, head: WriteHead): Uint8Array {
    const sql = forwardedSqlToWire(request)
    return WireRequest.encode({
      ...head,
      sql,
      logged,
      executionTimeoutMs,
      isMaintenance: request.isMaintenance,
      messages: messages && streamsToWire(messages),
    })
  }

  /** Decodes a forwarded request. `Proposer` checks the rights by which the forwarding member has restricted it, or not. */
  async receive(bytes: Uint8Array): Promise<{ readonly write: LeaderRequest; readonly head: WriteHead }> {
    const { sql, logged, executionTimeoutMs, isMaintenance, ...rest } = WireRequest.decode(bytes)
    const { messages: wireMessages, ...head } = rest
    if (sql === undefined) throw new DebrosError('REQUEST_INVALID', 'a database request without statements')
    const request = forwardedSqlFromWire(sql)
    checkNamespace(request.namespace)
    const { permissions, what } = NEEDED[request.mode]
    await checkClient(this.#components, head, permissions, what)
    // The statements of sync clients and batches are validated when they are applied.
    if ((request.device ?? request.batch) === undefined) inspect(request.statements)
    const messages = wireMessages && streamsFromWire(wireMessages)
    const write = {
      request,
      logged,
      executionTimeoutMs,
      messages,
      principal: isMaintenance ? MAINTAINER : principalFromWire(head),
    }
    return { write: classified(this.#components, write), head }
  }

  /** The admission cost of a write. Reads have no cost, because even a strong read logs only a marker entry. */
  cost({ logged, request }: LeaderRequest): Cost | undefined {
    if (!logged || request.mode === 'query') return undefined
    return { workMs: WORK_MS.full, trialMs: trialMsOf(request) }
  }

  leased({ logged, request }: LeaderRequest): string | undefined {
    // An empty batch changes only a client's mark, possibly while that client's own transaction holds the lease.
    if (request.batch !== undefined && request.statements.length === 0) return undefined
    return logged && request.mode !== 'query' ? request.namespace : undefined
  }

  shedder({ logged }: LeaderRequest) {
    return this.#components.shedders[logged ? 'writes' : 'reads']
  }

  encodeResult(response: DatabaseResponse, { logged, request }: LeaderRequest): Uint8Array {
    if (!logged || request.mode === 'query') checkForwardable(response.results)
    return responseToWire(response)
  }
}

/**
 * Adds `isMaintenance` or `publicCaller`, which determine the limits of a request. Each node derives them from the
 * principal.
 */
export function classified<Write extends Pick<Prepared, 'request' | 'principal'>>(
  { identity }: SqlLeaderComponents,
  write: Write,
): Write {
  const { principal, request } = write
  if (principal === MAINTAINER) return { ...write, request: { ...request, isMaintenance: true } }
  const publicCaller = identity.logins.publicCaller(principal, request.namespace)
  return publicCaller === undefined ? write : { ...write, request: { ...request, publicCaller } }
}

/**
 * The fields that make a write a trial run: a first attempt with a tiny budget (see `admission.ts`). `stepsMax` is the
 * full budget, or 0 for unlimited.
 */
function trialOf(request: SqlRequest, stepsMax = 0) {
  return {
    isTrial: true,
    countsWork: true,
    stepsMax: Math.min(stepsMax || Infinity, stepsIn(trialMsOf(request))),
    ...(request.parts && { parts: { ...request.parts, stepsMax } }),
  }
}

/**
 * The time budget of a trial run. It grows with the number of offline writes in the entry, because each needs a minimum
 * budget.
 */
function trialMsOf({ device }: SqlRequest): number {
  if (device === undefined || device.writes.length === 1) return WORK_MS.trial
  return Math.min(WORK_MS.full, (device.writes.length * SHARE_WORK_MIN) / stepsIn(1))
}

/** Throws `RPC_RESPONSE_TOO_LARGE` if a read's results are too large to forward. */
function checkForwardable(results: readonly SqlResult[]): void {
  let values = 0
  for (const result of results)
    if (result.kind === 'rows') values += result.values.length * result.columns.length
  if (values <= FORWARDED_VALUES_MAX) return
  const message = `the results have ${values} values, and at most ${FORWARDED_VALUES_MAX} can be sent between nodes`
  throw new DebrosError(
    'RPC_RESPONSE_TOO_LARGE',
    `${message}; ask the leader, or use level linearizable or none`,
  )
}

/** The total execution time of all statements, in milliseconds. */
function timeOf(results: readonly SqlResult[]): number {
  let seconds = 0
  for (const result of results) if (result.kind !== 'error') seconds += result.time
  return seconds * 1_000
}
