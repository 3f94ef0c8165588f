/** Encodes the calls of `BatchService` and their responses. The service validates what is decoded here. */
import {
  NEW_SESSION,
  parseDescription,
  type SessionState,
  type SqlBatch,
  type StatementDescription,
  type StepError,
  type StepResult,
} from '../sql/portable/index.ts'
import {
  BatchCall,
  BatchReply,
  type BatchResult,
  type BatchSession,
  decodeFrame,
  errorDetailsFromWire,
  errorDetailsToWire,
} from '../wire/index.ts'
import type { BatchResponse, InTransaction, OnStream } from './batches.ts'
import { parameterFromWire, parameterToWire, statementsFromWire, statementToWire } from './sql-codec.ts'

export function encodeBatchCall({
  steps,
  state,
  transaction,
  client,
}: SqlBatch & InTransaction & OnStream): Uint8Array {
  const wire = steps.map((step, i) => ({
    ...statementToWire(step, steps[i - 1]?.sql ?? ''),
    condition: step.condition && JSON.stringify(step.condition),
    omitsRows: step.wantsRows === false,
  }))
  return BatchCall.encode({ steps: wire, state: stateToWire(state), transaction, client })
}

export function decodeBatchCall(bytes: Uint8Array): SqlBatch & InTransaction & OnStream {
  return decodeFrame('batch', () => {
    const { steps: wire, state, transaction, client } = BatchCall.decode(bytes)
    const steps = statementsFromWire(wire).map((statement, i) => {
      const { condition, omitsRows } = wire[i] ?? {}
      return { ...statement, condition: condition ? JSON.parse(condition) : undefined, wantsRows: !omitsRows }
    })
    return { steps, state: stateFromWire(state), transaction, client }
  })
}

export function encodeBatchResponse({ results, state, transaction, safeDrops }: BatchResponse): Uint8Array {
  return BatchReply.encode({
    results: results.map(resultToWire),
    state: stateToWire(state),
    transaction,
    safeDrops,
  })
}

export function decodeBatchResponse(bytes: Uint8Array): BatchResponse {
  const { results, state, transaction, safeDrops } = BatchReply.decode(bytes)
  return {
    results: results.map(resultFromWire),
    state: stateFromWire(state),
    transaction,
    ...(safeDrops && { safeDrops }),
  }
}

export function encodeDescription(description: StatementDescription | StepError): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(description))
}

export function decodeDescription(bytes: Uint8Array): StatementDescription | StepError {
  return parseDescription(new TextDecoder().decode(bytes))
}

function stateToWire(state: SessionState): BatchSession {
  return { ...state, settings: JSON.stringify(state.settings) }
}

function stateFromWire(wire: BatchSession | undefined): SessionState {
  return wire === undefined ? NEW_SESSION : { ...wire, settings: JSON.parse(wire.settings) }
}

function resultToWire(result: StepResult): BatchResult {
  if (result.kind === 'skipped') return {}
  if (result.kind === 'error')
    return { error: { ...result, details: result.details && errorDetailsToWire(result.details) } }
  return { done: { ...result, rows: result.values.map((row) => ({ values: row.map(parameterToWire) })) } }
}

function resultFromWire({ error, done }: BatchResult): StepResult {
  if (error !== undefined) {
    const { code, message, details } = error
    return { kind: 'error', code, message, ...(details && { details: errorDetailsFromWire(details) }) }
  }
  if (done === undefined) return { kind: 'skipped' }
  const { rows, rowsAffected, lastInsertId } = done
  const columns = done.columns.map(({ name, declaredType }) => ({ name, declaredType }))
  const values = rows.map((row) => row.values.map(parameterFromWire))
  return { kind: 'done', columns, values, rowsAffected, lastInsertId }
}
