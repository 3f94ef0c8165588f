/** Wraps the services that all servers call, so that every protocol's failed requests reach the request log. */
import type { Decider } from '../../api/access/index.ts'
import {
  type CallOptions,
  type NodeServices,
  SERVICE_METHODS,
  type ServiceMethod,
  type ServiceName,
} from '../../api/index.ts'
import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { PROBE_COMMENT } from '../../sql/portable/index.ts'
import { withMethods } from '../with-methods.ts'
import type { FailureLog, ObservedRequest } from './failure-log.ts'

const SLOW_MS = 250
const STATEMENTS_MAX = 4

type LoggedServices = Pick<NodeServices, ServiceName>
type Method = (...args: unknown[]) => unknown
/** Reports the end of a request. `at` is the position of the statement that failed. */
type Report = (failure?: ObservedRequest['failure'], at?: number) => void

export function loggedServices(services: LoggedServices, log: FailureLog, decider: Decider): LoggedServices {
  // An end user must not be able to hide a denial.
  const isProbe = (
    [sql]: readonly string[],
    { principal, namespace = DEFAULT_NAMESPACE }: CallOptions,
  ): boolean =>
    sql?.startsWith(PROBE_COMMENT) === true &&
    principal !== undefined &&
    decider.decide(principal, 'read', { kind: 'database', namespace }).allowed
  const entries = Object.entries(SERVICE_METHODS).map(([name, methods]) => {
    const service = Reflect.get(services, name)
    const hasSql = name !== 'pubsub' && name !== 'storage'
    const wrap =
      (method: string, { kind }: ServiceMethod): Method =>
      (...args) => {
        const startMs = performance.now()
        const report: Report = (failure, at) => {
          const tookMs = performance.now() - startMs
          if (failure === undefined && tookMs < SLOW_MS) return
          const statements = hasSql ? statementsOf(args[0], at) : []
          const options = Object(args.at(-1))
          if (isProbe(statements, options)) return
          log.add({
            operation: `${name}.${method.replace('WithReceipt', '')}`,
            options,
            statements,
            tookMs,
            failure,
          })
        }
        const result = service[method](...args)
        return kind === 'stream' ? observeStream(result, report) : observe(result, report)
      }
    const wrapped = Object.entries<ServiceMethod>(methods)
      .filter(([, { logged = true }]) => logged)
      .map(([method, description]) => [method, wrap(method, description)])
    return [name, withMethods(service, Object.fromEntries(wrapped))]
  })
  return Object.fromEntries(entries)
}

function observe(response: Promise<unknown>, report: Report): Promise<unknown> {
  return response.then(
    (value) => {
      const { results = [] } = Object(value)
      const at = results.findIndex(({ kind }: { readonly kind: string }) => kind === 'error')
      if (at < 0) report()
      else report(results[at], at)
      return value
    },
    (error) => rethrow(error, report),
  )
}

/**
 * Passes a stream through, and reports any failure. A stream is never reported as slow, because its duration depends on
 * the consumer.
 */
async function* observeStream(items: AsyncIterable<unknown>, report: Report): AsyncGenerator<unknown> {
  try {
    yield* items
  } catch (error) {
    rethrow(error, report)
  }
}

function rethrow(error: unknown, report: Report): never {
  if (error instanceof DebrosError) report(error.code === 'CALL_ABORTED' ? undefined : error)
  throw error
}

/**
 * Extracts the SQL to log from `input`, which is an unvalidated statement, list of statements or batch. Returns only
 * the failed statement if its index `at` is known, and otherwise the first few statements.
 */
function statementsOf(input: unknown, at: number | undefined): string[] {
  const given = Object(input).steps ?? input
  const list = Array.isArray(given) ? given : [given]
  const some = at === undefined ? list.slice(0, STATEMENTS_MAX) : [list[at]]
  return some.map((statement) => statement?.sql ?? statement).filter((sql) => typeof sql === 'string')
}
