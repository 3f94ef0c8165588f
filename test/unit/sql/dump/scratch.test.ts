import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Scratch } from '../../../../src/sql/dump/scratch.ts'
import { sqliteCode } from '../../../../src/sql/shipped-sqlite.ts'
import { compileSqlite } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { createSqlScratch } from '../../../../src/sql/threads/scratch-thread.ts'
import { collect } from '../../../chunks.ts'
import { stockCheck, stockFile, stockRows, withStockSqlite } from '../../../stock-sqlite.ts'
import { binary, NAMESPACE, TestEngine } from '../support.ts'

/** Without FTS5 and R*Tree. */
const older = compileSqlite(sqliteCode('rules-0'))

/** The result of checking a file. */
function checked(bytes: Uint8Array, build = binary): Buffer {
  const scratch = new Scratch(build)
  scratch.write(bytes)
  scratch.check()
  return Buffer.concat([...scratch.read()])
}

const TABLE = 'CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE INDEX i ON t (v);'
const ROWS =
  "WITH RECURSIVE n(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM n WHERE x < 2000) INSERT INTO t (v) SELECT 'row ' || x FROM n;"

describe('a file that is checked', () => {
  test.each([
    ['as it comes', ''],
    ['in write-ahead-log mode', 'PRAGMA journal_mode = WAL'],
    ['with large pages', 'PRAGMA page_size = 65536'],
    ['with small pages', 'PRAGMA page_size = 512'],
    ['in UTF-16', "PRAGMA encoding = 'UTF-16le'"],
    ['that gives back pages', 'PRAGMA auto_vacuum = FULL'],
    ['with user version', 'PRAGMA user_version = 77'],
  ])('%s - is converted to our format, with the same contents', (_, settings) => {
    const file = stockFile(TABLE + ROWS, settings)
    const image = checked(file)
    expect(image.length).toBe(file.length)
    expect(image.subarray(18, 20)).toEqual(Buffer.of(1, 1))
    expect(image.readUInt32BE(24)).toBe(1)
    expect(image.readUInt32BE(92)).toBe(1)
    expect(image.readUInt32BE(28)).toBe(image.length / stockPageSize(image))
    expect(stockCheck(image)).toBe('ok')
    expect(stockRows(image, "SELECT count(*), max(v) FROM t WHERE v >= 'row'")).toEqual([[2000, 'row 999']])
    expect(stockRows(image, 'PRAGMA user_version')).toEqual(stockRows(file, 'PRAGMA user_version'))
    expect(checked(image).equals(image)).toBe(true)
  })

  test.each([
    [
      'a value',
      'CREATE TABLE t (a, v); INSERT INTO t VALUES (1, zeroblob(134217729))',
      /table t .* column v;/,
    ],
    [
      'a row',
      'CREATE TABLE "a b" (k PRIMARY KEY, g AS (k || k), x) WITHOUT ROWID; INSERT INTO "a b" VALUES (zeroblob(70000000), zeroblob(70000001))',
      /table a b has 140000001 bytes, .* column x; .* at most 134217728\./,
    ],
  ])('%s that could not be read later is refused, and found', (_, sql, message) => {
    expect(() => checked(stockFile(sql))).toThrow(
      expect.objectContaining({ code: 'SQL_IMAGE_INVALID', message: expect.stringMatching(message) }),
    )
  })

  test('remains in free pages are not loaded', () => {
    const file = stockFile(
      `${TABLE} INSERT INTO t (v) VALUES ('${'forget me '.repeat(5000)}'); DELETE FROM t`,
    )
    const image = checked(file)
    const left = (bytes: Buffer): number => bytes.toString('latin1').split('forget me').length - 1
    expect(left(file)).toBeGreaterThan(4000)
    expect(left(image)).toBeLessThan(1000) // in the page that lists the free ones
    expect(stockCheck(image)).toBe('ok')
  })

  test('pages behind its end are cut off', () => {
    const file = stockFile(TABLE + ROWS)
    expect(checked(Buffer.concat([file, Buffer.alloc(8192, 7)])).equals(checked(file))).toBe(true)
  })

  test('rows that violate a constraint are not damage', () => {
    const file = stockFile(
      'CREATE TABLE t (v CHECK (v > 0)); PRAGMA ignore_check_constraints = ON; INSERT INTO t VALUES (-1)',
    )
    expect(stockRows(checked(file), 'SELECT v FROM t')).toEqual([[-1]])
  })

  test('a full-text index that lags behind its documents is not damage', () => {
    const file = stockFile(
      `CREATE TABLE t (v); CREATE VIRTUAL TABLE f USING fts4(content="t", v); INSERT INTO t VALUES ('new')`,
    )
    expect(stockCheck(file)).toMatch(/malformed inverted index/)
    expect(stockRows(checked(file), 'SELECT v FROM t')).toEqual([['new']])
  })

  const FAILING_COLUMN =
    "CREATE TABLE g (a); INSERT INTO g VALUES ('{'); ALTER TABLE g ADD b TEXT AS (json(a));"

  test('a generated column that fails is not damage, and hides none', () => {
    expect(() => checked(stockFile(FAILING_COLUMN))).not.toThrow()
    for (const sql of [FAILING_COLUMN, 'CREATE VIRTUAL TABLE v USING rtree(id, a, b); DROP TABLE v_node']) {
      const file = withStockSqlite(indexOutOfStep(), (database) => {
        database.enableDefensive?.(false)
        database.exec(sql)
        return readFileSync(database.location())
      })
      expect(() => checked(file)).toThrow(/index i|missing from index/)
    }
  })

  test('a page that nothing uses is found beside a virtual table', () => {
    const file = stockFile('CREATE VIRTUAL TABLE f USING fts5(b)')
    const longer = Buffer.concat([file, Buffer.alloc(4096)])
    longer.writeUInt32BE(longer.length / 4096, 28)
    expect(() => checked(longer)).toThrow(/never used/)
  })

  const good = stockFile(TABLE + ROWS)
  const withByte = (at: number, value: number): Buffer => {
    const file = Buffer.from(good)
    file[at] = value
    return file
  }
  const noise = Buffer.concat([
    good.subarray(0, 100),
    Buffer.from(Array.from({ length: good.length - 100 }, (_, i) => (i * 7919) % 251)),
  ])

  test.each<[string, Buffer, RegExp]>([
    ['nothing', Buffer.alloc(0), /too short/],
    ['only the magic', good.subarray(0, 16), /too short/],
    ['another file', Buffer.alloc(4096, 'x'), /no SQLite file/],
    ['a page size that is none', withByte(17, 7), /pages have/],
    ['half a page', good.subarray(0, 6000), /middle of a page/],
    ['cut off', good.subarray(0, good.length - 4096), /should have \d+ pages, and has \d+/],
    ['a format of the future', withByte(18, 3), /format is unknown/],
    ['random bytes behind the header', noise, /./],
    [
      'a page that is damaged',
      Buffer.concat([good.subarray(0, 8192), Buffer.alloc(4096, 0xff), good.subarray(12_288)]),
      /./,
    ],
    ['an index that is not of its table', indexOutOfStep(), /index i|missing from index/],
    ['a schema that is no SQL', badSchema("'nonsense'"), /./],
    [
      'a trigger that would load code',
      badSchema(`'CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT load_extension(''evil''); END'`),
      /load_extension|malformed/,
    ],
  ])('%s - is refused', (_, file, reason) => {
    expect(() => checked(file)).toThrow(reason)
    try {
      checked(file)
    } catch (error) {
      expect(error).toMatchObject({ code: 'SQL_IMAGE_INVALID', outcome: 'not-applied', retryable: false })
    }
  })
})

