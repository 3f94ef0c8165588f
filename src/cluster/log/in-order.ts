/** The leader's side of requests that must enter the log in a given order, and their wire format. */
import { DebrosError } from '../../base/index.ts'
import { errorFromWire, errorToWire, OrderedResponses, RpcError } from '../../wire/index.ts'
import type { Consensus } from '../consensus.ts'

export type Log = Pick<Consensus, 'propose'>

/** Starts each request once the one before it has proposed its entry, or has failed. None waits for a round of Raft. */
export async function runInOrder<Item, Result>(
  log: Log,
  items: readonly Item[],
  run: (item: Item, log: Log) => Promise<Result>,
): Promise<PromiseSettledResult<Result>[]> {
  const results: Promise<Result>[] = []
  for (const item of items) {
    await new Promise<void>((next) => {
      const result = run(item, {
        propose(...entry) {
          next()
          return log.propose(...entry)
        },
      })
      results.push(result)
      result.then(
        () => next(),
        () => next(),
      )
    })
  }
  return await Promise.allSettled(results)
}

export function encodeOutcomes(outcomes: readonly PromiseSettledResult<Uint8Array>[]): Uint8Array {
  const responses = outcomes.map((outcome) => {
    if (outcome.status === 'fulfilled') return { result: outcome.value }
    // Any other error fails the whole call, whose outcome is then unknown.
    if (!(outcome.reason instanceof DebrosError)) throw outcome.reason
    return { result: new Uint8Array(), error: RpcError.encode(errorToWire(outcome.reason)) }
  })
  return OrderedResponses.encode({ responses })
}

/** Each function returns a request's encoded result, or throws its error. */
export function decodeOutcomes(bytes: Uint8Array): (() => Uint8Array)[] {
  return OrderedResponses.decode(bytes).responses.map(({ result, error }) => () => {
    if (error !== undefined) throw errorFromWire(RpcError.decode(error))
    return result
  })
}
