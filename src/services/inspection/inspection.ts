import {
  type Authenticated,
  authorize,
  isBound,
  type Reauthorizer,
  reauthorized,
  requirePrincipal,
} from '../../api/access/index.ts'
import {
  type CallOptions,
  type FailedRequest,
  type InspectionService,
  toStatements,
} from '../../api/index.ts'
import type { Quotas } from '../../auth/index.ts'
import { DEFAULT_NAMESPACE, decodeText } from '../../base/index.ts'
import {
  type Consensus,
  checkRestricted,
  type FeatureLevel,
  limitsOf,
  NODE_INFO_TIMEOUT_MS,
} from '../../cluster/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import { type SqlMachine, withOwnCounts } from '../../sql/index.ts'
import { NEW_SESSION, namesIn } from '../../sql/portable/index.ts'
import { logRefusal, type RefusalComponents } from '../request-log/logged-sign-ins.ts'
import { redactUnknownNames } from '../request-log/redact.ts'
import type { SqlService } from '../sql/database-service.ts'
import type { TimeLimits } from '../sql/time-limits.ts'

/** The RPC method that takes a namespace, and returns its failure log as JSON. */
const METHOD = 'namespaces/requests'

interface InspectionComponents extends RefusalComponents {
  readonly consensus: Consensus
  readonly database: SqlService
  readonly featureLevel: FeatureLevel
  readonly identity: RefusalComponents['identity'] & Reauthorizer
  readonly quotas: Quotas
  readonly rpc: Rpc
  readonly selfId: string
  readonly sql: SqlMachine
  readonly timeLimits: TimeLimits
}

export class Inspection implements InspectionService {
  readonly #components: InspectionComponents
  readonly unlogged: InspectionService['unlogged']

  constructor(components: InspectionComponents) {
    const { rpc, database } = components
    this.#components = components
    this.unlogged = database
    rpc.handle(METHOD, 'member', async (name) =>
      Buffer.from(JSON.stringify(await this.#ownRequests(decodeText(name)))),
    )
  }

  requests: InspectionService['requests'] = (options) =>
    this.#asAdmin(options, (namespace) => this.#requests(namespace, isBound(options.principal)))

  async #requests(namespace: string, isRevocable: boolean): ReturnType<InspectionService['requests']> {
    const { consensus, rpc, selfId } = this.#components
    const { members } = consensus.config
    const responses = await Promise.allSettled(
      members.map(async (member): Promise<readonly FailedRequest[]> => {
        if (member.id === selfId) return await this.#ownRequests(namespace)
        const limits = { timeoutMs: NODE_INFO_TIMEOUT_MS }
        const response = await rpc.call(member, METHOD, Buffer.from(namespace), limits)
        // The member may be ahead of this node, which must learn of a withdrawal before it checks the caller again.
        if (isRevocable) await consensus.readIndex(limits)
        return JSON.parse(decodeText(response))
      }),
    )
    const requests = responses.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    return {
      requests: requests.sort((a, b) => b.timeMs - a.timeMs),
      missing: members.filter((_, i) => responses[i]?.status === 'rejected').map(({ id }) => id),
    }
  }

  refused: InspectionService['refused'] = (request) => void logRefusal(this.#components, request)

  async #ownRequests(namespace: string): Promise<readonly FailedRequest[]> {
    const { failureLog, sql } = this.#components
    const requests = failureLog.of(namespace)
    if (!requests.some((one) => /["`]/.test(one.sql))) return requests
    const [schema] = await sql.query(namespace, toStatements(['SELECT sql FROM sqlite_schema']))
    const names = namesIn(schema?.kind === 'rows' ? schema.values.join('\n') : '')
    return requests.map((one) => ({ ...one, sql: redactUnknownNames(one.sql, names) }))
  }

  dryRun: InspectionService['dryRun'] = (transactions, options) =>
    this.#asAdmin(options, (namespace) => this.#dryRun(namespace, transactions, options))

  async #dryRun(namespace: string, ...[transactions, options]: Parameters<InspectionService['dryRun']>) {
    const { database, featureLevel, quotas, sql, timeLimits } = this.#components
    await featureLevel.untilServed(limitsOf(options))
    const databaseBytesMax = await quotas.databaseBytesMax(namespace)
    const commands = transactions.map(({ caller, statements: inputs }) => {
      database.authorizeBatch(inputs, { ...options, caller, allRows: true, mustWrite: true })
      const statements = toStatements(inputs)
      if (caller !== undefined) checkRestricted(caller, statements, { mayExplain: true })
      return {
        namespace,
        statements,
        caller,
        databaseBytesMax,
        ...timeLimits.ofWrite({ namespace, mode: 'request', caller }),
      }
    })
    await database.readIndex(namespace, limitsOf(options))
    const draft = await sql.draft(namespace, { state: NEW_SESSION, limits: {} })
    options.signal?.addEventListener('abort', draft.close)
    try {
      if (options.signal?.aborted) draft.close()
      const { statements = [], caller } = commands.at(-1) ?? {}
      const results = withOwnCounts(statements, await draft.dryRun(commands))
      return timeLimits.explained({ namespace, mode: 'request', caller }, results)
    } finally {
      options.signal?.removeEventListener('abort', draft.close)
      draft.close()
    }
  }

  /** Runs `read` for a caller who administers the requested namespace both before and after it. */
  async #asAdmin<T>(
    options: CallOptions & Authenticated,
    read: (namespace: string) => Promise<T>,
  ): Promise<T> {
    const { identity } = this.#components
    const { namespace = DEFAULT_NAMESPACE } = options
    const needs = [{ right: 'admin', resource: { kind: 'namespace', namespace } }] as const
    return await reauthorized(
      identity,
      authorize(identity, requirePrincipal(options), needs),
      read(namespace),
    )
  }
}
