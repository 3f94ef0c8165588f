/** Input from a pipe or a file: which statements run, the output, and the exit code. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../temporary-directory.ts'
import { type Asked, DEBROS_STATUS, type FakeAnswer, fakeServer, shell } from './fake-server.ts'

const ROWS = { columns: ['id', 'name'], types: ['integer', 'text'], values: [[1, 'fiona']], time: 0.0001 }
const TABLE = '+----+-------+\n| id | name  |\n+----+-------+\n| 1  | fiona |\n+----+-------+\n'

/** The requests to the server, without headers. */
function brief(asked: readonly Asked[]): string[] {
  return asked.map(({ method, url, body }) => `${method} ${url}${body === '' ? '' : ` ${body}`}`)
}

/** The statements of each request. */
function statements(asked: readonly Asked[]): string[][] {
  return asked.map(({ body }) => JSON.parse(body) as string[]) // as sent by the shell
}

/** A server that accepts everything, and reports one row for each statement. */
async function willing(status: object = DEBROS_STATUS) {
  return await fakeServer(
    ({ body }) => (JSON.parse(body) as unknown[]).map(() => ({ rows_affected: 1, last_insert_id: 7 })),
    status,
  )
}

describe('a run', () => {
  test('nothing to do - prints nothing', async () => {
    const { port } = await fakeServer(() => [])
    expect(await shell(port, [])).toEqual({ code: 0, out: '', stdout: '', stderr: '' })
  })

  test.each(['.quit', '.EXIT', 'quit', 'Exit', 'exit;', '  quit  '])('%s - ends it', async (word) => {
    const { port, asked } = await fakeServer(() => [ROWS])
    expect([await shell(port, [word, 'SELECT 1;']), asked]).toMatchObject([{ code: 0, out: '' }, []])
  })

  test('an unreachable server - is the only message', async () => {
    const message = 'ERR! cannot reach 127.0.0.1:1: connection refused\n'
    expect(await shell(1, ['SELECT 1;'])).toMatchObject({ code: 1, stdout: '', stderr: message })
  })

  test('another kind of server - is the only message', async () => {
    const { port } = await fakeServer(() => ({ status: 404 }))
    const { out } = await shell(port, ['SELECT 1;'], { args: ['--api', `127.0.0.1:${port}/elsewhere`] })
    expect(out).toBe(`ERR! 127.0.0.1:${port} has no such API under this prefix\n`)
  })

  test('a missing certificate - is the only message', async () => {
    const { code, out } = await shell(1, [], {
      args: ['--api', 'https://127.0.0.1:1', '-c', '/nowhere/ca.pem'],
    })
    expect([code, out]).toEqual([1, 'ERR! /nowhere/ca.pem: no such file or directory\n'])
  })
})