describe('a file that needs missing features', () => {
  const made = (sql: string, functions: readonly string[] = []): Buffer =>
    withStockSqlite(new Uint8Array(0), (database) => {
      database.enableDefensive?.(false)
      for (const name of functions) database.function(name, { deterministic: true, varargs: true }, () => 1)
      database.exec(sql)
      return readFileSync(database.location() ?? '')
    })

  test.each([
    [
      'CREATE VIRTUAL TABLE docs USING fts5(v); CREATE VIRTUAL TABLE "my boxes" USING rtree(id, a, b)',
      'module fts5 (table docs), module rtree (table my boxes)',
    ],
    [
      `CREATE VIRTUAL TABLE docs USING fts4(v, tokenize=simple); PRAGMA writable_schema = ON;
       UPDATE sqlite_schema SET sql = replace(sql, 'simple', 'icu') WHERE name = 'docs'`,
      'tokenizer icu (table docs)',
    ],
    [
      'CREATE TABLE t (v); CREATE TRIGGER loud AFTER UPDATE OF v ON t BEGIN SELECT own(new.v); END',
      'function own (trigger loud)',
    ],
    ['CREATE TABLE t (v); CREATE INDEX i ON t (own(v))', 'function own (index i)'],
    ['CREATE TABLE t (v CHECK (own(v)))', 'function own (table t)'],
    ['CREATE TABLE t (v, w AS (Own(v)) STORED)', 'function Own (table t)'],
    [
      `CREATE VIEW v AS SELECT own(1) AS x;
       CREATE TRIGGER loud INSTEAD OF INSERT ON v BEGIN SELECT 1; END`,
      'function own (view v)',
    ],
    [
      `CREATE TABLE t (v); CREATE INDEX i ON t (v COLLATE nocase); PRAGMA writable_schema = ON;
       UPDATE sqlite_schema SET sql = replace(sql, 'nocase', 'german') WHERE name = 'i'`,
      'collation german (index i)',
    ],
    [
      Array.from({ length: 7 }, (_, i) => `CREATE TABLE t${i} (v DEFAULT (own(1)));`).join(''),
      'function own (table t0, table t1, table t2, table t3, table t4 and 2 more)',
    ],
  ])('%s - is refused, with names', (sql, names) => {
    expect(() => checked(made(sql, ['own']), older)).toThrow(
      expect.objectContaining({
        code: 'SQL_IMAGE_INVALID',
        message: `not a database that can be loaded: it needs what is not part of this SQLite: ${names}`,
      }),
    )
  })

  test('missing features that are only read, or that nobody has, are no reason to refuse it', () => {
    const file = made(
      `CREATE TABLE t (v); CREATE VIEW v AS SELECT own(v) FROM t;
       CREATE TRIGGER broken AFTER INSERT ON t BEGIN INSERT INTO dropped VALUES (1); END`,
      ['own'],
    )
    expect(stockCheck(checked(file))).toBe('ok')
  })
})

