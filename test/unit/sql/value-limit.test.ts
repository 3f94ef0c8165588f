import { beforeEach, describe, expect, it } from 'vitest'
import { stmt, TestEngine } from './support.ts'

const valueBytesMax = 100_000
const LIMITS = { stepsMax: 4_000_000, countsWork: true, valueBytesMax }
const TOO_BIG = { kind: 'error', message: expect.stringMatching(/too big: .* at most 100000 bytes/) }

let db: TestEngine
beforeEach(() => {
  db = new TestEngine()
  db.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, v, n)', 'CREATE INDEX t_v ON t (v)')
})

describe('valueBytesMax', () => {
  it.each([
    stmt('INSERT INTO t (v) VALUES (?)', [new Uint8Array(valueBytesMax + 1)]),
    stmt(`INSERT INTO t (v) VALUES (x'${'00'.repeat(valueBytesMax + 1)}')`),
    stmt('INSERT INTO t (v) VALUES (zeroblob(1e8))'),
    stmt('INSERT INTO t (v, n) VALUES (zeroblob(60000), zeroblob(60000))'),
  ])('rejects a larger value or row - %#', (statement) => {
    expect(db.apply([statement], LIMITS)).toEqual([TOO_BIG])
    expect(db.value('SELECT count(*) FROM t')).toBe(0)
  })

  it('undoes the whole statement, also where SQLite would keep its first rows', () => {
    const insert = "INSERT INTO t (v, n) SELECT value, zeroblob(value) FROM json_each('[1, 99999]')"
    const plain = 'UPDATE t SET v = id, n = n || n'
    db.execute("INSERT INTO t VALUES (1, 0, 'x'), (2, 0, printf('%.*c', 60000, 'x'))")
    for (const sql of [insert, plain]) {
      for (const stepsMax of [4_000_000, 200_000])
        expect(db.apply([sql], { ...LIMITS, stepsMax })).toEqual([TOO_BIG])
    }
    expect(db.rows('SELECT id, v FROM t')).toEqual([
      [1, 0],
      [2, 0],
    ])
    expect(db.value('PRAGMA integrity_check')).toBe('ok')
  })

  it('applies to rows even if it is tiny, and to that request only', () => {
    const insert = 'INSERT INTO t (v) VALUES (zeroblob(200))'
    const results = db.apply([insert, 'CREATE TABLE u (x)'], { ...LIMITS, valueBytesMax: 100 })
    expect([...results, ...db.execute(insert)].map(({ kind }) => kind)).toEqual(['error', 'write', 'write'])
  })

  it('lets larger stored values be read, sorted, kept and deleted, but not grow', () => {
    db.execute('INSERT INTO t VALUES (1, zeroblob(500000), 2), (2, zeroblob(400000), 2)')
    const [read] = db.read(['SELECT v, length(hex(v)) FROM t ORDER BY -id + n'], { valueBytesMax })
    expect(read.values.map(([v]) => v.length)).toEqual([400_000, 500_000])
    expect(db.apply(['UPDATE t SET n = 3 WHERE id = 1'], LIMITS)).toMatchObject([{ rowsAffected: 1 }])
    expect(db.apply(["UPDATE t SET v = v || 'more' WHERE id = 1"], LIMITS)).toEqual([TOO_BIG])
    expect(db.apply(['DELETE FROM t WHERE n > 0'], LIMITS)).toMatchObject([{ rowsAffected: 2 }])
  })

  it.each([true, false])('rejects a long literal of a view - cached statement: %s', (isCached) => {
    const insert = 'INSERT INTO t (v) SELECT length(text) FROM long'
    db.execute(`CREATE VIEW long AS SELECT '${'x'.repeat(valueBytesMax + 1)}' AS text`)
    if (isCached) db.execute(insert)
    expect(db.apply([insert], LIMITS)).toEqual([TOO_BIG])
    expect(db.execute(insert)).toMatchObject([{ rowsAffected: 1 }])
  })

  it('bounds the values, the results and the memory of a read', () => {
    const rows =
      'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 200) SELECT zeroblob(99000) FROM c'
    const columns = `SELECT ${Array.from({ length: 1500 }, (_, i) => `zeroblob(${99_000 - i})`)}`
    const failure = (sql: string) => db.read([sql], { valueBytesMax })[0].message
    expect(failure('SELECT length(randomblob(5e7))')).toMatch(/^string or blob too big/)
    expect(failure(rows)).toMatch(/^result too big/)
    expect(failure(columns)).toBe('out of memory')
    expect(db.read([rows], { valueBytesMax, resultBytesMax: Infinity })[0].kind).toBe('rows')
    expect(db.value('SELECT length(randomblob(1e6))')).toBe(1e6)
  })
})
