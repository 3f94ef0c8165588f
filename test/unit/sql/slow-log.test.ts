import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { SlowStatements } from '../../../src/sql/slow-statements.ts'
import { withoutValues } from '../../../src/sql/text/without-values.ts'

test.each([
  ["SELECT 'it''s', x'ab', 0xff, .5, 1_000, :a FROM t2", 'SELECT ?, ?, ?, ?, ?, ? FROM t2'],
  ["/* ann's */ SELECT a -- bob\n FROM t", 'SELECT a FROM t'],
  ['SELECT "ann", "t"."b", `c` FROM "t"', 'SELECT ?, "t"."b", `c` FROM "t"'],
  ['UPDATE "t" SET "a" = "ann"', 'UPDATE "t" SET "a" = ?'],
  ['SELECT a IS DISTINCT/**/\n FROM "ann"', 'SELECT a IS DISTINCT FROM ?'],
  ["SELECT 'cut off", 'SELECT ?'],
])('slow log - masks %j', (sql, masked) => {
  expect(withoutValues(sql)).toBe(masked)
})

test('slow log - has its own threshold, and is off by default', () => {
  const logger = { ...silentLogger, warn: vi.fn() }
  const texts = ['BEGIN', `SELECT '${'a'.repeat(3_000)}'`, "SELECT 'ann', ?"]
  const request = {
    namespace: 'shop',
    statements: texts.map((sql) => ({ sql, positional: ['bob'], named: {} })),
  }
  new SlowStatements(logger).note('read', request, 1e6)
  for (const ms of [19, 20]) new SlowStatements(logger, 20).note('read', request, ms)
  const sql = 'BEGIN; SELECT ?; SELECT ?, ?'
  expect(logger.warn.mock.calls).toEqual([
    [{ kind: 'read', namespace: 'shop', ms: 20, statements: 3, sql }, 'slow statement'],
  ])
})
