/**
 * Decides how long a SQL request may take, and how large its values may be. The shortest time limit wins: the
 * request's, the namespace's, or a restricted caller's. The leader puts a write's limits into its log entry, and a
 * read's limits are applied by the node that runs it, so no route or forwarding node can omit them.
 */
import { NODE } from '../../api/access/index.ts'
import { type LimitName, type SqlRequest, type StatementInput, WALLETS_SHARE } from '../../api/index.ts'
import type { Identity, Tenant } from '../../auth/index.ts'
import { detailsOf, type SqlFailure, SYSTEM_NAMESPACE } from '../../base/index.ts'
import { stepsIn } from '../../cluster/index.ts'
import {
  LATE_FOREIGN_KEYS,
  LATE_FOREIGN_KEYS_ADVICE,
  type SqlResult,
  type SqlStreamOptions,
  stepsOfTexts,
} from '../../sql/index.ts'

type Target = Pick<
  SqlRequest,
  'namespace' | 'mode' | 'caller' | 'publicCaller' | 'isMaintenance' | 'stepsMax'
>

interface TimeLimitsComponents {
  readonly identity: Pick<Identity, 'tenants'>
}

const SQLITE_TOOBIG = 18
/** The fraction of a read's time limit allowed for analyzing its SQL, which happens on the main thread. */
const READ_TEXT_SHARE = 0.1

export class TimeLimits {
  readonly #components: TimeLimitsComponents
  readonly #defaultSteps: number

  /**
   * `writeTimeoutMs` is the default time limit for writes, or 0 for none. Without a limit, an endless write would block
   * all others.
   */
  constructor(components: TimeLimitsComponents, writeTimeoutMs: number) {
    this.#components = components
    this.#defaultSteps = stepsIn(writeTimeoutMs)
  }

  /** The limits to store in a write's log entry. */
  ofWrite(request: Target): Pick<SqlRequest, 'stepsMax' | 'countsWork' | 'valueBytesMax'> {
    const tenant = this.#tenantOf(request)
    const stepsMax = this.#stepsOf(request, tenant)
    const valueBytesMax = tenant.limits[valueLimit(tenant)]
    const isLimited = isUntrusted(tenant) || (tenant.limits.writeTimeMs ?? valueBytesMax) !== undefined
    if (!isLimited) return { stepsMax }
    return { stepsMax: stepsMax || Number.MAX_SAFE_INTEGER, countsWork: true, valueBytesMax }
  }

  readonly ofRead = (request: Omit<Target, 'mode'>): SqlStreamOptions => {
    const tenant = this.#tenantOf(request)
    return {
      publicCaller: request.publicCaller,
      runMs: tenant.limits[timeLimit(tenant, 'query')],
      valueBytesMax: tenant.limits[valueLimit(tenant)],
    }
  }

  /**
   * Throws `LIMIT_EXCEEDED` if merely analyzing the statements would take too long. This is checked in advance, because
   * analysis cannot be interrupted.
   */
  checkTexts(request: Target, statements: readonly StatementInput[]): void {
    const tenant = this.#tenantOf(request)
    const name = timeLimit(tenant, request.mode)
    const stepsMax = stepsIn((tenant.limits[name] ?? 0) * (request.mode === 'query' ? READ_TEXT_SHARE : 1))
    if (stepsMax > 0 && stepsOfTexts(statements) > stepsMax) {
      throw this.#components.identity.tenants.exceeded(tenant, name)
    }
  }

  /**
   * Rewrites the errors of interrupted statements to say which limit they exceeded, unless the request set that limit
   * itself.
   */
  explained(request: Target, results: readonly SqlResult[]): readonly SqlResult[] {
    if (!results.some(({ kind }) => kind === 'error')) return results
    const known = new Map<string, string>()
    return results.map((result) => {
      if (result.kind !== 'error') return result
      const key = `${result.details?.extendedCode} ${result.message}`
      const message = known.get(key) ?? this.explain(request, result)
      known.set(key, message)
      return { ...result, message }
    })
  }

  /**
   * Returns the message to show for a SQL error. If a limit was exceeded, names that limit and counts the rejection.
   * Outdated error wording is also replaced here, because the errors of all routes pass through this method.
   */
  explain(request: Target, error: SqlFailure): string {
    const { message } = error
    const { reason, extendedCode } = detailsOf(error)
    if (reason === 'late-foreign-keys') return message.replace(LATE_FOREIGN_KEYS, LATE_FOREIGN_KEYS_ADVICE)
    const isTime = reason === 'timeout'
    if (!isTime && extendedCode !== SQLITE_TOOBIG) return message
    const tenant = this.#tenantOf(request)
    const name = isTime ? timeLimit(tenant, request.mode) : valueLimit(tenant)
    const limit = tenant.limits[name]
    const isRead = request.mode === 'query'
    const steps = isRead ? request.stepsMax || Number.POSITIVE_INFINITY : this.#stepsOf(request, tenant)
    if (limit !== undefined && (!isTime || stepsIn(limit) <= steps)) {
      return `${message}: ${this.#components.identity.tenants.exceeded(tenant, name).message}`
    }
    if (!isTime || isRead || steps === (request.stepsMax ?? 0)) return message
    const how = isUntrusted(tenant)
      ? 'unless the operator allows more'
      : 'unless it asks for more with db_timeout'
    return `${message}: a write may take ${steps} of SQLite's instructions ${how} (see database.write_timeout)`
  }

  /** A write's budget in SQLite instructions, or 0 for unlimited. */
  #stepsOf({ stepsMax: own = 0 }: Target, tenant: Tenant): number {
    const operators = own === 0 || isUntrusted(tenant) ? this.#defaultSteps : 0
    return lower(lower(own, operators), stepsIn(tenant.limits[timeLimit(tenant, 'execute')] ?? 0))
  }

  /** The tenant whose limits apply. Limits do not depend on the principal, so the node's own principal is used. */
  #tenantOf({ namespace, caller, publicCaller, isMaintenance }: Omit<Target, 'mode'>): Tenant {
    const limited = isMaintenance ? SYSTEM_NAMESPACE : namespace
    return this.#components.identity.tenants.of(NODE, limited, caller ?? publicCaller ?? false)
  }
}

function isUntrusted({ isRestricted, share }: Tenant): boolean {
  return isRestricted || share === WALLETS_SHARE
}

/** The lower of two limits, where 0 means unlimited. */
function lower(a: number, b: number): number {
  return a === 0 || b === 0 ? a + b : Math.min(a, b)
}

function tighter({ limits }: Tenant, ofNamespace: LimitName, ofCaller: LimitName): LimitName {
  return (limits[ofCaller] ?? Infinity) < (limits[ofNamespace] ?? Infinity) ? ofCaller : ofNamespace
}

function timeLimit(tenant: Tenant, mode: SqlRequest['mode']): LimitName {
  return mode === 'query'
    ? tighter(tenant, 'readTimeMs', 'callerReadTimeMs')
    : tighter(tenant, 'writeTimeMs', 'callerWriteTimeMs')
}

function valueLimit(tenant: Tenant): LimitName {
  return tighter(tenant, 'valueBytes', 'callerValueBytes')
}

/** Whether this is the error of a statement that was stopped, or not started, because of the request's limit. */
export function isEnded(result: SqlResult): result is Extract<SqlResult, { kind: 'error' }> {
  return result.kind === 'error' && detailsOf(result).reason === 'timeout'
}
