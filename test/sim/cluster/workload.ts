/** What clients do: choose operations, and check everything they observed. */
import type { BatchService } from '../../../src/api/index.ts'
import type { Prng } from '../../../src/base/index.ts'
import type { ReadScope } from '../../../src/raft/index.ts'
import { type CheckResult, describeResult } from '../../checkers/history.ts'
import type { RealMachines } from './machine.ts'
import type { WriteBody, WriteResult } from './requests.ts'
import { Violation } from './violation.ts'

/** A write in progress. Call exactly one of the three endings, once. */
export interface WriteOperation {
  readonly type: 'write'
  readonly body: WriteBody
  ok(result: WriteResult): void
  fail(): void
  unknown(): void
}

/** A read in progress. `read` may be called several times, and one of the two endings once. */
export interface ReadOperation<T = unknown> {
  readonly type: 'read'
  /** @default it waits for all entries */
  readonly scope?: ReadScope
  /** `appliedIndex`: how far the node has applied its log. */
  read(machines: RealMachines, appliedIndex: number): Promise<T>
  ok(value: T): void
  fail(): void
}

/** Any number of requests of the batch service. It records its own outcome. */
export interface BatchesOperation {
  readonly type: 'batches'
  run(batches: Pick<BatchService, 'run' | 'abandon'>, sleep: (ms: number) => Promise<void>): Promise<void>
}

export type ClientOperation = WriteOperation | ReadOperation | BatchesOperation

export interface Workload {
  /** A write that must come first, and is repeated until it is acknowledged. */
  readonly setup: WriteBody | undefined
  draw(client: string, prng: Prng): ClientOperation
  /** Reads everything at the end. The names of these clients begin with `client`. */
  drawLast(client: string): readonly ReadOperation[]
  /**
   * Throws a {@link Violation} if the observations contradict each other. Returns the number of histories that could
   * not be decided.
   */
  judge(): number
}

/** Converts a checker's result for the run. */
export function judged(what: string, result: CheckResult): number {
  if (result.verdict === 'violated') throw new Violation(what, describeResult(result, 3))
  return result.verdict === 'undecided' ? 1 : 0
}

/** Throws because no correct machine returns this. */
export function unexpected(result: unknown): never {
  const text = JSON.stringify(result, (_, value) => (typeof value === 'bigint' ? String(value) : value))
  throw new Violation('answers make sense', `a client was answered ${text}`)
}
