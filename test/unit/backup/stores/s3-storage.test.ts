import { hash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import type { S3Config } from '../../../../src/backup/index.ts'
import { timestampedKey } from '../../../../src/backup/scheduled/auto-backup.ts'
import { createAutoBackupConfig } from '../../../../src/backup/scheduled/config.ts'
import { createAgents } from '../../../../src/backup/stores/library.ts'
import type { ObjectStore } from '../../../../src/backup/stores/object-store.ts'
import { openBucket } from '../../../../src/backup/stores/open-store.ts'
import { createClient, S3Library } from '../../../../src/backup/stores/s3.ts'
import { holdTimeouts } from '../../../clocks.ts'
import { type Answer, standIn } from './stand-in.ts'
import { bytesOf, downloaded, fileWith, PART, QUICK } from './support.ts'

/** What is used of the requests of Amazon's library. */
interface HttpRequest {
  readonly hostname: string
  readonly headers: Readonly<Record<string, string>>
}

const KEYS = { accessKeyId: 'id', secretAccessKey: 'very secret', region: 'eu-west-1' }
const ID = 'x-amz-meta-x-rqlite-auto-backup-id'
const NAME = 'backups/db gz'
const { signal } = new AbortController()

function storageAt(endpoint: string, config: Partial<S3Config> = {}, http = QUICK): ObjectStore {
  return openBucket({ type: 's3', ...KEYS, bucket: 'b', path: NAME, endpoint, ...config }, http)
}

const begun = (id: string): Answer => ({
  body: `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>`,
})
const refusal = (code: string, message = ''): string =>
  `<?xml version="1.0"?><Error><Code>${code}</Code><Message>${message}</Message></Error>`

describe('S3', () => {
  test('S3 - asks for the configured encryption, for one object and for parts', async () => {
    const server = await standIn(({ url }) =>
      url.includes('uploads') ? begun('1') : { headers: { etag: '"e"' } },
    )
    const sub = { bucket: 'b', path: NAME, endpoint: server.url, access_key_id: 'a', secret_access_key: 's' }
    const encryption = { server_side_encryption: 'aws:kms', sse_kms_key_id: 'alias/k' }
    const file = JSON.stringify({ type: 's3', interval: '1m', sub: { ...sub, ...encryption } })
    const storage = openBucket(createAutoBackupConfig(file, {}).storage, QUICK)
    for (const content of ['small', bytesOf(PART + 1)])
      await storage.putBackup(NAME, await fileWith(content), { id: '1' }, signal).catch(() => {}) // the stand-in completes nothing
    const headers = {
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': 'alias/k',
    }
    expect(server.asked.slice(0, 2)).toMatchObject([
      { method: 'PUT', headers },
      { method: 'POST', headers },
    ])
  })

  test('S3 - a small backup is one object, with rqlite’s id', async () => {
    const server = await standIn(() => ({}))
    const file = await fileWith('database')
    await storageAt(server.url).putBackup(NAME, file, { id: '42' }, signal)
    await storageAt(server.url).putBackup(
      timestampedKey(NAME, Date.UTC(2024, 0, 31, 23, 59, 59)),
      file,
      { id: '43' },
      signal,
    )
    expect(server.asked).toMatchObject([
      {
        method: 'PUT',
        url: '/b/backups/db%20gz?x-id=PutObject',
        headers: { [ID]: '42', 'content-length': '8' },
      },
      { method: 'PUT', url: '/b/backups/20240131235959_db%20gz?x-id=PutObject', headers: { [ID]: '43' } },
    ])
    expect(server.asked[0]?.body.toString()).toBe('database')
    // Without a checksum, buckets with Object Lock refuse it.
    expect(server.asked[0]?.headers['content-md5']).toBe(hash('md5', 'database', 'base64'))
    expect(server.asked[0]?.headers.authorization).toMatch(
      /^AWS4-HMAC-SHA256 Credential=id\/\d{8}\/eu-west-1\/s3/,
    )
  })

  test('S3 - a large backup is sent in parts, and failed parts are repeated', async () => {
    const content = bytesOf(2 * PART + 1_000)
    const got = new Map<string, Buffer>()
    let failures = 1
    const server = await standIn(({ method, url, body }): Answer => {
      if (method === 'POST' && url.endsWith('?uploads=')) return begun('u&amp;1')
      if (method === 'POST') return { body: '<CompleteMultipartUploadResult/>' }
      const part = /partNumber=(\d)&uploadId=u%261&/.exec(url)?.[1] ?? ''
      if (part === '2' && failures-- > 0) return { status: 503, body: refusal('SlowDown') }
      got.set(part, body)
      return { headers: { etag: `"${part}"` } }
    })
    await storageAt(server.url).putBackup(NAME, await fileWith(content), { id: '7' }, signal)
    expect(Buffer.concat([...got.values()]).equals(content)).toBe(true)
    expect(server.asked[0]?.headers[ID]).toBe('7')
    const parts = [1, 2, 3].map(
      (part) => `<Part><ETag>&quot;${part}&quot;</ETag><PartNumber>${part}</PartNumber></Part>`,
    )
    expect(server.asked.at(-1)?.body.toString()).toContain(parts.join(''))
  })

  test('S3 - parts of a failed upload are deleted; an error may follow a 200', async () => {
    const server = await standIn(({ method, url }): Answer => {
      if (url.endsWith('?uploads=')) return begun('u')
      return method === 'POST'
        ? { body: refusal('InternalError', 'try again') }
        : { headers: { etag: '"e"' } }
    })
    const upload = storageAt(server.url).putBackup(
      NAME,
      await fileWith(bytesOf(PART + 1)),
      { id: '7' },
      signal,
    )
    await expect(upload).rejects.toThrow(/^the object store responded with 50\d InternalError: try again$/)
    expect(server.asked.map(({ method }) => method)).toEqual([
      'POST',
      'PUT',
      'PUT',
      'POST',
      'POST',
      'POST',
      'DELETE',
    ])
  })

  test.each<[string, Answer, number, RegExp]>([
    [
      'a wrong key, once',
      { status: 403, body: refusal('SignatureDoesNotMatch', 'Check your key &amp; method.') },
      1,
      /^the object store responded with 403 SignatureDoesNotMatch: Check your key & method\.$/,
    ],
    ['no bucket, once', { status: 404, body: refusal('NoSuchBucket') }, 1, /404 NoSuchBucket/],
    ['a problem that may pass, three times', { status: 500 }, 3, /^the object store responded with 500$/],
    ['a broken connection, three times', { cut: undefined }, 3, /socket hang up/],
    ['silence, three times', 'silence', 3, /127.0.0.1 was silent for 54 s/],
    [
      'the answer of something else, three times',
      { status: 502, body: '<html>Bad gateway' },
      3,
      /^the object store responded with 502 but not as S3 does: is this its endpoint\?$/,
    ],
  ])('S3 - reports errors: %s', async (_, answer, count, message) => {
    const expire = holdTimeouts(54_000)
    const server = await standIn(() => {
      if (answer === 'silence') expire()
      return answer
    })
    const http = { ...QUICK, silenceMs: 54_000 }
    const upload = storageAt(server.url, {}, http).putBackup(NAME, await fileWith('x'), { id: '1' }, signal)
    const error: Error = await upload.catch((reason) => reason)
    expect(error.message).toMatch(message)
    expect(error.message).not.toContain(KEYS.secretAccessKey)
    expect(server.asked.length).toBe(count)
  })

  test('S3 - the id of the newest backup', async () => {
    const answers: Answer[] = [
      { headers: { [ID]: '12', 'last-modified': 'Wed, 31 Jan 2024 00:00:00 GMT' } },
      { status: 404 },
      {},
    ]
    const server = await standIn((_, count) => answers[count - 1] ?? { status: 500 })
    const storage = storageAt(server.url)
    expect(await storage.newestBackup(NAME, signal)).toEqual({ id: '12', timeMs: Date.UTC(2024, 0, 31) })
    expect(await storage.newestBackup(NAME, signal)).toBeUndefined()
    expect(await storage.newestBackup(NAME, signal)).toBeUndefined() // an object without an id
    await expect(storage.newestBackup(NAME, signal)).rejects.toThrow('the object store responded with 500')
    expect(server.asked[0]).toMatchObject({ method: 'HEAD', url: '/b/backups/db%20gz' })
  })

  test('S3 - keys that may not list the bucket can make the first backup, but replace none that they may not read', async () => {
    let exists = false
    const server = await standIn(({ method, headers }): Answer => {
      if (method === 'HEAD') return { status: 403 }
      if (exists && headers['if-none-match'] === '*')
        return { status: 412, body: refusal('PreconditionFailed') }
      exists = true
      return {}
    })
    const storage = storageAt(server.url)
    const backUp = async () => {
      expect(await storage.newestBackup(NAME, signal)).toBeUndefined()
      await storage.putBackup(NAME, await fileWith('x'), { id: '1' }, signal)
    }
    await backUp()
    await expect(backUp()).rejects.toThrow('there is an object with this name, which is not replaced')
  })

  test('S3 - an interrupted download starts again', async () => {
    const content = bytesOf(300_000)
    const server = await standIn((_, count) => (count === 1 ? { cut: content } : { body: content }))
    expect((await downloaded(storageAt(server.url), NAME)).equals(content)).toBe(true)
    expect(server.asked.length).toBe(2)
  })

  test('S3 - a download that does not exist, or takes too long', async () => {
    const missing = await standIn(() => ({ status: 404, body: refusal('NoSuchKey', 'no such key') }))
    await expect(downloaded(storageAt(missing.url), NAME)).rejects.toThrow('404 NoSuchKey: no such key')
    const slow = await standIn(() => 'silence')
    await expect(downloaded(storageAt(slow.url), NAME, AbortSignal.timeout(50))).rejects.toThrow(/timeout/)
  })

  test('S3 - a bucket in another region than the file says is found', async () => {
    const server = await standIn(({ headers }) =>
      headers.authorization?.includes('/us-west-2/')
        ? { headers: { [ID]: '12' } }
        : {
            status: 301,
            headers: { 'x-amz-bucket-region': 'us-west-2' },
            body: refusal('PermanentRedirect'),
          },
    )
    expect(await storageAt(server.url).newestBackup(NAME, signal)).toMatchObject({ id: '12' })
  })

  test.each([
    ['eu-west-1', 'backups.s3.eu-west-1.amazonaws.com'],
    ['cn-north-1', 'backups.s3.cn-north-1.amazonaws.com.cn'],
  ])(
    'S3 - Amazon’s own in %s gets a checksum, which buckets with Object Lock want, and is at %s',
    async (region, host) => {
      const config = { type: 's3', ...KEYS, region, bucket: 'backups', path: 'db' } as const
      const client = createClient(config, await createAgents({}))
      const sent: HttpRequest[] = []
      // Nothing leaves this process.
      client.middlewareStack.add(
        () => async (args) => {
          sent.push(args.request as HttpRequest)
          return { response: {}, output: { $metadata: {} } }
        },
        { step: 'finalizeRequest', priority: 'low' },
      )
      await new S3Library(config, client).upload('db.gz', await fileWith('x'), { id: '1' }, signal)
      expect(sent).toMatchObject([{ hostname: host, headers: { 'x-amz-checksum-crc32': 'jNwWgw==' } }])
    },
  )

  test('S3 - is described by its usual name', () => {
    expect(storageAt('https://s3.eu-west-1.amazonaws.com').url).toBe('s3://b/backups/db gz')
    expect(storageAt('https://minio.example.org/').url).toBe('https://minio.example.org/b/backups/db gz')
  })
})
