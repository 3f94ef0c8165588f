/** Dumps of SQLite's shell, which close the gaps between rowids, with an index that refers to those rowids. */
import { DatabaseSync } from 'node:sqlite'
import { describe, expect, test } from 'vitest'
import { Scratch } from '../../../../src/sql/dump/scratch.ts'
import { binary, NAMESPACE, resultsOf, TestEngine, TIME_MS } from '../support.ts'

const NOTES = `CREATE TABLE notes (owner, body);
  INSERT INTO notes VALUES ('ann', 'first'), ('ann', 'secret'), ('bob', 'public');
  CREATE TABLE users (id INTEGER PRIMARY KEY); INSERT INTO users VALUES (1), (2), (3), (4);`
const GAP = 'DELETE FROM notes WHERE rowid = 1;'
const TRIGGER = `CREATE TRIGGER added AFTER INSERT ON notes BEGIN
  INSERT INTO words (rowid, body) VALUES (new.rowid, new.body); END;`
const index = (module: string, where = '1'): string =>
  `CREATE VIRTUAL TABLE words USING ${module}; INSERT INTO words (rowid, body) SELECT rowid, body FROM notes WHERE ${where};`

/** What `sqlite3 .dump` writes for the database that this script makes. */
function shellDump(script: string, { preservesRowids = false } = {}): string {
  using db = new DatabaseSync(':memory:')
  db.exec(script)
  const lines = ['PRAGMA foreign_keys=OFF', 'BEGIN TRANSACTION', 'PRAGMA writable_schema=ON']
  const schema =
    "SELECT type, name, sql, quote(sql) AS quoted FROM sqlite_schema WHERE sql NOT NULL ORDER BY type <> 'table'"
  for (const { type, name, sql, quoted } of db.prepare(schema).all()) {
    if (sql.startsWith('CREATE VIRTUAL')) {
      lines.push(
        `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','${name}','${name}',0,${quoted})`,
      )
      continue
    }
    lines.push(sql.replace(/^CREATE TABLE '/, "CREATE TABLE IF NOT EXISTS '"))
    if (type !== 'table') continue
    const columns = db
      .prepare(`PRAGMA table_info(${name})`)
      .all()
      .map((column) => column.name)
    const hasRowid = preservesRowids && name === 'notes'
    if (hasRowid) columns.unshift('rowid')
    const values = columns.map((column) => `quote(${column})`).join(" || ',' || ")
    for (const { row } of db.prepare(`SELECT ${values} AS row FROM ${name}`).all())
      lines.push(`INSERT INTO ${name}${hasRowid ? `(${columns})` : ''} VALUES(${row})`)
  }
  return `${lines.join(';\n')};\nPRAGMA writable_schema=OFF;\nCOMMIT;\n`
}

/** Loads the dump, and returns the notes that a search for each of their words finds. */
function found(dump: string, trustsIndexes = false): string[] {
  const scratch = new Scratch(binary)
  scratch.write(Buffer.from(dump))
  const command = {
    ...({ mode: 'load', step: 'commit', content: 'text', loadId: 'x'.repeat(16) } as const),
    ...{ namespace: NAMESPACE, timeMs: TIME_MS, seed: 1, offset: 0 },
    data: Buffer.concat([...scratch.text(trustsIndexes)]),
  }
  const engine = new TestEngine()
  const [outcome] = engine.engine.apply([{ index: 1, command, wantResults: true }])
  expect(resultsOf(outcome)).toMatchObject([{ kind: 'write' }])
  return ['secret', 'public'].map((word) =>
    engine
      .rows(`SELECT body FROM notes WHERE rowid IN (SELECT rowid FROM words WHERE words MATCH '${word}')`)
      .join(),
  )
}

const RIGHT = ['secret', 'public']
const REJECTED = expect.objectContaining({
  code: 'LOAD_INVALID',
  message: expect.stringContaining('--preserve-rowids'),
})

describe('a dump without rowids', () => {
  const VIEW = 'CREATE VIEW texts AS SELECT rowid AS n, body FROM notes;'

  test.for([
    index('fts5(body, content=notes)'),
    index('fts5(body, content=notes, columnsize=0)'),
    index('fts4(body, content="notes")'),
    VIEW + index('fts5(body, content=texts, content_rowid=n)'),
    index("fts5(body, content='')"),
    index("fts5(body, content='')") + TRIGGER,
    index('fts4(body, content="")') + TRIGGER,
    index('fts5(body)') + TRIGGER,
    index('fts5(body)'),
  ])('is rejected if it had a gap: %s', (made) => {
    expect(() => found(shellDump(NOTES + GAP + made))).toThrow(REJECTED)
    expect(found(shellDump(NOTES + GAP + made, { preservesRowids: true }))).toEqual(RIGHT)
    expect(found(shellDump(NOTES + made))).toEqual(RIGHT)
  })

  const LAST = "INSERT INTO notes VALUES ('bob', 'draft');"
  const CONTENTLESS = "fts5(body, content='')"

  test.for(
    Object.entries({
      'leaves out some text': `${index('fts5(body, content=notes)', "body <> 'secret'")}
      INSERT INTO words (rowid, body) VALUES (2, '');`,
      'has only some rows': LAST + index(CONTENTLESS, 'rowid IN (2, 3)') + GAP,
      'has only some rows, and its own content': LAST + index('fts5(body)', 'rowid IN (2, 3)') + GAP,
      'has a deleted row in place of a new one': index('fts5(body, content=notes)') + LAST + GAP,
      'cannot list its rows': GAP + index("fts5(body, content='', columnsize=0)"),
    }),
  )('is rejected if its index %s', ([, made]) => {
    expect(() => found(shellDump(NOTES + made))).toThrow(REJECTED)
  })

  test.for([
    index(CONTENTLESS, '0'),
    "CREATE VIRTUAL TABLE words USING fts5(id UNINDEXED, body); INSERT INTO words (rowid, body) VALUES (9, 'other');",
    `CREATE VIRTUAL TABLE words USING ${CONTENTLESS};
      CREATE TRIGGER added AFTER INSERT ON users BEGIN INSERT INTO words (rowid, body) VALUES (new.id, 'other'); END;
      INSERT INTO users VALUES (9);`,
  ])('is loaded if its index refers to no renumbered row: %s', (made) => {
    expect(found(shellDump(NOTES + GAP + made))).toEqual(['', ''])
  })

  test('is rejected if its index has the rowids of an unrelated table', () => {
    const tags = "CREATE TABLE tags (name); INSERT INTO tags VALUES ('a'), ('b'), ('c');"
    expect(() => found(shellDump(NOTES + index(CONTENTLESS) + GAP + tags))).toThrow(REJECTED)
  })

  test('misleads a search if its indexes are trusted, as in rqlite', () => {
    expect(found(shellDump(NOTES + GAP + index('fts5(body, content=notes)')), true)).toEqual(['public', ''])
  })
})