function stockPageSize(image: Buffer): number {
  return Number(stockRows(image, 'PRAGMA page_size')[0]?.[0])
}

function indexOutOfStep(): Buffer {
  // The rows of one file with the index of another.
  const file = stockFile(`${TABLE} INSERT INTO t (v) VALUES ('same length 1'), ('same length 2')`)
  const at = file.lastIndexOf('same length 1')
  file.write('same length 9', at)
  return file
}

/** A schema that no statement could create, written directly into the schema table. */
function badSchema(sql: string): Buffer {
  return withStockSqlite(new Uint8Array(0), (database) => {
    database.enableDefensive?.(false)
    database.exec(TABLE)
    database.exec('PRAGMA writable_schema = ON')
    database.exec(
      `INSERT INTO sqlite_schema (type, name, tbl_name, rootpage, sql) VALUES ('trigger', 'x', 't', 0, ${sql})`,
    )
    return readFileSync(database.location() ?? '')
  })
}

test('a scratch thread - takes a file, works on it, reports the result, and ends', async () => {
  await using scratch = createSqlScratch()
  const engine = new TestEngine()
  engine.execute(
    'CREATE TABLE t (v)',
    "INSERT INTO t VALUES ('one')",
    'CREATE TABLE gap (v)',
    'INSERT INTO gap VALUES (zeroblob(100000))',
    'DROP TABLE gap',
  )
  const snapshot = engine.engine.snapshotDatabase(NAMESPACE)
  await scratch.write(
    (async function* () {
      for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) yield chunk
    })(),
  )
  await scratch.check()
  const before = await collect(scratch.file())
  await scratch.vacuum()
  const after = await collect(scratch.file())
  expect(after.length).toBeLessThan(before.length)
  expect(stockRows(after, 'SELECT v FROM t')).toEqual([['one']])
  expect((await collect(await scratch.dump())).toString()).toContain(`INSERT INTO "t" VALUES('one');`)
  await scratch.end()
  await expect(scratch.check()).rejects.toMatchObject({ code: 'SQL_SCRATCH_FAILED' })
})

