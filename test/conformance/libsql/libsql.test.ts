/** Tools that were written for libSQL work with a cluster, as the manual says. The programs in project/ assert. */
import { spawnSync } from 'node:child_process'
import { cp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { need } from '../../needs.ts'
import type { ProcessCluster } from '../../processes/cluster.ts'
import { samplesOf } from '../../samples/pages.ts'
import { fakeS3, s3Error } from '../../unit/backup/stores/fake-s3.ts'
import { install } from '../storage/python.ts'
import { Database, Project, pushTwice, sample, startCluster, TIMEOUT_MS } from './harness.ts'

const HAS_GO = spawnSync('go', ['version']).status === 0
const USERS = 'CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT);'

let cluster: ProcessCluster
let project: Project
let database: Database

beforeAll(async () => {
  project = await Project.install()
  return () => project.remove()
}, TIMEOUT_MS)

beforeAll(async () => {
  cluster = await startCluster()
  return () => cluster.close()
}, TIMEOUT_MS)

// At a follower, so that requests are forwarded.
beforeEach(async () => {
  const leader = await cluster.leader()
  database = await Database.create(project, cluster.nodes.find((node) => node !== leader)!)
})

const read = (name: string) => readFile(join(project.directory, name), 'utf8')

async function runSample(name: string): Promise<void> {
  await project.write(name, sample(name))
  await database.node(name)
  await expectAda()
}

/** Sets up the upload recipes, with Anna in the team `a`, and Eve in `e`. */
async function prepareUploads(): Promise<void> {
  const recipe = (part: string) => samplesOf('docs/recipes.md').find(({ text }) => text.includes(part)).text
  for (const name of ['uploads.ts', 'bucket.ts']) await project.write(name, recipe(`// server/${name}`))
  await database.shell(`${recipe('CREATE TABLE teams')}${recipe('CREATE TABLE uploads')}
    INSERT INTO teams VALUES ('a', 'A'), ('e', 'E');
    INSERT INTO members VALUES ('anna', 'a', 'admin'), ('eve', 'e', 'admin');`)
}

async function expectAda(): Promise<void> {
  expect(await database.rows('SELECT id, name FROM users')).toEqual([[1, 'Ada']])
}

/** drizzle-kit exits with 0 after some failures, so tests also look at the database. */
function drizzleKit(...args: readonly string[]): Promise<string> {
  return database.node('node_modules/drizzle-kit/bin.cjs', ...args)
}

/** The second version changes the type, the default and NOT NULL of columns in a table that others refer to. */
async function writeSchema(version: 1 | 2, dialect = 'turso'): Promise<void> {
  await project.write('drizzle.config.ts', sample('drizzle.config.ts').replace("'turso'", `'${dialect}'`))
  await project.write('schema.ts', await read(`drizzle-schema-${version}.ts`))
}

const ROWS = "INSERT INTO users VALUES (1, 'Ada', '36'); INSERT INTO posts VALUES (1, 1, 'Notes');"

async function expectSecondSchema(): Promise<void> {
  const columns = `SELECT name, lower(type), "notnull", dflt_value FROM pragma_table_info('users') WHERE NOT pk`
  expect(await database.rows(columns)).toEqual([
    ['name', 'text', 1, "'anonymous'"],
    ['age', 'integer', 0, null],
  ])
  const joined =
    'SELECT name, age, typeof(age), title FROM users JOIN posts ON author = users.id WHERE age = 36'
  expect(await database.rows(joined)).toEqual([['Ada', 36, 'integer', 'Notes']])
  expect(await database.rows('PRAGMA integrity_check')).toEqual([['ok']])
}

async function expectRebuilt(rows: (sql: string) => Promise<unknown>): Promise<void> {
  expect(await rows(`SELECT "notnull" FROM pragma_table_info('users') WHERE name = 'name'`)).toEqual([[1]])
  expect(await rows('SELECT name, title FROM users JOIN posts ON author = users.id')).toEqual([
    ['Ada', 'Notes'],
  ])
}

describe('libSQL', { timeout: TIMEOUT_MS }, () => {
  test.each(['http', 'ws'])('@libsql/client over %s', async (scheme) => {
    const TURSO_DATABASE_URL = database.env.TURSO_DATABASE_URL.replace('http', scheme)
    await database.run([process.execPath, 'libsql-client.ts'], { TURSO_DATABASE_URL })
    expect(await database.rows('SELECT n FROM counter')).toEqual([[50]])
  })

  test('Drizzle: the sample, nested transactions, batches and relations', async () => {
    await writeSchema(1)
    await drizzleKit('push')
    await runSample('drizzle.ts')
    await database.node('drizzle-app.ts')
  })

  test('drizzle-kit push changes columns, and keeps the rows', async () => {
    await writeSchema(1)
    await drizzleKit('push')
    await database.shell(ROWS)
    await writeSchema(2)
    await drizzleKit('push', '--force')
    await expectSecondSchema()
    expect(await drizzleKit('push')).toContain('No changes detected')
  })

  test('drizzle-kit push with the dialect sqlite deletes no rows', { tags: 'release' }, async () => {
    // This dialect ignores the option authToken.
    database.env.TURSO_DATABASE_URL += `?authToken=${database.env.TURSO_AUTH_TOKEN}`
    await writeSchema(1, 'sqlite')
    await drizzleKit('push')
    await database.shell(ROWS)
    await writeSchema(2, 'sqlite')
    await pushTwice(() => drizzleKit('push', '--force'))
    await expectSecondSchema()
  })

  test('drizzle-kit push with the dialect sqlite creates an index twice in a local file too', {
    tags: 'release',
  }, async () => {
    database.env.TURSO_DATABASE_URL = 'file:pushed.db'
    await writeSchema(1, 'sqlite')
    await drizzleKit('push')
    await writeSchema(2, 'sqlite')
    await expect(drizzleKit('push', '--force')).rejects.toThrow(/index \w+ already exists/)
  })

  test.each(['turso', 'sqlite'])(
    'drizzle-kit migrate applies migrations of the dialect %s',

    { tags: 'release' },
    async (dialect) => {
      await rm(join(project.directory, 'drizzle'), { recursive: true, force: true })
      for (const version of [1, 2] as const) {
        await writeSchema(version, dialect)
        await drizzleKit('generate')
        await writeSchema(version)
        await drizzleKit('migrate')
        if (version === 1) await database.shell(ROWS)
      }
      await drizzleKit('migrate')
      await expectSecondSchema()
      expect(await database.rows('SELECT count(*) FROM __drizzle_migrations')).toEqual([[2]])
    },
  )

  test('drizzle-kit pull finds columns, indexes and foreign keys', { tags: 'release' }, async () => {
    await rm(join(project.directory, 'drizzle'), { recursive: true, force: true })
    await writeSchema(2)
    await drizzleKit('push')
    await drizzleKit('pull')
    const schema = await read('drizzle/schema.ts')
    expect(schema).toContain('name: text().default("anonymous").notNull()')
    expect(schema).toContain('index("users_age").on(table.age)')
    expect(schema).toMatch(/references\(\(\) => users\.id, \{ onDelete: "cascade"/)
  })

  test('Prisma: debros migrate, the sample, nested writes and cascades', { tags: 'release' }, async () => {
    // Generating needs no schema engine, but Prisma downloads one unless it is given a program.
    await database.run([process.execPath, 'node_modules/prisma/build/index.js', 'generate'], {
      PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    })
    const migrate = async (version: number) => {
      const file = `prisma/migrations/${version}_step/migration.sql`
      await cp(join(project.directory, `prisma-${version}.sql`), join(project.directory, file))
      await database.migrate('prisma/migrations')
    }
    await migrate(1)
    await database.shell("INSERT INTO users (name) VALUES ('Bo'); INSERT INTO posts VALUES (1, 1, 'Notes');")
    await migrate(2)
    expect(await database.rows('SELECT title FROM posts')).toEqual([['Notes']])
    await database.shell('DELETE FROM posts; DELETE FROM users; DELETE FROM sqlite_sequence;')
    await runSample('prisma.ts')
    await database.shell('PRAGMA debros_extended_errors = ON;')
    await project.write('raw-code.ts', sample('raw-code.ts'))
    await database.node('prisma-app.ts')
  })

  test('Kysely: the sample, migrations, introspection and savepoints', { tags: 'release' }, async () => {
    await database.shell(USERS)
    await runSample('kysely.ts')
    await database.node('kysely-app.ts')
  })

  test('Knex: migrations that rebuild a table, and nested transactions', { tags: 'release' }, async () => {
    await database.node('knex-app.ts')
    expect(await database.rows('SELECT name FROM users ORDER BY id')).toEqual([['Ada'], ['Bo']])
  })

  test('Better Auth: migrations, sign-up, sessions and deletion', { tags: 'release' }, async () => {
    await database.node('better-auth-app.ts')
    expect(await database.rows('SELECT email FROM user')).toEqual([['bo@example.org']])
  })

  test('Better Auth: the recipe for Google and GitHub', { tags: 'release' }, async () => {
    await project.write(
      'social.ts',
      samplesOf('docs/recipes.md').find(({ text }) => text.includes('social.ts')).text,
    )
    await database.node('social-app.ts')
    expect(await database.rows('SELECT count(*) FROM account')).toEqual([[3]])
  })

  test('Express: the recipe for uploads into the database', async () => {
    await prepareUploads()
    await database.node('uploads-app.ts')
    expect(await database.rows('SELECT count(*), count(data) FROM uploads')).toEqual([[5, 5]])
  })

  test('Express: the recipe for uploads into a bucket', async () => {
    const s3 = await fakeS3({
      intercept: ({ body }) => (body.toString() === 'denied' ? s3Error(403, 'AccessDenied') : undefined),
    })
    await prepareUploads()
    await database.run([process.execPath, 'uploads-app.ts'], {
      S3_URL: `${s3.url}/b`,
      S3_REGION: 'eu-west-1',
      S3_ACCESS_KEY_ID: 'id',
      S3_SECRET_ACCESS_KEY: 'secret',
    })
    const rows = await database.rows("SELECT 'uploads/' || id, data FROM uploads ORDER BY rowid")
    expect(rows).toEqual([...s3.objects.keys()].map((key) => [key, null]))
    expect(rows).toHaveLength(5)
    expect(s3.asked[0].headers.authorization).toMatch(/Credential=id\/\d+\/eu-west-1\/s3\//)
  })

  test('Python: the sample', { tags: 'release' }, async () => {
    const python = await install(['libsql==0.1.11'])
    await database.shell(USERS)
    await project.write('main.py', sample('main.py'))
    await database.run([python.program('python'), 'main.py'])
    await expectAda()
  })

  test('Go: the sample', { tags: 'release' }, async () => {
    need(HAS_GO, 'Go')
    await database.shell(USERS)
    await project.write('go/main.go', (await read('go/main.go')).replace('\treturn nil', sample('import')))
    await database.run(['go', '-C', 'go', 'run', '.'])
    await expectAda()
  })

  test('Go: no write vanishes after a deferred key has failed a COMMIT', { tags: 'release' }, async () => {
    need(HAS_GO, 'Go')
    await database.run(['go', '-C', 'go', 'run', './deferred'])
    expect(await database.rows('SELECT id FROM t')).toEqual([[2]])
  })

  test('Go: ent creates tables, rebuilds one, and then finds nothing to change', {
    tags: 'release',
  }, async () => {
    need(HAS_GO, 'Go')
    const migrate = (version: string) => database.run(['go', '-C', 'go', 'run', './ent', version])
    await migrate('1')
    await database.shell("INSERT INTO users VALUES (1, 'Ada'); INSERT INTO posts VALUES (1, 1, 'Notes');")
    await migrate('2')
    await expectRebuilt(database.rows.bind(database))
    const version = await database.rows('PRAGMA schema_version')
    await migrate('2')
    expect(await database.rows('PRAGMA schema_version')).toEqual(version)
  })

  // Its driver speaks rqlite's API, and cannot name a namespace.
  test('Go: golang-migrate rebuilds a table, unless foreign keys are on', { tags: 'release' }, async () => {
    need(HAS_GO, 'Go')
    const { url } = await cluster.leader()
    const rows = async (sql: string) => {
      const response = await fetch(`${url}/db/request`, { method: 'POST', body: JSON.stringify([sql]) })
      return (await response.json()).results[0].values
    }
    const target = `${url.replace('http', 'rqlite')}?x-connect-insecure=true`
    const migrate = () => database.run(['go', '-C', 'go', 'run', './migrate', target])
    await rows('PRAGMA debros_foreign_keys = ON')
    await expect(migrate()).rejects.toThrow('PRAGMA foreign_keys=OFF')
    await rows('PRAGMA debros_foreign_keys = OFF')
    await rows('UPDATE schema_migrations SET version = 1, dirty = 0') // as "migrate force 1" does
    await migrate()
    await expectRebuilt(rows)
  })

  test.each(['turso', 'd1'])('a dump in the format of %s can be imported and used', async (source) => {
    await database.restore(`dump-${source}.sql`)
    await database.restore(`dump-${source}.sql`, '--replace')
    await database.node('imported.ts', source)
    expect(await database.rows('PRAGMA integrity_check')).toEqual([['ok']])
  })

  test("vectors: a dump loads without its shadow tables, and searches equal libSQL's scan", async () => {
    await database.node('vectors.ts', 'dump')
    await expect(database.restore('vectors.db')).rejects.toThrow('import a SQL dump')
    await database.restore('vectors.sql')
    expect((await database.rows('SELECT name FROM sqlite_schema')).join()).toBe('docs,cos,l2')
    await database.node('vectors.ts', 'compare')
  })

  // Last, because the cluster has only two nodes afterwards.
  test('a transaction commits although the leader is killed in its middle', { tags: 'release' }, async () => {
    await database.shell(USERS)
    const leader = await cluster.leader()
    await database.node('failover.ts', String(leader.pid))
    await leader.exit()
    expect(await database.rows('SELECT name FROM users ORDER BY id')).toEqual([['before'], ['after']])
  })
})
