/** A write does not destroy the originals of a copy that the cluster did not make. */
import { expect, test } from 'vitest'
import { MemoryFile } from '../../../../src/client/replica/device-storage.ts'
import { RecordFile } from '../../../../src/client/replica/host/record-file.ts'
import { ReplicaWriteQueue } from '../../../../src/client/replica/host/write-queue.ts'
import { asRetry } from '../../../../src/client/replica/host/write-retry.ts'
import { board, CARDS, CONFLICT, DELETE, FAILED, KEPT, sync } from './board.ts'
import { Pair } from './pair.ts'

const COPY = "INSERT INTO archive SELECT id, text FROM notes WHERE id = 'a'"
const REMOVE = "DELETE FROM notes WHERE id = 'a'"
const TEXT = "SELECT text FROM notes WHERE id = 'a'"

/** In the cluster, the archive's key `a` is taken, and its row `b` is gone. */
function notes() {
  const schema = ['notes', 'archive', 'tags'].map((name) => ({
    name,
    sql: [`CREATE TABLE ${name} (id TEXT PRIMARY KEY, text${name === 'notes' ? ', seen' : ''})`],
    key: ['id'],
  }))
  const rows = schema.map(({ name }) => `INSERT INTO ${name} (id, text) VALUES ('b', 'milk')`)
  const pair = new Pair(
    [...schema.flatMap(({ sql }) => sql), ...rows, "INSERT INTO notes VALUES ('a', 'tea', 0)"],
    { schema },
  )
  pair.others("UPDATE archive SET id = 'a'")
  return pair
}

test.each([
  [COPY, REMOVE, FAILED],
  [COPY, "UPDATE notes SET text = '' WHERE id = 'a'", FAILED],
  [COPY, "REPLACE INTO notes (id) VALUES ('a')", FAILED],
  [`INSERT INTO archive VALUES ('a', (${TEXT}))`, REMOVE, FAILED],
  [`WITH old AS (${TEXT}) INSERT INTO archive SELECT 'a', * FROM old`, REMOVE, FAILED],
  [`UPDATE archive SET text = text || (${TEXT}) WHERE id = 'b'`, REMOVE, CONFLICT],
  ["UPDATE archive SET text = n.text FROM notes n WHERE n.id = 'a' AND archive.id = 'b'", REMOVE, CONFLICT],
])('lost copies - the original survives: %s; %s', (copy, later, code) => {
  const pair = notes()
  expect(sync(pair, copy, "DELETE FROM tags WHERE id = 'b'", later)).toEqual([code, 'done', CONFLICT])
  expect(pair.rows(TEXT)).toEqual([['tea']])
  expect(pair.row.refused.at(-1).message).toContain('copied from notes')
})

test.each([
  [COPY, 'UPDATE notes SET seen = 1'],
  [COPY, "INSERT INTO notes (id) VALUES ('c')"],
  ["INSERT INTO archive VALUES ('a', 'tea')", REMOVE],
  ["UPDATE archive SET text = 1 WHERE id IN (SELECT id FROM notes) AND id = 'b'", REMOVE],
])('lost copies - other writes are applied: %s; %s', (rejected, later) => {
  expect(sync(notes(), rejected, later)).toEqual([expect.not.stringMatching('done'), 'done'])
})

test('lost copies - a cascade spares the originals too', () => {
  const pair = board()
  pair.others("INSERT INTO lists VALUES ('a', 0)")
  expect(sync(pair, 'INSERT INTO lists SELECT id, owner FROM cards', DELETE)).toEqual([FAILED, CONFLICT])
  expect(pair.rows(CARDS)).toEqual(KEPT)
})

test('lost copies - a cancelled copy holds back the delete, and its retries until it is dismissed', async () => {
  const pair = notes()
  const queue = new ReplicaWriteQueue(new RecordFile([new MemoryFile(), new MemoryFile()]))
  for (const sql of [COPY, REMOVE]) pair.write(sql)
  const [copy, remove] = pair.pending.map((write) => queue.add(write).write)
  queue.reject(copy.number, { kind: 'refused', code: 'WRITE_CANCELLED', message: '' })
  pair.pending = [{ ...queue.waiting[0], number: copy.number }]
  expect(pair.sync()).toEqual([CONFLICT])
  const retry = (number) => {
    const effects = { ...remove.effects, followsPending: false }
    pair.pending = [{ ...remove, number, ...asRetry(queue, remove, effects) }]
    return pair.sync()
  }
  expect(retry(3)).toEqual([CONFLICT])
  await queue.seen([copy.id])
  expect(retry(4)).toEqual(['done'])
})

test('lost copies - entries of level 8 replay as they did', () => {
  const pair = notes()
  pair.limits.featureLevel = 8
  expect(sync(pair, COPY, REMOVE)).toEqual([FAILED, 'done'])
  expect(pair.row.lost).toHaveLength(1)
})
