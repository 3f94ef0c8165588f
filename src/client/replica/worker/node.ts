/**
 * Browser shims for the Node APIs that `src/sql` uses. The worker's bundle substitutes this module for `node:…` imports
 * and Node's globals. APIs that need files or threads are left out, so using one makes bundling fail.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { Buffer } from 'buffer/'

export { Buffer }

/** Replaces `SharedArrayBuffer`, which needs cross-origin isolation. A single thread needs no shared memory. */
export class UnsharedBuffer extends ArrayBuffer {}

// node:crypto

interface Hash {
  update(data: Uint8Array | string): Hash
  digest(): Uint8Array
  digest(encoding: 'hex'): string
}

export function createHash(_name: 'sha256'): Hash {
  const hash = sha256.create()
  const made = {
    update(data: Uint8Array | string) {
      hash.update(typeof data === 'string' ? new TextEncoder().encode(data) : data)
      return made
    },
    digest(encoding?: 'hex') {
      const bytes = hash.digest()
      return encoding === 'hex' ? bytesToHex(bytes) : Buffer.from(bytes)
    },
  } as Hash
  return made
}

export function randomFillSync<T extends Uint8Array<ArrayBuffer> | Uint32Array<ArrayBuffer>>(array: T): T {
  return crypto.getRandomValues(array)
}

export function randomBytes(size: number): Uint8Array {
  return randomFillSync(new Uint8Array(size))
}

// node:zlib

export { crc32 } from '../host/record-file.ts'

// node:buffer

export function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}

// Stubs for file APIs, which browsers lack. Bundled modules import these names, but never call them.

function missing(): never {
  throw new Error('not in a browser')
}

export const constants = {}
export {
  missing as closeSync,
  missing as collect,
  missing as dirname,
  missing as fdatasync,
  missing as fileURLToPath,
  missing as fstatSync,
  missing as ftruncateSync,
  missing as join,
  missing as mkdirSync,
  missing as openSync,
  missing as readFileSync,
  missing as readSync,
  missing as runInNewContext,
  missing as hash,
  missing as setFlagsFromString,
  missing as statfsSync,
  missing as unlinkSync,
  missing as write,
  missing as writeSync,
}
