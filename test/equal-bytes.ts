/** Vitest compares byte arrays element by element, which takes seconds per megabyte. */
import { expect } from 'vitest'

const ADDED = Symbol.for('equal bytes')

/** Leaves everything else to Vitest, so that types still count and failures show a diff. */
function equalBytes(a: unknown, b: unknown): true | undefined {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined
  return a.constructor === b.constructor && Buffer.compare(a, b) === 0 ? true : undefined
}

// Test files that share a worker each load this file.
if (!(ADDED in globalThis)) {
  expect.addEqualityTesters([equalBytes])
  Object.assign(globalThis, { [ADDED]: true })
}
