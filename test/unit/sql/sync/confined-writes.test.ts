/** Whatever keeps a write from being applied in full, later writes and retries spare what they spared at first. */

import { expect, test } from 'vitest'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { RecordFile } from '../../../../src/client/replica/host/record-file.ts'
import { ReplicaWriteQueue } from '../../../../src/client/replica/host/write-queue.ts'
import { asRetry, checkRetry } from '../../../../src/client/replica/host/write-retry.ts'
import { board, CARDS, CONFLICT, DELETE, FAILED, KEPT, MOVE, sync, UNRELATED } from './board.ts'
import { rules } from './pair.ts'

const TARGET = "INSERT INTO lists VALUES ('gone', 0)"
const CANCELLED = { kind: 'refused', code: 'WRITE_CANCELLED', message: '' } as const
const many = (count, owner) => `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})
  INSERT INTO cards SELECT printf('é%036d', i), 'old', '${owner}' FROM n`
const cardRules = (given) => ['DELETE FROM debros_rules', rules('lists'), rules('cards', given)]

function enqueue(
  pair,
  writes,
  queue = new ReplicaWriteQueue(new RecordFile([new MemoryFile(), new MemoryFile()])),
) {
  for (const write of writes) {
    pair.write(...[write].flat())
    queue.add(pair.pending.at(-1))
  }
  return queue
}

function retry(pair, queue, id) {
  const original = queue.find(id)
  pair.view.invalidate()
  pair.write(...original.statements.map(({ sql }) => sql))
  const write = pair.pending.pop()
  checkRetry(queue, original, write.effects)
  pair.pending.push({ ...write, ...asRetry(queue, original, write.effects) })
  queue.add(pair.pending.at(-1), id)
}

test.each([
  [
    [MOVE, DELETE],
    [[1], CONFLICT],
  ],
  [[[MOVE, DELETE]], [CONFLICT]],
])('confined writes - a rule lets only one card move: %j', (writes, outcomes) => {
  const pair = board()
  pair.others(TARGET, ...cardRules({ update: "id = 'a'" }))
  expect(sync(pair, ...writes)).toEqual(outcomes)
  expect(pair.rows(CARDS)).toHaveLength(2)
})

test.each([
  ['update', [MOVE, DELETE]],
  ['read', [`${MOVE} AND id = 'b'`, DELETE]],
  ['read', ["DELETE FROM cards WHERE id = 'b'"]],
])('confined writes - a lost role in the %s rule rejects %j', (action, writes) => {
  const caller = { id: 'anna', claims: { role: 'admin' } }
  const pair = board({ context: { caller } })
  pair.others(TARGET, ...cardRules({ [action]: "id = 'a' OR claim('role') = 'admin'" }))
  enqueue(pair, writes)
  caller.claims = { role: 'user' }
  expect(pair.sync()).toEqual(writes.map(() => CONFLICT))
  expect(pair.rows(CARDS)).toEqual(KEPT)
})

test.each([
  ['tasks', ['ALTER TABLE cards RENAME TO tasks']],
  ['cards', ['DELETE FROM debros_rules', rules('lists')]],
])('confined writes - %s survive %j', (table, change) => {
  const pair = board()
  pair.others(...change)
  enqueue(pair, [MOVE, DELETE])
  pair.sync()
  expect(pair.rows(`SELECT id, list FROM ${table}`)).toEqual(KEPT)
})

const HIDE_B = cardRules({ read: "id = 'a'" })

test.each([
  [[MOVE, DELETE]],
  [[[MOVE, DELETE]]],
  [[`${MOVE} AND id = 'b'`, UNRELATED, DELETE]],
  [["UPDATE OR ABORT Cards SET owner = coalesce(owner, 1), (`List`) = ('gone')", DELETE]],
  [[["INSERT INTO cards (id) VALUES ('b') ON CONFLICT DO UPDATE SET list = 'gone'"], DELETE]],
  [["REPLACE INTO cards (id, list) VALUES ('b', 'gone')", DELETE]],
  [[["DELETE FROM cards WHERE id = 'b'", "INSERT INTO cards (id, list) VALUES ('b', 'gone')"], DELETE]],
])('confined writes - a card that a narrowed rule hides survives %j', (writes) => {
  const pair = board()
  pair.others(TARGET, ...HIDE_B)
  expect(sync(pair, ...writes).at(-1)).toBe(CONFLICT)
  expect(pair.rows(CARDS)).toContainEqual(['b', 'old'])
})

test.each(['DELETE FROM members', 'DELETE FROM cards'])(
  'confined writes - hidden and absent cards have the same outcome under a trigger: %s',
  (change) => {
    const pair = board({ key: '', more: ["CREATE TABLE members AS SELECT 'anna' AS person"] })
    pair.others(
      'CREATE TRIGGER d AFTER DELETE ON lists BEGIN DELETE FROM cards WHERE list = old.id; END',
      ...cardRules({ read: 'caller() IN (SELECT person FROM members)' }),
      change,
    )
    expect(sync(pair, MOVE, DELETE)).toEqual([CONFLICT, CONFLICT])
  },
)

test('confined writes - a missed edit that moves nothing lets the delete pass', () => {
  const pair = board()
  pair.others(...HIDE_B)
  expect(sync(pair, "UPDATE cards SET owner = list WHERE list = 'old' AND id = 'b'", DELETE)).toEqual([
    CONFLICT,
    'done',
  ])
})

