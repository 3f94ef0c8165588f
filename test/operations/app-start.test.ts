/** Apps that migrate their database while they start. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hostedApp, WITH_PEBBLE } from './hosted-app.ts'

/** Checks and then acts, with no lock, as the migrators of Drizzle and TypeORM do. */
const MIGRATING = `
async function execute(sql) {
  const response = await fetch(new URL('v2/pipeline', process.env.DATABASE_URL.replace(/\\/?(\\?.*)?$/, '/')), {
    method: 'POST',
    headers: { authorization: 'Bearer ' + process.env.DATABASE_AUTH_TOKEN },
    body: JSON.stringify({ requests: [{ type: 'execute', stmt: { sql } }, { type: 'close' }] }),
  })
  return (await response.json()).results[0].response.result.rows
}
await execute('CREATE TABLE IF NOT EXISTS applied (name)')
if ((await execute('SELECT * FROM applied')).length === 0) {
  await new Promise((resolve) => setTimeout(resolve, 1500))
  await execute("INSERT INTO applied VALUES ('0001')")
}
export default { fetch: async () => Response.json((await execute('SELECT * FROM applied')).length) }
`

test('app start - a new version migrates on one node before the others start it', WITH_PEBBLE, async () => {
  const { nodes, debros, directory } = await hostedApp(3)
  writeFileSync(join(directory, 'server.js'), MIGRATING)
  expect(await debros('deploy')).toContain('Version 2 is live')
  for (const node of nodes) expect(await node.visit('/api')).toBe('200 1')
})
