/** Searches a table with hidden rows as a restricted caller, and one with only the visible rows as the owner. */
import { TestEngine } from '../../unit/sql/support.ts'
import { Dice } from './dice.ts'
import { ME, READ } from './model.ts'

const SCHEMA = [
  `CREATE TABLE members (id INTEGER PRIMARY KEY, team, owner, state); INSERT INTO members (team, owner, state) VALUES (1, '${ME}', 'open'), (3, 'bert', 'open')`,
  'CREATE TABLE accounts (owner)',
  'CREATE VIEW my_teams AS SELECT team FROM members WHERE owner = caller()',
  'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner, team, state, meta, e F32_BLOB(2))',
  "CREATE VIEW near AS SELECT id FROM vector_top_k('idx', '[1,1]', 3)",
]

export function searchBoth(seed: number) {
  const dice = new Dice(seed)
  const vector = () => `'[${dice.below(5) - 2},${dice.below(5) - 2}]'`
  const schema = [
    ...SCHEMA,
    `CREATE INDEX idx ON notes (libsql_vector_idx(e${dice.pick(['', ", 'metric=l2'"])})) ${dice.pick(['', 'WHERE id % 3'])}`,
    dice.maybe(2, () => `CREATE INDEX other ON notes ${dice.pick(['(owner)', '(team, e)', '(e, meta)'])}`),
  ]
  const share = dice.pick([2, 5, 1_000])
  const rows = Array.from({ length: 30 }, (_, id) => {
    const isVisible = dice.oneIn(share)
    const values = isVisible ? `'${ME}', 1, 'open', '{}'` : "'bert', 3, 'open', 'no JSON'"
    return {
      isVisible,
      sql: `INSERT INTO notes VALUES (${id}, ${values}, ${dice.oneIn(8) ? 'NULL' : vector()})`,
    }
  })
  const rule = READ[seed % READ.length].sql.replaceAll('%', 'notes').replaceAll("'", "''")
  const [whole, visible] = [new TestEngine(), new TestEngine()]
  const rules = `INSERT INTO debros_rules VALUES ('notes', 'read', '${rule}'), ('notes', 'delete', '1')`
  whole.execute(...schema, ...rows.map(({ sql }) => sql), rules)
  visible.execute(...schema, ...rows.filter((row) => row.isVisible).map(({ sql }) => sql))
  const search = () => {
    const query = dice.either(
      vector,
      vector,
      "'[1]'",
      "'bad'",
      `(SELECT e FROM notes WHERE id = ${dice.below(30)})`,
    )
    return `vector_top_k('idx', ${query}, ${dice.pick([0, 1, 3, 99])})`
  }
  const statements = dice.list(40, 40, () =>
    dice.either(
      `SELECT id FROM ${search()}`,
      `SELECT count(*) FROM ${search()} WHERE id = ${dice.below(30)}`,
      `SELECT id FROM ${search()} LEFT JOIN notes USING (id) WHERE json(meta) NOTNULL`,
      "SELECT (SELECT sum(id) FROM vector_top_k('idx', n.e, 2)) FROM notes n WHERE e NOTNULL ORDER BY id",
      'SELECT * FROM near',
    ),
  )
  statements.push('DELETE FROM notes WHERE id IN near', 'SELECT id FROM notes ORDER BY id')
  const run = (db, caller) =>
    db
      .apply(statements, { mode: 'request', caller })
      .map((one, i) => [statements[i], one.values ?? one.message ?? one.rowsAffected])
  return { restricted: run(whole, { id: ME, claims: { name: ME } }), expected: run(visible, undefined) }
}
