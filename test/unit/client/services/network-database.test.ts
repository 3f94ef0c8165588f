import { expect, test } from 'vitest'
import { StreamDatabase } from '../../../../src/client/services/network-database.ts'
import { DatabaseResponse } from '../../../../src/wire/index.ts'

test.each([
  ['SELECT 1', {}, true],
  ['\n select * from t ; ', { level: 'linearizable' }, true],
  ['SELECT 1; DELETE FROM t', {}, false],
  ['WITH w AS (SELECT 1) DELETE FROM t', {}, false],
  ['SELECT 1', { level: 'none' }, false],
  ['SELECT 1', { requestId: 'mine' }, false],
])('client database - %j with %j is sent as a read: %s', async (sql, options, isRead) => {
  const calls = []
  const link = { call: async (call) => calls.push(call) && DatabaseResponse.encode({}) }
  await new StreamDatabase({ link: () => link, namespace: 'default', timeoutMs: 100 }).query(sql, [], options)
  expect([calls[0].isRead, calls[0].head.requestId === undefined]).toEqual([isRead, isRead])
})

test('client database - a column named __proto__ is a field like any other', async () => {
  const rows = { columns: ['__proto__'], types: [''], rows: [{ values: [{ text: 'x' }] }], time: 0 }
  const link = { call: async () => DatabaseResponse.encode({ results: [{ rows }] }) }
  const database = new StreamDatabase({ link: () => link, namespace: 'default', timeoutMs: 100 })
  expect(Object.entries((await database.query('SELECT 1')).rows[0])).toEqual([['__proto__', 'x']])
})
