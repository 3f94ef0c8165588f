/** Roughly how much statements and their results take, without encoding them. */
import type { StepResult } from '../portable/index.ts'
import type { SqlStatement } from '../types.ts'

/** The encoded size of a value that is neither a string nor a blob. */
const NUMBER_BYTES = 8

export function bytesOfStep({ sql, positional, named }: SqlStatement): number {
  return bytesOf([sql, ...positional, ...Object.entries(named).flat()])
}

export function bytesOfResult(result: StepResult): number {
  if (result.kind !== 'done') return result.kind === 'error' ? result.message.length : 0
  let bytes = bytesOf(result.columns.map(({ name }) => name))
  for (const row of result.values) bytes += NUMBER_BYTES + bytesOf(row)
  return bytes
}

function bytesOf(values: readonly unknown[]): number {
  let bytes = 0
  for (const value of values)
    bytes +=
      typeof value === 'string' || value instanceof Uint8Array ? Buffer.byteLength(value) : NUMBER_BYTES
  return bytes
}
