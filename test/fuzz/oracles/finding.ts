import { inspect, isDeepStrictEqual } from 'node:util'
import { hasInternalError, type SqlErrorResult } from '../../../src/sql/errors.ts'

/** An oracle's verdict. Findings with the same title count as one fault, also while a script is shrunk. */
export class Finding extends Error {
  readonly title: string

  constructor(title: string, details = '') {
    super(`${title}\n${details}`)
    this.title = title
  }
}

export function expectSame(title: string, actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return
  if (Array.isArray(actual) && Array.isArray(expected) && actual.length === expected.length)
    for (const [i, item] of actual.entries()) expectSame(title, item, expected[i])
  const [found, wanted] = [actual, expected].map((value) =>
    inspect(value, { depth: 6, breakLength: Number.POSITIVE_INFINITY, compact: true }).slice(0, 1500),
  )
  throw new Finding(title, `found    ${found}\nexpected ${wanted}`)
}

export function expectNoInternalError(error: SqlErrorResult): void {
  if (hasInternalError([error]) || error.message.startsWith('internal '))
    throw new Finding(`internal error: ${error.message}`)
}
