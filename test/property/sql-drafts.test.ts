/** Random transactions on drafts: their results are those of plain SQLite, and their commits store the same rows. */
import { DatabaseSync } from 'node:sqlite'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { NEWEST_LEVEL } from '../../src/base/index.ts'
import { OverlayFile } from '../../src/sql/drafts/overlay-file.ts'
import { BlockFile } from '../../src/sql/pages/block-file.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { localDraft } from '../unit/sql/drafts/local-draft.ts'
import { NAMESPACE, stmt, TestEngine } from '../unit/sql/support.ts'

const SCHEMA = [
  'CREATE TABLE t (id INTEGER PRIMARY KEY, x UNIQUE)',
  'CREATE TABLE c (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)',
  "INSERT INTO t VALUES (1, 'a'), (2, 'b')",
]
const CONTENTS = ['SELECT * FROM t', 'SELECT * FROM c', 'SELECT sql FROM sqlite_schema ORDER BY name']

const statement = fc
  .tuple(fc.nat(4), fc.nat(4))
  .chain(([a, b]) =>
    fc.constantFrom(
      ...['', 'OR FAIL', 'OR REPLACE', 'OR ROLLBACK'].map(
        (or) => `INSERT ${or} INTO t VALUES (${a}, ${b}), (${b + 3}, ${a + 2})`,
      ),
      `INSERT INTO t (x) VALUES (printf('%.*c', ${3000 * a + b}, 'x')) RETURNING id`,
      `UPDATE t SET x = ${a} WHERE id = ${b}`,
      `DELETE FROM t WHERE id = ${a} RETURNING x`,
      `INSERT INTO c VALUES (${a})`,
      `CREATE INDEX i${a % 2} ON c (t)`,
      `DROP INDEX i${a % 2}`,
      `ALTER TABLE t RENAME x TO x`,
      'CREATE TEMP TABLE u AS SELECT id FROM t',
      'INSERT INTO c SELECT id FROM u',
      ...['SAVEPOINT', 'RELEASE', 'ROLLBACK TO'].map((verb) => `${verb} s${a % 2}`),
      ...CONTENTS,
      'COMMIT',
    ),
  )

test('a draft behaves like SQLite, also after a rebase, and its commit makes the same changes', {
  tags: 'ci',
}, async () => {
  const engine = new TestEngine()
  const state = { ...NEW_SESSION, settings: { foreign_keys: 1 } }
  const steps = fc.array(fc.record({ sql: statement, rebases: fc.boolean() }), { maxLength: 25, size: 'max' })
  const property = fc.asyncProperty(
    fc.constantFrom('BEGIN', 'SAVEPOINT s0'),
    steps,
    async (begin, middle) => {
      using plain = new DatabaseSync(':memory:', { enableForeignKeyConstraints: true })
      const onPlain = (sql: string) => {
        try {
          return plain.prepare(sql).all().map(Object.values)
        } catch (error) {
          return (error as Error).message
        }
      }
      engine.execute('DROP TABLE IF EXISTS c', 'DROP TABLE IF EXISTS t', ...SCHEMA)
      plain.exec(SCHEMA.join(';'))
      const draft = localDraft(engine.engine, NAMESPACE, { state, limits: {} }, { now: Date.now, seed: 1 })
      for (const { sql, rebases } of [{ sql: begin }, ...middle, { sql: 'COMMIT' }, { sql: 'ROLLBACK' }]) {
        if (rebases) expect(await draft.rebase()).toBe(true)
        const { results, isOpen, commit } = await draft.run([stmt(sql)])
        expect(
          results.map((result) => result.values ?? result.message),
          sql,
        ).toEqual([onPlain(sql)])
        expect(isOpen, sql).toBe(plain.isTransaction)
        if (commit !== undefined) {
          const fields = {
            namespace: NAMESPACE,
            transaction: false,
            timeMs: 0,
            seed: 2,
            featureLevel: NEWEST_LEVEL,
          }
          engine.engine.apply([
            { index: 1, command: { ...fields, ...commit, mode: 'request' }, wantResults: false },
          ])
        }
        if (!isOpen) break
      }
      expect(CONTENTS.map((sql) => engine.rows(sql))).toEqual(CONTENTS.map(onPlain))
    },
  )
  await fc.assert(property, { numRuns: 60 })
})

test('an overlay reads like a copy of its base, which stays unchanged', () => {
  const range = fc.tuple(fc.nat(20_000), fc.integer({ min: 1, max: 9000 }))
  const property = fc.property(fc.nat(15_000), fc.array(range), range, (size, writes, [from, length]) => {
    const content = Uint8Array.from({ length: size }, (_, i) => i % 251)
    const [base, copy] = [new BlockFile(), new BlockFile()]
    for (const file of [base, copy]) file.write(content, 0)
    const overlay = new OverlayFile(base, () => {})
    for (const [i, [offset, count]] of writes.entries())
      for (const file of [overlay, copy]) file.write(new Uint8Array(count).fill(i + 1), offset)
    const read = (file: OverlayFile | BlockFile, offset: number, count: number) => {
      const bytes = Buffer.alloc(count, 0xff)
      return bytes.toString('hex', 0, file.read(bytes, offset))
    }
    expect(read(overlay, from, length)).toBe(read(copy, from, length))
    expect(read(base, 0, 30_000)).toBe(Buffer.from(content).toString('hex'))
  })
  fc.assert(property)
})