describe('statements', () => {
  test('rows and numbers to standard output, failures with their lines to standard error, exit code 1', async () => {
    const results = [
      ROWS,
      { rows_affected: 1, last_insert_id: 6 },
      { rows_affected: 1, last_insert_id: 7 },
      { rows_affected: 2 },
      { rows_affected: 0 },
      { error: 'no such table: bar' },
      ROWS,
    ]
    const { port, asked } = await fakeServer(() => [results.shift()])
    const lines = [
      'SELECT * FROM foo;',
      // SQLite's count is then still that of the previous statement.
      'CREATE TABLE t (v);',
      'INSERT INTO foo VALUES (1);',
      'DELETE FROM foo;',
      'DELETE FROM foo;',
      'SELECT * FROM bar;',
      'SELECT * FROM foo;',
    ]
    expect(await shell(port, lines)).toMatchObject({
      code: 1,
      stdout: `${TABLE}1 row affected\n2 rows affected\n0 rows affected\n${TABLE}`,
      stderr: 'Error: no such table: bar (line 6)\n',
    })
    expect(brief(asked)).toEqual(lines.map((line) => `POST /db/request?level=linearizable ["${line}"]`))
  })

  test('a statement over lines - runs as a whole', async () => {
    const { port, asked } = await willing()
    const lines = ['DELETE FROM users', 'WHERE id = 5;', '', 'CREATE TABLE t (', '.v,', "'quit'", ');']
    expect((await shell(port, lines)).code).toBe(0)
    expect(statements(asked)).toEqual([
      ['DELETE FROM users\nWHERE id = 5;'],
      ["CREATE TABLE t (\n.v,\n'quit'\n);"],
    ])
  })

  test.each([
    ['DELETE FROM users', 'statement not run (missing semicolon): DELETE FROM users (line 2)'],
    [
      "DELETE FROM users WHERE a = 'b;\n",
      "statement not run (missing semicolon): DELETE FROM users WHERE a = 'b; (line 2)",
    ],
    ['/* DELETE FROM users;', 'statement not run (missing semicolon): /* DELETE FROM users; (line 2)'],
    [
      `SELECT ${'1, '.repeat(40)}`,
      `statement not run (missing semicolon): SELECT ${'1, '.repeat(17)}1,… (line 2)`,
    ],
  ])('%j at the end - does not run, and is reported', async (end, message) => {
    const { port, asked } = await willing()
    expect(await shell(port, `INSERT INTO t VALUES (1);\n${end}`)).toMatchObject({
      code: 1,
      stdout: '1 row affected\n',
      stderr: `ERR! ${message}\n`,
    })
    expect(asked).toHaveLength(1)
  })

  test('several on a line - one after the other, up to the first failure', async () => {
    const results = [ROWS, { error: 'oh' }, ROWS]
    const { port, asked } = await fakeServer(() => [results.shift()])
    const { out } = await shell(port, ['SELECT 1; SELECT 2; DROP TABLE t; SELECT 3;', 'SELECT 4;'])
    expect(out).toBe(`${TABLE}Error: oh (line 1)\nthe rest of the line was not run: 2 more\n${TABLE}`)
    expect(asked.map(({ body }) => body)).toEqual(['["SELECT 1;"]', '["SELECT 2;"]', '["SELECT 4;"]'])
  })

  test.each<[string, FakeAnswer | unknown[], string]>([
    ['the whole request failed', { body: '{"results":[],"error":"leader not found"}' }, 'leader not found'],
    ['no result', [], 'unexpected results length: 0'],
    [
      'a status',
      { status: 503, body: 'leader not found\n' },
      'server responded with 503 Service Unavailable: leader not found',
    ],
    ['no permission', { status: 401 }, 'unauthorized'],
    ['no JSON', { body: '<html>' }, 'the response is not valid JSON'],
    [
      'a broken answer',
      { body: '{"results":[', breaks: true },
      'the response was interrupted: connection lost',
    ],
  ])('%s - is not a SQL failure, and the next statement is tried', async (_, answer, message) => {
    const { port } = await fakeServer(({ body }) => (body.includes('SELECT 1') ? answer : [ROWS]))
    const { code, out } = await shell(port, ['SELECT 1;', 'SELECT 2;'])
    expect([code, out]).toEqual([1, `ERR! ${message} (line 1)\n${TABLE}`])
  })

  test('no permission for both - reads and writes use the endpoint for which one is enough', async () => {
    const { port, asked } = await fakeServer(({ url }) =>
      url === '/db/request?level=linearizable' ? { status: 401 } : [{}],
    )
    await shell(port, ['-- a\nselect 1;', 'DELETE FROM t;', '.forcewrites on', 'SELECT 2;'])
    expect(brief(asked)).toEqual([
      'POST /db/request?level=linearizable ["select 1;"]',
      'POST /db/query?level=linearizable ["select 1;"]',
      'POST /db/request?level=linearizable ["DELETE FROM t;"]',
      'POST /db/execute?level=linearizable ["DELETE FROM t;"]',
      'POST /db/execute?level=linearizable ["SELECT 2;"]',
    ])
  })

  test('a request key - for each, if the server says that it honours it', async () => {
    for (const status of [DEBROS_STATUS, {}]) {
      const { port, asked } = await fakeServer(() => [{}], status)
      await shell(port, ['DELETE FROM t;', 'DELETE FROM t;', '.tables'])
      const keys = asked.map(({ headers }) => headers['idempotency-key'])
      expect(new Set(keys).size).toBe('http' in status ? 3 : 1)
      expect(keys[2]).toBeUndefined()
    }
  })

  test('--bail - ends at the first failure', async () => {
    const { port, asked } = await fakeServer(() => [{ error: 'oh' }])
    const run = await shell(port, ['SELECT 1;', 'SELECT 2;'], { args: ['-b'] })
    expect([run, asked.length]).toMatchObject([{ code: 1, out: 'Error: oh (line 1)\n' }, 1])
  })

  test('CSV and JSON - nothing else on standard output', async () => {
    const { port } = await fakeServer(({ body }) => [
      body.includes('SELECT') ? ROWS : { rows_affected: 1, last_insert_id: 1 },
    ])
    const lines = [
      '.mode csv',
      '.timer on',
      '.changes on',
      'INSERT INTO t VALUES (1);',
      'SELECT 1;',
      'CREATE TABLE u (v);',
    ]
    expect((await shell(port, lines)).stdout).toBe('id,name\n1,fiona\n')
    expect((await shell(port, ['.mode json', ...lines.slice(1)])).stdout).toBe('[{"id":1,"name":"fiona"}]\n')
  })
})

