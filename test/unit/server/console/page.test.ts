/** Text handling in the console's page: statements, exports, pages of tables. */
import { execFileSync } from 'node:child_process'
import { DatabaseSync } from 'node:sqlite'
import { expect, test } from 'vitest'
import { servedFrom } from '../../../../src/console/connection.ts'
import { toCsv, toJson } from '../../../../src/console/export.ts'
import { mergeEvents } from '../../../../src/console/recent-metrics.tsx'
import { snippetsOf } from '../../../../src/console/snippets.ts'
import { batchOf, splitStatements } from '../../../../src/console/statements.ts'
import { type Place, pageOf, type Table } from '../../../../src/console/table-sql.ts'

const TRIGGER = `CREATE TRIGGER cheap AFTER UPDATE ON orders BEGIN
  UPDATE totals SET kind = CASE WHEN new.v > 1 THEN 'dear' ELSE 'cheap' END;
  DELETE FROM carts;
END;`

test.each([
  ['https://a.example/console/', 'https://a.example'],
  ['https://a.example/db/eu/console/#/sql', 'https://a.example/db/eu'],
])('console - the page at %s calls %s', (page, server) => {
  expect(servedFrom(new URL(page))).toBe(server)
})

test('console - splits statements as SQLite does', () => {
  const temporary = `CREATE TEMP TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; UPDATE a SET b = 'END;'; END;`
  const text = `SELECT ';' -- a; b\n; /* c; */ ; ${temporary};\n${TRIGGER} SELECT "x;" FROM [a;b]`
  expect(splitStatements(text)).toEqual([
    ...["SELECT ';' -- a; b\n;", temporary, TRIGGER, 'SELECT "x;" FROM [a;b]'],
  ])
  expect(splitStatements(' ; -- nothing\n')).toEqual([])
  expect(splitStatements("SELECT 'open; text")).toEqual(["SELECT 'open; text"])
  expect(
    splitStatements('CREATE TRIGGER t AFTER INSERT ON a BEGIN DELETE FROM b; DELETE FROM c'),
  ).toHaveLength(1)
})

test('console - statements that run at once are one transaction, unless they control transactions themselves', () => {
  const sent = (text: string) => {
    const { statements, transaction, hasControl } = batchOf(text)
    return [hasControl ? 'own' : transaction ? 'whole' : 'alone', ...statements]
  }
  expect(sent(TRIGGER)).toEqual(['alone', TRIGGER])
  expect(sent('VACUUM')).toEqual(['alone', 'VACUUM'])
  expect(sent('INSERT 1; SELECT 2')).toEqual(['whole', 'INSERT 1;', 'SELECT 2'])
  expect(sent('begin; INSERT 1; SELECT 2; end')).toEqual(['whole', 'INSERT 1;', 'SELECT 2;'])
  expect(sent('DROP 1; PRAGMA foreign_keys(on)')).toEqual(['whole', 'DROP 1;'])
  for (const text of ['BEGIN', 'DELETE 1; COMMIT', 'BEGIN; DELETE 1; ROLLBACK', 'BEGIN; END; BEGIN; END'])
    expect(sent(text)).toEqual(['own', ...splitStatements(text)])
})

test('console - a spreadsheet finds no formulas in a CSV, and no number changes', () => {
  const rows = [
    ['=1+1', -5, '-5', null, { integer: '9223372036854775807' }],
    [' @SUM(A1)', 1.5, 'a,"b"\n', 'שלום', { bytes: 'AP8=' }],
  ]
  const csv = toCsv({ columns: ['=name', 'n', 'x', 'y', 'z'], rows })
  expect(csv).toBe(
    `\ufeff"'=name","n","x","y","z"\r\n'=1+1,-5,'-5,,9223372036854775807\r\n' @SUM(A1),1.5,"a,""b""\n",שלום,0x00ff\r\n`,
  )
})

