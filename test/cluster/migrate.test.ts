/** `debros migrate` against a real node that enforces foreign keys, so that any cascade would show. */
import { hash } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { type BatchService, toStatement } from '../../src/api/index.ts'
import { DebrosError } from '../../src/base/index.ts'
import { readMigrations } from '../../src/cli/migrate/folder.ts'
import { migrateDatabase } from '../../src/cli/migrate/migrator.ts'
import type { NetworkClient } from '../../src/client/index.ts'
import { BEGIN_REHEARSAL, NEW_SESSION, RULE_CHECK } from '../../src/sql/portable/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { installDrizzleKit } from '../unit/cli/fake-drizzle-kit.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

let cluster: TestCluster
let client: NetworkClient
let namespace: string
let folder: string

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, foreignKeys: true })
})
afterAll(() => cluster.close())
beforeEach(() => {
  namespace = `app-${crypto.randomUUID()}`
  client = cluster.client({ namespace })
  folder = temporaryDirectory()
  return () => client.disconnect()
})

type Files = Record<string, string | Buffer>

function write(files: Files) {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), content)
  }
}

function debros(...flags: string[]) {
  const BOOTSTRAP_PEERS = cluster.nodes.flatMap(({ node }) => node.multiaddrs).join()
  return debrosWith('', ['migrate', folder, '--namespace', namespace, ...flags], { BOOTSTRAP_PEERS })
}

async function migrate(files: Files = {}, ...flags: string[]) {
  write(files)
  const { code, out, error } = await debros('--json', ...flags)
  const { migrations, findings }: Record<'migrations' | 'findings', Record<string, string>[]> =
    JSON.parse(out)
  const applied = migrations.filter(({ status }) => status === 'applied').map(({ name }) => name)
  return { code, error, applied, checks: findings.map(({ check }) => check) }
}

/** Migrates, and lets `commit` decide what happens to each batch that applies a file, or begins with `firstSql`. */
async function migrateWith(
  commit: (send: () => ReturnType<BatchService['run']>) => ReturnType<BatchService['run']>,
  firstSql = 'BEGIN',
) {
  const { batches, database } = client.services()
  const run: BatchService['run'] = (batch) =>
    batch.steps[0]?.sql === firstSql ? commit(() => batches.run(batch)) : batches.run(batch)
  const statuses: string[] = []
  const files = readMigrations(folder, () => {})
  const observer = { warn() {}, found() {}, say() {}, progress: ({ status = '' }) => statuses.push(status) }
  const isDone = await migrateDatabase(
    { database, batches: { ...batches, run } },
    files,
    { timeout: 30_000 },
    observer,
  )
  return isDone && statuses.filter((status) => status !== 'rehearsed')
}

const values = async (sql: string) => (await client.database().query(sql)).values.flat()

const BLOG = `CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT);
  CREATE TABLE posts (author REFERENCES users ON DELETE CASCADE);
  INSERT INTO users VALUES (1, 'Ada'), (2, 'Bo'); INSERT INTO posts VALUES (1);
  REPLACE INTO debros_rules VALUES ('users', 'read', 'name = caller()'), ('posts', 'update', 'old.author = new.author');`
const TRIGGER = 'CREATE TRIGGER greet AFTER INSERT ON users BEGIN SELECT 1; END;'
const rebuild = (select = 'SELECT "id", "name" FROM users') => `PRAGMA foreign_keys=OFF;
  CREATE TABLE new_users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, CHECK ("new_users"."id" > 0));
  INSERT INTO new_users ${select};
  DROP TABLE users;
  ALTER TABLE new_users RENAME TO users;
  PRAGMA foreign_keys=ON;`
const LOG = 'CREATE TABLE log (n);\n'
const ADD = 'INSERT INTO log VALUES (1);\n'

test('migrate - applies files in order and once, however they were saved', { tags: 'ci' }, async () => {
  write({
    '1_a.sql': '\ufeffPRAGMA journal_mode=WAL;\r\nBEGIN;\r\nCREATE TABLE log (n);\r\nCOMMIT;\r\nVACUUM;',
    '2_b.up.sql': Buffer.from("\ufeffINSERT INTO log VALUES ('é;--> statement-breakpoint')", 'utf16le'),
    '2_b.down.sql': 'DROP TABLE log',
    "10_it's.sql": ADD,
    '11_empty.sql': '-- nothing',
  })
  expect((await debros()).out).toMatch(
    /^Rehearsed 1_a in \d.*restore point \d+\)\nApplied 1_a.*restore --at \d+ .*drops all later writes/s,
  )
  expect(await migrate()).toMatchObject({ code: 0, applied: [] })
  expect(await values('SELECT n FROM log')).toEqual(['é;--> statement-breakpoint', 1])
})

test('migrate - rebuilds never cascade, even after PRAGMA foreign_keys=ON', async () => {
  await migrate({ '1.sql': BLOG })
  const twice = rebuild() + rebuild().replace('PRAGMA foreign_keys=OFF;', '')
  expect(await migrate({ '2.sql': twice })).toMatchObject({ error: '', applied: ['2'] })
  expect(await values('SELECT * FROM posts, pragma_foreign_keys')).toEqual([1, 1])
  await client.database().transaction(rebuild().split('\n'))
  await expect(client.database().transaction(['PRAGMA foreign_keys=ON', rebuild()])).rejects.toThrow(
    /omit the one that restores/,
  )
})

