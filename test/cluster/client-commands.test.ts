/** The commands that connect to a cluster as clients, run in this process against a real node. */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

let cluster: TestCluster
let peers: string

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
  peers = cluster.nodes.flatMap(({ node }) => node.multiaddrs).join(',')
})

afterAll(() => cluster.close())

const debros = (args: readonly string[], input: string | Uint8Array = '') =>
  debrosWith(input, args, { BOOTSTRAP_PEERS: peers })

/** For arguments without spaces. */
const d = (line: string, input?: string | Uint8Array) => debros(line.split(' '), input)

test('storage - any bytes go in and come out unchanged', async () => {
  const bytes = Uint8Array.from({ length: 100_000 }, (_, i) => (i * 7) % 256)
  expect(await d('storage put photo -', bytes)).toMatchObject({ code: 0, out: 'Stored key: photo' })
  expect(new Uint8Array((await d('storage get photo')).bytes)).toEqual(bytes)
  const file = join(temporaryDirectory(), 'value')
  writeFileSync(file, 'from a file\n')
  await d(`storage put text --file ${file}`)
  expect((await d('storage get text')).out).toBe('from a file\n')
  expect(JSON.parse((await d('storage get text --json')).out)).toEqual({
    ...{ key: 'text', value: 'from a file\n', revision: expect.any(Number) },
  })
})

test('storage - answers "no" with exit code 3', async () => {
  expect(await d('storage get nothing')).toEqual({
    ...{ code: 3, bytes: Buffer.alloc(0), out: '' },
    error: 'debros: there is no key "nothing" in namespace "default"',
  })
  expect(await d('storage exists nothing')).toMatchObject({ code: 3, out: 'false' })
  await d('storage put color red')
  expect(await d('storage exists color')).toMatchObject({ code: 0, out: 'true' })
  expect(await d('storage cas color blue --expected green')).toMatchObject({
    code: 3,
    error: expect.stringContaining('it has a different value, at revision'),
  })
  expect(await d('storage cas color blue --expected red')).toMatchObject({ code: 0 })
  const { revision } = JSON.parse((await d('storage get color --json')).out)
  expect(await d(`storage cas color --delete --expected-revision ${revision}`)).toMatchObject({ code: 0 })
  expect(await d('storage cas color new --absent')).toMatchObject({ code: 0 })
})

test('storage - lists everything into a pipe, and deletes by prefix', { tags: 'ci' }, async () => {
  const lines = Array.from(
    { length: 12_345 },
    (_, i) => `{"key":"many/${String(i).padStart(5, '0')}","value":"${i}"}`,
  )
  expect(await d('storage import', `${lines.join('\n')}\n`)).toMatchObject({ out: 'Stored 12,345 keys' })
  const listed = (await d('storage list many/')).out.trimEnd().split('\n')
  expect(listed).toHaveLength(12_345)
  expect(listed).toEqual(listed.toSorted())
  expect((await d('storage list many/ --limit 2 -0')).out).toBe('many/00000\0many/00001\0')
  expect(JSON.parse((await d('storage list many/ --limit 2 --json')).out)).toEqual([
    'many/00000',
    'many/00001',
  ])
  expect((await d('storage export many/')).out).toBe(`${lines.join('\n')}\n`)
  // A lock that is held during the export is free later.
  await d('storage put held/lock me --ttl 1h')
  const held = (await d('storage export held/')).out
  await d('storage import', '{"key":"held/short","value":"x","ttlMs":300}\n')
  await expect.poll(async () => (await d('storage exists held/short')).code).toBe(3)
  expect(held).toMatch(/^\{"key":"held\/lock","value":"me","ttlMs":(3600000|35\d{5})\}\n$/)
  expect(await d('storage delete --prefix many/0')).toMatchObject({ code: 0, out: 'Deleted 10,000 keys' })
  expect((await d('storage list many/')).out.trimEnd().split('\n')).toHaveLength(2_345)
  expect(JSON.parse((await d('storage list none/ --json')).out)).toEqual([])
})

