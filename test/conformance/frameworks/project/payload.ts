import assert from 'node:assert/strict'
import { sqliteAdapter } from '@payloadcms/db-sqlite'
import { buildConfig, getPayload, ValidationError } from 'payload'
import { connection } from './connection.ts'

const [version, mode] = process.argv.slice(2)
const fields = [
  { name: 'name', type: 'text', ...(version === '2' && { defaultValue: 'anonymous' }) },
  { name: 'handle', type: 'text', unique: true },
  { name: 'posts', type: 'array', fields: [{ name: 'title', type: 'text' }] },
]
const config = buildConfig({
  secret: 'only for this test',
  telemetry: false,
  typescript: { autoGenerate: false },
  collections: [{ slug: 'authors', fields }],
  db: sqliteAdapter({ client: connection, ...(mode === 'with' && { transactionOptions: {} }) }),
})
const payload = await getPayload({ config })
const create = () =>
  payload.create({ collection: 'authors', data: { handle: 'ada', posts: [{ title: 'Notes' }] } })
if (version === '1') await create()
await assert.rejects(create(), ValidationError)
const { docs } = await payload.find({ collection: 'authors' })
assert.deepEqual(
  docs.map(({ posts }) => posts.length),
  [1],
)
process.exit(0)
