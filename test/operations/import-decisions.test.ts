/** What `debros import` carries over from PostgreSQL, what it stops for, and how it loads into an app's schema. */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { HAS_POSTGRES, startPostgres } from '../../bench/pages/postgres.ts'
import { newClient } from '../../src/client/index.ts'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { ROOT } from '../samples/pages.ts'

const stack = new AsyncDisposableStack()
let [directory, node, server] = []

beforeAll(async () => {
  directory = await temporaryDirectory('import')
  stack.defer(() => removeDirectory(directory))
  ;[node] = stack.use(await ProcessCluster.start({ nodes: 1 })).nodes
  if (HAS_POSTGRES) server = (await startPostgres(directory, stack, { hasStandby: false })).url
})
afterAll(() => stack.disposeAsync())
beforeEach(() => need(HAS_POSTGRES, 'the package postgresql'))

async function connect(url) {
  const client = new pg.Client(url)
  await client.connect()
  stack.defer(() => client.end())
  return client
}

/** A database, a namespace and a project's folder, all with this name. */
async function source(name, sql, files = {}) {
  await (await connect(server)).query(`CREATE DATABASE ${name}`)
  const url = server.replace(/postgres$/, name)
  const postgres = await connect(url)
  await postgres.query(sql)
  const cwd = join(directory, name)
  mkdirSync(cwd)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  const debros = (line) =>
    new Promise((resolve) =>
      execFile(
        process.execPath,
        [join(ROOT, 'dist/cli/main.js'), ...line.trim().split(/ +/)],
        { cwd },
        (error, out, err) => resolve(`exit ${error?.code ?? 0}: ${out}${err}`),
      ),
    )
  const client = stack.use(newClient({ appName: name, bootstrapPeers: [node.clientAddress] }))
  return {
    postgres,
    load: (flags = '') => debros(`import ${url} --namespace ${name} --api ${node.url} ${flags}`),
    migrate: () => debros(`migrate migrations --namespace ${name} --peers ${node.clientAddress}`),
    query: async (sql) => (await client.database().query(sql)).rows.map(Object.values),
  }
}

const SESSIONS = `CREATE TABLE sessions (id int PRIMARY KEY, expires timestamptz CHECK (expires > '2020-01-01 10:00+00'));
  INSERT INTO sessions VALUES (1, localtimestamp(0) - interval '5 seconds'), (2, localtimestamp(0) + interval '1 hour')`
const VALID = 'SELECT id FROM sessions WHERE expires > current_timestamp'

test("an app's CURRENT_TIMESTAMP stops the import, unless its times have that form", async () => {
  const { load, query } = await source('clock', SESSIONS, {
    'package.json': '{}',
    'migrations/1.sql': `CREATE TABLE sessions (id INTEGER PRIMARY KEY, expires TEXT CHECK (expires > 0)); CREATE VIEW valid AS ${VALID}`,
    'src/.server/at.sql': "SELECT datetime('now')",
    'src/auth.js': `\nconst valid = '${VALID}'`,
    'node_modules/other/index.js': `'${VALID}'`,
  })
  const stopped = await load('--migrations migrations --as iso8601-us')
  expect(stopped).toMatch(
    /^exit 1.*--allow time-forms:.*the view valid.*src.auth.js:2: uses current_t.* iso8601-us/s,
  )
  expect([stopped.includes('at.sql:1'), stopped.includes('node_modules')]).toEqual([true, false])
  expect(await load('--plain --as unixepoch-ms')).toMatch(/^exit 1.*src.auth.js:2/s)
  expect(await load('--migrations migrations --as datetime-us')).toMatch(/^exit 0/)
  expect(await query(VALID)).toEqual([[2]])
})

test("an app's toISOString() stops the import of times without a T", async () => {
  const { load } = await source('iso', SESSIONS, { 'package.json': '{}', 'a.js': 'new Date().toISOString()' })
  expect(await load('--as datetime-us')).toMatch(/^exit 1.*a.js:1: uses toISOString/s)
  expect(await load('--as iso8601-us')).toMatch(/^exit 0/)
})