test('storage import - names the bad line, and reports what was stored', async () => {
  const { code, error } = await d('storage import', '{"key":"good","value":"1"}\n{"key":"bad"}\n')
  expect(code).toBe(1)
  expect(error).toContain('line 2 cannot be imported')
  expect(error).toContain('Nothing was stored')
  expect(await d('storage exists good')).toMatchObject({ code: 3 })
  expect(await d('storage import /nowhere')).toMatchObject({
    ...{ code: 2, error: expect.stringContaining('debros: cannot read /nowhere: ENOENT') },
  })
  // Empty lines are ignored.
  const lines = '{"key":"good","value":"1"}\r\n\r\n{"key":"good","value":"2"}\r\n\r\n'
  expect(await d('storage import', lines)).toMatchObject({ out: 'Stored 2 keys' })
})

test('query and exec - bind parameters, and show tables and JSON', { tags: 'ci' }, async () => {
  expect(await debros(['exec', 'CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)'])).toMatchObject({
    out: 'Done',
  })
  const name = "Robert'); DROP TABLE people;--"
  const insert = ['exec', 'INSERT INTO people (name) VALUES (?)', name, '--request-id', 'once']
  expect(await debros(insert)).toMatchObject({ code: 0, out: '1 row changed' })
  expect(await debros(insert)).toMatchObject({ code: 0, out: '1 row changed' })
  expect(JSON.parse((await debros(['query', 'SELECT * FROM people', '--json'])).out)).toEqual([
    { id: 1, name },
  ])
  const { out } = await debros([
    'query',
    'SELECT id, ? AS big FROM people WHERE length(name) > ?',
    '9007199254740993',
    '9',
  ])
  expect(out).toBe(
    '+----+------------------+\n| id | big              |\n+----+------------------+\n' +
      '| 1  | 9007199254740993 |\n+----+------------------+\n',
  )
  expect(await debros(['query', 'SELECT * FROM people WHERE id = 2'])).toMatchObject({
    out: '+----+------+\n| id | name |\n+----+------+\n',
  })
  expect(await debros(['query', 'DELETE FROM people'])).toMatchObject({
    ...{ code: 1, error: 'debros: this statement writes; "debros exec" runs it' },
  })
  const twins = ['query', 'SELECT 7 AS b, 8 AS b, 9 AS "1"']
  expect((await debros(twins)).out).toContain('| b | b | 1 |\n+---+---+---+\n| 7 | 8 | 9 |')
  expect(JSON.parse((await debros([...twins, '--json'])).out)).toEqual([{ b: 7, 'b:1': 8, 1: 9 }])
  // SQLite counts only the rows of the last statement.
  const two = 'INSERT INTO people (name) VALUES (1); DELETE FROM people WHERE name = 1'
  expect(await debros(['exec', two])).toMatchObject({ out: 'Done' })
  // All or nothing.
  expect(await debros(['exec', '-'], 'DELETE FROM people; DELETE FROM nowhere')).toMatchObject({ code: 1 })
  expect(JSON.parse((await debros(['query', 'SELECT count(*) AS n FROM people', '--json'])).out)).toEqual([
    { n: 1 },
  ])
})

test('exec - takes files as editors save them, and refuses text that would be stored incorrectly', async () => {
  const sql = "SELECT 'caf\u00e9' AS a;\r\n-- the end\r\n"
  const table = { code: 0, out: expect.stringContaining('| caf\u00e9 |') }
  expect(await d('exec -', `\ufeff${sql}`)).toMatchObject(table)
  expect(await d('exec -', Buffer.from(`\ufeff${sql}`, 'utf16le'))).toMatchObject(table)
  expect(await d('exec -', Buffer.from(sql, 'latin1'))).toMatchObject({
    ...{ code: 1, error: 'debros: line 1 is not UTF-8: convert it with iconv' },
  })
})

