import { assert } from '../../base/index.ts'

const TWO_POW_32 = 0x1_0000_0000

/** Writes a safe, non-negative integer as 8 bytes, big-endian, so that bytes sort like the numbers. */
export function putUint64(view: DataView, offset: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, `not an unsigned integer: ${value}`)
  view.setUint32(offset, Math.floor(value / TWO_POW_32))
  view.setUint32(offset + 4, value % TWO_POW_32)
}

/**
 * Reads a big-endian 64-bit integer. Returns undefined if it is not a safe JavaScript integer; we never write such
 * values.
 */
export function getUint64(view: DataView, offset: number): number | undefined {
  const value = view.getUint32(offset) * TWO_POW_32 + view.getUint32(offset + 4)
  return Number.isSafeInteger(value) ? value : undefined
}