test('a scratch thread - checks a file on disk, without changing it', async () => {
  await using scratch = createSqlScratch()
  const engine = new TestEngine()
  engine.execute(
    'CREATE TABLE t (v)',
    'CREATE INDEX i ON t (v)',
    'INSERT INTO t VALUES (zeroblob(20000)), (1), (2)',
  )
  const snapshot = engine.engine.snapshotDatabase(NAMESPACE)
  const chunks: Uint8Array[] = []
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
  const file = Buffer.concat(chunks)
  file.fill(2, 18, 20) // like a backup in write-ahead-log mode
  const directory = mkdtempSync(join(tmpdir(), 'scratch-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'db')
  writeFileSync(path, file)
  await scratch.checkAt(path)
  expect(readFileSync(path).equals(file)).toBe(true)
  writeFileSync(path, file.subarray(0, -4096))
  await expect(scratch.checkAt(path)).rejects.toThrow(/it should have \d+ pages/)
  // An index without the content of its table.
  writeFileSync(path, Buffer.from(file).fill(0, 2 * 4096, 3 * 4096))
  await expect(scratch.checkAt(path)).rejects.toMatchObject({ code: 'SQL_IMAGE_INVALID' })
  await expect(scratch.checkAt(`${path}.not`)).rejects.toThrow(/ENOENT/)
})

test('a scratch thread - an invalid file is reported as such, and the thread is not harmed', async () => {
  await using scratch = createSqlScratch()
  await scratch.write(
    (async function* () {
      yield Buffer.alloc(5000, 1)
    })(),
  )
  await expect(scratch.check()).rejects.toMatchObject({ code: 'SQL_IMAGE_INVALID' })
  await expect(scratch.vacuum()).rejects.toMatchObject({ code: 'SQL_SCRATCH_FAILED' })
})

describe('a virtual table in a file', () => {
  test('must be spelled as SQLite does, as it is recognized by that', () => {
    const source = new TestEngine()
    source.execute('CREATE VIRTUAL TABLE f USING fts4( x )')
    const snapshot = source.engine.snapshotDatabase(NAMESPACE)
    const chunks: Uint8Array[] = []
    for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
    snapshot.release()
    const file = Buffer.concat(chunks)
    const check = (): void => {
      const scratch = new Scratch(binary)
      scratch.write(file)
      scratch.check()
    }
    expect(check).not.toThrow()
    file.write('CREATE   VIRTUAL TABLE f USING fts4(x)', file.indexOf('CREATE VIRTUAL TABLE f'))
    expect(check).toThrow('its schema is damaged')
  })
})

test('a copy with a directory - is checked, compacted and dumped without being in memory', {
  tags: 'release',
}, () => {
  const directory = mkdtempSync(join(tmpdir(), 'debros-scratch-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const rows = 120
  const file = stockFile(`CREATE TABLE t (v);
    WITH RECURSIVE n(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM n WHERE x < ${rows})
    INSERT INTO t SELECT randomblob(1000000) FROM n; CREATE TABLE small AS SELECT 'kept' AS v`)
  const scratch = new Scratch(binary, directory)
  const before = process.memoryUsage().arrayBuffers
  for (let at = 0; at < file.length; at += 65_536) scratch.write(file.subarray(at, at + 65_536))
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(file.length / 2)
  scratch.check()
  scratch.vacuum()
  expect(Buffer.concat([...scratch.dump(['small'])]).toString()).toContain("'kept'")
  const sums = 'SELECT count(*), max(hex(substr(v, -8))) FROM t'
  expect(stockRows(Buffer.concat([...scratch.read()]), sums)).toEqual(stockRows(file, sums))
})
