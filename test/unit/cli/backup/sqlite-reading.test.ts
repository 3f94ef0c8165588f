/** Files that other programs have left or still have open. Here these programs use the SQLite in Node. */
import { appendFileSync, copyFileSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openSqliteReading } from '../../../../src/cli/backup/sqlite-file.ts'
import { fakeServer, STATUS, shell } from '../shell/fake-server.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

function open(path: string): DatabaseSync {
  const database = new DatabaseSync(path)
  onTestFinished(() => {
    if (database.isOpen) database.close()
  })
  return database
}

/** An open database. All its rows except the first are in the write-ahead log. */
function live(): { path: string; database: DatabaseSync } {
  const path = join(temporaryDirectory(), 'live.db')
  const database = open(path)
  database.exec('PRAGMA journal_mode = WAL; CREATE TABLE t (v); INSERT INTO t VALUES (1)')
  database.exec('PRAGMA wal_checkpoint; PRAGMA wal_autocheckpoint = 0; INSERT INTO t VALUES (2)')
  return { path, database }
}

async function gathered(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const all: Buffer[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all)
}

async function bytesOf(path: string): Promise<Buffer> {
  const { size, chunks } = await openSqliteReading(path)
  const bytes = await gathered(chunks())
  expect(bytes.length).toBe(size)
  return bytes
}

function valuesIn(bytes: Buffer): unknown[] {
  const path = join(temporaryDirectory(), 'copy.db')
  writeFileSync(path, bytes)
  const database = open(path)
  expect(database.prepare('PRAGMA integrity_check').get()).toEqual({ integrity_check: 'ok' })
  return database
    .prepare('SELECT v FROM t')
    .all()
    .map(({ v }) => v)
}

describe('a write-ahead log', () => {
  test('its rows - are there, even through a link', async () => {
    const { path } = live()
    expect(valuesIn(await bytesOf(path))).toEqual([1, 2])
    const link = join(temporaryDirectory(), 'link.db')
    symlinkSync(path, link)
    expect(valuesIn(await bytesOf(link))).toEqual([1, 2])
  })

  test('a file extended by the log - has its full length', async () => {
    const { path, database } = live()
    database.exec(
      'WITH n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n LIMIT 500) INSERT INTO t SELECT hex(zeroblob(1000)) FROM n',
    )
    const bytes = await bytesOf(path)
    expect([bytes.length > 500 * 1_000, valuesIn(bytes).length]).toEqual([true, 502])
  })

  test('an open transaction - is left out', async () => {
    const { path, database } = live()
    database.exec('PRAGMA cache_size = 1; BEGIN; CREATE TABLE u (v)')
    for (let i = 0; i < 50; i++) database.exec('INSERT INTO u VALUES (zeroblob(4000))')
    expect(readFileSync(`${path}-wal`).length).toBeGreaterThan(100_000)
    expect(valuesIn(await bytesOf(path))).toEqual([1, 2])
  })

  test('damaged - counts up to the damage, as in SQLite', async () => {
    const { path, database } = live()
    database.exec('INSERT INTO t VALUES (3)')
    const copy = join(temporaryDirectory(), 'copy.db')
    copyFileSync(path, copy)
    const log = readFileSync(`${path}-wal`)
    // The log was started again with row 2. The frames after row 3 are from the previous round.
    const frameBytes = 24 + 4096
    log[32 + 2 * frameBytes - 1]! ^= 1
    writeFileSync(`${copy}-wal`, log)
    expect(valuesIn(await bytesOf(copy))).toEqual([1, 2])
    writeFileSync(`${copy}-wal`, log.subarray(0, 20))
    expect(valuesIn(await bytesOf(copy))).toEqual([1])
  })
})

describe('another program', () => {
  test('has written meanwhile - the copy is refused', async () => {
    const { path, database } = live()
    const { chunks } = await openSqliteReading(path)
    database.exec('INSERT INTO t VALUES (3)')
    // Later commits are in the log, after the part that is read.
    expect(valuesIn(await gathered(chunks()))).toEqual([1, 2])
    database.exec('PRAGMA wal_checkpoint')
    await expect(gathered(chunks())).rejects.toThrow(/was changed by another program while it was read/)
  })

  test('is changing the file, or was when it ended - is reported', async () => {
    const path = join(temporaryDirectory(), 'live.db')
    const database = open(path)
    database.exec('CREATE TABLE t (v); PRAGMA journal_mode = PERSIST; INSERT INTO t VALUES (1)')
    expect(valuesIn(await bytesOf(path))).toEqual([1])
    database.exec('PRAGMA cache_size = 1; BEGIN')
    for (let i = 0; i < 50; i++) database.exec('INSERT INTO t VALUES (zeroblob(4000))')
    await expect(openSqliteReading(path)).rejects.toThrow(/has an unfinished transaction/)
  })
})

test('.restore and .boot - send all of it, or nothing', async () => {
  const { path } = live()
  const bodies: string[] = []
  const { port } = await fakeServer(({ url, body }) => {
    if (url === '/status') return { body: JSON.stringify(STATUS) }
    bodies.push(body)
    return url === '/boot' ? {} : { body: '{"results":[]}' }
  })
  expect((await shell(port, [`.restore ${path}`, `.boot ${path}`])).code).toBe(0)
  const whole = (await bytesOf(path)).toString()
  expect(bodies).toEqual([whole, whole])
  appendFileSync(`${path}-journal`, Buffer.from('d9d505f920a163d7', 'hex'))
  expect(await shell(port, [`.restore ${path}`])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^ERR! .* has an unfinished transaction/),
  })
  expect(bodies).toHaveLength(2)
})
