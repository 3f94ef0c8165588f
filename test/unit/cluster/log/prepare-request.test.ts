import { describe, expect, test } from 'vitest'
import { prepare } from '../../../../src/cluster/log/prepare-request.ts'

describe('prepared requests', () => {
  test('time limit - becomes a number of instructions, but never zero', () => {
    const stepsOf = (executionTimeoutMs: number) =>
      prepare('execute', ['a'], { executionTimeoutMs }).request.stepsMax
    expect([0, 1e-6, 1, 2.5, 1e300].map(stepsOf)).toEqual([0, 1, 40_000, 100_000, Number.MAX_SAFE_INTEGER])
  })

  test('name - identifies one request with this content', () => {
    const idOf = (sql: string, executionTimeoutMs = 0) =>
      prepare('execute', [sql], { requestId: 'x', executionTimeoutMs }).requestId
    expect(idOf('a')).toBe(idOf('a'))
    expect(new Set([idOf('a'), idOf('b'), idOf('a', 5)]).size).toBe(3)
  })

  test('refusals - a disallowed pragma, too much SQL', () => {
    expect(() => prepare('query', ['SELECT 1; PRAGMA synchronous = 1'], {})).toThrow('disallowed pragma')
    expect(() => prepare('query', Array(50_001).fill('SELECT 1'), {})).toThrow('statements')
  })

  test('session - settings with no statement after them are refused, unless they change nothing', () => {
    const on = ['PRAGMA busy_timeout = 1', 'PRAGMA foreign_keys = ON']
    expect(() => prepare('execute', on, {})).toThrow('database.foreign_keys: true')
    expect(() => prepare('execute', on, { foreignKeys: () => true })).not.toThrow()
    expect(() => prepare('execute', ['PRAGMA main.foreign_keys(0)'], {})).not.toThrow()
    expect(() => prepare('query', ['PRAGMA case_sensitive_like = 1'], {})).toThrow('as long as its request')
    expect(() => prepare('execute', [...on, 'DELETE FROM t'], {})).not.toThrow()
    expect(() => prepare('execute', ['DELETE FROM t', ...on], {})).not.toThrow()
  })

  test("refusals - unsupported features, in any statement, with SQLite's names quoted or not", () => {
    for (const refused of ["ATTACH 'x' AS y", "SELECT 1; VACUUM INTO 'x'", 'SELECT load_extension(1)']) {
      const error = expect.objectContaining({ code: 'SQL_REFUSED' })
      expect(() => prepare('execute', ['DELETE FROM t', refused], {})).toThrow(error)
    }
  })

  const values = [
    null,
    true,
    1,
    -0,
    Number.NaN,
    2 ** 70,
    2n ** 63n - 1n,
    -(2n ** 63n),
    '',
    new Uint8Array(),
    { real: 1 },
  ]
  test('parameters - may be every SQL value', () => {
    const named = Object.fromEntries(values.map((value, i) => [`p${i}`, value]))
    const { statements } = prepare('execute', [{ sql: 'a', positional: values, named }], {}).request
    expect(statements).toEqual([{ sql: 'a', positional: values, named }])
  })

  const others = [
    undefined,
    2n ** 63n,
    -(2n ** 63n) - 1n,
    new Date(),
    [1],
    {},
    { real: '1' },
    Symbol('s'),
    () => 1,
  ]
  test.each(others.map((value) => [typeof value, value]))(
    'parameters - no other value: %s',
    (_type, value) => {
      const refused = { code: 'REQUEST_INVALID', outcome: 'not-applied', retryable: false }
      const other = value as string // as callers without TypeScript may do
      for (const statement of [
        { sql: 'a', positional: [1, other] },
        { sql: 'a', named: { x: 1, y: other } },
      ]) {
        expect(() => prepare('execute', ['b', statement], {})).toThrow(expect.objectContaining(refused))
      }
      expect(() => prepare('query', [{ sql: 'a', positional: 'x' as never }], {})).toThrow('must be an array')
    },
  )
})