describe('text', () => {
  test.each<[string, Buffer]>([
    ['a byte-order mark', Buffer.from("\ufeffINSERT INTO t VALUES ('é\r\n');")],
    ['UTF-16', Buffer.from("\ufeffINSERT INTO t VALUES ('é\r\n');", 'utf16le')],
  ])('%s - is not part of it; returns are', async (_, input) => {
    const { port, asked } = await willing()
    await shell(port, input)
    expect(statements(asked)).toEqual([["INSERT INTO t VALUES ('é\r\n');"]])
  })

  test('another encoding - is refused before it is stored incorrectly', async () => {
    const { port, asked } = await willing()
    const input = Buffer.from(
      "BEGIN;\nINSERT INTO t VALUES (1);\nINSERT INTO t VALUES ('é');\nCOMMIT;\n",
      'latin1',
    )
    const { code, stderr } = await shell(port, input)
    expect([code, stderr, asked]).toEqual([
      1,
      'ERR! line 3 is not UTF-8: convert it with iconv\nERR! the transaction has no COMMIT, so nothing in it was applied\n',
      [],
    ])
  })
})

describe('transactions', () => {
  test('BEGIN to COMMIT - one request; its changes are added up', async () => {
    const results = [{ rows_affected: 1 }, { rows_affected: 1 }, ROWS, { rows_affected: 3 }]
    const { port, asked } = await fakeServer(() => results)
    const lines = [
      'BEGIN;',
      'CREATE TABLE t (v);',
      'INSERT INTO t VALUES (1);',
      'SELECT 1;',
      'DELETE FROM u;',
      'COMMIT;',
    ]
    expect(await shell(port, lines)).toMatchObject({ code: 0, out: `${TABLE}4 rows affected\n` })
    expect(brief(asked)).toEqual([
      `POST /db/request?transaction=&level=linearizable ${JSON.stringify(lines.slice(1, -1))}`,
    ])
  })

  test('a failure - is shown where it happened; undone statements are not shown as done', async () => {
    const { port } = await fakeServer(() => [{ rows_affected: 1 }, ROWS, { error: 'oh' }])
    const { code, out } = await shell(port, [
      'BEGIN;',
      'INSERT INTO t VALUES (1);',
      'SELECT 1;',
      'SELECT 2;',
      'SELECT 3; END;',
    ])
    expect([code, out]).toEqual([1, 'Error: oh (line 4)\nthe transaction was rolled back\n'])
  })

  test('an outermost SAVEPOINT - up to its RELEASE', async () => {
    const { port, asked } = await willing()
    const first = ['SAVEPOINT a;', 'SAVEPOINT "B";', 'ROLLBACK TO b;', 'RELEASE b;', 'RELEASE SAVEPOINT A;']
    const second = ['SAVEPOINT a;', 'RELEASE a;', 'DELETE FROM t;']
    await shell(port, [...first, 'BEGIN;', ...second, 'END TRANSACTION;', 'DELETE FROM u;'])
    expect(statements(asked)).toEqual([first, second, ['DELETE FROM u;']])
  })

  test('a dump that clears sqlite_sequence - the table is created first, as SQLite may lack it', async () => {
    const { port, asked } = await willing()
    await shell(port, ['BEGIN;', 'CREATE TABLE t (v);', 'DELETE FROM sqlite_sequence;', 'COMMIT;'])
    const database = new DatabaseSync(':memory:')
    for (const sql of statements(asked).flat()) database.exec(sql)
    expect(database.prepare("SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'").all()).toEqual([
      { name: 't' },
    ])
  })

  test('ROLLBACK - statements that return rows are undone on the server; the rest need not be sent', async () => {
    const { port, asked } = await fakeServer(
      () => [{ rows_affected: 2 }, ROWS, { error: 'a request cannot end its own' }],
      DEBROS_STATUS,
    )
    const kept = ['DELETE FROM t;', 'SELECT * FROM t;']
    const { code, out } = await shell(port, [
      'BEGIN;',
      'DELETE FROM t;',
      'ROLLBACK;',
      'BEGIN;',
      ...kept,
      'ROLLBACK TRANSACTION;',
    ])
    expect([code, out]).toEqual([0, TABLE])
    expect(brief(asked)).toEqual([
      `POST /db/request?transaction=&level=linearizable ${JSON.stringify([...kept, 'ROLLBACK'])}`,
    ])
  })

  test.each<[string[], string[]]>([
    [['BEGIN; COMMIT;'], []],
    [['BEGIN;', 'BEGIN;', 'ROLLBACK;'], ['Error: cannot start a transaction within a transaction (line 2)']],
    [['COMMIT;'], ['Error: cannot commit - no transaction is active (line 1)']],
    [['ROLLBACK;'], ['Error: cannot rollback - no transaction is active (line 1)']],
    [['RELEASE a;'], ['Error: no such savepoint: a (line 1)']],
    [['BEGIN;', 'DELETE FROM t;'], ['ERR! the transaction has no COMMIT, so nothing in it was applied']],
    [
      ['BEGIN;', 'DELETE FROM t;', '.quit'],
      ['ERR! the transaction has no COMMIT, so nothing in it was applied'],
    ],
    [
      ['BEGIN; SET a = 1; DELETE FROM t; COMMIT;'],
      [
        'Error: SET is not supported by SQLite; use PRAGMA (line 1)',
        'Error: the transaction was rolled back: one of its statements was rejected (line 1)',
      ],
    ],
    [
      ['BEGIN;', '.read /nowhere', 'DELETE FROM t;', 'COMMIT;'],
      [
        'ERR! /nowhere: no such file or directory (line 2)',
        'Error: the transaction was rolled back: one of its statements was rejected (line 4)',
      ],
    ],
    [
      ['COPY t FROM stdin;', 'a', 'DELETE FROM t;'],
      [
        'Error: COPY is a PostgreSQL statement; "debros import" reads the live database. Its data, up to the next "\\.", is skipped (line 1)',
        'ERR! the rest was skipped: unterminated COPY or DELIMITER block (line 1)',
      ],
    ],
  ])('%j - requests nothing', async (lines, told) => {
    const { port, asked } = await willing()
    const { code, out } = await shell(port, lines)
    expect([code, out, asked]).toEqual([
      Number(told.length > 0),
      told.map((line) => `${line}\n`).join(''),
      [],
    ])
  })
})

