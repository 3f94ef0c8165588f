/** Lists whose deletion cascades to their cards. */
import { LocalSchema } from '../../../../src/client/replica/host/local-schema.ts'
import { TestEngine } from '../support.ts'
import { databases, Pair, rules } from './pair.ts'

export const CONFLICT = 'WRITE_CONFLICT'
export const FAILED = 'SQL_FAILED'
export const MOVE = "UPDATE cards SET list = 'gone' WHERE list = 'old'"
export const UNRELATED = "UPDATE lists SET title = 1 WHERE id = 'gone'"
export const DELETE = "DELETE FROM lists WHERE id = 'old'"
export const CARDS = 'SELECT id, list FROM cards ORDER BY id'
export const KEPT = [
  ['a', 'old'],
  ['b', 'old'],
]

/** The list `gone` exists only on the device. */
export function board({ key = 'REFERENCES lists ON DELETE CASCADE', more = [], context = {} } = {}) {
  const tables = {
    lists: 'CREATE TABLE lists (id TEXT PRIMARY KEY, title)',
    cards: `CREATE TABLE cards (id TEXT PRIMARY KEY, list ${key}, owner DEFAULT 'anna')`,
  }
  const schema = Object.entries(tables).map(([name, sql]) => ({
    name,
    sql: [sql],
    key: ['id'],
    enforcesForeignKeys: true,
  }))
  const rows = [
    "INSERT INTO lists (id) VALUES ('old'), ('gone')",
    "INSERT INTO cards (id, list) VALUES ('a', 'old'), ('b', 'old')",
  ]
  const pair = new Pair(
    [...Object.values(tables), ...rows, ...more],
    { schema, caller: { id: 'anna' }, ...context },
    new TestEngine({ foreignKeys: true }),
  )
  new LocalSchema([], () => databases.create()).install(pair.confirmed, schema)
  // This rule no longer holds once the cascade is under way.
  const read = 'owner = caller() AND list IN (SELECT id FROM lists)'
  pair.others(rules('lists'), rules('cards', { read }), "DELETE FROM lists WHERE id = 'gone'")
  return pair
}

export function sync(pair, ...writes) {
  for (const write of writes) pair.write(...[write].flat())
  return pair.sync()
}
