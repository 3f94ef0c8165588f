/** Tries the HTTP APIs of several nodes in turn until one responds. */
import { AttemptFailure, DebrosError, errorMessage, Failover, hasErrorCode } from '../../base/index.ts'
import { adviseOnApi, describeConnectionError, isTimeout } from './connection-errors.ts'
import { OPERATOR_HINT } from './operator.ts'
import { NO_RESPONSE, NO_RESPONSE_ADVICE, probe } from './probe.ts'

/**
 * Calls `ask` with each URL until a node responds. Rejects with `NODE_UNREACHABLE` if none does. Other errors from
 * `ask` are rethrown without failover.
 */
export function askAnyNode<T>(
  urls: readonly string[],
  ask: (url: string) => Promise<T>,
): Promise<{ readonly url: string; readonly answer: T }> {
  return new Failover(urls).send({
    kind: 'unkeyed-write',
    attempt: async (url) => {
      try {
        return { url, answer: await ask(url) }
      } catch (cause) {
        if (hasErrorCode(cause, 'NODE_ACCESS_DENIED'))
          throw new DebrosError('NODE_ACCESS_DENIED', `${errorMessage(cause)}\n${OPERATOR_HINT}`, { cause })
        if (!hasErrorCode(cause, 'NODE_UNREACHABLE')) throw cause
        const isSlow = isTimeout(cause) && (await probe(url)) !== 'unreachable'
        throw new AttemptFailure(isSlow ? NO_RESPONSE : describeConnectionError(cause), {
          outcome: 'not-applied',
          cause,
        })
      }
    },
    giveUp: (_last, _isInDoubt, all) => {
      const byReason = Map.groupBy(all, ({ failure }) => failure.message)
      const places = [...byReason].map(
        ([why, those]) => `${those.map(({ node }) => node).join(', ')} (${why})`,
      )
      const causes = all.map(({ failure }) => failure.cause)
      const advice = byReason.has(NO_RESPONSE) ? `Probably ${NO_RESPONSE_ADVICE}.` : adviseOnApi(causes)
      const message = `no node answers at ${places.join(', ')}\n${advice}`
      return new DebrosError('NODE_UNREACHABLE', message, { retryable: true, cause: causes[0] })
    },
  })
}
