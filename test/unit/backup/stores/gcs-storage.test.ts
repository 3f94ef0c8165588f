import { createVerify, generateKeyPairSync } from 'node:crypto'
import { CRC32C } from '@google-cloud/storage'
import { describe, expect, test } from 'vitest'
import { timestampedKey } from '../../../../src/backup/scheduled/auto-backup.ts'
import { createAutoBackupConfig } from '../../../../src/backup/scheduled/config.ts'
import { openBucket } from '../../../../src/backup/stores/open-store.ts'
import { type Answer, type Asked, type StandIn, standIn } from './stand-in.ts'
import { bytesOf, downloaded, fileWith, PART, QUICK } from './support.ts'

const { privateKey, publicKey } = generateKeyPairSync('rsa', {
  ...{ modulusLength: 2048, privateKeyEncoding: { type: 'pkcs8', format: 'pem' } },
  publicKeyEncoding: { type: 'spki', format: 'pem' },
})
const NAME = 'backups/db.gz'
const { signal } = new AbortController()
const OBJECT = '/storage/v1/b/b/o/backups%2Fdb.gz'
const BEGIN = '/upload/storage/v1/b/b/o?name=backups%2F20240131000000_db.gz&uploadType=resumable'

const json = (body: object): Answer => ({
  ...{ headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) },
})

function checksumOf(content: Buffer): string {
  const checksum = new CRC32C()
  checksum.update(content)
  return String(checksum)
}

/** Issues tokens, and passes other requests to `answer`. */
async function google(answer: (request: Asked, server: StandIn) => Answer, account: object = {}) {
  const server: StandIn = await standIn((request) =>
    request.url === '/token'
      ? { body: JSON.stringify({ access_token: 'a token', expires_in: 3_600 }) }
      : answer(request, server),
  )
  const key = { client_email: 'me@example.org', private_key: privateKey, token_uri: `${server.url}/token` }
  const { path: credentialsPath } = await fileWith(JSON.stringify({ ...key, ...account }))
  const config = {
    type: 'gcs',
    bucket: 'b',
    name: NAME,
    endpoint: server.url,
    credentialsPath,
  } as const
  return { server, config, storage: openBucket(config, QUICK) }
}

