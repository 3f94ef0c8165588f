/** The interface of a workload: the operations of clients through one of the APIs, and their history. */
import type { Prng } from '../../../../src/base/index.ts'
import { createDatabaseClient, type StatementResult } from '../../../../src/client/index.ts'
import type { OpenOperation } from '../../../checkers/history.ts'
import type { FaultCluster } from '../cluster.ts'
import type { RecordedHistory } from '../judge.ts'
import type { HostNode } from '../node.ts'

/** For the preparations of a workload on a busy machine. */
export const SETUP_MS = 60_000

/** One client's turn. */
export interface Turn {
  /** The client's name. */
  readonly client: string
  readonly clientNumber: number
  /** The node to use. */
  readonly node: HostNode
  readonly cluster: FaultCluster
  readonly prng: Prng
}

export interface Workload {
  readonly name: string
  readonly clients: number
  setup(cluster: FaultCluster): Promise<void>
  /** Runs one operation. Rejects if an answer is invalid. */
  step(turn: Turn): Promise<void>
  /** Reads everything once more, after all faults are healed. */
  finish(turn: Turn): Promise<void>
  histories(): readonly RecordedHistory[]
  close?(): Promise<void>
}

export interface WorkloadKind {
  readonly name: string
  /** The description for `--list`. */
  readonly what: string
  create(now: () => number): Workload
}

/** An answer that must never occur. */
export class UnexpectedAnswer extends Error {}

export type Outcome = 'applied' | 'not-applied' | 'unknown'

function outcomeOf(error: unknown): Outcome | undefined {
  if (error instanceof UnexpectedAnswer || !(error instanceof Error) || !('outcome' in error))
    return undefined
  return error.outcome as Outcome
}

/** A refusal provoked by the workload, such as that of a transfer without enough money. */
export class Refused extends Error {
  readonly outcome = 'not-applied'
}

/** Ends the operation with the result of its call. Returns whether it succeeded. */
export async function settle<Output>(
  open: OpenOperation<Output>,
  effect: 'reads' | 'writes',
  call: () => Promise<Output>,
): Promise<boolean> {
  try {
    open.ok(await call())
    return true
  } catch (error) {
    const outcome = outcomeOf(error)
    if (effect === 'reads' || outcome === 'not-applied') open.fail()
    else open.unknown()
    if (outcome === undefined) throw error
    return error instanceof Refused
  }
}

export type Rows = readonly (readonly unknown[])[]

/** Returns the rows of each statement. No workload expects a failed statement. */
export function rowsOf(results: readonly StatementResult[]): readonly Rows[] {
  return results.map((result) => {
    if ('error' in result) throw new UnexpectedAnswer(`a statement failed: ${result.error}`)
    return 'values' in result ? (result.values ?? []) : []
  })
}

/** Allowed at level `none`: after a power failure, or with an empty disk, a node may not have the table yet. */
export function lacksTable(results: readonly StatementResult[]): boolean {
  return results.some((result) => 'error' in result && /no such table/.test(result.error))
}

export async function createTables(cluster: FaultCluster, statements: readonly string[]): Promise<void> {
  const patient = createDatabaseClient({ urls: cluster.nodes.map(({ url }) => url), timeoutMs: SETUP_MS })
  rowsOf(await patient.execute(statements, { transaction: true }))
}
