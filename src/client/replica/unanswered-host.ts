/**
 * A stand-in for the replica's worker while the hosting tab is suspended. That tab still has the files open, so no
 * other tab can take over. The stand-in reports the problem in the status, lets subscriptions wait, and fails all other
 * calls so that they do not hang.
 */
import { DebrosError } from '../../base/index.ts'
import { type Channel, localChannel } from './channel.ts'
import { type CallHandlers, ChannelCalls, plainError } from './channel-calls.ts'
import type { ReplicaStatus } from './replica-status.ts'

const WAITING = ['open', 'bind', 'outcome', 'synced', 'live/open']

export function unanswered(outcome: DebrosError['outcome']): DebrosError {
  const message = 'another tab has this replica open and does not respond; switch to that tab, or close it'
  return new DebrosError('REPLICA_UNANSWERED', message, { retryable: true, outcome })
}

export function unansweredHost(): Channel {
  const [page, host] = localChannel()
  const error = unanswered('unknown') // the worker may still run the calls that it has received
  const wait = (): Promise<never> => new Promise(() => {})
  let last: ReplicaStatus = { isReady: false, isConnected: false, waiting: 0, refused: 0 }
  const status = (known: ReplicaStatus | undefined): unknown => {
    last = { ...(known ?? last), isConnected: false, problem: plainError(error) }
    return known?.problem?.code === error.code ? wait() : last
  }
  const get = (_: unknown, method: string): unknown =>
    method === 'status' ? status : () => (WAITING.includes(method) ? wait() : Promise.reject(error))
  new ChannelCalls(host, () => new Proxy<CallHandlers>({}, { get }))
  return page
}
