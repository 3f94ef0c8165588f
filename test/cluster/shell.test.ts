/** `debros shell` and `rqlite` in a pipe, against real nodes: their output, effects and exit codes. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))

let cluster: ProcessCluster
let directory: string
let node: ProcessNode

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'debros-shell-'))
  cluster = await ProcessCluster.start({ flags: STEADY_LEADER })
  const leader = await cluster.leader()
  node = cluster.nodes.find((one) => one !== leader) as ProcessNode
})

afterAll(async () => {
  await cluster.close()
  await rm(directory, { recursive: true, force: true })
})

function start(command: string, args: readonly string[]): ChildProcessWithoutNullStreams {
  return spawn(join(ROOT, command), args, {
    env: { ...process.env, HOME: directory, RQLITE_HOST: node.url },
    cwd: directory,
  })
}

async function run(command: string, args: readonly string[], lines: readonly string[]) {
  const child = start(command, args)
  child.stdin.end(lines.map((line) => `${line}\n`).join(''))
  const output = { stdout: '', stderr: '' }
  child.stdout.on('data', (chunk: Buffer) => {
    output.stdout += chunk.toString()
  })
  child.stderr.on('data', (chunk: Buffer) => {
    output.stderr += chunk.toString()
  })
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, ...output }
}

const TABLE = '+----+-------+\n| id | name  |\n+----+-------+\n| 1  | fiona |\n+----+-------+\n'

test('bin/rqlite - through a follower, as scripts for rqlite expect', async () => {
  const { code, stdout, stderr } = await run(
    'bin/rqlite',
    [],
    [
      'CREATE TABLE r (id INTEGER NOT NULL PRIMARY KEY, name TEXT)',
      'INSERT INTO r(name) VALUES("fiona")',
      '.consistency',
      '.consistency strong',
      'SELECT * FROM r;',
      '.schema',
      'SELECT 9223372036854775807, absent',
      '.ready',
      '.help',
    ],
  )
  expect([code, stderr]).toEqual([0, ''])
  const welcome = 'Welcome to the rqlite CLI.\nEnter ".help" for usage hints.\nConnected to'
  expect(stdout).toMatch(new RegExp(`^${welcome} ${node.url} running debros \\d\\S+\n0 row affected\n`))
  expect(stdout).toContain(`\n0 row affected\n1 row affected\nweak\n${TABLE}`)
  expect(stdout).toContain('| CREATE TABLE r (id INTEGER NOT NULL PRIMARY KEY, name TEXT)')
  expect(stdout).toContain('\nError: no such column: absent\nready\n')
  expect(stdout).toMatch(/^\.show +Show /m)
  expect(stdout.endsWith('\nbye~\n')).toBe(true)
})

test('bin/debros shell - through a follower: data to standard output, failures to standard error', async () => {
  const lines = [
    'CREATE TABLE d (id INTEGER NOT NULL PRIMARY KEY, name TEXT);',
    "INSERT INTO d(name) VALUES('fiona'), ('declan');",
    'DELETE FROM d',
    'WHERE id = 2;',
  ]
  expect(await run('bin/debros', ['shell'], [...lines, 'SELECT * FROM d;'])).toEqual({
    code: 0,
    stdout: `2 rows affected\n1 row affected\n${TABLE}`,
    stderr: '',
  })
  expect(await run('bin/debros', ['shell'], ['.mode csv', 'SELECT absent;', 'SELECT * FROM d;'])).toEqual({
    code: 1,
    stdout: 'id,name\n1,fiona\n',
    stderr: 'Error: no such column: absent (line 2)\n',
  })
})

test('a result of any size - goes into a file, as it arrives', { timeout: 120_000 }, async () => {
  // 140 MB, where an answer of the API has up to 128 MiB.
  const large = `WITH RECURSIVE r(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT 1400)
    SELECT x, printf('%.*c', 100000, 'v') AS v FROM r;`
  const file = join(directory, 'large.json')
  const lines = ['.mode json', `.output ${file}`, large, '.output', '.mode csv', "SELECT 1 AS a, 'x' AS b;"]
  expect(await run('bin/debros', ['shell'], lines)).toEqual({ code: 0, stdout: 'a,b\n1,x\n', stderr: '' })
  const rows = JSON.parse(await readFile(file, 'utf8'))
  expect(rows).toHaveLength(1_400)
  expect(rows.at(-1)).toEqual({ x: 1_400, v: 'v'.repeat(100_000) })
})

test("SQLite's twelve steps to change a table - pasted as they are documented", async () => {
  const trigger =
    'CREATE TRIGGER born AFTER INSERT ON parent BEGIN\n  INSERT INTO child(of) VALUES (new.id);\nEND;'
  const steps = `
PRAGMA foreign_keys=ON;
CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE child (of INTEGER REFERENCES parent(id) ON DELETE CASCADE);
${trigger}
INSERT INTO parent (name) VALUES ('a'), ('b');
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
SELECT type, sql FROM sqlite_schema WHERE tbl_name='parent' AND type <> 'table';
CREATE TABLE new_parent (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL DEFAULT ';'
);
INSERT INTO new_parent SELECT id, name FROM parent;
DROP TABLE parent;
ALTER TABLE new_parent RENAME TO parent;
${trigger}
PRAGMA foreign_key_check;
COMMIT;
PRAGMA foreign_keys=ON;
INSERT INTO child VALUES (99);
DELETE FROM parent
WHERE id = 1;
SELECT * FROM child;
`
  const { code, stdout, stderr } = await run('bin/debros', ['shell'], ['.mode csv', steps])
  const shown = `type,sql\ntrigger,"${trigger.slice(0, -1)}"\ntable,rowid,parent,fkid\nof\n2\n`
  expect([code, stdout]).toEqual([1, shown])
  expect(stderr).toMatch(/^Error: FOREIGN KEY constraint failed \(line \d+\)\n$/)
})

test('a dump of sqlite3 - runs as a whole, whatever its size', async () => {
  const rows = Array.from({ length: 12_000 }, (_, i) => `INSERT INTO dumped VALUES(${i},'it''s;\n${i}');`)
  for (const inserts of [rows.slice(0, 100), rows]) {
    const dump = [
      'PRAGMA foreign_keys=OFF;',
      'BEGIN TRANSACTION;',
      'CREATE TABLE dumped (id INTEGER PRIMARY KEY AUTOINCREMENT, v);',
      ...inserts,
      'DELETE FROM sqlite_sequence;',
      "INSERT INTO sqlite_sequence VALUES('dumped',20000);",
      'CREATE INDEX dumped_v ON dumped(v);',
      'COMMIT;',
    ]
    const check = 'SELECT count(*), max(length(v)), (SELECT seq FROM sqlite_sequence) AS seq FROM dumped;'
    const { code, stdout, stderr } = await run('bin/debros', ['shell'], ['.mode csv', ...dump, check])
    expect([code, stderr]).toEqual([0, ''])
    expect(stdout).toMatch(new RegExp(`\\n${inserts.length},\\d+,20000\\n$`))
    const again = await run('bin/debros', ['shell'], [...dump, 'DROP TABLE dumped;'])
    expect(again).toMatchObject({ code: 1, stderr: expect.stringContaining('table dumped already exists') })
  }
})

test('diagnostics - of the cluster', async () => {
  const { code, stdout } = await run(
    'bin/rqlite',
    [],
    [
      '.nodes',
      '.leader',
      '.status build',
      '.status store.raft.state',
      '.expvar http.queries',
      `.sysdump ${directory}/diagnostics`,
      '.nonsense',
    ],
  )
  expect(code).toBe(0)
  for (const { id, url } of cluster.nodes) {
    expect(stdout).toContain(`${id}:\n  addr: `)
    expect(stdout).toContain(`  api_addr: ${url}\n`)
  }
  expect(stdout).toContain('build:\n  build_time: ')
  expect(stdout).toContain('store.raft.state: Follower\n')
  expect(stdout).toMatch(/^http\.queries: \d+$/m)
  expect(stdout.match(/^ERR!.*$/gm)).toEqual(['ERR! unknown command .nonsense; .help lists them'])
})

test('a database - is saved and loaded, through a follower and into a cluster of one', async () => {
  const saved = await run(
    'bin/rqlite',
    [],
    [
      'CREATE TABLE saved (id INTEGER PRIMARY KEY, v TEXT)',
      "INSERT INTO saved(v) VALUES('it''s')",
      '.backup b.db',
      '.dump d.sql saved',
      'DROP TABLE saved',
      '.restore d.sql',
      'SELECT v FROM saved',
      'DROP TABLE saved',
      '.restore b.db',
      'SELECT v FROM saved',
      '.boot b.db',
      '.restore absent.db',
    ],
  )
  const table = "+------+\n| v    |\n+------+\n| it's |\n+------+\n"
  expect(saved.stdout).toContain('backup file written successfully\nSQL text file written successfully\n')
  expect(saved.stdout).toContain(
    `last inserted ID: 1\nrows affected: 1\nDatabase restored successfully.\n${table}`,
  )
  expect(saved.stdout).toContain(`affected\nDatabase restored successfully.\n${table}`)
  expect(saved.stdout.match(/^ERR! .*$/gm)).toEqual([
    'ERR! boot failed, status code: 503 Service Unavailable, not leader',
    'ERR! absent.db: no such file or directory',
  ])
  await using alone = await ProcessCluster.start({ nodes: 1 })
  const port = new URL((alone.nodes[0] as ProcessNode).url).port
  const booted = await run('bin/rqlite', ['-p', port], ['.boot b.db', 'SELECT v FROM saved'])
  expect(booted.stdout).toContain(`Node booted successfully.\n${table}bye~\n`)
})

test('the first host is dead - the alternative answers', async () => {
  const host = node.url.replace('http://', '')
  const options = ['shell', '--api', '127.0.0.1:1', '-a', host]
  const { code, stdout } = await run('bin/debros', options, ['SELECT 1;'])
  expect([code, stdout]).toEqual([0, '+---+\n| 1 |\n+---+\n| 1 |\n+---+\n'])
})

// This test is the last, because it kills the node that the others use.
test('the node dies during a script - the rest goes to another, and nothing is written twice or lost', async () => {
  const [host, ...others] = [node, ...cluster.nodes.filter((one) => one !== node)].map(({ url }) =>
    url.replace('http://', ''),
  )
  const child = start('bin/debros', ['shell', '--api', host as string, '-a', others.join(',')])
  let stdout = ''
  let written = 0
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString()
    written = stdout.match(/^1 row affected$/gm)?.length ?? 0
    if (written >= 50 && node.running) void node.kill()
  })
  child.stdin.write('CREATE TABLE counted (v);\n')
  child.stdin.end('INSERT INTO counted VALUES (1);\n'.repeat(400))
  const [code] = (await once(child, 'close')) as [number | null]
  expect(code).toBe(0)
  expect([node.running, written]).toEqual([false, 400])
  const [result] = await (await cluster.leader()).client.query(['SELECT count(*) FROM counted'], {
    level: 'linearizable',
  })
  expect(result).toMatchObject({ values: [[400]] })
})