test('confined writes - a hidden card survives a cancelled move, and retries until that is dismissed', async () => {
  const pair = board()
  pair.others(...HIDE_B)
  const queue = enqueue(pair, [`${MOVE} AND id = 'b'`, DELETE])
  queue.reject(2, CANCELLED)
  pair.pending = queue.waiting.map((write) => ({ ...write, after: 1 }))
  expect(pair.sync()).toEqual([CONFLICT])
  pair.arrive("DELETE FROM cards WHERE id = 'b'")
  retry(pair, queue, '3')
  expect(pair.sync()).toEqual([CONFLICT])
  await queue.seen(['2'])
  retry(pair, queue, '4')
  expect(pair.sync()).toEqual(['done'])
})

test('confined writes - a hidden card survives a retry after a partial move', () => {
  const pair = board()
  pair.others(TARGET, ...HIDE_B)
  const queue = enqueue(pair, [MOVE, DELETE])
  expect(pair.sync()).toEqual([[1], CONFLICT])
  queue.decide({ last: 3, refused: [{ number: 3, code: CONFLICT }], counts: [{ number: 2, counts: [1] }] })
  pair.arrive("DELETE FROM cards WHERE id = 'b'", MOVE)
  retry(pair, queue, '3')
  expect(pair.sync()).toEqual([CONFLICT])
  expect(pair.rows(CARDS)).toContainEqual(['b', 'old'])
})

test('confined writes - a device remembers a partial move under a new id', () => {
  const queue = enqueue(board(), [MOVE, DELETE])
  queue.decide({ last: 2, refused: [], counts: [{ number: 2, counts: [1] }] })
  queue.renew('expired')
  expect(queue.waiting[0].effects.missedColumns).toEqual(['cards.list'])
})

test('confined writes - an UPDATE spares the row that should have moved', () => {
  const wipe = "UPDATE cards SET list = NULL WHERE list = 'old'"
  expect(sync(board(), `${MOVE} AND id = 'a'`, wipe)).toEqual([FAILED, CONFLICT])
  expect(sync(board(), UNRELATED, wipe)).toEqual([CONFLICT, 'done'])
})

test.each(['rewind', 'renew'])('confined writes - a restore undoes the confirmed move: %s', (way) => {
  const pair = board()
  pair.others(TARGET)
  const queue = enqueue(pair, [MOVE])
  pair.sync()
  pair.arrive(MOVE)
  queue.decide(pair.row)
  enqueue(pair, [DELETE], queue)
  const undone = way === 'rewind' ? [{ number: 2, code: 'WRITE_UNDONE', message: '' }] : []
  pair.others(
    "UPDATE cards SET list = 'old'",
    `UPDATE debros_devices SET last = 1, refused = '${JSON.stringify(undone)}'`,
  )
  if (way === 'rewind') queue.rewind(1, 0)
  else queue.renew('', { doubtsAfterMs: 0 })
  pair.pending = [...queue.waiting]
  expect(pair.sync().at(-1)).toBe(CONFLICT)
  expect(pair.rows(CARDS)).toEqual(KEPT)
})

test('confined writes - a retry does not cascade through a trigger, or past a new filter', () => {
  const pair = board({ key: '' })
  pair.others('CREATE TRIGGER d AFTER DELETE ON lists BEGIN DELETE FROM cards WHERE list = old.id; END')
  const queue = enqueue(pair, [[MOVE, UNRELATED], DELETE])
  pair.sync()
  retry(pair, queue, '3')
  expect(pair.sync()).toEqual([CONFLICT])
  pair.context.tables = [{ name: 'cards', where: [{ column: 'list', is: '=', value: 'gone' }] }]
  expect(() => retry(pair, queue, '3')).toThrow('filters have changed')
})

test('confined writes - a retry updates no other rows, except those that it inserts', () => {
  const pair = board()
  const own = ['INSERT INTO lists VALUES (random(), 1)', 'UPDATE lists SET title = 2 WHERE title = 1']
  const queue = enqueue(pair, ['UPDATE cards SET list = NULL', own])
  pair.pending = []
  pair.arrive(many(1, 'ben'))
  expect(() => retry(pair, queue, '2')).toThrow('other rows')
  retry(pair, queue, '3')
})

test("confined writes - a retry removes a rejected write's row only once that was retried", () => {
  const pair = board()
  const insert = "REPLACE INTO cards (id) VALUES ('n')"
  const queue = enqueue(pair, [insert, insert])
  for (const number of [2, 3]) queue.reject(number, CANCELLED)
  pair.pending = []
  pair.arrive(insert)
  expect(() => retry(pair, queue, '3')).toThrow('other rows')
  pair.arrive('DELETE FROM cards')
  retry(pair, queue, '2')
  retry(pair, queue, '3')
})

test('confined writes - thousands of text keys fit the time limit', { tags: 'ci' }, () => {
  const pair = board()
  pair.others(many(10_000, 'ben'))
  expect(sync(pair, UNRELATED, DELETE)).toEqual([CONFLICT, 'done'])
})

test("confined writes - the checksum leaves out the write's own inserts", () => {
  const write = ["INSERT INTO cards (id, list) VALUES ('n', 'old')", DELETE]
  expect(sync(board({ more: [many(1_100, 'anna')] }), UNRELATED, write)).toEqual([CONFLICT, 'done'])
})