test.each<[string[], string, number]>([
  [['exec', ' -- nothing'], 'there is no SQL statement to run', 2],
  [['query', 'SELECT 1; SELECT 2'], '"query" runs one statement, not 2', 2],
  ...[
    'BEGIN; DROP TABLE people; COMMIT',
    'CREATE TABLE early (a); ROLLBACK',
    'PRAGMA foreign_keys=ON; CREATE TABLE early (a)',
  ].map((script): [string[], string, number] => [
    ['exec', script],
    '"debros shell" runs scripts that have them',
    1,
  ]),
  // A shell variable without quotes.
  [['query', 'SELECT ? AS name', 'Ann', 'Lee'], 'fewer placeholders (1) than there are parameters (2)', 2],
])('%j - is refused, not run in part', async (args, message, code) => {
  expect(await debros(args)).toMatchObject({ code, out: '', error: expect.stringContaining(message) })
})

test('placeholders with numbers and names take parameters, too', async () => {
  const query = async (sql: string) => JSON.parse((await debros(['query', sql, 'a', 'b', '--json'])).out)
  expect(await query('SELECT ?2 AS x')).toEqual([{ x: 'b' }])
  expect(await query('SELECT :one || $two AS x')).toEqual([{ x: 'ab' }])
})

test('the same tables as over HTTP', async () => {
  await cluster.nodes[0]?.node.database.execute(['CREATE TABLE seen (v)', 'INSERT INTO seen VALUES (5)'])
  expect(JSON.parse((await debros(['query', 'SELECT v FROM seen', '--json'])).out)).toEqual([{ v: 5 }])
  expect(await debros(['query', 'SELECT v FROM seen', '--namespace', 'other'])).toMatchObject({
    error: expect.stringMatching(/^debros: no such table: seen\n.*namespace other/),
  })
})

test('health, peers and peer-id - for people and for programs', async () => {
  expect(await d('health')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^Status: healthy\nLast Updated: /),
  })
  expect(JSON.parse((await d('health -f json')).out)).toMatchObject({
    status: 'healthy',
    checks: { connection: 'ok', database: 'ok', storage: 'ok' },
  })
  expect((await d('peers')).out).toMatch(/^Connected peers: 1 of 1\n/)
  expect(JSON.parse((await d('peers --json')).out)).toMatchObject([{ connected: true, leader: true }])
  expect(await d('peer-id')).toMatchObject({ out: `Peer ID: ${cluster.nodes[0]?.node.peerId}` })
})

test('key - issues, lists, rotates and revokes; a key shows whose data it is for', async () => {
  const file = join(temporaryDirectory(), 'web.key')
  expect(await d(`key issue --name web --namespace shop --out ${file}`)).toMatchObject({ code: 0, error: '' })
  expect(statSync(file).mode & 0o777).toBe(0o600)
  // No key is issued that nobody could read.
  expect(await d(`key issue --name lost --namespace shop --out ${file}`)).toMatchObject({
    ...{ code: 1, error: expect.stringContaining('No key was issued') },
  })
  const text = readFileSync(file, 'utf8').trim()
  expect(text).toMatch(/^ak_\w+:shop$/)
  await d(`storage put a 1 --key-file ${file}`)
  expect((await d('storage get a --namespace shop')).out).toBe('1')

  const [key, ...others] = JSON.parse((await d('key list --namespace shop --json')).out)
  expect(others).toEqual([])
  expect(key).toMatchObject({ name: 'web', namespace: 'shop', revoked_at: null })
  const rotated = (await d(`key rotate ${key.id} --namespace shop`)).out
  expect(rotated).toMatch(/^ak_\w+:shop$/)
  expect(await d(`key revoke ${key.id} --namespace shop`)).toMatchObject({ out: `Revoked key: ${key.id}` })
  expect(await d(`storage get a --key-file ${file}`)).toMatchObject({
    code: 1,
    error: expect.stringContaining('--key-file'),
  })
  expect((await d('key list --namespace shop')).out).toMatch(/\brevoked\b/)
})

