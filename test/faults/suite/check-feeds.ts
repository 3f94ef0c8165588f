/**
 * Compares what a follower received with what was stored: everything once, in one order, without a gap. That must also
 * be the order in which it happened.
 */

import {
  type Anomaly,
  type AnyOperation,
  type CheckResult,
  type History,
  precedes,
} from '../../checkers/history.ts'

export type FeedInput =
  /** Every number is sent once. */
  | { readonly type: 'send'; readonly number: number }
  /** At the end, when the follower has had time to receive everything. */
  | { readonly type: 'compare' }

export interface FeedOutput {
  readonly heard: readonly number[]
  readonly kept: readonly number[]
}

type FeedHistory = History<FeedInput, FeedOutput | null>

export function checkFeed(history: FeedHistory): CheckResult {
  const sent = new Map(
    history.flatMap((operation) =>
      operation.input.type === 'send' ? [[operation.input.number, operation]] : [],
    ),
  )
  const anomalies = history.flatMap((operation): Anomaly[] => {
    if (operation.kind !== 'ok' || operation.output === null) return []
    const { heard, kept } = operation.output
    const say = (
      kind: string,
      message: string,
      operations: readonly AnyOperation[] = [operation],
    ): Anomaly[] => [{ kind, message, operations }]
    const at = kept.findIndex((number, i) => heard[i] !== number)
    if (at !== -1)
      return say('gap', `after ${at} events the follower heard ${heard[at]}, and not ${kept[at]}`)
    if (heard.length > kept.length) return say('too-much', `the follower also heard ${heard[kept.length]}`)
    const there = new Set(kept)
    if (there.size < kept.length) return say('duplicate', 'something is there twice')
    const lost = [...sent].find(([number, { kind }]) => kind === 'ok' && !there.has(number))
    if (lost !== undefined) return say('lost', `${lost[0]} was acknowledged, and is missing`, [lost[1]])
    return outOfOrder(kept, sent)
  })
  if (anomalies.length > 0) return { verdict: 'violated', anomalies }
  const isCompared = history.some(({ kind, input }) => kind === 'ok' && input.type === 'compare')
  return isCompared ? { verdict: 'ok' } : { verdict: 'undecided', reason: 'the follower was never compared' }
}

function outOfOrder(kept: readonly number[], sent: ReadonlyMap<number, FeedHistory[number]>): Anomaly[] {
  let latest: FeedHistory[number] | undefined
  for (const number of kept) {
    const operation = sent.get(number)
    if (operation === undefined || operation.kind === 'fail') {
      const message = `${number} is there, and was ${operation === undefined ? 'never sent' : 'refused'}`
      return [{ kind: 'phantom', message, operations: operation === undefined ? [] : [operation] }]
    }
    if (latest !== undefined && precedes(operation, latest)) {
      return [
        {
          kind: 'order',
          message: `${number} comes after what was sent later`,
          operations: [latest, operation],
        },
      ]
    }
    if (latest === undefined || operation.invokedAt > latest.invokedAt) latest = operation
  }
  return []
}
