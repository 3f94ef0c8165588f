/** The marks of clients that have left foreign keys off, as replicated state. */
import { expect, test } from 'vitest'
import { batchRequest, markRequest } from '../../../../src/sql/batches/plan.ts'
import { NEW_SESSION } from '../../../../src/sql/portable/index.ts'
import { restoreInto, resultsOf, TIME_MS } from '../support.ts'
import { BatchEngine, batchOf, brief } from './support.ts'

const stateOf = (keeps) => ({ ...NEW_SESSION, settings: { foreign_keys: 1, keeps_children: keeps } })
const remove = (id, client = 'ann') =>
  batchRequest(batchOf([`DELETE FROM p WHERE id = ${id}`], stateOf(0)), client)
const children = (db) => db.rows('SELECT p FROM c').join()

function family() {
  const db = new BatchEngine()
  db.execute(
    'CREATE TABLE p (id INTEGER PRIMARY KEY, up REFERENCES p); CREATE TABLE c (p INTEGER REFERENCES p ON DELETE CASCADE)',
    'INSERT INTO p (id) VALUES (1), (2), (3), (4), (5), (6); INSERT INTO c SELECT id FROM p',
  )
  return db
}

test('a mark applies from its entry to the one that removes it, however entries are batched', () => {
  const [mark, unmark] = [
    markRequest('ann', 'keeps_children', true),
    markRequest('ann', 'keeps_children', false),
  ]
  const log = [remove(1), mark, remove(2), remove(3, 'bob'), remove(4), unmark, remove(5), remove(6)]
  const [together, alone] = [family(), family()]
  together.engine.apply(log.map((request) => together.item(request)))
  for (const request of log) alone.engine.apply([alone.item(request)])
  expect(children(together)).toBe('2,4')
  expect(together.digest()).toBe(alone.digest())
})

test("a mark survives a snapshot, and expires by its entries' time", () => {
  const [db, restored] = [family(), new BatchEngine()]
  db.engine.apply([db.item(markRequest('ann', 'keeps_children', true))])
  restoreInto(restored.engine, db.snapshot())
  expect(restored.digest()).toBe(db.digest())
  restored.engine.apply([1, 2].map((id) => db.item(remove(id), { timeMs: TIME_MS + 119_998 + id })))
  expect(children(restored)).toBe('1,3,4,5,6')
})

test('a namespace has a limited number of marks', { tags: 'ci' }, () => {
  const db = family()
  const mark = (client, options) =>
    resultsOf(db.engine.apply([db.item(markRequest(client, 'keeps_children', true), options)])[0])[0].kind
  for (let i = 0; i < 1000; i++) mark(`${i}`)
  const others = [
    mark('a'),
    mark('0'),
    mark('b', { namespace: 'other' }),
    mark('a', { timeMs: TIME_MS + 120_000 }),
  ]
  expect(others).toEqual(['error', 'batch', 'batch', 'batch'])
})

test('a reload may put a row before the one that it refers to', () => {
  const db = family()
  const reload = ['DELETE FROM p', 'INSERT INTO p VALUES (9, 1), (1, NULL)']
  expect(brief(db.batch(reload, { state: stateOf(1) }))).toEqual([6, 2])
})

test('under a mark, no new row gets the key of a deleted one with indexed children', () => {
  const db = family()
  db.execute(
    'CREATE INDEX i ON c (p); CREATE TABLE unscanned (p REFERENCES p); INSERT INTO unscanned VALUES (50)',
  )
  db.batch(['DELETE FROM p WHERE id > 4', 'INSERT INTO p (up) VALUES (1), (1)'], { state: stateOf(1) })
  expect(db.rows('SELECT id FROM p').join()).toBe('1,2,3,4,7,8')
})