describe('Google Cloud Storage', () => {
  test('Google - asks for the configured key', async () => {
    const { server, config } = await google(({ method, body }, { url }) =>
      method === 'POST'
        ? { headers: { location: `${url}/session?upload_id=1` } }
        : json({ crc32c: checksumOf(body) }),
    )
    const key = 'projects/p/locations/l/keyRings/r/cryptoKeys/k'
    const sub = { bucket: 'b', name: NAME, endpoint: server.url, credentials_path: config.credentialsPath }
    const file = JSON.stringify({ type: 'gcs', interval: '1m', sub: { ...sub, kms_key_name: key } })
    const storage = openBucket(createAutoBackupConfig(file, {}).storage, QUICK)
    await storage.putBackup(NAME, await fileWith('data'), { id: '1' }, signal)
    expect(new URL(server.asked[1].url, server.url).searchParams.get('kmsKeyName')).toBe(key)
  })

  test('Google - signs to get a token, and reuses it', async () => {
    const { server, storage } = await google(() => ({
      body: '{"metadata":{"rqlite-auto-backup-id":"12"},"updated":"2024-01-31T00:00:00Z"}',
    }))
    expect(await storage.newestBackup(NAME, signal)).toEqual({ id: '12', timeMs: Date.UTC(2024, 0, 31) })
    expect(await storage.newestBackup(NAME, signal)).toEqual({ id: '12', timeMs: Date.UTC(2024, 0, 31) })
    const [token, first, second] = server.asked as [Asked, Asked, Asked]
    expect([first.url, second.url]).toEqual([`${OBJECT}?`, `${OBJECT}?`])
    expect(first.headers.authorization).toBe('Bearer a token')
    const form = new URLSearchParams(token.body.toString())
    const [head = '', claims = '', signature = ''] = (form.get('assertion') ?? '').split('.')
    expect(JSON.parse(Buffer.from(claims, 'base64url').toString())).toMatchObject({
      ...{ iss: 'me@example.org', aud: `${server.url}/token` },
      scope: 'https://www.googleapis.com/auth/devstorage.read_write',
    })
    const verify = createVerify('RSA-SHA256').update(`${head}.${claims}`)
    expect(verify.verify(publicKey, signature, 'base64url')).toBe(true)
  })

  test('Google - uploads in parts, and asks how much has arrived after a failure', async () => {
    const content = bytesOf(2 * PART + 1_000)
    let got = Buffer.alloc(0)
    let failures = 1
    const { server, storage } = await google(({ method, headers, body }, { url: base }): Answer => {
      if (method === 'POST') return { headers: { location: `${base}/session?upload_id=1` } }
      const from = /^bytes (\d+)-/.exec(headers['content-range'] ?? '')?.[1]
      if (from !== undefined && Number(from) !== got.length) return { status: 400 }
      if (Number(from) === PART && failures-- > 0) {
        // Half of this part was stored.
        got = Buffer.concat([got, body.subarray(0, PART / 2)])
        return { status: 503 }
      }
      got = Buffer.concat([got, body])
      if (got.length === content.length) return json({ crc32c: checksumOf(got) })
      return { status: 308, headers: { range: `bytes=0-${got.length - 1}` } }
    })
    await storage.putBackup(
      timestampedKey(NAME, Date.UTC(2024, 0, 31)),
      await fileWith(content),
      { id: '7' },
      signal,
    )
    expect(got.equals(content)).toBe(true)
    expect(server.asked[1]).toMatchObject({ method: 'POST', url: BEGIN })
    expect(JSON.parse(server.asked[1]?.body.toString() ?? '')).toEqual({
      metadata: { 'rqlite-auto-backup-id': '7' },
    })
    expect(server.asked.map(({ headers }) => headers['content-range']).filter(Boolean)).toEqual([
      `bytes 0-${PART - 1}/${content.length}`,
      `bytes ${PART}-${2 * PART - 1}/${content.length}`,
      'bytes */*',
      `bytes ${1.5 * PART}-${content.length - 1}/${content.length}`,
    ])
  })

  test('Google - streams content of unknown size', async () => {
    const content = bytesOf(PART + 1_000)
    let got = Buffer.alloc(0)
    const { server, storage } = await google(({ method, body }, { url: base }): Answer => {
      if (method === 'POST') return { headers: { location: `${base}/session?upload_id=1` } }
      got = Buffer.concat([got, body])
      if (got.length === content.length) return json({ crc32c: checksumOf(got) })
      return { status: 308, headers: { range: `bytes=0-${got.length - 1}` } }
    })
    const chunks = async function* () {
      for (let at = 0; at < content.length; at += 65_536)
        yield new Uint8Array(content.subarray(at, at + 65_536))
    }
    await storage.stream(NAME, { chunks: chunks(), bytesMax: 10 * PART }, signal)
    expect(got.equals(content)).toBe(true)
    expect(server.asked.map(({ headers }) => headers['content-range']).filter(Boolean)).toEqual([
      `bytes 0-${PART - 1}/*`,
      `bytes ${PART}-${content.length - 1}/${content.length}`,
    ])
  })

  test('Google - other objects are written on condition of their generation, and deleted', async () => {
    let generation = '17'
    const { server, storage } = await google(({ method, url, body }, { url: base }): Answer => {
      if (method === 'GET') return json({ generation })
      if (method === 'DELETE') return { status: 204 }
      if (method === 'PUT') {
        generation = '18'
        return json({ crc32c: checksumOf(body), generation })
      }
      const matches = new URL(url, base).searchParams.get('ifGenerationMatch') === generation
      return matches
        ? { headers: { location: `${base}/session` } }
        : { ...json({ error: { code: 412 } }), status: 412 }
    })
    const file = await fileWith('x')
    expect(await storage.versionOf('a/catalog', signal)).toBe('17')
    expect(await storage.upload('a/catalog', file, { expected: '17' }, signal)).toBe('18')
    for (const stale of ['17', null])
      await expect(storage.upload('a/catalog', file, { expected: stale }, signal)).rejects.toMatchObject({
        status: 412,
      })
    await storage.remove('a/catalog', signal)
    expect(server.asked.at(-1)).toMatchObject({
      method: 'DELETE',
      url: expect.stringContaining('/o/a%2Fcatalog'),
    })
  })

  test('Google - a storage that keeps nothing is given up', async () => {
    const { storage } = await google(({ method }, { url }) =>
      method === 'POST' ? { headers: { location: `${url}/session` } } : { status: 308 },
    )
    await expect(storage.putBackup(NAME, await fileWith('x'), { id: '1' }, signal)).rejects.toThrow(
      'the object store responded with 308 Upload failed',
    )
  })

  test('Google - downloads, again if the connection breaks', async () => {
    const content = bytesOf(300_000)
    let count = 0
    const { server, storage } = await google(() => (count++ === 0 ? { cut: content } : { body: content }))
    expect((await downloaded(storage, NAME)).equals(content)).toBe(true)
    expect(server.asked.at(-1)?.url).toBe(`${OBJECT}?alt=media`)
  })

  test('Google - refusals are reported, and a refused token is replaced', async () => {
    const refused = (status: number, message: string): Answer => ({
      ...json({ error: { message } }),
      status,
    })
    const answers = [
      { status: 404 },
      refused(401, 'Invalid Credentials'),
      json({ metadata: { 'rqlite-auto-backup-id': '3' } }),
    ]
    const { server, storage } = await google(() => answers.shift() ?? refused(400, 'Not possible.'))
    expect(await storage.newestBackup(NAME, signal)).toBeUndefined()
    await expect(downloaded(storage, NAME)).rejects.toThrow(
      'the object store responded with 401 Invalid Credentials',
    )
    expect(await storage.newestBackup(NAME, signal)).toMatchObject({ id: '3' })
    expect(server.asked.map(({ url }) => url.startsWith('/token'))).toEqual([true, false, false, true, false])
  })

  test.for<Answer>([{ status: 503 }, { cut: undefined }])(
    'Google - gives up after three attempts: %j',
    async (answer) => {
      const { server, storage } = await google(() => answer)
      await expect(storage.newestBackup(NAME, signal)).rejects.toThrow()
      expect(server.asked.filter(({ url }) => url !== '/token').length).toBe(3)
    },
  )

  test('Google - an account that gets no token', async () => {
    const server = await standIn(() => ({
      ...{ status: 400, body: '{"error":"invalid_grant","error_description":"Invalid JWT Signature."}' },
    }))
    const { storage } = await google(() => ({}), { token_uri: `${server.url}/token` })
    await expect(storage.newestBackup(NAME, signal)).rejects.toThrow(
      /^Google gave no access to .*: Invalid JWT Signature\.$/,
    )
    expect(server.asked.length).toBe(1)
  })

  test.each<[object, RegExp]>([
    [
      { private_key: undefined },
      /is not the key of a service account: it needs client_email and private_key/,
    ],
    [{ private_key: 'c2VjcmV0' }, /the private_key of me@example.org cannot be used/],
  ])('Google - an invalid key: %j', async (account, message) => {
    const { storage } = await google(() => ({}), account)
    const error: Error = await storage.newestBackup(NAME, signal).then(
      () => new Error('it was used'),
      (reason) => reason,
    )
    expect(error.message).toMatch(message)
    expect(error.message).not.toContain('c2VjcmV0')
  })
})
