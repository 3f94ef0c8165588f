/** Errors that are only a message, as in the responses that were stored before feature level 6. */
import { expect, test } from 'vitest'
import { queryResultsOf } from '../../../src/api/index.ts'
import { KEPT } from '../../../src/base/index.ts'

function failure(text: string | undefined, message = 'no such table: nope') {
  try {
    queryResultsOf([{ kind: 'error', message }], text)
  } catch (error) {
    return error
  }
}

test.each([undefined, 'INSERT INTO nope VALUES (1)', 'DELETE FROM nope;\n'])(
  'nothing stays of %j',
  (text) => {
    expect(failure(text).outcome).toBe('not-applied')
  },
)

test.each([
  'BEGIN; INSERT INTO t VALUES (1); COMMIT; DELETE FROM nope',
  'PRAGMA foreign_keys = ON;DELETE FROM t;\nDELETE FROM nope',
  'INSERT or\nFAIL INTO t VALUES (1), (1)',
])('something may stay of %j', (text) => {
  expect(failure(text).outcome).toBe('unknown')
})

test('the message tells what a conflict clause of a table or a trigger keeps', () => {
  expect(failure('INSERT INTO t VALUES (1), (1)', `no${KEPT}`).outcome).toBe('unknown')
})

test.each([
  ['UNIQUE constraint failed: t.x', 'unique', 'SQLITE_CONSTRAINT'],
  ['NOT NULL constraint failed: t.x', 'not-null', 'SQLITE_CONSTRAINT'],
  ['CHECK constraint failed: x', 'check', 'SQLITE_CONSTRAINT'],
  ['FOREIGN KEY constraint failed', 'foreign-key', 'SQLITE_CONSTRAINT'],
  ['cannot store TEXT value in INTEGER column t.x', 'other', 'SQLITE_CONSTRAINT'],
  ['datatype mismatch', 'other', 'SQLITE_MISMATCH'],
  ['no such function: f', 'other', 'SQLITE_ERROR'],
  ['no rule allows this', 'denied', undefined],
])('%s - is %s, without an extended code', (message, sqlCode, sqliteCode) => {
  const error = failure(undefined, message)
  expect([error.sqlCode, error.sqliteCode, error.sqliteExtendedCode]).toEqual([
    sqlCode,
    sqliteCode,
    undefined,
  ])
})
