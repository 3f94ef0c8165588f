/** Uses the routes of docs/recipes.md, which the test writes to uploads.ts and bucket.ts. With S3_URL, uses the bucket. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import express from 'express'
import { connection } from './connection.ts'

process.env.DATABASE_URL = `${connection.url}?authToken=${connection.authToken}`
const { uploads } = await import('./uploads.ts')
const bucket = process.env.S3_URL ? (await import('./bucket.ts')).bucket : undefined
const server = express()
  .use(uploads(async (request) => request.get('person'), bucket))
  .listen(0, '127.0.0.1')
await once(server, 'listening')
const teams = `http://127.0.0.1:${server.address().port}/teams`
const ANNA = { person: 'anna' }

function post(file: File | string, headers: object = ANNA, field = 'file') {
  const body = new FormData()
  body.set(field, file)
  return fetch(`${teams}/a/uploads`, { method: 'POST', headers, body })
}

async function roundTrip(file: File) {
  const posted = await post(file)
  assert.equal(posted.status, 201)
  const { id } = await posted.json()
  const response = await fetch(`${teams}/a/uploads/${id}`, { headers: ANNA })
  assert.ok(Buffer.from(await response.arrayBuffer()).equals(await file.bytes()))
  assert.equal(response.headers.get('x-content-type-options'), 'nosniff')
  assert.equal(response.headers.get('content-security-policy'), 'sandbox')
  assert.match(response.headers.get('content-disposition'), /^attachment;/)
  return { id, type: response.headers.get('content-type'), name: response.headers.get('content-disposition') }
}

const bytesOf = (size: number) => Buffer.alloc(size, Buffer.from([0, 255, 128]))
const photo = await roundTrip(new File([bytesOf(4_999_999)], '../../猫.png', { type: 'image/png' }))
assert.equal(photo.type, 'image/png')
assert.ok(photo.name.endsWith(`''${encodeURIComponent('猫.png')}`), photo.name)
for (const [name, type] of Object.entries({
  'a.html': 'text/html',
  'a.svg': 'image/svg+xml',
  'a.js': 'text/javascript',
}))
  assert.equal(
    (await roundTrip(new File(['<script></script>'], name, { type }))).type,
    'application/octet-stream',
  )
await roundTrip(new File([], 'empty'))

const small = new File(['a'], 'a')
assert.equal((await post(new File([bytesOf(5_000_001)], 'large'))).status, 413)
assert.equal((await post('no file')).status, 400)
assert.equal((await post(small, ANNA, 'other')).status, 400)
for (const headers of [{}, { person: 'eve' }]) {
  assert.equal((await post(small, headers)).status, 403)
  assert.equal((await fetch(`${teams}/a/uploads/${photo.id}`, { headers })).status, 403)
}
assert.equal((await fetch(`${teams}/e/uploads/${photo.id}`, { headers: { person: 'eve' } })).status, 404)
if (bucket) assert.equal((await post(new File(['denied'], 'a'))).status, 500)
server.close()
server.closeAllConnections()
