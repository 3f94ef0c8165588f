/**
 * Byte helpers. Unsigned integers are big-endian, and 8-byte values must fit a JavaScript number exactly. They are
 * accessed byte by byte, which is faster than using a BigInt or creating a `DataView` for one value.
 */
const TWO_POW_32 = 0x1_0000_0000

const SLAB_BYTES = 8 * 1024
let slab = new ArrayBuffer(0)
let slabUsed = 0

/**
 * Allocates zeroed bytes from a slab, for short-lived keys and records: a separate `ArrayBuffer` for each would cost
 * more than computing its checksum. Node's buffer pool is not used, because a buffered write would keep unrelated data
 * in that pool alive.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > SLAB_BYTES / 8) return new Uint8Array(length)
  if (slabUsed + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES)
    slabUsed = 0
  }
  slabUsed += length
  return new Uint8Array(slab, slabUsed - length, length)
}

export function writeUint64(bytes: Uint8Array, value: number, at = 0): void {
  writeUint32(bytes, Math.floor(value / TWO_POW_32), at)
  writeUint32(bytes, value % TWO_POW_32, at + 4)
}

export function encodeUint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8)
  writeUint64(bytes, value)
  return bytes
}

export function readUint64(bytes: Uint8Array): number {
  return readUint32(bytes, 0) * TWO_POW_32 + readUint32(bytes, 4)
}

export function writeUint32(bytes: Uint8Array, value: number, at: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

/** Reads a big-endian uint32, without checking that four bytes are available at `at`. */
export function readUint32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}