describe('a transaction larger than a request may be', () => {
  const dump = [
    'PRAGMA foreign_keys=OFF;',
    'BEGIN TRANSACTION;',
    'CREATE TABLE t (v);',
    ...Array.from({ length: 6_000 }, (_, i) => `INSERT INTO t VALUES (${i}); -- no. ${i}`),
    'COMMIT;',
  ]

  test.each<[object, object]>([
    [{ rows_affected: 1 }, { code: 0, out: '' }],
    [
      { error: 'table t already exists' },
      {
        code: 1,
        out: 'Error: table t already exists (lines 3 to 6003)\nthe transaction was rolled back\n',
      },
    ],
  ])('is loaded as a text, all of it or nothing: %j', async (result, expected) => {
    const { port, asked } = await fakeServer(
      ({ url }) => (url === '/db/load' ? [result] : [{}, { columns: ['1'], types: ['integer'] }]),
      DEBROS_STATUS,
    )
    expect(await shell(port, dump)).toMatchObject(expected)
    expect(asked.map(({ url }) => url)).toEqual(['/db/request?level=linearizable', '/db/load'])
    const text = asked[1]?.body.replaceAll('\n;\n', '\n').split('\n')
    expect(text).toEqual([...dump.map((line) => line.replace(/ -- .*| TRANSACTION/, '')), ''])
  })

  test.each([
    ['it shows rows', 'SELECT 1;'],
    ['a text may not hold it', 'CREATE TEMP TABLE u (v);'],
  ])('%s - the request is tried', async (_, extra) => {
    const { port, asked } = await willing()
    await shell(port, dump.toSpliced(3, 0, extra))
    expect(asked.at(-1)?.url).toBe('/db/request?transaction=&level=linearizable')
  })

  test('a small one - if sqlite3 has dumped a virtual table', async () => {
    const { port, asked } = await fakeServer(() => [{}], DEBROS_STATUS)
    const small = [
      'BEGIN TRANSACTION;',
      'PRAGMA writable_schema=ON;',
      "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f USING fts4(a)');",
      'PRAGMA writable_schema=OFF;',
      'COMMIT;',
    ]
    expect(await shell(port, small)).toMatchObject({ code: 0, out: '' })
    expect(asked.map(({ url }) => url)).toEqual(['/db/load'])
    expect(asked[0]?.body).toContain(small[2])
  })

  test('a user who may not load - uses the request, too', async () => {
    const { port, asked } = await fakeServer(
      ({ url, body }) =>
        url === '/db/load' ? { status: 401 } : (JSON.parse(body) as string[]).map(() => ({})),
      DEBROS_STATUS,
    )
    expect((await shell(port, dump.slice(1))).code).toBe(0)
    expect(asked.map(({ url }) => url)).toEqual(['/db/load', '/db/request?transaction=&level=linearizable'])
  })
})

