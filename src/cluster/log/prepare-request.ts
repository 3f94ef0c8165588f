/**
 * Checks a caller's SQL request and turns it into the form that is sent to the leader or written to the log.
 */

import { type Authorization, isBound, type Need, type Principal } from '../../api/access/index.ts'
import {
  type CountOptions,
  type ReadOptions,
  type RowSecurityOptions,
  type SqlRequest,
  type StatementInput,
  sqlRequestToWire,
  toStatements,
  type WriteOptions,
} from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, type SqlReason } from '../../base/index.ts'
import type { StreamCommand } from '../../kv/index.ts'
import {
  checkSqlSize,
  inspectCallerRequest,
  inspectRequest,
  isScript,
  type RequestInspection,
  SQL_STEPS_PER_MILLISECOND,
  type SqlMode,
  type SqlStatement,
} from '../../sql/index.ts'
import { checkParameters, type RowCaller, rowCallerToWire } from '../../sql/portable/index.ts'
import { SqlRequest as WireContent } from '../../wire/index.ts'
import { principalIn } from './forwarded.ts'
import { freshRequestId, namedRequestId } from './requests.ts'

/** A request that is ready to be routed. */
export interface Prepared {
  readonly request: SqlRequest
  /**
   * The mode that the caller asked for, which decides the required permissions. The actual mode may differ: in
   * `request` mode, read-only statements run as a query.
   */
  readonly asked: SqlMode
  /** Time limit of a read that does not go through the log. 0: none. */
  readonly executionTimeoutMs: number
  /** The id for deduplication, which is the same for every attempt. */
  readonly requestId: string
  /** The principal that makes the request. */
  readonly principal: Principal
  /** The right that admitted the principal: `rows` if row-level security restricts it. */
  readonly right: 'read' | 'rows'
  /** Outbox messages to store if the request succeeds. A request with messages runs as a transaction. */
  readonly messages?: StreamCommand
  /** The rights that allowed the outbox messages. */
  readonly messageNeeds?: readonly Need[]
}

/** The rights that a request needs in order to read, or to write, in the form in which it was prepared. */
export function authorizationOf(
  {
    principal,
    right,
    request,
    messageNeeds = [],
  }: Pick<Prepared, 'principal' | 'right' | 'messageNeeds'> & {
    readonly request: Pick<SqlRequest, 'namespace'>
  },
  kind: 'read' | 'write',
): Authorization {
  if (!isBound(principal)) return { principal, needs: [] }
  const resource = { kind: 'database', namespace: request.namespace } as const
  const needs: Need[] = [{ right, resource }, ...messageNeeds]
  if (kind === 'write' && right === 'read') needs.push({ right: 'write', resource })
  return { principal, needs }
}

interface PrepareOptions
  extends WriteOptions,
    Pick<ReadOptions, 'qualifyColumns'>,
    Pick<CountOptions, 'wholeText'>,
    Pick<Prepared, 'right'>,
    RowSecurityOptions {
  /** Whether foreign keys are enforced by default. @default false */
  readonly foreignKeys?: (namespace: string) => boolean
}

/** Validates a SQL request and prepares it for routing. Throws if every node would reject it. */
export function prepare(mode: SqlMode, inputs: readonly StatementInput[], options: PrepareOptions): Prepared {
  const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
  const statements = toStatements(inputs)
  checkSqlSize(statements)
  checkParameters(statements)
  const { caller } = options
  const inspection = inspect(statements)
  if (inspection.settings.length > 0) checkSettings(inspection, options.foreignKeys?.(namespace))
  if (caller !== undefined) checkRestricted(caller, statements)
  const { transaction = false, qualifyColumns = false, executionTimeoutMs = 0 } = options
  const stepsMax = stepsIn(executionTimeoutMs)
  const given = { namespace, mode, transaction, statements, stepsMax, qualifyColumns, caller }
  const request = !transaction && isWhole(statements, options) ? { ...given, transaction: true } : given
  const { requestId: name, right } = options
  const principal = principalIn(options)
  // The `wholeText` option may have turned the request into a transaction. Hash the original request, so that older
  // members, which lack that option, derive the same id.
  const requestId =
    name === undefined
      ? freshRequestId()
      : namedRequestId(name, namespace, WireContent.encode(sqlRequestToWire(given)))
  return { request, asked: mode, principal, right, executionTimeoutMs, requestId }
}

const CALLER_BYTES_MAX = 4096

/** Throws unless a restricted caller may send these statements. Row-level security later checks each row. */
export function checkRestricted(
  caller: RowCaller,
  statements: readonly SqlStatement[],
  { mayExplain = false } = {},
): void {
  const { id, claims } = rowCallerToWire(caller)
  if (id.length + claims.length > CALLER_BYTES_MAX) {
    throw new DebrosError(
      'REQUEST_INVALID',
      `the caller's name and claims are longer than ${CALLER_BYTES_MAX}`,
    )
  }
  const { refusal } = inspectCallerRequest(statements, mayExplain)
  if (refusal !== undefined) throw refused(refusal, 'denied')
}

function refused(why: string, reason: SqlReason): DebrosError {
  const details = { reason, keptChanges: false }
  return new DebrosError('SQL_REFUSED', `${why}; nothing of the request was run`, { details })
}

function isWhole(
  [first, ...others]: readonly SqlStatement[],
  { wholeText = false }: Pick<CountOptions, 'wholeText'>,
): boolean {
  return wholeText && first !== undefined && others.length === 0 && isScript(first.sql)
}

/** Inspects the statements, and throws if they contain disallowed SQL. */
export function inspect(statements: readonly SqlStatement[]): RequestInspection {
  const inspection = inspectRequest(statements)
  const { disallowedPragma, refusal } = inspection
  if (disallowedPragma !== undefined) {
    throw new DebrosError('SQL_DISALLOWED_PRAGMA', `disallowed pragma: ${disallowedPragma}`)
  }
  if (refusal !== undefined) throw refused(refusal, 'refused')
  return inspection
}

/** Settings that are on in every new connection. */
const ON_FROM_THE_START = new Set(['automatic_index'])

/**
 * Rejects a PRAGMA that sets a connection option which no later statement of the request uses. Such options last for
 * only one request, but an application that sets them once per connection would assume that they persist.
 */
function checkSettings({ settings }: RequestInspection, foreignKeys = false): void {
  const lost = settings.find(
    ({ name, isOn }) => isOn !== (name === 'foreign_keys' ? foreignKeys : ON_FROM_THE_START.has(name)),
  )
  if (lost === undefined) return
  const instead =
    lost.name === 'foreign_keys'
      ? `; to ${lost.isOn ? '' : 'not '}enforce foreign keys in all requests, run "debros foreign-keys ${lost.isOn ? 'on' : 'off'}" for this namespace, or start every node with database.foreign_keys: ${lost.isOn} (rqlited: -fk=${lost.isOn})`
      : ''
  throw new DebrosError(
    'SQL_REFUSED',
    `PRAGMA ${lost.name} lasts as long as its request, and nothing follows it here: send it before the statements that need it${instead}`,
  )
}

/**
 * Converts a time limit to an instruction budget for a log entry. A positive limit never rounds to 0, which means
 * unlimited.
 */
export function stepsIn(ms: number): number {
  if (ms <= 0) return 0
  return Math.min(Math.max(1, Math.round(ms * SQL_STEPS_PER_MILLISECOND)), Number.MAX_SAFE_INTEGER)
}
