/** Larger frameworks for libSQL, with only a URL and a token. The programs in project/ assert. */
import { join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { ProcessCluster } from '../../processes/cluster.ts'
import { Database, Project, pushTwice, startCluster, TIMEOUT_MS } from '../libsql/harness.ts'
import { install } from '../storage/python.ts'

let cluster: ProcessCluster
let project: Project
let database: Database

beforeAll(async () => {
  project = await Project.install(join(import.meta.dirname, 'project'))
  return () => project.remove()
}, TIMEOUT_MS)

beforeAll(async () => {
  cluster = await startCluster()
  return () => cluster.close()
}, TIMEOUT_MS)

beforeEach(async () => {
  const leader = await cluster.leader()
  database = await Database.create(project, cluster.nodes.find((node) => node !== leader)!)
})

async function expectRebuilt(children: string): Promise<void> {
  const initial = "SELECT dflt_value FROM pragma_table_info('authors') WHERE name = 'name'"
  expect(await database.rows(initial)).toEqual([["'anonymous'"]])
  expect(await database.rows(`SELECT title FROM ${children}`)).toEqual([['Notes']])
  expect(await database.rows('PRAGMA foreign_key_check')).toEqual([])
}

describe('frameworks', { timeout: TIMEOUT_MS }, () => {
  test('MikroORM: schema.update() rebuilds a parent, and keeps its children', async () => {
    for (const version of ['1', '2']) await database.node('mikro-orm.ts', version)
    await expectRebuilt('posts')
  })

  test('Alembic: batch_alter_table rebuilds a parent, and keeps its children', async () => {
    const python = await install(['libsql==0.1.11', 'alembic==1.16.5', 'sqlalchemy==2.0.43'])
    await database.run([python.program('python'), 'alembic-app.py'])
    await expectRebuilt('posts')
  })

  test.each(['with', 'without'])('Payload %s transactions: a new default, and duplicates', async (mode) => {
    await database.shell('PRAGMA debros_extended_errors = ON;')
    for (const version of ['1', '2']) await pushTwice(() => database.node('payload.ts', version, mode))
    await expectRebuilt('authors_posts')
  })

  test('Payload: the first start after a rebuild fails on a local file too', async () => {
    database.env.TURSO_DATABASE_URL = 'file:payload.db'
    await database.node('payload.ts', '1')
    await expect(database.node('payload.ts', '2')).rejects.toThrow(/index \w+ already exists/)
  })

  test('Astro DB: the first push, a seed, and a rebuild', async () => {
    const { TURSO_DATABASE_URL: ASTRO_DB_REMOTE_URL, TURSO_AUTH_TOKEN: ASTRO_DB_APP_TOKEN } = database.env
    const env = { ASTRO_DB_REMOTE_URL, ASTRO_DB_APP_TOKEN, ASTRO_TELEMETRY_DISABLED: '1' }
    const astro = (VERSION: string, ...args: string[]) =>
      database.run(['node_modules/.bin/astro', 'db', ...args, '--remote'], { ...env, VERSION })
    await astro('1', 'push')
    await astro('1', 'execute', 'db/seed.ts')
    await astro('2', 'push')
    await expectRebuilt('posts')
  })

  test('Django over HTTP: its own migrations, a rebuild, and duplicates', async () => {
    const python = await install(['django==5.2.20', 'django-libsql-backend==0.1.3'])
    await database.run([python.program('python'), 'django-app.py'])
    await expectRebuilt('posts')
  })

  test('Sequelize: sync({ alter: true }) rebuilds a parent, and keeps its children', async () => {
    await database.node('sequelize.ts', 'alter')
    await expectRebuilt('posts')
  })

  test('Sequelize: after sync({ force: true }), a new parent adopts no children', async () => {
    await database.node('sequelize.ts', 'force')
    expect(await database.rows('SELECT id, handle FROM authors')).toEqual([[2, 'bob']])
    expect(await database.rows('PRAGMA foreign_key_check')).toEqual([['posts', 1, 'authors', 0]])
  })

  test.each([
    ['full', 0],
    ['partial', 5],
  ])('drizzle-seed: a %s reset empties only the tables that it is given', async (mode, posts) => {
    await database.node('drizzle-seed.ts', mode)
    const counts = 'SELECT (SELECT count(*) FROM authors), (SELECT count(*) FROM posts)'
    expect(await database.rows(counts)).toEqual([[0, posts]])
  })

  test("Mastra's vector store", async () => {
    await database.node('mastra.ts')
    expect(await database.rows('SELECT vector_id FROM memory ORDER BY 1')).toEqual([['b'], ['c']])
  })

  test("LangChain's vector store", async () => {
    await database.node('langchain.ts')
    expect(await database.rows('SELECT content FROM vectors')).toEqual([['aab'], ['bbb']])
  })
})
