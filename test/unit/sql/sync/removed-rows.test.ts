/** After a rejected write, the next ones remove no rows that they spared on the device. */
import { expect, test } from 'vitest'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { RecordFile } from '../../../../src/client/replica/host/record-file.ts'
import { ReplicaWriteQueue } from '../../../../src/client/replica/host/write-queue.ts'
import { board, CARDS, CONFLICT, DELETE, FAILED, KEPT, MOVE, sync, UNRELATED } from './board.ts'
import { rules } from './pair.ts'

test.each([
  ['a cascade', DELETE, {}],
  ['the cascade of an unrestricted caller', DELETE, { context: { caller: undefined } }],
  ['SET NULL', DELETE, { key: 'REFERENCES lists ON DELETE SET NULL' }],
  ['the cascade of REPLACE', "REPLACE INTO lists VALUES ('old', 1)", {}],
  ['a condition', "DELETE FROM cards WHERE list = 'old'", {}],
])(
  'removed rows - %s conflicts after the rejected move, but not after another rejection',
  (_, write, init) => {
    const pair = board(init)
    expect(sync(pair, MOVE, "INSERT INTO lists VALUES ('between', 1)", write)).toEqual([
      FAILED,
      'done',
      CONFLICT,
    ])
    expect(pair.rows(CARDS)).toEqual(KEPT)
    const other = board(init)
    expect(sync(other, UNRELATED, write)).toEqual([CONFLICT, 'done'])
    expect(other.rows("SELECT 1 FROM cards WHERE list = 'old'")).toEqual([])
  },
)

test.each([
  ["REPLACE INTO cards (id, list) VALUES ('a', NULL)", []],
  ["INSERT INTO cards (id) VALUES ('a') ON CONFLICT DO UPDATE SET list = NULL", []],
  ["REPLACE INTO cards (id, list) VALUES ('a', NULL)", ["INSERT INTO cards (id) VALUES ('a')"]],
])('removed rows - a row that should have got another key survives %s', (write, more) => {
  const pair = board()
  const rename = [UNRELATED, "UPDATE cards SET id = 'c' WHERE id = 'a'", ...more]
  expect(sync(pair, rename, write)).toEqual([CONFLICT, CONFLICT])
  expect(pair.rows(CARDS)).toEqual(KEPT)
})

test('removed rows - a trigger counts if it acts like a cascade', () => {
  const pair = board({ key: '' })
  pair.others(
    'CREATE TRIGGER d AFTER DELETE ON lists BEGIN DELETE FROM cards WHERE list = old.id; END',
    "CREATE TRIGGER i AFTER INSERT ON lists BEGIN REPLACE INTO cards (id, list) VALUES ('a', 'old'); END",
  )
  expect(sync(pair, [MOVE, UNRELATED], DELETE, "REPLACE INTO lists VALUES ('x', 1)")).toEqual([
    CONFLICT,
    CONFLICT,
    'done',
  ])
})

test('removed rows - more are fine without a rejection, and fewer with one', () => {
  const [more, fewer] = [board(), board()]
  more.others("INSERT INTO cards (id, list) VALUES ('c', 'old')")
  expect(sync(more, UNRELATED)).toEqual([CONFLICT])
  expect(sync(more, "INSERT INTO lists VALUES ('x', 1)", DELETE)).toEqual(['done', 'done'])
  fewer.others("DELETE FROM cards WHERE id = 'a'")
  expect(sync(fewer, UNRELATED, [DELETE, "INSERT INTO lists VALUES ('once', 1)"])).toEqual([CONFLICT, 'done'])
})

test('removed rows - those that the device does not sync do not count', () => {
  const pair = board({
    context: { tables: [{ name: 'cards', where: [{ column: 'id', is: '<', value: 'x' }] }] },
  })
  pair.others(
    'CREATE TABLE log (id PRIMARY KEY, list REFERENCES lists ON DELETE CASCADE)',
    rules('log'),
    "INSERT INTO log VALUES (1, 'old')",
    "INSERT INTO cards VALUES ('z', 'old', 'anna'), ('a' || char(0), 'old', 'ben')",
  )
  expect(sync(pair, UNRELATED, DELETE)).toEqual([CONFLICT, 'done'])
})

test('removed rows - hidden ones never decide the outcome', () => {
  const tables = ['cards', 'closed']
  for (const forged of [
    { removed: { tables } },
    { removed: { tables: ['cards'], sum: 1 } },
    { removed: { tables }, parts: [{ table: 'cards', where: 'debros_key.column2 > 1' }] },
    { removed: { tables }, parts: [{ table: 'cards', omitted: ['id'] }] },
  ]) {
    const pair = board()
    pair.others(
      'CREATE TABLE closed (id PRIMARY KEY, list REFERENCES lists ON DELETE CASCADE)',
      "INSERT INTO closed VALUES (1, 'old'); UPDATE cards SET owner = 'ben'",
    )
    pair.effectsJson = JSON.stringify({ ...forged, followsRejected: true })
    expect(sync(pair, DELETE)).toEqual(['done'])
  }
})

test.each([
  [UNRELATED, [CONFLICT, 'done']],
  [`${MOVE} AND id = 'a'`, [FAILED, CONFLICT]],
  [MOVE, [FAILED, CONFLICT]],
])('removed rows - thousands are compared by checksum, after %s', (first, outcomes) => {
  const many =
    "WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 3000) INSERT INTO cards (id, list) SELECT i, 'old' FROM n"
  const pair = board({ more: [many] })
  pair.others("INSERT INTO cards VALUES ('hidden', 'old', 'ben')")
  expect(sync(pair, first, DELETE)).toEqual(outcomes)
})

test.each(['level 6', 'a write of 0.3.0'])('removed rows - %s is not checked', (what) => {
  const pair = board()
  pair.write(MOVE)
  pair.write(DELETE)
  if (what === 'level 6') pair.limits.featureLevel = 6
  else delete pair.pending[1].effects.removed
  expect(pair.sync()).toEqual([FAILED, 'done'])
})

test('removed rows - a cancelled write counts, on the device too, and after a restart', async () => {
  const pair = board()
  pair.write(MOVE)
  pair.write(DELETE)
  const files = [new MemoryFile(), new MemoryFile()] as const
  const queue = new ReplicaWriteQueue(new RecordFile(files))
  for (const write of pair.pending) await queue.add(write).stored
  queue.reject(2, { kind: 'refused', code: 'WRITE_CANCELLED', message: '' })
  await queue.save()
  pair.pending = new ReplicaWriteQueue(new RecordFile(files)).waiting.map((write) => ({ ...write, after: 1 }))
  pair.view.invalidate()
  expect(pair.shown(CARDS)).toEqual(KEPT)
  expect(pair.sync()).toEqual([CONFLICT])
  expect(pair.rows(CARDS)).toEqual(KEPT)
})
