import { BATCH_LEVEL, NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { batchOutcomeOf } from '../../../../src/sql/batches/outcome.ts'
import { type BatchRequest, batchRequest } from '../../../../src/sql/batches/plan.ts'
import { encodeSqlEntry, type SqlCommand, SqlEntryDecoder } from '../../../../src/sql/index.ts'
import {
  type BatchStep,
  NEW_SESSION,
  type SessionState,
  type StepResult,
} from '../../../../src/sql/portable/index.ts'
import { NAMESPACE, resultsOf, stmt, TestEngine, TIME_MS, tag } from '../support.ts'
import { atLevel5 } from './level-5.ts'

export type Step = string | BatchStep
type Options = Partial<SqlCommand> & { readonly state?: SessionState; readonly id?: string }

export const WITH_KEYS: SessionState = { ...NEW_SESSION, settings: { foreign_keys: 1 } }

export function batchOf(steps: readonly Step[], state = NEW_SESSION) {
  return { steps: steps.map((step) => (typeof step === 'string' ? stmt(step) : step)), state }
}

/** The code of an error, the rows, or the count. */
export function brief({ results }: { readonly results: readonly StepResult[] }): unknown[] {
  return results.map((result) => {
    if (result.kind !== 'done') return result.kind === 'error' ? result.code : result.kind
    return result.columns.length > 0 ? result.values : result.rowsAffected
  })
}

/** As libSQL's clients send a transaction. */
export function atomically(...statements: string[]): Step[] {
  const after = (step: number) => ({ type: 'ok', step }) as const
  return [
    'BEGIN IMMEDIATE',
    ...[...statements, 'COMMIT'].map((sql, i) => ({ ...stmt(sql), condition: after(i) })),
    { ...stmt('ROLLBACK'), condition: { type: 'not', cond: after(statements.length + 1) } },
  ]
}

export class BatchEngine extends TestEngine {
  #index = 1000

  /** Through the codec of entries. */
  item(request: BatchRequest, { id, state: _, ...options }: Options = {}) {
    const index = ++this.#index
    const common = { namespace: NAMESPACE, mode: 'request', transaction: false, timeMs: TIME_MS } as const
    const command = { ...common, seed: index, featureLevel: NEWEST_LEVEL, ...request, ...options }
    const entry = encodeSqlEntry({ request: tag(id ?? `${index}`), command })
    return { index, wantResults: true, ...new SqlEntryDecoder({ isLazy: true }).decode(entry) }
  }

  batch(steps: readonly Step[], options: Options = {}) {
    const batch = batchOf(steps, options.state)
    const request = options.featureLevel === BATCH_LEVEL ? atLevel5(batchRequest(batch)) : batchRequest(batch)
    const [outcome] = this.engine.apply([this.item(request, options)])
    return batchOutcomeOf(resultsOf(outcome), batch)
  }

  readBatch(steps: readonly Step[], { state, caller }: Options = {}) {
    const batch = batchOf(steps, state)
    const { statements, ...plan } = batchRequest(batch)
    return batchOutcomeOf(this.engine.query(NAMESPACE, statements, { ...plan, caller }), batch)
  }
}
