/** A pending write is rejected for a changed claim only if that may change its meaning. */
import { expect, test } from 'vitest'
import { ignoringClaims } from '../../../../src/services/sql/device-writes.ts'
import { Pair, rules } from './pair.ts'

const CONFLICT = 'WRITE_CONFLICT'
const CLAIMS = { roles: '["a","b"]', email: 'old@example.org', sid: 1 }
const ADMIN = { ...CLAIMS, roles: '["a","b","admin"]' }
const RULE =
  "owner = caller() OR shared = claim('email') OR claim('staff') OR 'admin' IN (SELECT value FROM json_each(claim('roles')))"
const EDIT = `UPDATE "notes" SET text = 'notes' WHERE "notes"."id" = 1`
const logging = (name) =>
  `CREATE TRIGGER t AFTER UPDATE ON notes BEGIN INSERT INTO log (text) VALUES (claim('${name}')); END`

function outcomeOf(write, claims, { cluster = [], both = [], change = (_pair) => {} } = {}) {
  const caller = { id: 'anna', claims: CLAIMS }
  const pair = new Pair(
    [
      "CREATE TABLE notes (id INTEGER PRIMARY KEY, owner DEFAULT 'anna', shared, text)",
      'CREATE TABLE log (id INTEGER PRIMARY KEY, text)',
      'INSERT INTO notes (id) VALUES (1)',
      ...both,
    ],
    { caller },
  )
  const all = rules('notes', { read: RULE, insert: RULE, update: RULE, delete: RULE })
  pair.others(all, rules('log'), "INSERT INTO notes VALUES (0, 'ben', 'new@example.org', 'his')", ...cluster)
  pair.write(write)
  caller.claims = claims
  change(pair)
  const [outcome] = pair.sync()
  expect(pair.rows('SELECT text FROM notes WHERE id = 0')).toEqual([['his']])
  return outcome
}

test.each([
  ['a gained role', ADMIN],
  ['a new address', { ...CLAIMS, email: 'new@example.org' }],
  ['a newly exposed claim', { ...CLAIMS, staff: true }],
])("changed claims - %s in the target's rules only rejects writes that reach other rows", (_, claims) => {
  const upsert = (id) => `INSERT INTO notes (id) VALUES (${id}) ON CONFLICT DO UPDATE SET text = 1`
  const replace = (id) => `REPLACE INTO notes (id) VALUES (${id})`
  const own = [
    EDIT,
    'DELETE FROM notes WHERE id IN (1)',
    upsert(1),
    upsert(2),
    replace(1),
    `${EDIT} AND NOT EXISTS (SELECT 1 FROM log WHERE id = notes.id)`,
  ]
  for (const write of own) expect(outcomeOf(write, claims), write).toBe('done')
  const others = [
    'UPDATE notes SET text = 1',
    'DELETE FROM notes',
    'DELETE FROM notes WHERE id = 0',
    upsert(0),
    replace(0),
  ]
  for (const write of others) expect(outcomeOf(write, claims), write).toBe(CONFLICT)
})

test.each([100, 2000])('changed claims - %i rows are compared, too', (count) => {
  const both = [
    `WITH n(i) AS (SELECT 2 UNION SELECT i + 1 FROM n LIMIT ${count}) INSERT INTO notes (id) SELECT i FROM n`,
  ]
  expect(outcomeOf('DELETE FROM notes WHERE id > 0', ADMIN, { both })).toBe('done')
  expect(outcomeOf('UPDATE notes SET text = 1', ADMIN, { both })).toBe(CONFLICT)
})

test.each([
  ['the statement', "INSERT INTO log (text) VALUES (claim('roles'))", {}],
  ['a computed name', "INSERT INTO log (text) VALUES (claim('ro' || 'les'))", {}],
  [
    'a view',
    'INSERT INTO log (text) VALUES ((SELECT r FROM v))',
    { both: ["CREATE VIEW v AS SELECT claim('roles') r"] },
  ],
  [
    'a default',
    'INSERT INTO d (id) VALUES (1)',
    { both: ["CREATE TABLE d (id PRIMARY KEY, r DEFAULT (claim('roles')))"], cluster: [rules('d')] },
  ],
  ['a trigger', EDIT, { cluster: [logging('roles')] }],
  ["a subquery's rule", 'INSERT INTO log (text) SELECT count(*) FROM log, main.notes', {}],
  [
    "the target's rule in a subquery",
    'UPDATE notes SET text = (SELECT count(*) FROM notes) WHERE id = 1',
    {},
  ],
  [
    "the target's rule behind a view",
    'UPDATE notes SET text = 0 IN v WHERE id = 1',
    { both: ['CREATE VIEW v AS SELECT id FROM notes'] },
  ],
])(
  'changed claims - in %s, other roles conflict, and so does another order outside of rules',
  (place, write, init) => {
    expect(outcomeOf(write, ADMIN, init)).toBe(CONFLICT)
    expect(outcomeOf(write, { email: CLAIMS.email, sid: 1 }, init)).toBe(CONFLICT)
    expect(outcomeOf(write, { ...CLAIMS, roles: '["b","a"]' }, init)).toBe(
      place.includes('rule') ? 'done' : CONFLICT,
    )
  },
)

test('changed claims - a trigger may log one that is ignored, or that the device never knew', () => {
  const cluster = [logging('sid')]
  const change = (pair) => {
    pair.pending = ignoringClaims({ writes: pair.pending }, ['sid']).writes
  }
  expect(outcomeOf(EDIT, { ...CLAIMS, sid: 2 }, { cluster })).toBe(CONFLICT)
  expect(outcomeOf(EDIT, { ...CLAIMS, sid: 2 }, { cluster, change })).toBe('done')
  expect(outcomeOf(EDIT, { ...CLAIMS, name: 'Anna' }, { cluster: [logging('name')] })).toBe('done')
})

test("changed claims - SQL never runs under the device's", () => {
  const change = (pair) => Object.assign(pair.pending[0].effects, { claims: [['staff', 'true']] })
  expect(outcomeOf('DELETE FROM notes', CLAIMS, { change })).toBe('done')
})

test.each([
  ['level 6', (pair) => Object.assign(pair.limits, { featureLevel: 6 })],
  ['a write of 0.3.0', (pair) => delete pair.pending[0].effects.removed],
])('changed claims - for %s, any mention conflicts', (_, change) => {
  for (const claims of [ADMIN, { ...CLAIMS, roles: '["b","a"]' }, { ...CLAIMS, staff: false }])
    expect(outcomeOf(EDIT, claims, { change })).toBe(CONFLICT)
})