test('migrate - views, triggers and foreign keys survive rebuilds, and follow renames', {
  tags: 'ci',
}, async () => {
  await migrate({
    '1.sql': `${BLOG} CREATE VIEW names AS SELECT name FROM users;
      CREATE TRIGGER mark AFTER INSERT ON posts BEGIN UPDATE users SET name = 'x' WHERE id = new.author; END`,
  })
  const files = {
    '2.sql': `${rebuild()} ALTER TABLE users RENAME TO people`,
    '3.sql': `${LOG} DROP TABLE log; ALTER TABLE people RENAME TO log`,
    '4.sql': `CREATE TABLE tree (id); CREATE TABLE t (id PRIMARY KEY, up REFERENCES t);
      DROP TABLE tree; ALTER TABLE t RENAME TO tree`,
  }
  expect(await migrate(files)).toMatchObject({ code: 0, error: '' })
  await values('INSERT INTO posts VALUES (2); INSERT INTO tree VALUES (1, 1)')
  expect(await values('SELECT * FROM names')).toEqual(['Ada', 'x'])
  expect(await values('SELECT * FROM posts')).toEqual([1, 2])
  await values('DELETE FROM log WHERE id = 1')
  expect(await values('SELECT * FROM posts')).toEqual([2])
})

const counted = (name) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY AUTOINCREMENT);`
const recount = (name) =>
  `${counted('n')} INSERT INTO n SELECT * FROM ${name}; DROP TABLE IF EXISTS main.${name}; ALTER TABLE n RENAME TO ${name};`

test.each([
  [recount('"T"'), 7],
  [`${recount('t')} INSERT INTO t VALUES (NULL)`, 8],
  [`ALTER TABLE t RENAME TO u; ${recount('u')}`, 7],
  [`ALTER TABLE t RENAME TO o; ${counted('t')} INSERT INTO t SELECT * FROM o; DROP TABLE o`, 7],
  [`CREATE TEMP TABLE o AS SELECT * FROM t; DROP TABLE t; ${counted('t')} INSERT INTO t SELECT * FROM o`, 7],
  [`${recount('t')} UPDATE sqlite_sequence SET seq = 2`, 2],
])('migrate - a rebuild keeps the latest AUTOINCREMENT counter (%#)', async (sql, counter) => {
  await values(counted('t'))
  write({ '1.sql': sql })
  await migrateWith((send) => values('INSERT INTO t VALUES (7); DELETE FROM t').then(send))
  expect(await values('SELECT seq FROM sqlite_sequence')).toEqual([counter])
})

test('migrate - finds lost indexes, and views and triggers that no longer compile', {
  tags: 'ci',
}, async () => {
  await values(`${LOG} CREATE TABLE t (a UNIQUE, b, c); CREATE UNIQUE INDEX b ON t (b); CREATE INDEX c ON t (c);
    CREATE TABLE u (a, b, c AS (a)); CREATE VIEW old AS SELECT * FROM gone`)
  const remake = (columns) => `DROP TABLE t; CREATE TABLE t (${columns});`
  const trigger = (when) => `CREATE TRIGGER g ${when} BEGIN ${ADD} END;`
  const view = `CREATE VIEW V AS SELECT a FROM u; ${trigger('INSTEAD OF INSERT ON v')}`
  const cases: [first: string, second: string, code: number, ...checks: string[]][] = [
    [remake('a UNIQUE, b'), '', 3, 'lost-unique'],
    [remake('a, b UNIQUE'), '', 3, 'lost-unique'],
    [remake('a UNIQUE, b UNIQUE, c'), '', 0, 'lost-indexes'],
    [`DROP INDEX b; ${remake('a, b')}`, 'CREATE UNIQUE INDEX a ON t (a)', 0],
    [trigger('AFTER INSERT ON u'), 'DROP TABLE log', 3, 'broken-triggers'],
    [trigger('AFTER UPDATE OF b ON u'), 'ALTER TABLE log ADD m', 3, 'broken-triggers'],
    [trigger('AFTER DELETE ON u'), 'DROP TABLE log', 3, 'broken-triggers'],
    [view, 'DROP TABLE u', 3, 'broken-views'],
    [`${view} DROP TABLE log`, LOG, 0],
  ]
  for (const [first, second, code, ...checks] of cases) {
    const found = await migrate({ '1.sql': first, '2.sql': second }, '--dry-run')
    expect.soft(found, `${first}; ${found.error}`).toMatchObject({ code, checks })
  }
})

test('migrate - stops if a rebuild loses a vector index', { tags: 'ci' }, async () => {
  const create = 'CREATE TABLE t (v F32_BLOB(2), w F32_BLOB(2));'
  const index = (name, on = 'v') => `CREATE INDEX ${name} ON t (libsql_vector_idx(${on}));`
  await values(create + index('Near'))
  const remake = `DROP TABLE t; ${create}`
  const cases: [first: string, second: string, code: number, ...checks: string[]][] = [
    [remake, index('near'), 0],
    [remake, 'DROP TABLE t', 0],
    [`DROP INDEX Near; ${remake}`, '', 0],
    ['ALTER TABLE t RENAME TO u', '', 0],
    [`DROP INDEX Near; ${index('"Near"')} ${remake}`, '', 3, 'lost-vector'],
    ['ALTER TABLE t RENAME v TO x', '', 0],
    [remake + index('near', `"V", 'metric=cos', 'max_neighbors=8'`), '', 0],
    [`DROP INDEX near; ${index('near', "w, 'metric=l2'")}`, '', 0],
    [remake + index('near', "v, 'METRIC=L2'"), '', 3, 'lost-vector'],
    [remake, index('near', 'w'), 3, 'lost-vector'],
    [remake + index('other'), '', 3, 'lost-vector'],
    [`${remake} CREATE INDEX near ON t (length(v))`, '', 3, 'lost-vector'],
    [remake, '', 3, 'lost-vector'],
  ]
  for (const [first, second, code, ...checks] of cases) {
    const found = await migrate({ '1.sql': first, '2.sql': second }, '--dry-run')
    expect.soft(found, `${first}; ${found.error}`).toMatchObject({ code, checks })
  }
  expect(await migrate({}, '--allow', 'lost-vector')).toMatchObject({ code: 0 })
})

test("migrate - the starter's migrations need no flags", async () => {
  folder = 'examples/board/migrations'
  expect(await migrate()).toMatchObject({ code: 0, error: '' })
})

test('migrate - the rehearsal finds damage, and nothing else', { tags: 'ci' }, async () => {
  await migrate({ '1.sql': BLOG + TRIGGER })
  await client.database().transaction(['PRAGMA foreign_keys=OFF', 'INSERT INTO posts VALUES (99)'])
  const cases: [first: string, second: string, ...checks: string[]][] = [
    [rebuild() + TRIGGER, ''],
    [rebuild(), '', 'lost-triggers'],
    [rebuild(), TRIGGER, 'lost-triggers'],
    [`DROP TRIGGER IF EXISTS main."Greet"; ${rebuild()}`, ''],
    [rebuild('SELECT * FROM users WHERE id = 2') + TRIGGER, '', 'lost-rows', 'foreign-keys'],
    ['ALTER TABLE users RENAME TO people; ALTER TABLE posts RENAME TO users', ''],
    ['ALTER TABLE users RENAME TO people', 'DELETE FROM people WHERE id = 2', 'lost-rows'],
    ['ALTER TABLE users RENAME name TO nick', 'ALTER TABLE users ALTER COLUMN nick TO nick TEXT NOT NULL'],
    ['DROP TABLE posts; CREATE TABLE other AS SELECT * FROM users', '', 'lost-rows'],
    [
      'ALTER TABLE posts RENAME TO p; CREATE TABLE posts AS SELECT * FROM p; DROP TABLE p',
      '',
      'broken-rules',
    ],
    ['ALTER TABLE users DROP name', '', 'broken-rules', 'lost-columns'],
    ['ALTER TABLE users DROP name', 'ALTER TABLE users RENAME TO people', 'broken-rules', 'lost-columns'],
    [
      'ALTER TABLE users DROP name',
      "REPLACE INTO debros_rules VALUES ('users', 'read', '1')",
      'lost-columns',
    ],
    ["REPLACE INTO debros_rules VALUES ('log', 'read', '1')", LOG, 'broken-rules'],
    ['CREATE TABLE tags (name REFERENCES users (name))', '', 'foreign-keys'],
    [LOG + ADD, 'DROP TABLE log'],
    ['CREATE TEMP TABLE users (n); PRAGMA legacy_alter_table=ON', 'ALTER TABLE users RENAME TO people'],
    [
      'CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIEW v AS SELECT * FROM f',
      'DROP TABLE f',
      'broken-views',
    ],
  ]
  for (const [first, second, ...checks] of cases) {
    const found = await migrate({ '2.sql': first, '3.sql': second }, '--dry-run')
    const code = checks.length > 0 ? 3 : 0
    expect.soft(found, `${first}; ${found.error}`).toMatchObject({ checks, code })
  }
  expect(await values('SELECT name FROM debros_migrations')).toEqual(['1'])
  const files = { '2.sql': LOG, '3.sql': 'DELETE FROM posts' }
  expect(await migrate(files, '--allow', 'changed')).toMatchObject({ code: 3, applied: [] })
  expect(await migrate(files, '--allow', 'lost-rows')).toMatchObject({ code: 0, applied: ['2', '3'] })
})

test.each([
  [`BEGIN; ${LOG} COMMIT;\nINSERT INTO nowhere VALUES (1)`, 1, '2.sql:3: no such table'],
  [`INSERT OR ROLLBACK INTO users VALUES (1, ''); ${LOG}`, 1, 'UNIQUE'],
  [`RELEASE debros_rehearsal; ${LOG}`, 1, 'cannot commit'],
  [rebuild('SELECT "id", "nick" FROM users'), 1, 'no such column'],
  [`BEGIN; ${LOG}`, 2, 'no COMMIT'],
  [`BEGIN\n${LOG} COMMIT`, 2, 'semicolon'],
  [`-- Migrate: down to one table\n${LOG}`, 2, '2.sql:1: reword'],
  [`ROLLBACK; ${LOG}`, 2, 'cannot ROLLBACK'],
  [Buffer.from("SELECT 'é'", 'latin1'), 2, 'not UTF-8'],
])('migrate - a bad file changes nothing (%#)', async (sql, code, why) => {
  expect(await migrate({ '1.sql': BLOG, '2.sql': sql })).toMatchObject({
    code,
    error: expect.stringContaining(why),
  })
  expect(await values('SELECT name FROM sqlite_schema')).toEqual([])
})

test('migrate - changed, missing and out-of-order files stop it, but renamed ones do not', async () => {
  expect(await migrate()).toMatchObject({ code: 2 })
  expect(await migrate({ '1.sql': LOG }, '--baseline', '1')).toMatchObject({ code: 2 })
  await values(LOG)
  expect(await migrate({ '1.sql': LOG, '3.sql': ADD }, '--baseline', '1')).toMatchObject({ applied: ['3'] })
  expect(await migrate({ '3.sql': ADD + ADD })).toMatchObject({ code: 3, checks: ['changed'] })
  rmSync(join(folder, '3.sql'))
  expect(await migrate()).toMatchObject({ code: 0, checks: ['missing'] })
  expect(await migrate({ '2.sql': '' })).toMatchObject({ code: 3, checks: ['missing'] })
  const renamed = { '3_add/migration.sql': ADD.replace('\n', '\r\n') }
  expect(await migrate(renamed)).toMatchObject({ code: 3, checks: ['out-of-order'] })
  expect(await migrate({}, '--baseline', '2', '--dry-run')).toMatchObject({ code: 0 })
  expect(await migrate({}, '--allow', 'out-of-order')).toMatchObject({ code: 0, applied: ['2'] })
})

const FOLDERS = { '20260101000000_a/migration.sql': LOG, '20260102000000_b/migration.sql': ADD }
const SUM = `'${hash('sha256', LOG)}'`

test.each<[string, Files, string]>([
  [
    "drizzle-kit's journal",
    {
      'meta/_journal.json': '{"entries": [{"tag": "0000_a", "when": 5}, {"tag": "0001_b", "when": 6}]}',
      '0000_a.sql': LOG,
      '0001_b.sql': `SELECT 1--> statement-breakpoint\n${ADD}/*${ADD}--> statement-breakpoint\n${ADD}*/`,
    },
    `__drizzle_migrations AS SELECT ${SUM} hash, 5 created_at`,
  ],
  ["drizzle-kit's folders", FOLDERS, "__drizzle_migrations AS SELECT '' hash, 1767225600123 created_at"],
  [
    'Prisma',
    { ...FOLDERS, 'migration_lock.toml': '' },
    `_prisma_migrations AS SELECT '20260101000000_a' migration_name, ${SUM} checksum, 1 finished_at, NULL rolled_back_at
      UNION SELECT '20260102000000_b', '', NULL, 1`,
  ],
  [
    'dbmate',
    {
      '01_a.sql': `-- migrate:up\n${LOG}-- migrate:down\n`,
      '02_b.sql': `-- migrate:up transaction:false\r\nSELECT "text"; ${ADD}-- migrate:down\r\nDROP TABLE log;`,
      'schema.sql': LOG,
    },
    "schema_migrations AS SELECT '01' version",
  ],
  ['D1', { '1_a.sql': LOG, '2_b.sql': ADD }, "d1_migrations AS SELECT '1_a.sql' name"],
  [
    'golang-migrate',
    { '1_a.up.sql': LOG, '2_a.up.sql': ADD, '3_b.up.sql': ADD },
    'schema_migrations AS SELECT 2 version, 0 dirty',
  ],
])('migrate - continues the history of %s', async (_, files, table) => {
  await values(`${LOG} CREATE TABLE ${table}`)
  expect(await migrate(files)).toMatchObject({ code: 0, checks: [], applied: [expect.stringMatching(/_b$/)] })
  expect(await migrate()).toMatchObject({ code: 0, checks: [], applied: [] })
  expect(await values('SELECT n FROM log')).toEqual([1])
})

test('migrate - stops at a history that it cannot read', async () => {
  await values(`${LOG} CREATE TABLE goose_db_version AS SELECT 1 version_id`)
  expect(await migrate({ '1.sql': ADD })).toMatchObject({ code: 3, checks: ['unknown-history'] })
  expect(await migrate({}, '--baseline', '1')).toMatchObject({ code: 0, applied: [] })
  expect(await migrate({ '2.sql': ADD })).toMatchObject({ error: '', applied: ['2'] })
})

test('migrate - an allowed edit is remembered, and a presumed rename is reported', async () => {
  await values(`${LOG} CREATE TABLE __drizzle_migrations AS SELECT '1' name, ${SUM} hash`)
  await migrate({ '1.sql': LOG, '2.sql': ADD })
  await migrate({ '1.sql': '', '2.sql': ADD + ADD }, '--allow', 'changed', '--dry-run')
  expect(await migrate({}, '--allow', 'changed')).toMatchObject({ code: 0, checks: ['changed', 'changed'] })
  expect(await migrate()).toMatchObject({ code: 0, error: '' })
  rmSync(join(folder, '2.sql'))
  expect((await migrate({ '3.sql': ADD + ADD })).error).toContain('3 is skipped as a rename of the applied 2')
  expect(await values('SELECT n FROM log')).toEqual([1])
})

test('migrate - stops at a migration that another tool has left unfinished', async () => {
  await values('CREATE TABLE schema_migrations AS SELECT 1 version, 1 dirty')
  expect((await migrate({ '1.up.sql': LOG })).error).toContain('partly applied')
})

test.each<Files>([
  { '1_log.sql': LOG, '1_log_rows.sql': ADD },
  { '20260101120000_a/migration.sql': LOG, '20260102_b/migration.sql': ADD, 'migration_lock.toml': '' },
  { '20260101120000_a.sql': `-- migrate:up\n${LOG}`, '20260102_b.sql': `-- migrate:up\n${ADD}` },
  { '1.sql': `-- Up\r\n${LOG}${ADD}-- Down\r\nDROP TABLE log` },
  { '1.sql': `${LOG}-- Migrate: down-case names\n-- down here\n${ADD}` },
])('migrate - runs the statements that the author meant, in order (%#)', async (files) => {
  expect(await migrate(files)).toMatchObject({ code: 0 })
  expect(await values('SELECT n FROM log')).toEqual([1])
})

test('migrate - rehearses again if the draft is lost', async () => {
  write({ '1.sql': LOG })
  const failures = ['TRANSACTION_EXPIRED', 'TRANSACTION_BUSY'].map((code) => new DebrosError(code, ''))
  expect(
    await migrateWith((send) => (failures.length > 0 ? Promise.reject(failures.pop()) : send()), RULE_CHECK),
  ).toEqual(['applied'])
})

test('migrate - a node without rehearsals would reject the rule check', async () => {
  const steps = ['BEGIN', RULE_CHECK].map(toStatement)
  const { results } = await client.services().batches.run({ steps, state: NEW_SESSION })
  expect(results[1]).toMatchObject({ kind: 'error' })
})

test('migrate - concurrent runners apply each file once', { tags: 'ci' }, async () => {
  write({ '1.sql': LOG, '2.sql': ADD, '3.sql': ADD })
  const runs = await Promise.all([migrate(), migrate(), migrate(), migrate()])
  expect(runs.map(({ code }) => code)).toEqual([0, 0, 0, 0])
  expect(runs.flatMap(({ applied }) => applied).sort()).toEqual(['1', '2', '3'])
  write({ '4.sql': ADD })
  expect(await migrateWith((send) => migrate().then(send))).toEqual(['skipped'])
  expect(await values('SELECT count(*) FROM log')).toEqual([3])
})

test('migrate - a runner with other files outdates the rehearsal', async () => {
  await migrate({ '1.sql': LOG })
  write({ '2.sql': ADD })
  const other = "INSERT INTO debros_migrations VALUES ('2_other', '', '')"
  expect(await migrateWith((send) => values(other).then(send))).toBe(false)
  expect(await values('SELECT n FROM log')).toEqual([])
})

test('migrate - an unknown outcome is looked up, and a late entry has no effect', async () => {
  const lost = () => Promise.reject(new DebrosError('CALL_TIMEOUT', 'lost', { outcome: 'unknown' }))
  write({ '1.sql': LOG })
  expect(await migrateWith((send) => send().then(lost))).toEqual(['applied'])
  write({ '2.sql': ADD })
  const late: (() => unknown)[] = []
  await expect(migrateWith((send) => lost().finally(() => late.push(send)))).rejects.toMatchObject({
    outcome: 'unknown',
  })
  expect(await migrate()).toMatchObject({ applied: ['2'] })
  await late[0]!()
  expect(await values('SELECT n FROM log')).toEqual([1])
})

test('migrate - a file that fails after its rehearsal is rolled back', async () => {
  await migrate({ '1.sql': BLOG })
  write({ '2.sql': `BEGIN; ${LOG} COMMIT; ${rebuild()}` })
  const failing = migrateWith((send) => values('INSERT INTO users VALUES (3, NULL)').then(send))
  await expect(failing).rejects.toThrow(/2.sql:4: NOT NULL/)
  expect(await values("SELECT name FROM sqlite_schema WHERE name IN ('log', 'new_users')")).toEqual([])
  expect(await values('SELECT name FROM debros_migrations')).toEqual(['1'])
})

test('migrate - files that exceed a draft only together are rehearsed in turns', { tags: 'ci' }, async () => {
  await client.namespaces().limit(namespace, { writeTimeMs: 100 })
  const slow =
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40000) SELECT max(i) FROM n'
  write(Object.fromEntries(Array.from({ length: 6 }, (_, i) => [`${i}.sql`, slow])))
  expect(await migrate({}, '--dry-run')).toMatchObject({ code: 1, applied: [] })
  expect(await migrate()).toMatchObject({ code: 0, applied: { length: 6 } })
})

test('rehearsal - does not conflict with writers, and cannot commit', async () => {
  await values(LOG)
  const run = (sql: string[], transaction?: string) =>
    client
      .services()
      .batches.run({ steps: sql.map((one) => toStatement(one)), state: NEW_SESSION, transaction })
  const { transaction } = await run([BEGIN_REHEARSAL, 'SELECT * FROM log'])
  await values(ADD)
  expect((await run([ADD, 'COMMIT'], transaction)).results).toMatchObject([
    { kind: 'done' },
    { code: 'SQL_REFUSED' },
  ])
})

test('migrate - a date is one version, so count_down does not undo sign_up', async () => {
  const files = { '2026_02_03_sign_up.sql': LOG, '2026_09_20_count_down.sql': ADD }
  expect((await migrate(files)).applied).toHaveLength(2)
})

test('migrate - skips undo files, but not a migration that only sounds like one', async () => {
  const DROP = 'DROP TABLE log;'
  const files = {
    ...{ '1.log.sql': LOG, '1.log.rollback.sql': DROP, '2.do.add.sql': ADD, '2.undo.remove.sql': DROP },
    ...{ '3_add_up.sql': ADD, '3_add_down.sql': DROP, '4_users.sql': 'SELECT 1;', '4_scale_down.sql': ADD },
  }
  const { code, applied, error } = await migrate(files)
  expect([code, applied]).toEqual([0, ['1.log', '2.do.add', '3_add_up', '4_scale_down', '4_users']])
  expect(error.match(/seems to undo/g)).toHaveLength(3)
  expect(await migrate()).toMatchObject({ code: 0, applied: [], checks: [] })
})

const rebuilding = (columns, copy) =>
  `CREATE TABLE new_t (${columns}); INSERT INTO new_t ${copy} FROM t; DROP TABLE t; ALTER TABLE new_t RENAME TO t;`

test.each([
  ['ALTER TABLE t DROP COLUMN mail;', ['lost-columns']],
  [rebuilding('id, unused', 'SELECT id, unused'), ['lost-columns']],
  ['ALTER TABLE t RENAME TO u; ALTER TABLE u DROP mail;', ['lost-columns']],
  [rebuilding("id, address DEFAULT 'x@y'", '(id) SELECT id'), ['lost-columns']],
  [rebuilding("id, mail DEFAULT ''", '(id) SELECT id'), ['lost-columns']],
  ['ALTER TABLE t DROP COLUMN mail; ALTER TABLE t ADD COLUMN mail;', ['lost-columns']],
  ['ALTER TABLE t DROP COLUMN unused;', []],
  [rebuilding('id, address', 'SELECT id, mail'), []],
  ["ALTER TABLE t RENAME mail TO address; UPDATE t SET address = 'x'; ALTER TABLE t DROP unused;", []],
])('migrate - checks the columns after %s', async (sql, checks) => {
  await migrate({ '1.sql': "CREATE TABLE t (id, mail, unused); INSERT INTO t VALUES (1, 'a@b', NULL);" })
  for (const flags of [[], ['--strict']])
    expect(await migrate({ '2.sql': sql }, '--dry-run', ...flags)).toMatchObject({
      code: 3 * checks.length,
      checks,
    })
  expect(await migrate({}, '--allow', 'lost-columns')).toMatchObject({ code: 0, applied: ['2'], checks })
})

test('migrate - "strict": false in debros.json lets a column go, but no rounded value', async () => {
  await values("CREATE TABLE t (v TEXT, mail); INSERT INTO t VALUES ('007', 'a@b')")
  write({ 'debros.json': JSON.stringify({ namespace, strict: false }), '1.sql': 'ALTER TABLE t DROP mail' })
  const before = process.cwd()
  process.chdir(folder)
  onTestFinished(() => process.chdir(before))
  expect(await migrate({}, '--strict')).toMatchObject({ code: 3 })
  expect(await migrate()).toMatchObject({ code: 0, checks: ['lost-columns'] })
  expect(await migrate({ '2.sql': rebuilding('v INTEGER', 'SELECT v') })).toMatchObject({ code: 3 })
})

const LONG = "'1234567890.123456789012345678'"

test.each([
  ['TEXT', 'DECIMAL', `${LONG}, '2.5', NULL`, `1 value, such as ${LONG}, which becomes 1234567890.12345`],
  ['TEXT', 'INTEGER', "'007', '007', '7', 'x'", "2 values, such as '007', which becomes 7 "],
  ['TEXT COLLATE NOCASE', 'REAL', "'1e2', 'a', 'A'", "1 value, such as '1e2', which becomes 100.0"],
  ['INTEGER', 'REAL', '9007199254740993, 5', '1 value, such as 9007199254740993'],
  ['', 'NUMERIC', "'1.10', x'00ff'", "1 value, such as '1.10', which becomes 1.1"],
  ['INTEGER', 'REAL', '5, -5, NULL', undefined],
  ['REAL', 'INTEGER', '5.0, 1.5', undefined],
  ['TEXT', 'REAL', "'5', '5.0', '-0.25', '0.3333333333333333', '0.30000000000000004', '', 'x'", undefined],
  ['NUMERIC', 'TEXT', "9007199254740993, 0.1 + 0.2, 1.0 / 3, 1e300, x'00ff'", undefined],
])('migrate - compares the values when %s becomes %s: %s', async (from, to, list, loss) => {
  await values(`CREATE TABLE t (id INTEGER PRIMARY KEY, v ${from})`)
  await values(`INSERT INTO t (v) VALUES (${list.replaceAll(', ', '), (')})`)
  const copy = (name) => rebuilding(`id INTEGER PRIMARY KEY, ${name} ${to}`, 'SELECT *')
  const checks = loss === undefined ? [] : ['changed-values']
  for (const sql of [
    copy('v'),
    copy('w'),
    `ALTER TABLE t RENAME v TO w; ${copy('w')}`,
    `ALTER TABLE t ALTER COLUMN v TO v ${to}`,
    `ALTER TABLE t RENAME TO u; ALTER TABLE u ALTER COLUMN v TO v ${to}`,
    `CREATE TEMP TABLE o AS SELECT * FROM t; DROP TABLE t; CREATE TABLE t (id, v ${to}); INSERT INTO t SELECT * FROM o`,
    `ALTER TABLE t ADD w ${to}; UPDATE t SET w = v; ALTER TABLE t DROP v; ALTER TABLE t RENAME w TO v`,
  ]) {
    const found = await migrate({ '1.sql': sql, '2.sql': LOG }, '--dry-run')
    expect.soft(found, `${sql}: ${found.error}`).toMatchObject({ code: 3 * checks.length, checks })
    expect.soft(found.error, sql).toContain(loss ?? '')
  }
  expect(await migrate({}, '--allow', 'changed-values')).toMatchObject({ code: 0, applied: ['1', '2'] })
})

test.each([
  [rebuilding('v INTEGER', 'SELECT CAST(v AS INTEGER)'), ['changed-values']],
  [rebuilding('v REAL', "SELECT nullif(v, '1.5')"), ['changed-values']],
  [rebuilding('v REAL', 'SELECT coalesce(v, 0)'), []],
  [rebuilding('v BLOB', 'SELECT CAST(v AS BLOB)'), []],
  [`DELETE FROM t WHERE v = '2'; ${rebuilding('v REAL', 'SELECT v')}`, ['lost-rows']],
  [rebuilding('n INTEGER', 'SELECT v IS NULL'), ['lost-columns']],
  ['ALTER TABLE t ADD n; ALTER TABLE t RENAME v TO w; ALTER TABLE t DROP w', ['lost-columns']],
])('migrate - tells a conversion from other changes: %s', async (sql, checks) => {
  await values("CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('1.5'), ('2'), (NULL)")
  expect(await migrate({ '1.sql': sql })).toMatchObject({ code: 3 * checks.length, checks })
})

test('migrate - ANY converts values once its table is no longer STRICT', async () => {
  await values("CREATE TABLE t (v ANY) STRICT; INSERT INTO t VALUES ('007')")
  expect(await migrate({ '1.sql': rebuilding('v ANY', 'SELECT v') })).toMatchObject({
    checks: ['changed-values'],
  })
})

test('migrate - rehearses a rebuild once, and saves no values, if no affinity changes', async () => {
  await values("CREATE TABLE t (v TEXT, dropped TEXT); INSERT INTO t VALUES ('007', 'x')")
  write({ '1.sql': rebuilding('v VARCHAR(9), n INTEGER', 'SELECT v, 1') })
  const { batches, database } = client.services()
  const sent: string[] = []
  const run: BatchService['run'] = (batch) => {
    sent.push(...batch.steps.map(({ sql }) => sql))
    return batches.run(batch)
  }
  const observer = { warn() {}, found() {}, say() {}, progress() {} }
  const services = { database, batches: { ...batches, run } }
  const files = readMigrations(folder, () => {})
  const options = { timeout: 30_000, dryRun: true, allow: ['lost-columns'] }
  expect(await migrateDatabase(services, files, options, observer)).toBe(true)
  expect(sent.filter((sql) => /INSERT INTO new_t|debros_values/.test(sql))).toHaveLength(1)
})

test('migrate - stops at a rebuild that renumbers the rows of a search index', async () => {
  await migrate({
    '1.sql': `CREATE TABLE t (id TEXT PRIMARY KEY, body); CREATE VIRTUAL TABLE words USING fts5(body);
      INSERT INTO t (rowid, id, body) VALUES (7, 'ann', 'a diary');
      INSERT INTO debros_rules VALUES ('t', 'read', 'id = caller() AND rowid IN (SELECT rowid FROM words)');`,
  })
  const columns = 'id TEXT PRIMARY KEY, body'
  for (const copy of [
    rebuilding(columns, 'SELECT *'),
    rebuilding(columns, 'SELECT *').replace(/FROM t\b/, 'FROM t ORDER BY rowid'),
    rebuilding(`${columns}, old`, 'SELECT *, rowid'),
  ])
    expect(await migrate({ '2.sql': copy }), copy).toMatchObject({ code: 3, checks: ['renumbered-rows'] })
  const BOOTSTRAP_PEERS = cluster.nodes[0].node.multiaddrs[0]
  const { error } = await debrosWith('', ['rules', 'check', '--namespace', namespace], { BOOTSTRAP_PEERS })
  expect(error).toContain('the read rule of t uses the rowid of t')
  expect(
    await migrate({ '2.sql': rebuilding(columns, '(rowid, id, body) SELECT rowid, id, body') }),
  ).toMatchObject({ code: 0 })
  expect(await values('SELECT rowid FROM t')).toEqual([7])
})

test.each([
  ["fts5(body, content='')", 3],
  ['fts4(body, content="")', 3],
  ['fts5(body)', 3],
  ['rtree(id, low, high)', 3],
  ['fts5(body, id UNINDEXED)', 0],
])('migrate - a rebuild that renumbers rows beside %s exits with %i', async (index, code) => {
  await migrate({
    '1.sql': `CREATE TABLE t (id TEXT PRIMARY KEY); INSERT INTO t (rowid, id) VALUES (7, 'ann');
      CREATE VIRTUAL TABLE words USING ${index};`,
  })
  const checks = code === 0 ? [] : ['renumbered-rows']
  expect(await migrate({ '2.sql': rebuilding('id TEXT PRIMARY KEY', 'SELECT *') })).toMatchObject({
    code,
    checks,
  })
})

test('a dump - keeps the rowids that a contentless index refers to, and names only those after a gap', async () => {
  await migrate({
    '1.sql': `CREATE TABLE t (id TEXT PRIMARY KEY); CREATE TABLE shadowed (rowid, oid AS (1));
      INSERT INTO t (rowid, id) VALUES (-1, 'z'), (1, 'y'), (7, 'x'), (8, 'w'), (9007199254740993, 'v');
      INSERT INTO shadowed (_rowid_, rowid) VALUES (5, 6);
      CREATE VIRTUAL TABLE words USING fts5(body, content=''); INSERT INTO words (rowid, body) VALUES (7, 'diary');`,
  })
  const { database } = cluster.nodes[0].node
  const dump = Buffer.concat(
    await Array.fromAsync((await database.backup({ namespace, format: 'sql' })).chunks),
  )
  expect(dump.toString()).toContain(
    `INSERT INTO "t"("rowid","id") VALUES(7,'x');\nINSERT INTO "t" VALUES('w');`,
  )
  await database.load(Readable.from([dump]), { namespace: 'copy' })
  const values = async (sql) => (await database.query([sql], { namespace: 'copy' })).results[0].values.flat()
  expect(
    await values("SELECT id FROM t JOIN words ON words.rowid = t.rowid WHERE words MATCH 'diary'"),
  ).toEqual(['x'])
  expect(await values('SELECT group_concat(rowid ORDER BY rowid) FROM t')).toEqual([
    '-1,1,7,8,9007199254740993',
  ])
  expect(await values('SELECT _rowid_, rowid FROM shadowed')).toEqual([5, 6])
})

test('migrate - stops a rebuild that takes the integer key from under a search index', async () => {
  await migrate({
    '1.sql': `CREATE TABLE d (id INTEGER PRIMARY KEY, b); INSERT INTO d VALUES (2, 'two'), (3, 'three');
      CREATE VIRTUAL TABLE s USING fts5(b, content=d); INSERT INTO s (s) VALUES ('rebuild');`,
  })
  const rebuild = (type) => ({
    '2.sql': `CREATE TABLE n (id ${type} PRIMARY KEY, b); INSERT INTO n SELECT * FROM d; DROP TABLE d; ALTER TABLE n RENAME TO d;`,
  })
  expect(await migrate(rebuild('TEXT'))).toMatchObject({ code: 3, checks: ['renumbered-rows'] })
  expect(await migrate(rebuild('INTEGER'))).toMatchObject({ code: 0 })
})

test('migrate - runs no undo file or section, and sorts as Flyway does', async () => {
  const add = (n) => `INSERT INTO t VALUES (${n});`
  const undo = 'DELETE FROM t;'
  await migrate({
    '1_t.sql': `CREATE TABLE t (n); ${add(1)}\n-- //@UNDO\n${undo}`,
    '2_x.sql': `${add(2)}\n---- create above / drop below ----\n${undo}`,
    ...{ '2_x.revert.sql': undo, 'down_2_x.sql': undo },
    ...{ 'R__last.sql': add(5), 'V1_2__b.sql': add(4), 'V1.1__a.sql': add(3) },
  })
  expect(await values('SELECT n FROM t')).toEqual([1, 2, 3, 4, 5])
})

