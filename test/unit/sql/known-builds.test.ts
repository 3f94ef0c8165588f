import { createHash } from 'node:crypto'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { BlockFile } from '../../../src/sql/pages/block-file.ts'
import { SessionFactory } from '../../../src/sql/session/session.ts'
import { BUILD_NAMES, readSqliteCode, sqliteCode } from '../../../src/sql/shipped-sqlite.ts'
import { NOTHING_STICKY } from '../../../src/sql/sqlite/connection.ts'
import { statementSeed } from '../../../src/sql/sqlite/random.ts'
import { compileSqlite, type SqliteBinary } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { TestEngine } from './support.ts'

/**
 * SQLite draws four random bytes when a transaction starts its journal, which would affect only the first statement
 * that writes. `Generator.takeBack` compensates for this, but relies on how the build uses its generator and what it
 * writes into a journal. Without it, replicas that batch entries differently would store different random numbers.
 */
function areDrawsAlike(binary: SqliteBinary): boolean {
  const { connection, vfs } = new SessionFactory(binary, false).open(new BlockFile(), NOTHING_STICKY)
  vfs.begin(0, 'write')
  connection.run('CREATE TABLE draws (drawn)')
  // Draws that end inside one block of the generator, and around the block's boundary.
  return [1, 59, 60, 61, 62, 63, 64, 65].every((bytes) => {
    const draw = `SELECT hex(randomblob(${bytes})) FROM (VALUES (1), (2))`
    const run = (take) => {
      connection.seed(statementSeed(bytes, 1, 2))
      return take()
    }
    const expected = run(() => connection.texts(draw))
    connection.run('DELETE FROM draws')
    run(() => connection.run(`INSERT INTO draws ${draw}`))
    connection.control('BEGIN')
    for (let i = 0; i < 2; i++) run(() => connection.run(`INSERT INTO draws ${draw}`))
    connection.control('COMMIT')
    const drawn = connection.texts('SELECT drawn FROM draws ORDER BY rowid')
    return drawn.join() === [...expected, ...expected, ...expected].join()
  })
}

it.each(BUILD_NAMES)('the build %s - draws the same random numbers in a shared transaction', (name) => {
  expect(areDrawsAlike(compileSqlite(sqliteCode(name)))).toBe(true)
})

it('a build that writes its journals differently - would be noticed', () => {
  const journalMagic = Buffer.from('d9d505f920a163d7', 'hex')
  const instantiate = () => {
    const instance = compileSqlite().instantiate()
    const { api, memory } = instance
    const addFunction = (callback, signature) => {
      if (signature !== 'iiiij') return api.addFunction(callback, signature) // not a file's read or write
      return api.addFunction((...values) => {
        const start = memory.bytes.subarray(Number(values[1]), Number(values[1]) + journalMagic.length)
        if (journalMagic.equals(start)) start.fill(0)
        return callback(...values)
      }, signature)
    }
    return { ...instance, api: { ...api, addFunction } }
  }
  expect(areDrawsAlike({ instantiate })).toBe(false)
})

it.each([
  ['rules-0', '73d823ac3bdf271c91d69517f3f32e0346a4d923b29874197fe4caeda1674e34'],
  ['rules-4', '50f145cc257272f1ce43c9d8bcd8a58deb930681b4326db6de0ce2436597c1ac'],
  ['rules-5', '9dba1520c857c67fac9e75e6afe157c5adb9aabbf1ebd9d0581676be7f95b8ba'],
  ['rules-6', 'b1ef59a73e0696a28decf3833b917d1cf9e9723beb7a176b634551cd20b54a65'],
  ['rules-7', '62e4b6a499c6204dee6a610ca58ed61f267593cb2a4a244c63119ec4b7689983'],
] as const)('the build %s - is frozen, so a change needs a new feature level', (name, sha256) => {
  expect(
    createHash('sha256')
      .update(readFileSync(`src/sql/builds/${name}.wasm`))
      .digest('hex'),
  ).toBe(sha256)
})

it('a changed build - is refused, and the error says where it is and what to do', () => {
  const folder = mkdtempSync(join(tmpdir(), 'debros-sqlite-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  cpSync('src/sql/builds', folder, { recursive: true })
  const read = () => readSqliteCode('rules-0', pathToFileURL(`${folder}/`))
  expect(read().wasm.length).toBeGreaterThan(500_000)

  const file = join(folder, 'rules-0.wasm')
  const bytes = readFileSync(file)
  bytes[bytes.length - 1]! ^= 1
  writeFileSync(file, bytes)
  expect(read).toThrow(expect.objectContaining({ code: 'SQL_BUILD_UNKNOWN' }))
  expect(read).toThrow(`the SQLite in ${file} is not the one that came with this version of debros`)
})

it('what an extension draws when a connection opens - is the same on every replica', () => {
  const [busy, idle] = [new TestEngine(), new TestEngine()]
  busy.query('SELECT randomblob(1000)')
  busy.execute('CREATE TABLE t (x)', 'INSERT INTO t VALUES (random())', 'DROP TABLE t')
  const drawn = [busy, idle].map((engine) => engine.value("SELECT hex(fts5_locale('de', 'x'))"))
  expect(drawn[0]).toMatch(/^[0-9A-F]{38,}$/)
  expect(drawn[1]).toBe(drawn[0])
})
