/** An app that runs the statements of the transaction workloads, one for each request. */
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { createClient } from '@libsql/client'

const client = createClient({ url: process.env.DATABASE_URL, intMode: 'bigint' })
const open = new Map()
const MODES = { BEGIN: 'deferred', 'BEGIN IMMEDIATE': 'write', 'BEGIN TRANSACTION READONLY': 'read' }

async function run({ id, sql, isOpen }) {
  if (sql === 'exit') process.exit(1)
  const transaction = open.get(id)
  if (isOpen && !transaction)
    throw Object.assign(new Error('the app has restarted'), { code: 'STREAM_EXPIRED' })
  if (sql in MODES) open.set(id, await client.transaction(MODES[sql]))
  else if (!/^(?:COMMIT|ROLLBACK|close)$/.test(sql))
    return (await (transaction ?? client).execute(sql)).rows.map((row) =>
      Array.from(row, (value) => (typeof value === 'bigint' ? Number(value) : value)),
    )
  else {
    open.delete(id)
    await transaction?.[sql.toLowerCase()]()
  }
  return []
}

createServer(async (request, response) => {
  const outcome = await run(await json(request)).then(
    (rows) => ({ rows }),
    ({ code = 'OUTCOME_UNKNOWN', message }) => ({ code, message }),
  )
  response.end(JSON.stringify(outcome))
}).listen(process.env.PORT)