describe('a plain copy', () => {
  test.for([
    ['unixepoch', '1577872800', '1577872801'],
    ['unixepoch-ms', '1577872800000', '1577872800001'],
    ['iso8601-z', "'2020-01-01T10:00:00.000Z'", "'2020-01-01T10:00:00.001Z'"],
    ['datetime', "'2020-01-01 10:00:00'", "'2020-01-01 10:00:01'"],
  ])('carries a constant time into %s', async ([form, last, first]) => {
    const { load, query } = await source(`in_${form.replace('-', '_')}`, SESSIONS)
    expect(await load(`--as ${form}`)).toMatch(/^exit 0/)
    await expect(query(`INSERT INTO sessions VALUES (3, ${last})`)).rejects.toThrow('CHECK')
    await query(`INSERT INTO sessions VALUES (3, ${first})`)
  })

  test('stops until times have a form, and then no expired session is valid', async () => {
    const { load, query } = await source('sessions', SESSIONS)
    expect(await load()).toMatch(/^exit 1.*sessions.expires: timestamp.*datetime-us .*for CURRENT_TIMESTAMP/s)
    expect(await load('--as datetime-us')).toMatch(/^exit 0/)
    expect(await query(VALID)).toEqual([[2]])
    await expect(query("INSERT INTO sessions VALUES (3, '2020-01-01 09:00:00')")).rejects.toThrow('CHECK')
    await query("INSERT INTO sessions VALUES (3, '2020-01-01 11:00:00')")
  })

  test('stops until decimals have a form, and then keeps constraints and all rows', async () => {
    const { load, query } = await source(
      'accounts',
      readFileSync(join(ROOT, 'test/fixtures/postgres/accounts.sql'), 'utf8'),
    )
    expect(await load()).toMatch(
      /^exit 1.*accounts.balance: .*minor-units, integer, real, text\n.*accounts.rate: /s,
    )
    expect(await load('--as iso8601-us --as minor-units')).toMatch(
      /^exit 1.*accounts.rate: 1 value has too many digits/s,
    )
    expect(await load('--as iso8601-us --as real')).toMatch(
      /^exit 1.*--allow rounding:\n {2}accounts.rate: 1 value has more digits/s,
    )
    expect(await load('--as iso8601-us --as real --as accounts.balanse=text')).toMatch(
      /^exit 1.*accounts.balanse/s,
    )
    const json = await load('--as iso8601-us --as real --json')
    expect(JSON.parse(/\{.*\}/s.exec(json)[0]).findings).toMatchObject([
      { check: 'rounding', allowed: false },
    ])
    expect(await query('SELECT * FROM sqlite_schema')).toEqual([])

    expect(await load('--as iso8601-us --as accounts.balance=minor-units --as accounts.rate=text')).toMatch(
      /^exit 0/,
    )
    expect(await query('SELECT balance, rate FROM accounts')).toEqual([
      [30, '9.5000000000'],
      [500, '1000000000.1234567891'],
    ])
    const insert = "INSERT INTO accounts (email, balance, closed) VALUES ('A@example.org', 1,"
    await expect(query(`${insert} 0)`)).rejects.toThrow('UNIQUE')
    await query(`${insert} 1)`)
    await expect(query('UPDATE accounts SET balance = -1')).rejects.toThrow('CHECK')
    expect(await query('UPDATE lines SET amount = 3 RETURNING total')).toEqual([[450]])
    expect(await query('SELECT * FROM readings')).toEqual([['2026-03-01T10:00:00.000000Z', 1.5]])
  })

  test('a carried expression gives what PostgreSQL gives', async () => {
    const expressions = {
      boolean: [
        'price >= 0.005',
        'price * n < fee + 1',
        'price BETWEEN -1 AND 2.5',
        'n IN (1, -2)',
        'price NOT IN (0.5, 1)',
        "name IN ('a', 'B ')",
        "name <> '' AND NOT flag OR n IS NULL",
        'price IS DISTINCT FROM fee',
        'flag IS NOT TRUE',
        "code = 'a'",
        "code IN ('a', 'B')",
        "code::text || name = 'aa'",
        'num_nonnulls(n, flag) = 1',
        'ratio > 0.5',
        'ratio < n',
        '(n IS NULL)::int + flag::int = 1',
        'length(trim(name)) > 1',
        'name = lower(name)',
        "mood = 'sad'",
        "mood <> ALL (ARRAY['sad'::mood])",
        "day > '2026-01-01'",
        "at <= '2026-01-01 00:00:00.5+00'",
        'coalesce(price, fee, 0) > 0.25',
        'nullif(n, 1) IS NULL',
      ],
      'numeric(20,2)': [
        'price * fee',
        'price + fee',
        'n',
        'abs(fee - n)',
        'round(fee, 1)',
        'CASE WHEN flag THEN fee WHEN n > 0 THEN 1 END',
      ],
      text: ["upper(name) || '-' || n::text", 'coalesce(name, code::text)'],
      float8: ['ratio * n + 0.1'],
    }
    const generated = Object.entries(expressions).flatMap(([type, all]) =>
      all.map((one) => `${type} GENERATED ALWAYS AS (${one}) STORED`),
    )
    const { postgres, load, query } = await source(
      'expressions',
      `CREATE TYPE mood AS ENUM ('sad', 'glad');
      CREATE TABLE t (price numeric(8,2), fee numeric(8,3), n int, name varchar(9), code char(3), flag boolean, ratio float8,
        mood mood, day date, at timestamptz, ${generated.map((one, at) => `g${at} ${one}`)})`,
    )
    const oneOf = (...values) => fc.constantFrom(null, ...values)
    const row = fc.tuple(
      ...[
        oneOf(0, 0.01, 0.5, 1, -1, -0.35, 2.5),
        oneOf(0, 0.005, -0.005, 0.5, 0.25, 1.049, -0.15),
        oneOf(0, 1, -2, 7),
      ],
      ...[
        oneOf('', 'a', 'B ', ' ab'),
        oneOf('a', 'B', 'abc'),
        oneOf(true, false),
        oneOf(0.1, 0.5, 3),
        oneOf('sad', 'glad'),
      ],
      ...[oneOf('2026-01-01', '2026-01-02'), oneOf('2026-01-01 00:00:00.5Z', '2026-01-01 00:00:00.500001Z')],
    )
    for (const values of fc.sample(row, { numRuns: 300, seed: 1 }))
      await postgres.query(`INSERT INTO t VALUES (${values.map((_, at) => `$${at + 1}`)})`, values)
    // The checksums compare what SQLite computes with what PostgreSQL has.
    expect(await load('--as minor-units --as iso8601-us')).toMatch(/^exit 0.*checksums match/s)
    expect(await query("SELECT count(*) FROM pragma_table_xinfo('t') WHERE hidden")).toEqual([
      [generated.length],
    ])
  })

  test('all losses are in one plan, and only a lost constraint stops', async () => {
    const { load, query } = await source(
      'losses',
      `CREATE DOMAIN positive AS int CHECK (VALUE > 0);
      CREATE TABLE t (name text CONSTRAINT liked CHECK (name LIKE '%'), n positive CONSTRAINT halved CHECK (n / 2 < 9),
        a numeric(9,2), b numeric(9,2), at timestamptz DEFAULT now(), CONSTRAINT added CHECK (a + b = 0.3),
        CONSTRAINT ordered CHECK (name > 'A'), CONSTRAINT compared CHECK (a < b));
      INSERT INTO t VALUES ('Émile', 1, 0.1, 0.2, '2026-01-01 00:00:00.5Z');
      ALTER TABLE t ADD CONSTRAINT later CHECK (n > 1) NOT VALID, ADD CONSTRAINT kept CHECK (n < 5) NOT VALID;
      CREATE UNIQUE INDEX folded ON t (lower(name)); CREATE UNIQUE INDEX hashed ON t (md5(name));
      CREATE INDEX slower ON t (md5(name))`,
    )
    const flags = '--as real --as unixepoch'
    const output = await load(flags)
    const [, stops] = output.split('needs your decision')
    expect([...stops.matchAll(/^ {2}([\w.]+)/gm)].map(([, name]) => name).sort()).toEqual([
      'added',
      'folded',
      'halved',
      'hashed',
      'later',
      'liked',
      'ordered',
      't.at',
    ])
    expect(output).toMatch(/^exit 1.*index: slower.*folded: it is kept, but 1 row has letters beyond ASCII/s)
    expect(await load(`${flags} --allow lost-constraints`)).toMatch(/^exit 1.*--allow lost-fractions/s)
    expect(await load(`${flags} --allow lost-constraints --allow lost-fractions`)).toMatch(/^exit 0/)
    expect(await query('SELECT at FROM t')).toEqual([[1_767_225_600]])
    expect(
      await query('INSERT INTO t DEFAULT VALUES RETURNING abs(at - unixepoch()) < 2, typeof(at)'),
    ).toEqual([[1, 'integer']])
    for (const change of ['n = 0', 'n = 5', 'a = 1'])
      await expect(query(`UPDATE t SET ${change}`)).rejects.toThrow('CHECK')
  })

  test('each row of an heir arrives once', async () => {
    const { load, query } = await source(
      'heirs',
      `CREATE SCHEMA other; CREATE TABLE top (n int); CREATE TABLE listed () INHERITS (top); CREATE TABLE unwanted () INHERITS (top);
      CREATE TABLE other.a (more text) INHERITS (top); CREATE TABLE other.b () INHERITS (listed);
      INSERT INTO top VALUES (1); INSERT INTO other.a VALUES (2, 'x'); INSERT INTO listed VALUES (3); INSERT INTO other.b VALUES (4);
      INSERT INTO unwanted VALUES (5)`,
    )
    expect(await load('--exclude unwanted')).toMatch(/^exit 1.*other.a.more: it has 1 value/s)
    expect(await load('--exclude unwanted --allow lost-columns')).toMatch(/^exit 0/)
    expect(await query('SELECT (SELECT sum(n) FROM top), (SELECT sum(n) FROM listed)')).toEqual([[3, 7]])
  })

  test('what would only seem to be carried over is a loss', async () => {
    const { load, query } = await source(
      'seeming',
      `CREATE DOMAIN positive AS int CONSTRAINT of_element CHECK (VALUE > 0); CREATE SCHEMA other;
      CREATE TABLE t (at timestamptz PRIMARY KEY DEFAULT now(), list positive[], code numeric CONSTRAINT spelled UNIQUE,
        f float8, whole int GENERATED ALWAYS AS (f * 100) STORED, r real CONSTRAINT widened CHECK (r > 0.1) CHECK (r < 0.5),
        q numeric(18,8), wide numeric(18,8) GENERATED ALWAYS AS (q * q) STORED);
      CREATE TABLE other.heir (UNIQUE (f)) INHERITS (t); ALTER TABLE other.heir ADD PRIMARY KEY (at);
      CREATE TABLE p (n int, m int) PARTITION BY RANGE (n); CREATE TABLE part PARTITION OF p (m NOT NULL) DEFAULT;
      INSERT INTO t (at, f, r, q) VALUES ('2020-01-01Z', 0.125, 0.1, 6000)`,
    )
    const flags = '--as minor-units --as t.code=text --as unixepoch'
    const [, stops] = (await load(flags)).split('needs your decision')
    expect([...stops.matchAll(/^ {2}([\w.]+)/gm)].map(([, name]) => name).sort()).toEqual([
      'of_element',
      'other.heir',
      'public.part.m',
      'spelled',
      't.whole',
      't.wide',
      'widened',
    ])
    expect(await load(`${flags} --allow lost-constraints`)).toMatch(/^exit 0/)
    expect(await query('INSERT INTO t DEFAULT VALUES RETURNING abs(at - unixepoch()) < 9')).toEqual([[1]])
  })

  test('NULLS NOT DISTINCT holds', async () => {
    const { load, query } = await source(
      'nulls',
      'CREATE TABLE t (a int, b int, UNIQUE NULLS NOT DISTINCT (a, b)); INSERT INTO t VALUES (1, NULL), (1, 0)',
    )
    expect(await load()).toMatch(/^exit 0/)
    await expect(query('INSERT INTO t VALUES (1, NULL)')).rejects.toThrow('UNIQUE')
  })

  test('a char may refer to a varchar', async () => {
    const { load, query } = await source(
      'padded',
      `CREATE TABLE countries (code varchar(3) PRIMARY KEY); CREATE TABLE cities (country char(3) REFERENCES countries ON DELETE CASCADE);
      INSERT INTO countries VALUES ('US'); INSERT INTO cities VALUES ('US')`,
    )
    expect(await load()).toMatch(/^exit 0/)
    expect(
      await query("SELECT count(*) FROM cities JOIN countries ON code = country WHERE country = 'US '"),
    ).toEqual([[1]])
  })

  test("PostgreSQL 18's NOT NULL … NOT VALID and PERIOD are decided first", { tags: 'release' }, async () => {
    const { rows } = await (await connect(server)).query('SHOW server_version_num')
    need(rows[0].server_version_num >= 180_000, 'PostgreSQL 18; see POSTGRES_BIN')
    const { load, query } = await source(
      'eighteen',
      `CREATE TABLE rooms (id int4range, during daterange, PRIMARY KEY (id, during WITHOUT OVERLAPS));
      CREATE TABLE stays (room int4range, during daterange, guest text, n int, twice int GENERATED ALWAYS AS (n * 2),
        FOREIGN KEY (room, PERIOD during) REFERENCES rooms, CHECK (n > 9) NOT ENFORCED);
      INSERT INTO rooms VALUES ('[1,2)', '[2026-01-01,2027-01-01)'); INSERT INTO stays VALUES ('[1,2)', '[2026-03-01,2026-03-04)', NULL, 1);
      ALTER TABLE stays ADD CONSTRAINT named NOT NULL guest NOT VALID, ADD NOT NULL n NOT VALID`,
    )
    expect(await load()).toMatch(
      /^exit 1.*rooms_pkey.*named on public.stays: it is NOT VALID, and 1 row.*has a PERIOD/s,
    )
    expect(await load('--allow lost-constraints')).toMatch(/^exit 0/)
    expect(await query('UPDATE stays SET n = 4 RETURNING guest, twice')).toEqual([[null, 8]])
    await expect(query('UPDATE stays SET n = NULL')).rejects.toThrow('CHECK')
  })

  test("an ORM's database needs its schema, or --plain", async () => {
    const { load, query } = await source(
      'orm',
      'CREATE TABLE t (n int); CREATE TABLE _prisma_migrations (id text)',
    )
    expect(await load()).toMatch(/^exit 1.*1\. In schema.prisma.*--plain/s)
    expect(await load('--plain')).toMatch(/^exit 0/)
    expect(await query('SELECT name FROM sqlite_schema')).toEqual([['t']])
  })
})

