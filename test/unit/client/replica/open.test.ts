/** Copies in a directory, as programs in Node keep them. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createPrng } from '../../../../src/base/index.ts'
import { DEVICE_FILES } from '../../../../src/client/replica/device-storage.ts'
import { openNodeThread } from '../../../../src/client/replica/host/node-thread.ts'
import { openReplica, type ReplicaOptions } from '../../../../src/client/replica/open-replica.ts'
import { compileSqlite } from '../../../../src/sql/index.ts'
import { SimulatedCluster } from './mock-cluster.ts'

const schema = [
  { name: 'notes', sql: ['CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)'], key: ['id'] },
]
const time = { nowMs: Date.now(), sleep: async () => {} }
const cluster = new SimulatedCluster({ sqlite: compileSqlite(), time, prng: createPrng(1), schema })
cluster.faults = 0

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'copies-'))
  cluster.isReachable = true
})
afterEach(() => rmSync(directory, { recursive: true, force: true }))

const open = (options: Partial<ReplicaOptions> = {}) =>
  openReplica(
    {
      cluster: cluster.side(),
      identify: async () => ({ kind: 'person', name: 'acme:ann', rights: ['rows'], isCurrent: () => true }),
      program: ['shop'],
      owner: undefined,
      timeoutMs: 60_000,
      openThread: openNodeThread,
    },
    { tables: ['notes'], owner: 'ann', directory, ...options },
  )

test('a copy in a directory - is there without a connection, for its owner only', async () => {
  const replica = await open()
  const write = await replica.write({ sql: 'INSERT INTO notes (text) VALUES (?)', positional: ['mine'] })
  expect(await write.outcome).toEqual({ kind: 'done', counts: [1] })
  await replica.close()
  cluster.isReachable = false
  await using again = await open()
  expect((await again.query('SELECT text FROM notes')).rows).toEqual([{ text: 'mine' }])
  await expect(open({ owner: 'bob', timeoutMs: 1 })).rejects.toMatchObject({ code: 'REPLICA_NOT_COMPLETE' })
})

test('a copy in a directory - can only be read by its user, and opened by one program', async () => {
  await using _ = await open()
  const [copy = ''] = readdirSync(directory)
  const modes = DEVICE_FILES.map((name) => statSync(join(directory, copy, name)).mode & 0o777)
  expect(new Set(modes)).toEqual(new Set([0o600]))
  await expect(open()).rejects.toMatchObject({ code: 'REPLICA_IN_USE' })
})

test('a copy in a directory - leaves nothing when it is removed', async () => {
  const replica = await open()
  await replica.remove()
  expect(readdirSync(directory)).toEqual([])
  await expect(replica.query('SELECT 1')).rejects.toMatchObject({ code: 'REPLICA_CLOSED' })
})

test('a copy in a directory - is removed even if it is closed meanwhile', async () => {
  const replica = await open()
  await Promise.all([replica.remove(), replica.close()])
  expect(readdirSync(directory)).toEqual([])
})

test('a copy - needs tables and an owner', async () => {
  await expect(open({ tables: [] })).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  await expect(open({ owner: '' })).rejects.toMatchObject({ code: 'CLIENT_CONFIG_INVALID' })
})
