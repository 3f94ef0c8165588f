/** Callers who follow data name the type of its rows, as they do for `query`. */
import { execFile } from 'node:child_process'
import { copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { ROOT } from '../../samples/pages.ts'
import { COMPILER_OPTIONS, newProject } from '../../samples/project.ts'

const PROGRAM = `import type { NetworkClient } from 'debros/client'
import type { DebrosNode } from 'debros'

interface Order {
  readonly item: string
}

export async function* items(node: DebrosNode, client: NetworkClient): AsyncGenerator<string | undefined> {
  for (const database of [node.database, client.database()]) {
    for await (const event of await database.live<Order>('SELECT item FROM orders')) {
      if (event.type === 'state') for (const { item } of event.items) yield item
      if (event.type === 'changes') for (const change of event.changes) if (change.kind === 'add') yield change.row.item
    }
    for await (const event of await database.changes<Order>({ tables: ['orders'] })) {
      if (event.type === 'state') for (const { values } of event.items) yield values.item
      if (event.type === 'changes') for (const change of event.changes) if (change.kind === 'insert') yield change.after?.item
    }
  }
}
`

const DRIZZLE = `import type { DebrosNode } from 'debros'
import { type LocalReplica, type NetworkClient, sql } from 'debros/client'
import { drizzle } from 'debros/drizzle'
import { useFile, useLive } from 'debros/react'
import { expectTypeOf } from 'vitest'
import { schema, teams } from './schema.js'

type Team = { id: number; name: string }
declare const node: DebrosNode, client: NetworkClient, replica: LocalReplica | undefined
const db = drizzle(client.database(), { schema })
const local = replica && drizzle(replica, { schema })

expectTypeOf(useLive(local?.select().from(teams).limit(1)).rows).toEqualTypeOf<readonly Team[]>()
expectTypeOf(useLive(db.query.teams.findFirst()).rows).toEqualTypeOf<readonly Team[]>()
expectTypeOf(useLive(db.query.tasks.findMany({ with: { team: true } })).rows[0].team).toEqualTypeOf<Team | null>()
expectTypeOf(useLive<Team>(client.database(), sql.join([1, [2]])).rows).toEqualTypeOf<readonly Team[]>()
expectTypeOf((await db.batch([db.delete(teams), db.select().from(teams)]))[1]).toEqualTypeOf<Team[]>()
expectTypeOf(await drizzle(node.database).transaction((tx) => tx.select().from(teams))).toEqualTypeOf<Team[]>()
await db.batch(['a', 'b'].map((name) => db.insert(teams).values({ name })))
await client.database().query(db.select().from(teams).toSQL())
useFile(replica ?? client.database(), { table: 'tasks', column: 'photo', key: 1, version: 2 })
`

test('types - the rows of live queries and followed tables', async () => {
  const project = newProject()
  onTestFinished(() => rmSync(project, { recursive: true }))
  writeFileSync(join(project, 'program.ts'), PROGRAM)
  writeFileSync(join(project, 'drizzle.ts'), DRIZZLE)
  copyFileSync(join(ROOT, 'test/fixtures/drizzle-schema.ts'), join(project, 'schema.ts'))
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions: COMPILER_OPTIONS }))
  const compiled = promisify(execFile)(join(ROOT, 'node_modules/.bin/tsc'), ['-p', project])
  await expect(compiled.catch(({ stdout }) => stdout)).resolves.toMatchObject({ stdout: '' })
})
