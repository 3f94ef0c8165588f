/** The work that a node on a small machine must manage: the benchmark's app, a backup and a large index. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connectApp } from '../../../bench/load/app.ts'
import { APP_RULES, appSchema, TEAMS } from '../../../bench/load/app-data.ts'
import type * as Library from '../../../src/client/index.ts'
import { type MeasuredNode, ROOT } from './measured-node.ts'

const library = join(ROOT, 'dist/client/index.js')
const { newClient }: typeof Library = await import(library)
const FILL = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000)
  INSERT INTO events (name) SELECT hex(randomblob(8)) || printf('%.84c', '.') FROM n`

/** Yields the name of each step when it is done. The app's clients keep working during the later steps. */
export async function* work(node: MeasuredNode, appMs: number) {
  yield 'idle'
  await using operator = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
  const execute = async (...statement: unknown[]) => {
    const request = { method: 'POST', body: JSON.stringify([statement]) }
    const text = await (await fetch(`${node.url}/db/execute?timeout=120s`, request)).text()
    if (!text.includes('results') || text.includes('error')) throw new Error(text)
  }
  const keys = await Promise.all(
    Array.from({ length: TEAMS }, () => operator.keys().issue({ rights: ['rows'] })),
  )
  for (const statement of appSchema(keys.map(({ id }) => id))) await execute(...statement)
  await execute(APP_RULES)
  await execute('CREATE TABLE events (id INTEGER PRIMARY KEY, name TEXT)')
  for (let i = 0; i < 20; i++) await execute(FILL)
  yield 'two million rows'

  const teams = keys.map(({ id, text }) => ({ id, apiKey: text }))
  const plan = { library, teams, withWrites: true, inFlight: TEAMS }
  const apps = [
    await connectApp({ ...plan, api: 'gateway', addresses: [node.gatewayAddress] }),
    await connectApp({ ...plan, api: 'library', addresses: [node.clientAddress] }),
    await connectApp({ ...plan, api: 'rqlite', addresses: [new URL(node.url).host], teams: keys }),
  ]
  const failures = new Set<unknown>()
  let [requests, isRunning] = [0, true]
  const clients = teams.map(async (_, i) => {
    while (isRunning) failures.add(await apps[i % apps.length]?.call(requests++, i))
  })
  try {
    await sleep(appMs)
    yield `the app, ${Math.round((1000 * requests) / appMs)} requests a second`
    const args = ['backup', join(node.directory, 'backup'), '--all', '--api', node.url]
    await promisify(execFile)(join(ROOT, 'bin/debros'), args)
    yield 'a backup'
    // Writes may time out behind the index.
    failures.delete(undefined)
    if (failures.size > 0) throw new Error([...failures].join('\n'))
    await execute('CREATE INDEX events_by_name ON events (name)')
    yield 'an index'
    await sleep(appMs)
    yield 'the app again'
  } finally {
    isRunning = false
    await Promise.all(clients)
    for (const app of apps) await app.close()
  }
}