test.each([
  ['storage put k', 'give one of these: a value, --file'],
  ['storage delete', 'give one of these: keys, --prefix, --all'],
  ['storage delete --prefix=', '--all deletes them all'],
  ['storage cas k v', 'give one of these: --expected'],
  ['peers --key-file f --user a:b', "cannot be used with option '--key-file <file>'"],
  ['storage lst', '(Did you mean list?)'],
  ['query x --jsn', '(Did you mean --json?)'],
  ['peers --peers nowhere', 'Use 127.0.0.1:4001 or /ip4/127.0.0.1/tcp/4001, not "nowhere".'],
])('%s - is a usage error, and contacts no node', async (line, message) => {
  const { code, error } = await debrosWith('', line.split(' '), { BOOTSTRAP_PEERS: '127.0.0.1:1' })
  expect([code, error]).toEqual([2, expect.stringContaining(message)])
})

test('without a node - fails soon, and says what to do', async () => {
  const startMs = performance.now()
  const { code, error } = await debrosWith('', ['storage', 'get', 'k'], { BOOTSTRAP_PEERS: '127.0.0.1:1' })
  expect(code).toBe(1)
  expect(error).toContain('no node answers at 127.0.0.1:1')
  expect(error).toContain('"debros dev" starts a cluster')
  expect(performance.now() - startMs).toBeLessThan(20_000) // not the 30 s of a call
})

test('with a timeout - waits for a node that has yet to start', { tags: 'ci' }, async () => {
  const [port] = await freePorts(1)
  const health = d(`health --timeout 50s --peers 127.0.0.1:${port}`)
  await setTimeout(1_500) // longer than a command waits by default
  const [, target] = /\/tcp\/(\d+)/.exec(peers) ?? []
  const proxy = net.createServer((socket) => {
    pipeline(socket, net.connect(Number(target), '127.0.0.1'), socket, () => {})
  })
  proxy.listen(port, '127.0.0.1')
  expect(await health).toMatchObject({ code: 0 })
  proxy.close()
})

test('network-cli - takes its options anywhere, and answers as the original did', async () => {
  const n = (...args: string[]) => debros(['network-cli', ...args])
  expect(await n('query', 'CREATE TABLE pets (name TEXT, age INTEGER)')).toMatchObject({ code: 0 })
  const inserted = await n('query', "INSERT INTO pets VALUES ('Rex', 3)")
  expect(inserted.out).toBe('Rows: 1\naffected       \nsuccess        ')
  expect((await n('query', 'SELECT * FROM pets')).out).toBe(
    'Rows: 1\nname            | age            \nRex             | 3              ',
  )
  expect(JSON.parse((await n('-f', 'json', 'query', 'SELECT * FROM pets')).out)).toEqual({
    ...{ columns: ['name', 'age'], rows: [['Rex', 3]], count: 1 },
  })
  expect((await n('query', 'SELECT * FROM pets WHERE age > 5')).out).toBe('No data returned')
  expect((await n('status', '-t', '10s')).out).toMatch(
    /^Node ID: .+\nConnected: true\nPeer Count: 1\nDatabase Size: \d+\.\d KiB\nUptime: \d/,
  )
  const { node_id, connected } = JSON.parse((await n('status', '--format', 'json')).out)
  expect([node_id, connected]).toEqual([cluster.nodes[0]?.node.id, true])
  expect((await n('storage', 'put', 'key', 'value')).out).toBe('Stored key: key')
  expect((await n('storage', 'get', 'key', '--bootstrap', peers)).out).toBe('value')
  expect((await n('version')).out).toMatch(/^network-cli \d+\.\d+\.\d+ \(commit \w+\) built /)
  expect(await n()).toMatchObject({ code: 0, out: expect.stringContaining('Usage: network-cli') })
  for (const [args, message] of [
    [['helth'], 'Unknown command: helth\n(Did you mean health?)'],
    [['query'], "missing required argument 'sql'\n\nUsage: network-cli query "],
    [['storage', 'get', 'none'], 'there is no key "none"'],
    [['connect', '127.0.0.1'], 'invalid address'],
  ] as const) {
    expect(await n(...args)).toMatchObject({ code: 1, error: expect.stringContaining(message) })
  }
})