test("migrate - records Drizzle's files in its own table, also those that were applied earlier", async () => {
  const journal = (count) =>
    JSON.stringify({ entries: ['a', 'b', 'c'].slice(0, count).map((tag, i) => ({ tag, when: 5 + i })) })
  await migrate({ 'meta/_journal.json': journal(2), 'a.sql': LOG, 'b.sql': `${ADD}\r\n` })
  const recorded = () => values('SELECT created_at, hash FROM __drizzle_migrations ORDER BY 1')
  const expected = [5, hash('sha256', LOG), 6, hash('sha256', `${ADD}\r\n`)]
  expect(await recorded()).toEqual(expected)
  await values('DROP TABLE __drizzle_migrations')
  expect(await migrate()).toMatchObject({ code: 0, applied: [] })
  expect(await recorded()).toEqual(expected)
  await migrate({ 'meta/_journal.json': journal(3), 'c.sql': 'DELETE FROM log;' }, '--baseline', 'c')
  expect(await recorded()).toHaveLength(6)
  // Drizzle would run a file again that has a later time.
  const regenerated = { 'meta/_journal.json': journal(3).replace('"when":7', '"when":9') }
  for (const _ of [1, 2]) expect(await migrate(regenerated)).toMatchObject({ code: 0, applied: [] })
  expect(await values('SELECT max(created_at) FROM __drizzle_migrations')).toEqual([9])
})

