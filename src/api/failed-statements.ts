/**
 * For applications, a call that writes rejects if one of its statements has failed, because an error in a list of
 * results is easily overlooked. Servers get the list, as rqlite's protocol needs it.
 */
import { DebrosError, detailsOf, isRejection, REJECTED_OUTCOME, type SqlFailure } from '../base/index.ts'
import type { SqlResult } from '../sql/index.ts'
import type { DatabaseResponse, DatabaseService, MessageOptions, WriteOptions } from './database.ts'

/** The `SQL_FAILED` of `execute` and `request`. It describes the first statement that failed. */
export class StatementsError extends DebrosError implements DatabaseResponse {
  /** One for each statement that ran. Without `transaction`, those after a failed one run too. */
  declare readonly results: readonly SqlResult[]
  declare readonly raftIndex: number | undefined
  declare readonly servedBy: string
}

/** The first failure among the results, and what it means for the whole request. */
export function failureIn(
  results: readonly SqlResult[],
  options: Pick<WriteOptions, 'transaction' | 'requestId'> & MessageOptions = {},
): [SqlFailure, 'not-applied' | 'unknown'] | undefined {
  const failed = results.find((result) => result.kind === 'error')
  if (failed === undefined) return undefined
  if (options.requestId !== undefined && isRejection(failed)) return [failed, REJECTED_OUTCOME]
  const isAtomic = options.transaction === true || Boolean(options.messages?.length)
  const isPartial = results.some((result) =>
    result.kind === 'error' ? detailsOf(result).keptChanges : !isAtomic,
  )
  return [failed, isPartial ? 'unknown' : 'not-applied']
}

/** Makes `execute` and `request` reject with a {@link StatementsError}. */
export function rejectingFailures<Service extends Pick<DatabaseService, 'execute' | 'request'>>(
  service: Service,
): Service {
  for (const name of ['execute', 'request'] as const) {
    const call: DatabaseService['request'] = service[name].bind(service)
    service[name] = async (statements, options) => {
      const response = await call(statements, options)
      const failure = failureIn(response.results, options)
      if (failure === undefined) return response
      const [{ message, details }, outcome] = failure
      throw Object.assign(new StatementsError('SQL_FAILED', message, { details, outcome }), response)
    }
  }
  return service
}
