/**
 * Automatic backups to S3 and Google Cloud Storage, with rqlite's configuration files, on servers by others: moto,
 * which checks signatures with Amazon's own code, and an emulator of Google's API.
 */
import { generateKeyPairSync } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  createAutoBackupConfig,
  createAutoRestoreConfig,
  createNode,
  type NodeOptions,
} from '../../../src/index.ts'
import { stockCheck, stockRows } from '../../stock-sqlite.ts'
import { install, PythonServer } from './python.ts'

/** The extra `server` would install much more, for other services of Amazon. */
const MOTO = ['moto[s3]==5.2.7', 'flask==3.1.3', 'flask-cors==6.0.5']
const GOOGLE = 'gcp-storage-emulator==2026.7.19'
const S3_CLIENT = fileURLToPath(new URL('s3.py', import.meta.url))
const WAIT = { timeout: 60_000, interval: 50 }
const TIMEOUT_MS = 300_000

async function scratchDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-storage-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return directory
}

async function start(id: string, options: Partial<NodeOptions>) {
  const dataDir = join(await scratchDirectory(), id)
  const node = await createNode({ dataDir, nodeId: id, clusterSecret: 'of this test', ...options })
  onTestFinished(() => node.stop())
  await vi.waitFor(() => expect(node.cluster.ready).toBe(true), WAIT)
  return node
}

/** What is stored with a backup, besides the id of the cluster. */
const idOf = (index: number): unknown => expect.stringMatching(`^${index} of `)

/** Larger than one part, and incompressible. */
const LARGE = ['CREATE TABLE t (v)', 'INSERT INTO t VALUES (randomblob(9000000)), (1)']

/** Backs up a node with `backup`, and starts another from `restore`. Returns the log index of the backup. */
async function thereAndBack(backup: object, restore: object, env: Record<string, string>): Promise<number> {
  const common = { version: 1, interval: '100ms' }
  const autoBackup = createAutoBackupConfig(JSON.stringify({ ...common, ...backup }), env)
  const before = await start('before', { autoBackup })
  await before.database.execute(LARGE)
  const status = async () => (await before.cluster.status()).outbound.autoBackup
  await vi.waitFor(async () => {
    const { lastIndex, failure } = (await status())!
    expect({ failure, lastIndex }).toEqual({ lastIndex: (await before.cluster.status()).dbAppliedIndex })
  }, WAIT)
  const { lastIndex } = (await status())!
  await before.stop()

  const autoRestore = createAutoRestoreConfig(JSON.stringify({ version: 1, ...restore }), env)
  const after = await start('after', { autoRestore })
  const { results } = await after.database.query(['SELECT count(*), max(length(v)) FROM t'])
  expect(results).toMatchObject([{ values: [[2, 9_000_000]] }])
  return lastIndex
}

test('storage conformance - S3', { timeout: TIMEOUT_MS }, async () => {
  const python = await install(MOTO)
  const { url } = await PythonServer.start(python, 'moto_server', (port) => ['-H', '127.0.0.1', '-p', port])
  const { id, secret } = (await python.run(S3_CLIENT, 'setup', url, 'backups')) as {
    id: string
    secret: string
  }
  const keys = { access_key_id: '$ID', secret_access_key: '$SECRET', region: 'eu-west-1' }
  const where = { endpoint: url, bucket: 'backups', path: 'debros/of this test.gz', force_path_style: true }
  const s3 = { type: 's3', sub: { ...keys, ...where } }
  const lastIndex = await thereAndBack(s3, s3, { ID: id, SECRET: secret })

  // Amazon's own client finds the same object that rqlite would have stored.
  const file = join(await scratchDirectory(), 'db.gz')
  const metadata = await python.run(S3_CLIENT, 'read', url, 'backups', where.path, id, secret, file)
  expect(metadata).toEqual({ 'x-rqlite-auto-backup-id': idOf(lastIndex) })
  const database = gunzipSync(await readFile(file))
  expect(stockCheck(database)).toBe('ok')
  expect(stockRows(database, 'SELECT count(*) FROM t')).toEqual([[2]])

  const wrong = createAutoBackupConfig(JSON.stringify({ version: 1, interval: '100ms', ...s3 }), {
    ...{ ID: id, SECRET: 'wrong' },
  })
  const node = await start('refused', { autoBackup: wrong })
  await node.database.execute(['CREATE TABLE t (v)'])
  await vi.waitFor(async () => {
    const { failure } = (await node.cluster.status()).outbound.autoBackup!
    expect(failure).toMatch(/^the object store responded with 403 SignatureDoesNotMatch/)
  }, WAIT)
})

test('storage conformance - Google Cloud Storage', { timeout: TIMEOUT_MS }, async () => {
  const python = await install([GOOGLE])
  const { url } = await PythonServer.start(python, 'gcp-storage-emulator', (port) => [
    ...['start', '--host', '127.0.0.1', '--port', port, '--in-memory', '--default-bucket', 'backups'],
  ])
  const tokens = createServer((_, response) => response.end('{"access_token":"t","expires_in":3600}'))
  await new Promise<void>((resolve) => tokens.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void tokens.close())
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const credentials = join(await scratchDirectory(), 'key.json')
  await writeFile(
    credentials,
    JSON.stringify({
      client_email: 'debros@example.org',
      private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
      token_uri: `http://127.0.0.1:${(tokens.address() as AddressInfo).port}/token`,
    }),
  )
  const sub = {
    endpoint: url,
    project_id: 'p',
    bucket: 'backups',
    name: 'debros/db.gz',
    credentials_path: '$KEY',
  }
  const gcs = { type: 'gcs', sub }
  const lastIndex = await thereAndBack(gcs, gcs, { KEY: credentials })
  const answer = await fetch(`${url}/storage/v1/b/backups/o/${encodeURIComponent(sub.name)}`)
  expect(await answer.json()).toMatchObject({ metadata: { 'rqlite-auto-backup-id': idOf(lastIndex) } })
})
