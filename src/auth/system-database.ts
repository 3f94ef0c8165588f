/**
 * The replicated database `_system`, which only this class accesses. It is created by the first write. Its writes are
 * forwarded by a separate, members-only RPC.
 */

import { type Authorization, OWN_WORK } from '../api/access/index.ts'
import {
  type CallOptions,
  type SqlRequest,
  sqlRequestFromWire,
  sqlRequestToWire,
  sqlResultFromWire,
  sqlResultToWire,
} from '../api/index.ts'
import { countdown, DebrosError, type Sharer, SYSTEM_NAMESPACE } from '../base/index.ts'
import { randomUint32 } from '../base/system/index.ts'
import {
  type CallLimits,
  commit,
  encodeCommand,
  type FeatureLevel,
  type LeaderCall,
  type LogTime,
  limitsOf,
  namedRequestId,
  namespaceDeleted,
  Proposer,
  type ProposerComponents,
  type RequestName,
  WORK_MS,
} from '../cluster/index.ts'
import type { SqlMachine, SqlParameter, SqlResult } from '../sql/index.ts'
import {
  DatabaseRequest,
  DatabaseResponse,
  NamespaceAction,
  type NamespaceChange,
  SqlRequest as WireRequest,
} from '../wire/index.ts'

/** The settings for `_system`. The same class also serves the deployments database, with different settings. */
const SYSTEM = {
  namespace: SYSTEM_NAMESPACE,
  method: 'system/write',
  what: 'API keys',
}

export interface SystemStatement {
  readonly sql: string
  readonly named: Readonly<Record<string, SqlParameter>>
}

type SystemWrite = SqlRequest & { readonly change?: NamespaceChange | undefined }

export interface SystemLimits extends CallLimits {
  readonly sharer?: Sharer | undefined
  /** Required for a write on a caller's behalf. @default the node's own write */
  readonly authorization?: Authorization
  /** The caller's idempotency key. A retry must have the same statements. */
  readonly requestId?: string | undefined
  /** Whether the write may precede the raise to a served feature level. @default false */
  readonly preparesRaise?: boolean
}

/**
 * Returns the call limits for a write that anybody with a wallet can cause, such as a login. These writes get a
 * separate fair share, so that logins do not queue behind the wallets' data writes.
 */
export function loginLimits(options: CallOptions, caller: string): SystemLimits {
  return { ...limitsOf(options), sharer: { share: SYSTEM_NAMESPACE, caller } }
}

export interface SystemDatabaseComponents extends ProposerComponents {
  readonly featureLevel: Pick<FeatureLevel, 'inForce' | 'isServed' | 'untilServed'>
  readonly logTime: Pick<LogTime, 'stamp'>
  readonly sql: Pick<SqlMachine, 'query' | 'stats'>
}

export class SystemDatabase {
  readonly #components: SystemDatabaseComponents
  readonly #init: typeof SYSTEM
  readonly #writer: Proposer<SystemWrite, readonly SqlResult[]>

  constructor(components: SystemDatabaseComponents, init = SYSTEM) {
    this.#init = init
    this.#components = components
    this.#writer = new Proposer(components, {
      method: init.method,
      runOnLeader: (...write) => this.#propose(...write),
      changesRights: true,
      cost: ({ change }) => ({ workMs: change === undefined ? WORK_MS.trial : WORK_MS.full }),
      encode: (request, head) => {
        const sql = sqlRequestToWire(request)
        return DatabaseRequest.encode({
          ...head,
          sql,
          change: request.change,
          logged: true,
          executionTimeoutMs: 0,
        })
      },
      receive: async (bytes) => {
        const { sql, change, ...head } = DatabaseRequest.decode(bytes)
        if (sql?.namespace === init.namespace) return { write: { ...sqlRequestFromWire(sql), change }, head }
        throw new DebrosError('REQUEST_INVALID', 'a write for another database')
      },
      encodeResult: (results) =>
        DatabaseResponse.encode({ results: results.map(sqlResultToWire), raftIndex: 0 }),
      decodeResult: (bytes) => DatabaseResponse.decode(bytes).results.map(sqlResultFromWire),
    })
  }

  /**
   * Runs the statements atomically and exactly once, and returns their RETURNING rows. Also waits until they are
   * applied on this node, but still resolves if that wait times out. Rejects with `CLUSTER_VERSION_MIXED`, or as every
   * write does.
   */
  async write(
    statements: readonly SystemStatement[],
    limits: SystemLimits,
    change?: NamespaceChange,
  ): Promise<readonly SqlResult[]> {
    const { consensus } = this.#components
    const request: SystemWrite = {
      change,
      namespace: this.#init.namespace,
      mode: 'execute',
      transaction: change?.action !== NamespaceAction.ERASE, // VACUUM (erase) forbids a transaction
      statements: statements.map((statement) => ({ ...statement, positional: [] })),
    }
    const left = countdown(limits)
    const { sharer, authorization = OWN_WORK, requestId: name, preparesRaise } = limits
    const requestId =
      name === undefined
        ? undefined
        : namedRequestId(name, request.namespace, WireRequest.encode(sqlRequestToWire(request)))
    const results = await this.#writer.submit(
      request,
      { sharer, authorization, requestId, preparesRaise },
      left(),
    )
    if (!consensus.isLeader) {
      // Ignore a failure to catch up, because the write is already committed.
      await consensus.readIndex(left()).catch(() => {})
    }
    const failure = results.find((result) => result.kind === 'error')
    // Match on the error message, because a trigger can report nothing else. Callers cannot spoof the message, because
    // they cannot add triggers to this database.
    if (failure?.message === 'NAMESPACE_DELETED') throw namespaceDeleted()
    if (failure !== undefined)
      throw new Error(`the database of ${this.#init.what} rejected a write: ${failure.message}`)
    return results
  }

  /** See {@link readSystem}. */
  async read(statements: readonly (string | SystemStatement)[]): Promise<readonly SqlResult[] | undefined> {
    return await readSystem(this.#components.sql, statements, this.#init.namespace)
  }

  async #propose(
    { change, ...request }: SystemWrite,
    name: RequestName,
    limits: CallLimits,
    { log }: LeaderCall,
  ): Promise<readonly SqlResult[]> {
    const { featureLevel, logTime } = this.#components
    const timeMs = Date.now()
    const sql = { ...request, featureLevel: featureLevel.inForce, timeMs, seed: randomUint32() }
    const command = { kind: 'sql', request: { ...name, timeMs }, sql } as const
    const entry = encodeCommand(command)
    const whole = change && encodeCommand({ kind: 'namespace', change, entry, stamp: logTime.stamp() })
    return (await commit<readonly SqlResult[]>(log, whole ?? entry, limits)).result
  }
}

/** Reads the state that has been applied here. Undefined if the database does not exist yet. */
export async function readSystem(
  sql: Pick<SqlMachine, 'query' | 'stats'>,
  statements: readonly (string | SystemStatement)[],
  namespace = SYSTEM_NAMESPACE,
): Promise<readonly SqlResult[] | undefined> {
  // Avoids starting a thread for reads if the database does not exist.
  const { namespaces } = await sql.stats()
  if (!namespaces.some(({ name }) => name === namespace)) return undefined
  return await sql.query(
    namespace,
    statements.map((statement) => ({
      positional: [],
      ...(typeof statement === 'string' ? { sql: statement, named: {} } : statement),
    })),
  )
}