test('migrate - records the folders of Drizzle 1 by name', async () => {
  await migrate({
    ...FOLDERS,
    '20260101000000_a/snapshot.json': '{}',
    '20260102000000_b/snapshot.json': '{}',
  })
  expect(await values('SELECT name, created_at FROM __drizzle_migrations')).toEqual([
    '20260101000000_a',
    Date.UTC(2026, 0, 1),
    '20260102000000_b',
    Date.UTC(2026, 0, 2),
  ])
})

const JOURNAL = {
  'drizzle/meta/_journal.json': '{"entries": [{"tag": "a", "when": 5}, {"tag": "b", "when": 6}]}',
  'drizzle/a.sql': LOG,
  'drizzle/b.sql': ADD,
}

/** Makes `folder` the migrations of a project, and returns a function that sets its Drizzle configuration. */
function drizzleProject(files: Files) {
  write({ ...files, 'package.json': '{"type": "module"}' })
  const project = folder
  installDrizzleKit(project)
  folder = join(project, 'drizzle')
  return (text) => writeFileSync(join(project, 'drizzle.config.js'), text)
}

const CUSTOM = "const table = ['My', 'log'].join(' '); export default { migrations: { table } }"

test("migrate - records in the table of Drizzle's configuration, also what it had applied without", async () => {
  const configure = drizzleProject(JOURNAL)
  expect(await migrate()).toMatchObject({ applied: ['a', 'b'] })
  configure(CUSTOM)
  expect(await migrate()).toMatchObject({ code: 0, applied: [] })
  expect(await values('SELECT created_at FROM "My log"')).toEqual([5, 6])
  const journal = JOURNAL['drizzle/meta/_journal.json'].replace(']', ', {"tag": "c", "when": 7}]')
  expect(await migrate({ 'meta/_journal.json': journal, 'c.sql': ADD })).toMatchObject({ applied: ['c'] })
  for (const table of ['"My log"', '__drizzle_migrations'])
    expect(await values(`SELECT created_at FROM ${table}`)).toEqual([5, 6, 7])
})

