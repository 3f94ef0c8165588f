/** Keys and SQL files, as other systems save them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { clientConfig } from '../../../src/cli/connect/client-options.ts'
import { connectionInit } from '../../../src/cli/http/connection.ts'
import { readMigrations } from '../../../src/cli/migrate/folder.ts'
import { parseMigration } from '../../../src/cli/migrate/script.ts'
import { fakeIo } from './fake-io.ts'
import { DEBROS_STATUS, fakeServer, shell } from './shell/fake-server.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const ENCODINGS = Object.entries({
  'UTF-8': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
})
const INSERT = "INSERT INTO t VALUES ('a\rb');"

test.each(ENCODINGS)('key and user files - in %s', (_, encode) => {
  const file = join(temporaryDirectory(), 'key')
  writeFileSync(file, encode('ops:secret\r\n'))
  expect(clientConfig({ keyFile: file }, fakeIo()).apiKey).toBe('ops:secret')
  expect(connectionInit({ userFile: file }, {}).credentials).toEqual({ username: 'ops', password: 'secret' })
})

test.each(ENCODINGS)('a migration with CR line ends - in %s', (_, encode) => {
  const folder = temporaryDirectory()
  const path = join(folder, '1.sql')
  writeFileSync(path, encode(`-- it's first\r-- migrate:up\r${INSERT}\r-- migrate:down\rDROP TABLE t;\r`))
  const [file] = readMigrations(folder, () => {})
  expect(parseMigration(file, () => {}).statements).toEqual([{ sql: INSERT, place: `${path}:3` }])
})

test('UTF-16 without a mark - is rejected in keys, migrations and scripts', async () => {
  const folder = temporaryDirectory()
  const [file, bytes] = [join(folder, '1.sql'), Buffer.from(INSERT, 'utf16le')]
  writeFileSync(file, bytes)
  const cause = /line 1 has a NUL character, as UTF-16/
  expect(() => clientConfig({ keyFile: file }, fakeIo())).toThrow(cause)
  expect(() => readMigrations(folder, () => {})).toThrow(cause)
  const { port, asked } = await fakeServer(() => [], DEBROS_STATUS)
  expect([(await shell(port, bytes)).stderr, asked]).toEqual([expect.stringMatching(cause), []])
})

test('a script with CR line ends - runs in the shell', async () => {
  const { port, asked } = await fakeServer(() => [{ rows_affected: 1 }], DEBROS_STATUS)
  await shell(port, [`-- first\r${INSERT}\r.quit\rDROP TABLE t;`])
  expect(JSON.parse(asked.at(-1).body)).toEqual([INSERT])
})
