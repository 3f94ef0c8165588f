/** Encodes a step's result, without error details. Digests depend on this encoding, so it must never change. */
import type { StepResult } from '../portable/index.ts'
import type { ByteWriter } from './byte-writer.ts'
import { writeResultValue } from './values.ts'

export const STEP_KINDS = ['skipped', 'error', 'done'] as const

export function writeStep(writer: ByteWriter, result: StepResult): void {
  writer.byte(STEP_KINDS.indexOf(result.kind))
  if (result.kind === 'error') for (const text of [result.code, result.message]) writer.text(text)
  if (result.kind !== 'done') return
  writer.count(result.columns.length)
  for (const { name, declaredType } of result.columns) {
    writer.text(name)
    writeResultValue(writer, declaredType ?? null)
  }
  writer.count(result.values.length)
  for (const row of result.values) for (const value of row) writeResultValue(writer, value)
  writer.count(result.rowsAffected)
  writeInteger(writer, result.lastInsertId)
}

/** Writes a bigint as a number if that is exact, because small numbers take fewer bytes. */
export function writeInteger(writer: ByteWriter, integer: bigint | undefined): void {
  writeResultValue(writer, Number.isSafeInteger(Number(integer)) ? Number(integer) : (integer ?? null))
}
