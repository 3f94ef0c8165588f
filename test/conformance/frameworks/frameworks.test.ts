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

  test('Alembic: batch_alter_table rebuilds a parent, and keeps its children', async (context) => {
    const python = await install(context, ['libsql==0.1.11', 'alembic==1.16.5', 'sqlalchemy==2.0.43'])
    await database.run([python.program('python'), 'alembic-app.py'])
    await expectRebuilt('posts')
  })

  test.each(['with', 'without'])('Payload %s transactions: a new default, and duplicates', async (mode) => {
    await database.shell('PRAGMA debros_extended_errors = ON;')
    for (const version of ['1', '2']) await pushTwice(() => database.node('payload.ts', version, mode))
    await expectRebuilt('authors_posts')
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