test('console - JSON keeps columns with the same name, and large integers', () => {
  const json = toJson({ columns: ['a', 'a', 'b'], rows: [[1, 2, { integer: '9007199254740993' }]] })
  expect(json).toBe('[\n  {"a": 1, "a_2": 2, "b": 9007199254740993}\n]\n')
})

const table: Table = {
  ...{ name: 'a"b', isView: false, key: ['"x"', '"y"'] },
  columns: ['x', 'y', 'z'].map((name) => ({
    ...{ name, type: '', isRequired: false, isGenerated: false, keyPlace: 0 },
  })),
}

test('console - pages of a table continue after a key', () => {
  const place: Place = { direction: 'previous', key: [1, 'b'] }
  const [{ sql, args }] = pageOf(table, 'z > 1 -- comment', place)
  expect(sql).toBe(
    `SELECT "x", "y", "x", "y", "z" FROM "a""b" WHERE (z > 1 -- comment\n) AND ("x", "y") < (?, ?) ORDER BY "x" DESC, "y" DESC LIMIT 101`,
  )
  expect(args).toEqual([1, 'b'])
})

test.each([
  ['next', false],
  ['next', true],
  ['previous', false],
  ['previous', true],
])(
  'console - sorted pages have each row once, with ties and NULLs: %s, descending %s',
  (direction, isDescending) => {
    using database = new DatabaseSync(':memory:', { returnArrays: true })
    database.exec(`CREATE TABLE "a""b" (x, y, z COLLATE NOCASE); INSERT INTO "a""b"
    WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 700) SELECT i / 7, i % 7, '[null,"a","A",2.5,1]' ->> (i % 5) FROM n`)
    const seen = []
    for (let page = 0; page < 8; page++) {
      const statements = pageOf(table, '', { direction, key: seen.at(-1) }, { column: 'z', isDescending })
      seen.push(
        ...statements
          .flatMap(({ sql, args }) => database.prepare(sql).all(...args))
          .slice(0, 100)
          .map((row) => row.slice(0, 3)),
      )
    }
    const all = database.prepare('SELECT z, x, y FROM "a""b" ORDER BY z, x, y').all()
    expect(seen).toEqual((direction === 'next') === isDescending ? all.reverse() : all)
  },
)

test('console - what is copied for a shell reaches the program unchanged', () => {
  const sql = `SELECT 'it''s $HOME \`x\` "y"'`
  const context = {
    session: { kind: 'anonymous', namespace: 'default', places: { gateway: 'http://127.0.0.1:6001' } },
    url: 'http://127.0.0.1:5001',
  } as const
  const { CLI = '', curl } = snippetsOf({ kind: 'sql', sql }, context)
  const given = (command: string): string[] =>
    execFileSync('sh', ['-c', command.replace(/^\w+/, `printf '%s\\n'`)], { encoding: 'utf8' }).split('\n')
  expect(given(CLI)).toContain(sql)
  expect(given(curl)).toContain(JSON.stringify([sql]))
  const withKey = { ...context, session: { ...context.session, kind: 'key', namespace: 'shop' } } as const
  const key = `a '$(id)'`
  expect(given(snippetsOf({ kind: 'get', key }, withKey).curl)).toContain(
    `http://127.0.0.1:6001/v1/storage/get?key=${encodeURIComponent(key)}`,
  )
  // The text must not end a paste in the terminal, or reorder the visible characters.
  expect(snippetsOf({ kind: 'get', key: "-it's\u001b[201~\u202e" }, withKey).CLI).toBe(
    `debros storage get --namespace shop -- $'-it\\'s\\033[201~\\342\\200\\256'`,
  )
})

test('console - an event that all nodes noticed is in the timeline once', () => {
  const event = (timeMs: number, text: string) => ({ timeMs, kind: 'election' as const, text })
  const all = [event(2_000, 'a leads'), event(1_000, 'a leads'), event(90_000, 'a leads')]
  expect(mergeEvents(all).map(({ timeMs }) => timeMs)).toEqual([90_000, 1_000])
})
