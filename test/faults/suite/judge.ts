/** Judges recorded histories: at the end of a run, and again when there are newer checkers. */

import { type BankInput, type BankOptions, type BankOutput, checkBank } from '../../checkers/bank.ts'
import { type CounterInput, type CounterOutput, checkCounter } from '../../checkers/counter.ts'
import type { AnyOperation, CheckResult, History } from '../../checkers/history.ts'
import { checkLinearizability } from '../../checkers/linearizability.ts'
import { checkListAppend, type ListAppendHistory } from '../../checkers/list-append.ts'
import { type KvInput, type KvOutput, kvMap, type SetInput, type SetOutput } from '../../checkers/models.ts'
import { checkSet } from '../../checkers/set.ts'
import { checkFeed } from './check-feeds.ts'
import { checkKeys } from './check-keys.ts'
import { checkLeases } from './check-leases.ts'
import { checkLevels } from './check-levels.ts'
import { checkLive } from './check-live.ts'
import { checkPages } from './check-pages.ts'
import type { CheckName } from './checks.ts'

/** Each checker only gets the operations recorded for it. */
const CHECKERS = {
  'list-append': (history: Operations) => checkListAppend(history as ListAppendHistory),
  registers: (history: Operations) => checkLinearizability(kvMap, history as History<KvInput, KvOutput>),
  bank: (history: Operations, options: unknown) =>
    checkBank(history as History<BankInput, BankOutput>, options as BankOptions),
  counter: (history: Operations) => checkCounter(history as History<CounterInput, CounterOutput>),
  set: (history: Operations) => checkSet(history as History<SetInput, SetOutput>),
  levels: (history: Operations) => checkLevels(history as Parameters<typeof checkLevels>[0]),
  leases: (history: Operations) => checkLeases(history as Parameters<typeof checkLeases>[0]),
  feed: (history: Operations) => checkFeed(history as Parameters<typeof checkFeed>[0]),
  live: (history: Operations) => checkLive(history as Parameters<typeof checkLive>[0]),
  keys: (history: Operations) => checkKeys(history as Parameters<typeof checkKeys>[0]),
  pages: (history: Operations) => checkPages(history as Parameters<typeof checkPages>[0]),
} satisfies Partial<Record<CheckName, (history: Operations, options: unknown) => CheckResult>>

type Operations = History<unknown, unknown>

export type CheckerName = keyof typeof CHECKERS

export interface RecordedHistory {
  readonly name: string
  readonly checker: CheckerName
  /** Additional information for the checker. */
  readonly options?: unknown
  readonly operations: readonly AnyOperation[]
}

export interface Verdict {
  /** Old runs did not record it. */
  readonly check?: CheckName
  /** The name of the history, or of another check. */
  readonly name: string
  readonly result: CheckResult
  /** A short description of what was checked. */
  readonly basis: string
  /** The measured value, if it is a time. */
  readonly ms?: number
}

export function judge({ name, checker, operations, options }: RecordedHistory): Verdict {
  const check = CHECKERS[checker] as ((history: Operations, options: unknown) => CheckResult) | undefined
  const count = (kind: string): number => operations.filter((operation) => operation.kind === kind).length
  const basis = `${count('ok')} operations done, ${count('fail')} refused, ${count('unknown')} unknown`
  if (check === undefined) throw new Error(`there is no checker ${checker}`)
  // Without successful operations, nothing was shown.
  if (count('ok') === 0)
    return { check: checker, name, basis, result: { verdict: 'undecided', reason: 'no operation was done' } }
  return { check: checker, name, basis, result: check(operations, options) }
}
