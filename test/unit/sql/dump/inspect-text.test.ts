import { describe, expect, test } from 'vitest'
import { Scratch } from '../../../../src/sql/dump/scratch.ts'
import { splitStatements } from '../../../../src/sql/portable/statement-end.ts'
import { sqliteCode } from '../../../../src/sql/shipped-sqlite.ts'
import { compileSqlite } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { binary, NAMESPACE, resultsOf, TestEngine, TIME_MS } from '../support.ts'

/** Without FTS5 and R*Tree. */
const older = compileSqlite(sqliteCode('rules-0'))

function inspected(text: string, build = binary): string {
  const scratch = new Scratch(build)
  scratch.write(Buffer.from(text))
  return Buffer.concat([...scratch.text()]).toString('utf8')
}

/** Output of `sqlite3 file.db .dump`. The segments are those of FTS4, in hexadecimal digits. */
const SHELL_DUMP = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE t(id integer primary key autoincrement, body);
INSERT INTO t VALUES(1,'quick fox');
INSERT INTO t VALUES(2,'
PRAGMA writable_schema=ON;
');
PRAGMA writable_schema=ON;
INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','docs','docs',0,'CREATE VIRTUAL TABLE docs using fts4(content=''t'', body)');
CREATE TABLE IF NOT EXISTS 'docs_segments'(blockid INTEGER PRIMARY KEY, block BLOB);
CREATE TABLE IF NOT EXISTS 'docs_segdir'(level INTEGER,idx INTEGER,start_block INTEGER,leaves_end_block INTEGER,end_block INTEGER,root BLOB,PRIMARY KEY(level, idx));
INSERT INTO docs_segdir VALUES(0,0,0,0,'0 20',X'0003666f78030103000005717569636b03010200');
CREATE TABLE IF NOT EXISTS 'docs_docsize'(docid INTEGER PRIMARY KEY, size BLOB);
INSERT INTO docs_docsize VALUES(1,X'02');
CREATE TABLE IF NOT EXISTS 'docs_stat'(id INTEGER PRIMARY KEY, value BLOB);
INSERT INTO docs_stat VALUES(0,X'010209');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('t',2);
CREATE TRIGGER tai after insert on t begin insert into docs(docid,body) values(new.id,new.body); end;
PRAGMA writable_schema=OFF;
COMMIT;
`

describe('text to be loaded', () => {
  test("with a virtual table as dumped by SQLite's shell - creates that table", () => {
    const engine = new TestEngine()
    const command = {
      ...({ mode: 'load', step: 'commit', content: 'text', loadId: 'x'.repeat(16) } as const),
      ...{ namespace: NAMESPACE, timeMs: TIME_MS, seed: 1, offset: 0 },
      data: Buffer.from(inspected(SHELL_DUMP)),
    }
    const [outcome] = engine.engine.apply([{ index: 1, command, wantResults: true }])
    expect(resultsOf(outcome)).toMatchObject([{ kind: 'write' }])
    engine.execute("INSERT INTO t (body) VALUES ('second fox')")
    expect(engine.rows("SELECT docid, body FROM docs WHERE docs MATCH 'fox'")).toEqual([
      [1, 'quick fox'],
      [3, 'second fox'],
    ])
    expect(engine.value('SELECT body FROM t WHERE id = 2')).toBe('\nPRAGMA writable_schema=ON;\n')
  })

  test('exported by Cloudflare D1 - loads although rows precede their parent table', () => {
    const engine = new TestEngine({ foreignKeys: true })
    const text = `PRAGMA defer_foreign_keys=TRUE;
      CREATE TABLE posts (author REFERENCES users); INSERT INTO posts VALUES(1);
      CREATE TABLE users (id INTEGER PRIMARY KEY); INSERT INTO users VALUES(1);`
    const load = { mode: 'load', step: 'commit', content: 'text', loadId: 'x'.repeat(16), offset: 0 } as const
    const command = {
      ...load,
      namespace: NAMESPACE,
      timeMs: TIME_MS,
      seed: 1,
      data: Buffer.from(inspected(text)),
    }
    engine.engine.apply([{ index: 1, command, wantResults: true }])
    expect(engine.rows('SELECT * FROM posts, users')).toEqual([[1, 1]])
  })

  test('is unchanged if it has no problems', { tags: 'ci' }, () => {
    for (const text of [
      "CREATE TABLE t (v); INSERT INTO t VALUES ('trigger');\n-- the end",
      'DELETE FROM t;PRAGMA defer_foreign_keys=TRUE;',
      'CREATE TRIGGER tr AFTER INSERT ON elsewhere BEGIN SELECT 1; END',
      'CREATE VIRTUAL TABLE f USING fts4(x); nonsense trigger; CREATE',
      'CREATE TABLE t (v); CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT own(1); END; DROP TRIGGER x;',
      'CREATE TABLE t AS WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x FROM n) SELECT x FROM n; -- trigger',
    ]) {
      expect(inspected(text)).toBe(text)
    }
  })

  test.each([
    ['CREATE VIRTUAL TABLE IF NOT EXISTS main."My docs" USING fts5(x)', 'module fts5 (table my docs)'],
    [
      `INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)
       VALUES('table','r','r',0,'CREATE VIRTUAL TABLE r using rtree(id,a,b)'); PRAGMA writable_schema=OFF`,
      'module rtree (table r)',
    ],
    [
      'CREATE TABLE t (v); CREATE TRIGGER tr AFTER INSERT ON t BEGIN SELECT 1; SELECT own(new.v); END;',
      'function own (trigger tr)',
    ],
  ])('%s - is refused, with names', (text, names) => {
    expect(() => inspected(text, older)).toThrow(
      expect.objectContaining({
        code: 'LOAD_INVALID',
        message: `not a text that can be loaded: it needs what is not part of this SQLite: ${names}`,
      }),
    )
  })
})

test('statements of a text - are the same wherever it is split', () => {
  const statements = [
    " insert into t values('a;''b', \"c;\", -1, 1/2);",
    "\nINSERT INTO t VALUES(1) -- ';\n;",
    'INSERT INTO [a;b] VALUES(1);',
    ' /* ; */ INSERT INTO t VALUES(/*;*/ 1);',
    'CREATE TEMP TRIGGER a AFTER INSERT ON b BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; DELETE FROM b; END;',
    "SELECT ';';",
    ';',
    ' the rest',
  ]
  const text = statements.join('')
  expect([...splitStatements([text])]).toEqual(statements)
  for (let at = 0; at < text.length; at++) {
    expect([...splitStatements([text.slice(0, at), text.slice(at)])]).toEqual(statements)
  }
})