describe("an app's schema", () => {
  const project = (...migrations) => ({
    'debros.json': JSON.stringify({ namespace: 'app', migrations: 'migrations' }),
    ...Object.fromEntries(migrations.map((sql, at) => [`migrations/${at + 1}.sql`, sql])),
  })

  test('gets the rows without its triggers, and is migrated on from there', async () => {
    const { load, query, migrate } = await source(
      'notes',
      `CREATE TABLE notes (id serial PRIMARY KEY, body text NOT NULL, made timestamp, day date, meta jsonb, code char(2), price numeric(9,2));
      CREATE TABLE schema_migrations (version text); INSERT INTO schema_migrations VALUES ('2020');
      INSERT INTO notes (body, made, day, meta, code, price) VALUES ('green tea', '2026-03-01 04:30', '2026-03-01', '{"a": "b: c"}', 'US', 1.5);
      SELECT setval('notes_id_seq', 41)`,
      project(
        `CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT, made DATETIME, day DATE, meta JSON, code TEXT, price INTEGER);
        CREATE TABLE audit (what TEXT); CREATE INDEX by_day ON notes (day);
        INSERT INTO notes (id, body) VALUES (1, 'seeded'), (2, 'seeded too'); INSERT INTO audit VALUES ('set up');
        CREATE VIRTUAL TABLE external USING fts5(body, content='notes', content_rowid='id');
        CREATE VIRTUAL TABLE copied USING fts5(body);
        CREATE TRIGGER audited AFTER INSERT ON notes BEGIN INSERT INTO audit VALUES (new.body); END;
        CREATE TRIGGER copying AFTER INSERT ON notes BEGIN INSERT INTO copied (rowid, body) VALUES (new.id, new.body); END;
        REPLACE INTO debros_rules VALUES ('notes', 'read', '1')`,
        "ALTER TABLE notes ALTER COLUMN body TO body TEXT NOT NULL; ALTER TABLE notes ADD COLUMN state TEXT DEFAULT 'new'",
      ),
    )
    expect(await load()).toMatch(
      /^exit 1.*notes.made: timestamp without time zone into DATETIME.*notes.price: /s,
    )
    expect(await load('--as datetime --as minor-units')).toMatch(
      /^exit 0.*history of migrations.*recorded as applied/s,
    )
    expect(await query('SELECT * FROM notes')).toEqual([
      [1, 'green tea', '2026-03-01 04:30:00', '2026-03-01', '{"a":"b: c"}', 'US', 150, 'new'],
    ])
    for (const index of ['external', 'copied'])
      expect(await query(`SELECT rowid FROM ${index}('tea')`)).toEqual([[1]])
    expect(await query("INSERT INTO notes (body) VALUES ('more') RETURNING id")).toEqual([[42]])
    expect(await query('SELECT * FROM audit')).toEqual([['set up'], ['more']])
    expect(await query("SELECT name FROM sqlite_schema WHERE type = 'index' AND sql NOT NULL")).toEqual([
      ['by_day'],
    ])
    writeFileSync(join(directory, 'notes/migrations/3.sql'), 'UPDATE notes SET price = price + 1')
    expect(await migrate()).toMatch(/^exit 0/)
    expect(await query('SELECT price, (SELECT count(*) FROM debros_migrations) FROM notes LIMIT 1')).toEqual([
      [151, 3],
    ])
  })

  test('stops for what the app would read or write differently', async () => {
    const { load, query } = await source(
      'reading',
      `CREATE TYPE role AS ENUM ('user'); CREATE TABLE t (id bigserial PRIMARY KEY, state text DEFAULT 'new', options jsonb CONSTRAINT ordered UNIQUE,
        ids int8[], names text[], roles role[], span interval);
      INSERT INTO t (span) VALUES ('26 hours 1 day')`,
      {
        'prisma/schema.prisma': 'datasource db { provider = "sqlite" }\nenum Role {\n  USER @map("user")\n}',
        'prisma/migrations/migration_lock.toml': 'provider = "sqlite"',
        'prisma/migrations/1_init/migration.sql': `CREATE TABLE t (id BIGINT NOT NULL PRIMARY KEY, state TEXT, options JSONB UNIQUE,
          ids JSONB, names JSONB, roles JSONB, span TEXT,\n    "seen" DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP,\n    "more" JSONB DEFAULT {"a":"it's"}\n)`,
      },
    )
    const [, stops] = (await load()).split('needs your decision')
    expect([...stops.matchAll(/^ {2}([\w.]+)/gm)].map(([, name]) => name).sort()).toEqual([
      'ordered',
      't.id',
      't.ids',
      't.roles',
      't.state',
    ])
    expect(await load('--allow lost-defaults,lost-constraints,changed-values')).toMatch(/^exit 0/)
    expect(await query('SELECT span, seen, more FROM t')).toEqual([
      ['1 day 26:00:00', expect.stringMatching(/T[\d:]{8}\.\d{3}\+00:00$/), `{"a":"it's"}`],
    ])
  })

  test('stops for what only resembles the source', async () => {
    const { load, postgres } = await source(
      'resembling',
      `CREATE TABLE p (code text PRIMARY KEY, alt text UNIQUE, slug text, twice text GENERATED ALWAYS AS (code || code) STORED);
      CREATE UNIQUE INDEX folded ON p (lower(alt)); INSERT INTO p VALUES ('a', 'É', 'own');
      CREATE TABLE c (a text CONSTRAINT updated REFERENCES p ON UPDATE CASCADE, b text CONSTRAINT elsewhere REFERENCES p (alt),
        c text CONSTRAINT deferred REFERENCES p INITIALLY DEFERRED, d text REFERENCES p ON DELETE RESTRICT)`,
      project(
        `CREATE TABLE p (code TEXT PRIMARY KEY, alt TEXT UNIQUE, slug TEXT AS (lower(alt)), twice TEXT AS (code));
        CREATE UNIQUE INDEX folded ON p (lower(alt)); CREATE VIRTUAL TABLE search USING fts5(alt); CREATE TABLE audit (n);
        CREATE TRIGGER mixed AFTER INSERT ON p BEGIN INSERT INTO search VALUES (new.alt); INSERT INTO audit VALUES (1); END;
        CREATE TRIGGER gone AFTER DELETE ON p BEGIN DELETE FROM search WHERE alt = old.alt; END;
        CREATE TABLE c (a TEXT REFERENCES p, b TEXT REFERENCES p, c TEXT REFERENCES p, d TEXT REFERENCES p)`,
      ),
    )
    const [, stops] = (await load()).split('needs your decision')
    expect([...stops.matchAll(/^ {2}([\w.]+)/gm)].map(([, name]) => name).sort()).toEqual([
      'deferred',
      'elsewhere',
      'folded',
      'p.code',
      'p.slug',
      'search',
      'updated',
    ])
    const flags = '--allow lost-columns,lost-constraints,unfilled-indexes'
    expect(await load(flags)).toMatch(/^exit 1.*may compute other values for "twice"/s)
    await postgres.query('DELETE FROM p')
    expect(await load(flags)).toMatch(/^exit 0/)
  })

  test('stops for all that it lacks, and for a row that it rejects', async () => {
    const { load, postgres, query } = await source(
      'lacking',
      `CREATE TABLE users (id int PRIMARY KEY, email text NOT NULL, nick text UNIQUE, age int CONSTRAINT adult CHECK (age > 17), extra text,
        boss int CONSTRAINT bossed REFERENCES users ON DELETE CASCADE, price numeric(9,2));
      CREATE UNIQUE INDEX folded ON users (lower(email)); CREATE UNIQUE INDEX partly ON users (age) WHERE boss IS NULL;
      CREATE TABLE logs (n int); INSERT INTO logs VALUES (1), (2);
      INSERT INTO users VALUES (7, 'a', 'x', 30, 'e', NULL, 0.3)`,
      project(
        `CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT UNIQUE, nick TEXT UNIQUE CHECK (length(nick) > 1), age INT,
          boss INT REFERENCES users, price DECIMAL);
        CREATE UNIQUE INDEX other_name ON users (age) WHERE boss IS NULL; CREATE VIRTUAL TABLE search USING fts5(email)`,
      ),
    )
    const [, stops] = (await load()).split('needs your decision')
    expect([...stops.matchAll(/^ {2}([\w.]+)/gm)].map(([, name]) => name).sort()).toEqual([
      'adult',
      'bossed',
      'folded',
      'logs',
      'search',
      'users.email',
      'users.extra',
      'users.price',
    ])
    const flags = '--exclude logs --allow lost-columns,lost-constraints,rounding,unfilled-indexes'
    expect(await load(flags)).toMatch(
      /^exit 1.*the row with id = 7 is rejected: CHECK.*Nothing was imported/s,
    )
    await postgres.query("UPDATE users SET nick = 'xy'")
    expect(await load(flags)).toMatch(/^exit 0/)
    expect(await query('SELECT * FROM users')).toEqual([[7, 'a', 'xy', 30, null, 0.3]])
  })
})
