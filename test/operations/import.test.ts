/** `debros import`, from a real PostgreSQL and from files. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { HAS_POSTGRES, program, startPostgres } from '../../bench/pages/postgres.ts'
import { newClient } from '../../src/client/index.ts'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { ROOT } from '../samples/pages.ts'

const stack = new AsyncDisposableStack()
let directory: string
let node: ProcessCluster['nodes'][number]
let server: string

beforeAll(async () => {
  directory = await temporaryDirectory('import')
  stack.defer(() => removeDirectory(directory))
  const env = { DEBROS_HTTP_LOAD_LIMIT: '8MiB' }
  ;[node] = stack.use(await ProcessCluster.start({ nodes: 1, env })).nodes
  if (HAS_POSTGRES) server = (await startPostgres(directory, stack, { hasStandby: false })).url
})
afterAll(() => stack.disposeAsync())

function run(file: string, args: string[], input = '') {
  return new Promise<string>((resolve) => {
    const child = execFile(file, args, { cwd: directory }, (error, out, err) =>
      resolve(`exit ${error?.code ?? 0}: ${out}${err}`),
    )
    child.stdin?.on('error', () => {}).end(input)
  })
}

function debros(line: string, { input = '', api = node.url } = {}) {
  return run(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...line.split(' '), '--api', api], input)
}

function queriesOf(appName: string) {
  const client = stack.use(newClient({ appName, bootstrapPeers: [node.clientAddress] }))
  return async (sql: string) => (await client.database().query(sql)).rows.map(Object.values)
}

async function database(name: string, sql: string) {
  const open = async (url: string) => {
    const client = new pg.Client(url)
    await client.connect()
    stack.defer(() => client.end())
    return client
  }
  await (await open(server)).query(`CREATE DATABASE ${name}`)
  // The import must not depend on these.
  await (await open(server)).query(
    `ALTER DATABASE ${name} SET TimeZone = 'Asia/Tokyo'; ALTER DATABASE ${name} SET DateStyle = 'German'`,
  )
  const url = server.replace(/postgres$/, name)
  const client = await open(url)
  await client.query(`${sql}; SET TimeZone = 'UTC'`)
  return { url, client }
}

const fixture = (name: string) => readFileSync(join(ROOT, 'test/fixtures/postgres', name), 'utf8')

describe('import from PostgreSQL', () => {
  beforeEach(() => need(HAS_POSTGRES, 'the package postgresql'))

  test('no value changes silently', async () => {
    const { url } = await database('types', fixture('types.sql'))
    const forms = '--as real --as iso8601-us --as numbers.whole=integer --as numbers.long=text'
    expect(await debros(`import ${url} --namespace types ${forms}`)).toMatch(
      /^exit 1(?=.*allow changed-values)(?=.*allow lost-constraints).*Nothing was imported/s,
    )
    const output = await debros(
      `import ${url} --namespace types ${forms} --allow changed-values,lost-constraints`,
    )
    expect(output).toMatch(/^exit 0.*Imported 11 rows in 5 tables/s)
    for (const line of [
      /long +numeric +TEXT +text +sorts and compares as text/,
      /numbers.single: 1 value has NaN/,
      /times.zoned: 1 value has an infinite time/,
      /texts.name: 1 value has letters beyond ASCII/,
      /texts.list: 1 value has a lower bound other than 1/,
      /default: public.defaults.lucky/,
      /generated column: defaults.twice/,
      /counter outside a single-column key: public.events.n/,
      /one partition: only_old/,
    ])
      expect(output).toMatch(line)
    const query = queriesOf('types')
    expect(await query('SELECT * FROM numbers')).toEqual([
      [1, 1, -32768, -(2n ** 63n), 0.1, 5e-324, 2n ** 63n - 1n, 9999999999.99, '123456789012345678.91', 12.5],
      [2, 0, 32767, 2n ** 63n - 1n, 3.4028235e38, Number.MAX_VALUE, -5, 0.1, `1${'0'.repeat(400)}`, -1],
      [3, null, null, 9007199254740993n, 'NaN', -Infinity, 'NaN', 2, '0.10', null],
      [4, null, 0, 0, 0, 0.30000000000000004, null, null, null, null],
    ])
    expect(await query('SELECT *, datetime(zoned) FROM times')).toEqual([
      [
        1,
        '2026-03-01T04:30:00.000001Z',
        '0001-01-01T00:00:00.000000Z',
        '9999-12-31',
        '24:00:00.000000',
        '23:00:00.500000',
        'P1Y-2DT0.5S',
        '2026-03-01 04:30:00',
      ],
      [2, 'infinity', '0044-03-15 12:00:00 BC', '10000-01-01', '00:00:00.000001', null, 'PT0S', null],
    ])
    expect(await query("SELECT * FROM texts WHERE name = 'ANN' AND padded = 'ab'")).toEqual([
      [
        ...[
          1,
          '007\n😀\\\'"',
          'ab  ',
          'Ann',
          'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
          '{"a": 1.0, "a": 2}',
          '12345678901234567890.0',
          Uint8Array.of(0, 255),
        ],
        ...[
          '[9223372036854775807,null]',
          '[["a","b,c"],["",null]]',
          "it's ok",
          '{"a":null,"b":null}',
          '{"a": "1"}',
          '10.0.0.1',
          '0101',
          '1e5',
        ],
      ],
    ])
    expect(await query('SELECT quote(body), quote(bytes), code FROM texts WHERE id = 2')).toEqual([
      ["''", "X''", 'none'],
    ])
    expect(await query('INSERT INTO defaults DEFAULT VALUES RETURNING *')).toEqual([
      [
        502,
        expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/),
        expect.stringMatching(/^\d{4}-\d\d-\d\d$/),
        expect.stringMatching(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/),
        ...[1, 0.5, '[]', 'sad', null, null],
      ],
    ])
    await expect(query("UPDATE texts SET feeling = 'glad'")).rejects.toThrow('CHECK')
  })

  test('vectors can be searched', { tags: 'release' }, async () => {
    const { url, client } = await database('vectors', 'SELECT 1')
    await client.query('CREATE EXTENSION vector').catch(() => need(false, 'pgvector; see POSTGRES_BIN'))
    await client.query("CREATE TABLE docs (e vector(2)); INSERT INTO docs VALUES ('[0.1,-3e38]'), (NULL)")
    expect(await debros(`import ${url} --namespace vectors`)).toMatch(/^exit 0.*F32_BLOB\(2\)/s)
    expect(await queriesOf('vectors')("SELECT e = vector32('[0.1,-3e38]') FROM docs")).toEqual([[1], [null]])
  })

  test('a Supabase project answers the same, and keeps its keys', async () => {
    const { url: source, client } = await database('shop', fixture('shop.sql'))
    const url = `${source} --as real --as iso8601-us --allow lost-constraints`
    const query = queriesOf('shop')
    const plan = await debros(`import ${url} --namespace shop --dry-run`)
    expect(plan).toMatch(
      /^exit 0.*foreign key to auth.users.*schema: auth.*trigger: on_sign_up on auth.users/s,
    )
    expect(await query('SELECT * FROM sqlite_schema')).toEqual([])
    expect(await debros(`import ${url} --namespace shop`)).toMatch(/^exit 0.*checksums match/s)
    expect(readFileSync(join(directory, 'shop.left-behind.sql'), 'utf8')).toMatch(
      /REFERENCES auth.users.*INSERT INTO public.profiles.*CREATE POLICY own_orders.*CREATE VIEW public.sales/s,
    )
    for (const [ours, theirs = ours] of [
      ['SELECT count(*), sum(quantity), max(order_id) AS last FROM items'],
      ['SELECT name, count(*) FROM profiles p JOIN orders ON buyer = p.id GROUP BY name ORDER BY name'],
      ['SELECT name FROM profiles WHERE id NOT IN (SELECT buyer FROM orders) ORDER BY name'],
      [
        'SELECT title, sum(price * quantity) FROM items JOIN products p ON p.id = product_id GROUP BY title ORDER BY 2 DESC, 1',
      ],
      ["SELECT id FROM orders WHERE is_gift AND status = 'paid' ORDER BY placed DESC LIMIT 9"],
      ["SELECT count(*) FROM orders WHERE placed >= '2026-06-01' AND placed < '2026-07-01'"],
      ["SELECT settings ->> 'theme', count(*) FROM profiles GROUP BY 1 ORDER BY 1"],
      [
        'SELECT date(placed), count(*) FROM orders GROUP BY 1 ORDER BY 1',
        "SELECT to_char(placed, 'YYYY-MM-DD'), count(*) FROM orders GROUP BY 1 ORDER BY 1",
      ],
      [
        "SELECT p.id FROM products p, json_each(tags) WHERE value = 't1' ORDER BY 1",
        "SELECT id FROM products WHERE 't1' = ANY (tags) ORDER BY 1",
      ],
      [
        'SELECT lower(hex(photo)) FROM products ORDER BY id',
        "SELECT encode(photo, 'hex') FROM products ORDER BY id",
      ],
    ]) {
      const plain = (rows) =>
        rows.map((row) => row.map((value) => (Number.isNaN(Number(value)) ? value : Number(value))))
      const { rows } = await client.query({ text: theirs, rowMode: 'array' })
      expect([rows.length > 0, plain(await query(ours))], ours).toEqual([true, plain(rows)])
    }
    await expect(query('DELETE FROM products')).rejects.toThrow('FOREIGN KEY')
    await expect(query('UPDATE products SET price = -1')).rejects.toThrow('CHECK')
    await expect(query("INSERT INTO products (title) VALUES ('PRODUCT 1')")).rejects.toThrow('UNIQUE')
    await query('DELETE FROM profiles')
    expect(await query('SELECT count(*) FROM items')).toEqual([[0]])

    expect(await debros(`import ${url} --namespace shop`)).toMatch(
      /^exit 1.*--replace.*Nothing was imported/s,
    )
    expect(await debros(`import ${url} --namespace shop --replace --schema public --schema auth`)).toContain(
      'exit 0',
    )
    expect(await query('SELECT count(*) FROM auth_users JOIN profiles USING (id)')).toEqual([[20]])

    await client.query('CREATE ROLE reader LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader')
    const limited = await debros(`import ${url.replace('bench', 'reader:hunter2')} --namespace limited`)
    expect(limited).toMatch(/^exit 1.*row-level security.*orders.*BYPASSRLS/s)
    expect(limited).not.toContain('hunter2')
  })

  test('whatever is not carried over is listed', async () => {
    const { url } = await database(
      'listed',
      `CREATE SCHEMA api; CREATE VIEW api.one AS SELECT 1; CREATE SCHEMA kinds; CREATE DOMAIN kinds.positive int CHECK (VALUE % 2 > 0);
      CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false); CREATE SEQUENCE ids;
      CREATE TABLE a (id int PRIMARY KEY DEFAULT nextval('ids'), email text, n kinds.positive, code numeric UNIQUE, price numeric(10, 2));
      CREATE UNIQUE INDEX emails ON a (email COLLATE ci);
      CREATE TABLE b (id int PRIMARY KEY DEFAULT nextval('ids'), a int REFERENCES a DEFERRABLE, code numeric REFERENCES a (code));
      INSERT INTO a (code, price) VALUES (1.50, 10), (0.12345678901234567890123, 2); INSERT INTO b (code) VALUES (1.5)`,
    )
    const output = await debros(
      `import ${server}?dbname=listed&pgbouncer=true --namespace listed --as text --as a.price=real --allow lost-constraints`,
    )
    for (const line of [
      'exit 0: From the database listed at',
      'schema: api',
      'positive_check',
      'collation of a unique key: emails',
      'sharing of a sequence',
      'initially immediate: b_a_fkey',
      'compares differently: b_code_fkey',
    ])
      expect(output).toContain(line)
    expect(await queriesOf('listed')('SELECT price / 4 FROM a')).toEqual([[2.5], [0.5]])
    for (const [query, why] of [
      ['ssl=true', 'does not support SSL'],
      ['channel_binding=require', 'channel binding'],
      ['hostaddr=127.0.0.1', 'only these parameters'],
    ])
      expect(await debros(`import ${url}?${query} --dry-run`)).toMatch(new RegExp(`^exit 1.*${why}`))
  })

  test('a failure changes nothing, and a lost response is called unknown', async () => {
    const { url, client } = await database(
      'faulty',
      `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (p int REFERENCES p); CREATE TABLE debros_rules (a int);
      SET session_replication_role = replica; INSERT INTO c VALUES (1)`,
    )
    const line = `import ${url} --namespace faulty --exclude debros_rules`
    expect(await debros(`import ${url}`)).toMatch(/^exit 1.*debros_rules cannot be imported/s)
    expect(await debros(line)).toMatch(/^exit 1.*c has 1 without a parent in p/s)
    await client.query(
      "DELETE FROM c; CREATE TABLE large AS SELECT repeat('x', 1000000) FROM generate_series(1, 9)",
    )
    expect(await debros(line)).toMatch(/^exit 1.*over 8.0 MiB. Raise http.load_limit/s)
    expect(await queriesOf('faulty')('SELECT * FROM sqlite_schema')).toEqual([])
    for (const wrong of [
      'postgres://u:se/cret@127.0.0.1:1/d',
      'postgres://u:secret@127.0.0.1:1/d',
      'postgress://u:secret@127.0.0.1:1/d',
      'u:secret@127.0.0.1:1/d',
      'postgres://u:secret@127.0.0.1:1/d extra',
      'x --from=postgres://u:secret@127.0.0.1:1/d',
    ])
      expect(await debros(`import ${wrong} --dry-run`)).toMatch(/^exit [12](?!.*cret)/s)

    const { hostname: host, port } = new URL(node.url)
    const proxy = createServer((socket) => {
      const upstream = connect(Number(port), host).on('error', () => {})
      socket.on('data', (data) => data.includes('SQLite format') && socket.destroy())
      socket
        .on('error', () => {})
        .on('close', () => upstream.destroy())
        .pipe(upstream)
        .pipe(socket)
    }).listen(0, '127.0.0.1')
    onTestFinished(() => void proxy.close())
    await once(proxy, 'listening')
    expect(await debros(`${line} --exclude large`, { api: `127.0.0.1:${proxy.address().port}` })).toMatch(
      /^exit 4.*unknown/s,
    )
  })

  test("the shell and restore stop at pg_dump's output, and run no procedure's body", async () => {
    const { url } = await database(
      'dumped',
      `CREATE TABLE a (id int, name text); INSERT INTO a VALUES (1, '\\x00'); CREATE TABLE b (v bytea); INSERT INTO b VALUES ('\\x00ff');
      CREATE PROCEDURE wipe() BEGIN ATOMIC SELECT 1; DELETE FROM a; INSERT INTO a VALUES (2, 'body'); END;
      CREATE RULE r AS ON DELETE TO b DO (SELECT 1; INSERT INTO a VALUES (3, 'rule'); SELECT 2)`,
    )
    const dump = async (more: string) =>
      (await run(program('pg_dump'), ['--inserts', more, url])).slice('exit 0: '.length)
    const input = await dump('--no-owner')
    expect(await debros('shell --namespace dumped', { input })).toMatch(
      /^exit 1.*stopped.*\\x00ff.*debros import/s,
    )
    await debros('shell --namespace dumped', { input: await dump('--schema-only') })
    expect(await queriesOf('dumped')('SELECT * FROM a UNION ALL SELECT v, 0 FROM b')).toEqual([[1, '\\x00']])
    writeFileSync(join(directory, 'dump.sql'), input)
    expect(await debros('restore dump.sql --namespace restored')).toMatch(
      /^exit 1.*PostgreSQL dump.*debros import/s,
    )
  })
})

test('import from files - NDJSON creates a table, and CSV and JSON add to it', async () => {
  const files = {
    'orders.ndjson':
      '{"id":9223372036854775807,"zip":"007"}\r\n\r\n{"id":2,"paid":true,"lines":[{"n": 1.10}]}\r\n',
    'more.json': '[\n  {"ID": 3, "zip": null}\n]',
    'dump.txt': 'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n',
    'more.csv': 'id,zip\n4,1000\n',
    'other.json': '[{"id": 5, "color": "red"}]',
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text)
  expect(await debros('import orders.ndjson --namespace files')).toMatch(
    /^exit 0: 2 rows imported into the new table orders/,
  )
  expect(await debros('import dump.txt --namespace files')).toMatch(/^exit 1.*debros restore/)
  for (const name of ['more.json', 'more.csv'])
    expect(await debros(`import ${name} --table orders --namespace files`)).toContain('exit 0')
  expect(await debros('import other.json --table orders --namespace files')).toMatch(
    /^exit 1.*"color".*--yes/s,
  )
  expect(await queriesOf('files')('SELECT * FROM orders')).toEqual([
    [2n ** 63n - 1n, '007', null, null],
    [2, null, 1, '[{"n":1.10}]'],
    [3, null, null, null],
    [4, '1000', null, null],
  ])
})