test('migrate - continues the history in a custom table of Drizzle', async () => {
  drizzleProject(JOURNAL)(CUSTOM)
  await values(`${LOG} CREATE TABLE "My log" AS SELECT ${SUM} hash, 5 created_at`)
  expect(await migrate()).toMatchObject({ code: 0, checks: [], applied: ['b'] })
})

test.each([
  ["throw new Error('no URL'); export default { dialect: 'turso', migrations: { table: 't' } }", 2],
  ["throw new Error('no URL'); export default { dialect: 'turso', ...shared }", 2],
  ["throw new Error('no URL'); export default { dialect: 'turso', out: './migrations', }", 0],
  ["export default { out: './other', migrations: { table: 't' } }", 0],
])('migrate - does not guess the table of %s', async (config, code) => {
  drizzleProject(JOURNAL)(config)
  expect(await migrate()).toMatchObject({ code, error: code === 0 ? '' : expect.stringContaining('no URL') })
  expect(await values("SELECT name FROM sqlite_schema WHERE name = 't'")).toEqual([])
})

test('migrate - records the hand-written folders of Drizzle 1, in its order', async () => {
  await migrate({
    '20260101120000_a/migration.sql': LOG,
    '20260101120000_a/snapshot.json': '{}',
    '20260102_b/migration.sql': ADD,
    '20260103000000_c/migration.sql': ADD,
  })
  const names = ['20260101120000_a', '20260102_b', '20260103000000_c']
  expect(await values('SELECT name FROM __drizzle_migrations')).toEqual(names)
  await values('DELETE FROM __drizzle_migrations WHERE id > 1')
  expect(await migrate()).toMatchObject({ code: 0, applied: [] })
  expect(await values('SELECT name FROM __drizzle_migrations')).toEqual(names)
})

test.each(['c.sql', 'c/migration.sql'])(
  "migrate - stops at %s, which Drizzle's journal lacks",
  async (name) => {
    drizzleProject(JOURNAL)
    expect(await migrate({ [name]: ADD })).toMatchObject({
      code: 2,
      applied: [],
      error: expect.stringContaining('generate --custom'),
    })
  },
)
