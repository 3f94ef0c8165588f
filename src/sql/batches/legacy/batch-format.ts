/**
 * The batch encoding of feature level 5. A plan is JSON. A batch's results are one row that holds the outcome as a
 * BLOB, followed by the error of the last failed step, if any. A statement's description is one row of JSON.
 */

import { ByteReader } from '../../bytes/byte-reader.ts'
import { ByteWriter } from '../../bytes/byte-writer.ts'
import { STEP_KINDS, writeInteger, writeStep } from '../../bytes/step-result.ts'
import { readResultValue } from '../../bytes/values.ts'
import type { StepResult, TypedValue } from '../../portable/index.ts'
import type { SqlResult, SqlValue } from '../../types.ts'
import type { AppliedBatch, BatchPlan } from '../types.ts'

const writer = new ByteWriter()

export function decodeLegacyPlan(json: string): BatchPlan {
  const { counters, settings, ...rest } = JSON.parse(json)
  const [lastInsertId, changes, totalChanges] = counters.split(' ').map(BigInt)
  return { ...rest, state: { lastInsertId, changes, totalChanges, settings } }
}

export function legacyRow(value: SqlValue, time = 0): SqlResult {
  return { kind: 'rows', columns: [''], types: [''], values: [[value]], time }
}

export function encodeLegacyOutcome({ state, results, openAt }: AppliedBatch): Uint8Array {
  writer.begin()
  writer.byte(Number(openAt !== undefined))
  for (const counter of [state.lastInsertId, state.changes, state.totalChanges]) writeInteger(writer, counter)
  writer.text(JSON.stringify(state.settings))
  writer.count(results.length)
  for (const result of results) writeStep(writer, result)
  return writer.take()
}

/**
 * Decodes a batch outcome of feature level 5. `last` is the final error result, to which the SQL service may have
 * appended the name of the exceeded limit.
 */
export function decodeLegacyOutcome(bytes: Uint8Array, last: SqlResult | undefined): AppliedBatch {
  const reader = new ByteReader(bytes)
  const isOpen = reader.byte() === 1
  const integer = (): bigint => BigInt(readResultValue(reader) as number | bigint)
  const counters = { lastInsertId: integer(), changes: integer(), totalChanges: integer() }
  const settings = JSON.parse(reader.text())
  const message = last?.kind === 'error' ? last.message : ''
  const results = reader.list(() => {
    const step = readStep(reader)
    return step.kind === 'error' && message.startsWith(`${step.message}: `) ? { ...step, message } : step
  })
  return { results, state: { ...counters, settings }, ...(isOpen && { openAt: results.length }) }
}

function readStep(reader: ByteReader): StepResult {
  const kind = STEP_KINDS[reader.byte()]
  if (kind === 'error') return { kind, code: reader.text(), message: reader.text() }
  if (kind !== 'done') return { kind: 'skipped' }
  const optional = <T extends TypedValue>(): T | undefined =>
    (readResultValue(reader) ?? undefined) as T | undefined
  const columns = reader.list(() => ({ name: reader.text(), declaredType: optional<string>() }))
  const values = reader.list(() => columns.map(() => readResultValue(reader)))
  const rowsAffected = reader.count()
  const id = optional<number | bigint>()
  return { kind, columns, values, rowsAffected, lastInsertId: id === undefined ? id : BigInt(id) }
}