describe('the connection', () => {
  test('PRAGMAs - precede every later request, and their results are not shown', async () => {
    const { port, asked } = await fakeServer(
      ({ body }) =>
        (JSON.parse(body) as string[]).map((sql) =>
          sql.includes('recursive') ? { error: 'no' } : sql.includes('SELECT') ? ROWS : { rows_affected: 1 },
        ),
      DEBROS_STATUS,
    )
    const { out } = await shell(port, [
      'PRAGMA foreign_keys=OFF;',
      'PRAGMA main.case_sensitive_like(1);',
      'PRAGMA recursive_triggers=1;',
      'PRAGMA foreign_keys;',
      'PRAGMA busy_timeout=100;',
      'BEGIN;',
      'DROP TABLE t;',
      'COMMIT;',
      'pragma "Foreign_Keys" = on;',
      'SELECT 1;',
    ])
    expect(out).toBe(`Error: no (line 3)\n${TABLE}`)
    const [off, like, on] = [
      'PRAGMA foreign_keys=OFF;',
      'PRAGMA main.case_sensitive_like(1);',
      'pragma "Foreign_Keys" = on;',
    ]
    // A node refuses a request that only sets a connection which then ends.
    const probe = 'SELECT 1'
    expect(statements(asked)).toEqual([
      [off, probe],
      [off, like, probe],
      [off, like, 'PRAGMA recursive_triggers=1;', probe],
      [off, like, 'PRAGMA foreign_keys;'],
      [off, like, 'PRAGMA busy_timeout=100;'],
      [off, like, 'DROP TABLE t;'],
      [off, like, on, probe],
      [on, like, 'SELECT 1;'],
    ])
    expect(asked[5]?.url).toBe('/db/request?transaction=&level=linearizable')
  })

  test('a PRAGMA without an answer - is still sent with later requests, which rely on it', async () => {
    let isAway = true
    const { port, asked } = await fakeServer(({ body }) => {
      if (!isAway) return (JSON.parse(body) as string[]).map(() => ({}))
      isAway = false
      return { status: 503, body: 'leader not found' }
    }, DEBROS_STATUS)
    const { code } = await shell(port, ['PRAGMA foreign_keys=OFF;', 'BEGIN;', 'DROP TABLE t;', 'COMMIT;'])
    expect([code, statements(asked).at(-1)]).toEqual([1, ['PRAGMA foreign_keys=OFF;', 'DROP TABLE t;']])
  })

  test('defer_foreign_keys - ends with the next transaction, as in SQLite', async () => {
    const { port, asked } = await willing()
    await shell(port, ['PRAGMA defer_foreign_keys=ON;', 'BEGIN;', 'DELETE FROM t;', 'COMMIT;', 'SELECT 1;'])
    expect(statements(asked).slice(1)).toEqual([
      ['PRAGMA defer_foreign_keys=ON;', 'DELETE FROM t;'],
      ['SELECT 1;'],
    ])
  })

  test('rqlite - has a connection that remembers them itself', async () => {
    const { port, asked } = await willing({})
    await shell(port, ['PRAGMA foreign_keys=ON;', 'CREATE TEMP TABLE t (a);', 'SELECT 1;'])
    expect(statements(asked).at(-1)).toEqual(['SELECT 1;'])
  })

  test('a temporary table - lasts for a transaction', async () => {
    const { port, asked } = await willing()
    const { out } = await shell(port, [
      'create temporary table t (a);',
      'BEGIN;',
      'CREATE TEMP TABLE t (a);',
      'COMMIT;',
    ])
    expect(out).toBe(
      'Error: a temporary object lasts as long as its transaction: create and use it between BEGIN and COMMIT (line 1)\n',
    )
    expect(statements(asked)).toEqual([['CREATE TEMP TABLE t (a);']])
  })
})

