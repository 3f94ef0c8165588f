/** Rows that clients follow and change. */
import type { RowChange, TableRow } from '../../../src/api/index.ts'
import { FOLLOWED_NAMESPACE } from './feeds.ts'
import { type Change, type Content, type Followed, type FollowedInit, toldFeed } from './followed.ts'
import { sqlBody, statement } from './sql-body.ts'

const CREATE =
  'CREATE TABLE IF NOT EXISTS followed (id INTEGER PRIMARY KEY, value TEXT, count INTEGER DEFAULT 0)'
const INSERT = 'INSERT INTO followed (value) VALUES (?)'
/** The statements of clients, each with one value. They keep the table small. */
const STATEMENTS: readonly (readonly string[])[] = [
  [INSERT],
  [INSERT],
  [INSERT, 'DELETE FROM followed WHERE id <= (SELECT max(id) FROM followed) - 8'],
  [INSERT, 'UPDATE followed SET count = count + 1 WHERE id % 3 = 0'],
  ['INSERT OR REPLACE INTO followed (id, value) VALUES (abs(random() % 10) + 1, ?)'],
  ['DELETE FROM followed WHERE id % 2 = 0', 'INSERT INTO followed (value, count) VALUES (?1, 1), (?1, 2)'],
  [INSERT, 'UPDATE followed SET id = id + 100 WHERE id = last_insert_rowid()'],
]
/** If a statement fails, the whole request is rolled back. */
const FAILING = [INSERT, 'INSERT INTO followed SELECT * FROM followed']
/** Converting stored values resets feeds. The second statement converts them back. */
const CONVERTING = ['TEXT', 'INTEGER'].map(
  (type) => `ALTER TABLE followed ALTER COLUMN count TO count ${type} DEFAULT 0`,
)
/** Histories end after 15 minutes without renewal. Entries are at most one minute apart. */
const STEP_MS = 60_000

export function followedRows({ isForgetful }: FollowedInit): Followed {
  return {
    what: 'rows',
    preparations: [
      sqlBody(FOLLOWED_NAMESPACE, [statement(CREATE)]),
      { kind: 'rows-followed', namespace: FOLLOWED_NAMESPACE },
    ],
    write: (value, prng) => {
      const isTold = prng.chance(0.9)
      const resets = !isTold && isForgetful && prng.chance(0.2)
      const texts = resets ? CONVERTING : isTold ? prng.pick(STATEMENTS) : FAILING
      const statements = texts.map((sql) => (sql.includes('?') ? statement(sql, value) : statement(sql)))
      const aheadMs = isForgetful && prng.chance(0.5) ? STEP_MS : 0
      return { body: { ...sqlBody(FOLLOWED_NAMESPACE, statements), aheadMs }, isTold }
    },
    follow: (feeds, from) => toldFeed(feeds.followRows(from), contentOfRow, changeOfRow),
  }
}

function contentOfRow({ table, rowId, values }: TableRow): Content {
  return { key: `${table} ${rowId}`, content: JSON.stringify(values) }
}

function changeOfRow(change: RowChange): readonly Change[] {
  if (change.kind === 'schema') return []
  const { table, rowId, oldRowId = rowId, before, after } = change
  const gone = { key: `${table} ${oldRowId}`, content: undefined }
  if (after === undefined) return [gone]
  const value = before?.value === after.value ? undefined : String(after.value)
  const here = { ...contentOfRow({ table, rowId, values: after }), value }
  return oldRowId === rowId ? [here] : [gone, here]
}