test('grant - shows and sets what others may do, and says which rights there are', async () => {
  expect((await d('grant --namespace forum')).out).toBe('This namespace has no grants.')
  expect((await d('grant * read,subscribe publish --namespace forum')).out).toBe(
    '* may: read, subscribe, publish',
  )
  const wallet = `0x${'1'.repeat(40)}`
  expect(await d(`grant ${wallet} none --namespace forum`)).toMatchObject({ code: 0 })
  expect(JSON.parse((await d('grant --namespace forum --json')).out)).toEqual([
    { who: '*', rights: ['read', 'subscribe', 'publish'] },
    { who: wallet, rights: [] },
  ])
  expect((await d('grant --namespace forum')).out).toMatch(
    /^WHO +RIGHTS\n\* +read,subscribe,publish\n0x1+ +none$/,
  )
  for (const wrong of ['grant *', 'grant * reed', 'grant acme:anna read', 'grant anna read']) {
    expect(await d(wrong), wrong).toMatchObject({ code: 2, error: expect.stringMatching(/^debros: /) })
  }
  expect((await d('grant *')).error).toContain('which rights? Any of read, write')
})

test('rules - shows what a caller can see and do, and which rules are wrong', { tags: 'ci' }, async () => {
  const namespace = '--namespace rules'.split(' ')
  const exec = (sql: string) => debros(['exec', sql, ...namespace])
  const check = (...args: readonly string[]) => debros(['rules', 'check', ...args, ...namespace])
  expect(await check()).toMatchObject({ code: 0, out: 'There are no tables.' })
  await exec('CREATE TABLE notes (id INTEGER PRIMARY KEY, owner, level)')
  await exec('CREATE TABLE logs (a)')
  expect((await check()).out).toBe('No rules, so restricted callers are denied access: logs, notes')
  await exec("INSERT INTO notes (owner, level) VALUES ('anna', 1), ('anna', 2), ('bert', 1)")
  await exec(`INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller() AND level <= claim(''level'')'),
    ('notes', 'insert', 'owner = caller()')`)
  const { code, out } = await check('anna', '--claim', 'level=1')
  expect([code, ...out.split('\n')]).toEqual([
    0,
    'TABLE  SEES         MAY',
    'notes  1 of 3 rows  read, insert',
    'No rules, so restricted callers are denied access: logs',
  ])
  expect((await exec('SELECT count(*) FROM notes')).code).toBe(0)
  await exec('ALTER TABLE notes DROP COLUMN level')
  expect(await check('anna')).toMatchObject({
    code: 3,
    error: 'debros: the rule for read on notes is wrong: no such column: level',
  })
  expect(JSON.parse((await check('--json')).out)[1]).toMatchObject({
    table: 'notes',
    may: ['insert'],
    rows: 3,
  })
})

test('commands do not warn of their own flags', async () => {
  using warn = vi.spyOn(console, 'warn')
  const lines = ['storage put own 1 --ttl 1h', 'storage get own', 'storage list', 'storage increment own']
  for (const line of [...lines, 'storage delete own', 'query VALUES(1)', 'key issue --name own'])
    expect(await d(`${line} --json --timeout 20s`), line).toMatchObject({ code: 0 })
  expect(warn.mock.calls).toEqual([])
})