describe('scripts for other databases', () => {
  test('their specific statements - are reported, and do not affect others', async () => {
    const { port, asked } = await willing()
    const { code, stderr } = await shell(port, [
      '\\connect app',
      'INSERT INTO t VALUES (1);',
      "SET client_encoding = 'UTF8';",
      'COPY public.t (v) FROM stdin;',
      'a; DROP TABLE t;',
      '\\.',
      'INSERT INTO t VALUES (2);',
      'DELIMITER ;;',
      'CREATE PROCEDURE p() BEGIN SELECT 1; DELETE FROM t; END ;;',
      'DELIMITER ;',
      'CREATE FUNCTION f() AS $$ BEGIN SELECT 1; DELETE FROM t; END; $$;',
      'INSERT INTO t VALUES (3);',
    ])
    expect([code, stderr.match(/(?<=Error: )\w+|\\\w+/g), stderr.match(/line \d+/g)]).toEqual([
      1,
      ['\\connect', 'SET', 'COPY', 'DELIMITER'],
      ['line 1', 'line 3', 'line 4', 'line 8'],
    ])
    expect(statements(asked).map(([sql]) => sql)).toEqual([
      'INSERT INTO t VALUES (1);',
      'INSERT INTO t VALUES (2);',
      'CREATE FUNCTION f() AS $$ BEGIN SELECT 1; DELETE FROM t; END; $$;',
      'INSERT INTO t VALUES (3);',
    ])
  })
})

test('pg_dump --inserts - its tables and rows arrive', async () => {
  const { port, asked } = await willing()
  const { code } = await shell(port, [
    'CREATE TABLE public.users (',
    '    id integer NOT NULL',
    ');',
    "INSERT INTO public.users VALUES (1, 'INSERT INTO public.users');",
    'INSERT INTO users SELECT public.id FROM users AS public;',
    'CREATE INDEX by_id ON public.users (id);',
  ])
  expect(code).toBe(0)
  expect(statements(asked)).toEqual([
    ['CREATE TABLE users (\n    id integer NOT NULL\n);'],
    ["INSERT INTO users VALUES (1, 'INSERT INTO public.users');"],
    ['INSERT INTO users SELECT public.id FROM users AS public;'],
    ['CREATE INDEX by_id ON users (id);'],
  ])
})

describe('.read', () => {
  function written(text: string): string {
    const file = join(temporaryDirectory(), 'x.sql')
    writeFileSync(file, text)
    return file
  }

  test('statements, comments, commands - as in a pipe', async () => {
    const { port, asked } = await willing()
    const sql = ['SELECT 1;', 'DELETE FROM t\nWHERE v > 1;', 'CREATE VIEW w AS\nSELECT 1;']
    const file = written(`-- first\n\n${sql.join('\n\n-- next\n')}\n.mode json\nSELECT 2`)
    const { out } = await shell(port, [`.read ${file}`, '.mode'])
    expect(statements(asked).flat()).toEqual(sql)
    expect(out).toBe(
      `1 row affected\nERR! statement not run (missing semicolon): SELECT 2 (${file}, line 13)\njson\n`,
    )
  })

  test('failures - continue with the next statement; the end of the file does not end the shell', async () => {
    const results = [{ error: 'oh' }, ROWS, { error: 'ah' }]
    const { port } = await fakeServer(() => [results.shift()])
    const file = written('SELECT 1;\nSELECT 2;\n')
    const { out } = await shell(port, [`.read ${file}`, '.read /nowhere', 'SELECT 3;'])
    expect(out).toBe(
      `Error: oh (${file}, line 1)\n${TABLE}ERR! /nowhere: no such file or directory (line 2)\nError: ah (line 3)\n`,
    )
  })

  test('with --bail - the first failure in it ends the shell', async () => {
    const { port, asked } = await fakeServer(() => [{ error: 'oh' }])
    const file = written('SELECT 1;\nSELECT 2;\n')
    const run = await shell(port, [`.read ${file}`, 'SELECT 3;'], { args: ['--bail'] })
    expect([run.code, asked.length]).toEqual([1, 1])
  })

  test('itself - stops eventually', async () => {
    const { port } = await fakeServer(() => [{}])
    const file = join(temporaryDirectory(), 'x.sql')
    writeFileSync(file, `.read ${file}\n`)
    const { out } = await shell(port, [`.read ${file}`])
    expect(out).toBe(`ERR! ${file} cannot be read: .read is nested too deeply (${file}, line 1)\n`)
  })

  test('.quit in it - ends the shell', async () => {
    const { port, asked } = await fakeServer(() => [{}])
    await shell(port, [`.read ${written('quit\nSELECT 1;\n')}`, 'SELECT 2;'])
    expect(asked).toEqual([])
  })
})

describe('called as rqlite', () => {
  const GREETING =
    'Welcome to the rqlite CLI.\nEnter ".help" for usage hints.\nConnected to http://127.0.0.1:'

  test('welcome, farewell and failures on standard output, exit code 0', async () => {
    const results = [ROWS, { rows_affected: 1 }, { error: 'no such table: bar' }]
    const { port } = await fakeServer(() => [results.shift()])
    const lines = ['SELECT 1', 'CREATE TABLE t (v)', 'SELECT * FROM bar', '.nonsense']
    expect(await shell(port, lines, { command: 'rqlite' })).toMatchObject({
      code: 0,
      stdout:
        `${GREETING}${port} running version 10\n${TABLE}0 row affected\nError: no such table: bar\n` +
        'ERR! unknown command .nonsense; .help lists them\nbye~\n',
      stderr: '',
    })
    expect((await shell(port, ['.nonsense'], { command: 'rqlite', args: ['--bail'] })).code).toBe(1)
  })

  test('no semicolons - a statement ends where another begins, or with the input', async () => {
    const { port, asked } = await willing({})
    const file = join(temporaryDirectory(), 'x.sql')
    writeFileSync(file, 'DELETE FROM users\n\n-- one only\nWHERE id = 6\nSELECT 4')
    const lines = [
      'SELECT 1',
      'DELETE FROM users',
      'WHERE id = 5',
      '.mode csv',
      'SELECT 2; SELECT 3',
      `.read ${file}`,
    ]
    await shell(port, [...lines, 'DROP TABLE foo'].join('\n'), { command: 'rqlite' })
    expect(statements(asked).flat()).toEqual([
      'SELECT 1',
      'DELETE FROM users\nWHERE id = 5',
      'SELECT 2;',
      'SELECT 3',
      'DELETE FROM users\n\n-- one only\nWHERE id = 6',
      'SELECT 4',
      'DROP TABLE foo',
    ])
  })
})
