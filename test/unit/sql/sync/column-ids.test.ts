/**
 * Pending writes meet migrations. The files in `fixtures/drizzle-migrations` are the unedited output of
 * `drizzle-kit generate` 0.31.11.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { deviceRequestOf } from '../../../../src/api/index.ts'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { idsInDigest, idsOf } from '../../../../src/sql/embedded.ts'
import { compileByLevel } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { NAMESPACE, statementsOf, TestEngine, TIME_MS } from '../support.ts'

const FOLDER = join(import.meta.dirname, '../../../fixtures/drizzle-migrations')
const [CREATE, ADD, REORDER, DROP_IN_REBUILD, ADD_AGAIN] = readdirSync(FOLDER)
  .sort()
  .map((file) => readFileSync(join(FOLDER, file), 'utf8'))
const alter = (...changes) => changes.map((change) => `ALTER TABLE tasks ${change}`).join(';')
const CENTS = alter('ADD cents', 'DROP price', 'RENAME cents TO price')
const SWAP = alter('RENAME price TO x', 'RENAME note TO price', 'RENAME x TO note')
const ALL = `insert into "tasks" ("id", "title", "note", "price", "done") values ('a', 'tea', null, 12, 0)`
const TITLE = "INSERT INTO tasks (id, title) VALUES ('a', 'price')"
const BY_POSITION = "INSERT INTO tasks VALUES ('a', 'tea', 12, 0, NULL)"
const OTHER = 'CREATE TABLE o (price)'
const RECORDS = 'SELECT * FROM debros_devices WHERE last = 0'
const CONFLICT = 'WRITE_CONFLICT'
const binary = compileByLevel()
const device = 'a'.repeat(32)

class Cluster extends TestEngine {
  #number = 0

  constructor(featureLevel = NEWEST_LEVEL) {
    super({}, { binary })
    this.use(featureLevel)
    this.migrate(CREATE, ADD)
    this.send({ statements: [] })
  }

  use(featureLevel) {
    this.featureLevel = featureLevel
    this.engine.useFeatureLevel(featureLevel)
  }

  migrate(...scripts) {
    expect(this.failure(scripts, { featureLevel: this.featureLevel })).toBeUndefined()
  }

  /** The write of a device that is in sync now. */
  pending(sql) {
    const pieces = []
    this.engine.readForReplica(NAMESPACE, { device, tables: [{ name: 'tasks' }] }, (piece) =>
      pieces.push(piece),
    )
    const [{ columns, digest }] = pieces[0].tables
    const recorded = idsInDigest(digest)
    const effects = {
      layouts: [['tasks', ...columns]],
      columnIds: [recorded ? idsOf(columns, recorded) : []],
    }
    return { statements: statementsOf([sql]), effects }
  }

  send(write) {
    const number = ++this.#number
    const writes = [{ ...write, number, timeMs: TIME_MS, seed: new Uint8Array(16) }]
    const command = {
      ...deviceRequestOf({ device, known: number - 1, writes }),
      ...{ namespace: NAMESPACE, mode: 'execute', transaction: true, timeMs: TIME_MS, seed: 7 },
      featureLevel: this.featureLevel,
    }
    this.engine.apply([{ index: 1_000 + number, command, wantResults: true }])
    return this.value(
      "SELECT ifnull(refused ->> '$[0].code', 'done') FROM debros_devices WHERE last = ?",
      number,
    )
  }
}

describe('column ids - pending writes', () => {
  it.each([
    ['a rebuild reorders', ALL, [REORDER], 'done'],
    ['a rebuild reorders, by position', BY_POSITION, [REORDER], CONFLICT],
    ['a rename, by position', BY_POSITION, [alter('RENAME price TO cost')], 'done'],
    ['euros to cents', ALL, [CENTS], CONFLICT],
    ['euros to cents, and a rebuild', ALL, [CENTS, REORDER], CONFLICT],
    ['euros to cents, not used', TITLE, [CENTS], 'done'],
    ['a name in single quotes', "INSERT INTO tasks (id, 'price') VALUES ('a', 1)", [CENTS], CONFLICT],
    ['the last column is replaced', ALL, ['alter table main."TASKS" drop [NOTE]', ADD], CONFLICT],
    ['a rebuild drops, and ADD reuses', ALL, [DROP_IN_REBUILD, ADD_AGAIN], CONFLICT],
    ['a rebuild drops, and another reuses', ALL, [DROP_IN_REBUILD, REORDER], CONFLICT],
    ['a rebuild drops, not used', TITLE, [DROP_IN_REBUILD, ADD_AGAIN], 'done'],
    ['a vanished name would be a string', 'UPDATE tasks SET title = "price"', [DROP_IN_REBUILD], CONFLICT],
    [
      'euros to cents under another name',
      ALL,
      [alter('RENAME TO t'), CENTS.replaceAll('tasks', 't'), 'ALTER TABLE t RENAME TO tasks'],
      CONFLICT,
    ],
    ['another name and back', ALL, [alter('RENAME TO t'), 'ALTER TABLE t RENAME TO tasks'], 'done'],
    ['a keyword', 'SELECT id FROM tasks ORDER BY id', [alter('ADD "order"')], 'done'],
    ['a quoted keyword', 'SELECT "order" FROM tasks', [alter('ADD "order"')], CONFLICT],
    ["another table's SET", 'UPDATE o SET price = (SELECT id FROM tasks)', [OTHER, CENTS], 'done'],
    ["another table's INSERT", 'INSERT INTO o (price) SELECT id FROM tasks', [OTHER, CENTS], 'done'],
    ["another table's source", 'INSERT INTO o SELECT (price) FROM tasks', [OTHER, CENTS], CONFLICT],
    ['an upsert', `${TITLE} ON CONFLICT DO UPDATE SET note = 1, price = 12`, [CENTS], CONFLICT],
    ['a swap', ALL, [SWAP], CONFLICT],
    ['a swap and back', ALL, [SWAP, SWAP], 'done'],
    ['a rollback', ALL, ['BEGIN', CENTS, 'ROLLBACK'], 'done'],
    ['ALTER COLUMN', ALL, [alter('ALTER COLUMN done TO done integer DEFAULT 1')], 'done'],
    ['a temporary namesake', ALL, ['CREATE TEMP TABLE tasks (id, price)', CENTS], 'done'],
    ['a column named like the table', ALL, [alter('ADD tasks')], 'done'],
  ])('%s', (_, sql, migrations, outcome) => {
    for (const earlier of [[], [SWAP, SWAP]]) {
      const cluster = new Cluster()
      cluster.migrate(...earlier)
      const write = cluster.pending(sql)
      cluster.migrate(...migrations)
      expect(cluster.send(write)).toBe(outcome)
    }
  })

  it('a write after one reuse is applied, unless another follows', () => {
    const cluster = new Cluster()
    cluster.migrate(CENTS)
    const write = cluster.pending('UPDATE tasks SET price = 1')
    expect(cluster.send(write)).toBe('done')
    cluster.migrate(CENTS)
    expect(cluster.send(write)).toBe(CONFLICT)
  })

  it('writes of 0.3.0 are checked by order', () => {
    const cluster = new Cluster()
    const write = cluster.pending(ALL)
    delete write.effects.columnIds
    cluster.migrate(REORDER)
    expect(cluster.send(write)).toBe(CONFLICT)
  })

  it('level 6 records nothing, and its swaps are still noticed later', () => {
    const cluster = new Cluster(6)
    const write = cluster.pending(ALL)
    cluster.migrate(SWAP)
    expect(cluster.rows(RECORDS)).toEqual([])
    cluster.use(NEWEST_LEVEL)
    cluster.migrate(REORDER)
    expect(cluster.send(write)).toBe(CONFLICT)
  })
})

describe('column ids - the record', () => {
  it('changes neither results nor the schema', () => {
    const [plain, synced] = [new TestEngine(), new Cluster()]
    plain.execute(CREATE, ADD)
    const script = [ALL, CENTS, alter('DROP id'), REORDER, 'SELECT changes(), last_insert_rowid()']
    expect(synced.request(...script)).toEqual(plain.request(...script))
    const schema = 'SELECT sql FROM sqlite_schema'
    expect(synced.rows(`${schema} WHERE tbl_name <> 'debros_devices'`)).toEqual(plain.rows(schema))
  })

  it.each([[[CENTS]], [['BEGIN', CENTS, 'COMMIT']]])(
    'a change that cannot be recorded is undone',
    (script) => {
      const cluster = new Cluster()
      cluster.migrate(
        "CREATE TRIGGER no BEFORE INSERT ON debros_devices BEGIN SELECT raise(ABORT, 'no'); END",
      )
      expect(cluster.failure(script).message).toBe('no')
      expect(cluster.rows('SELECT price FROM tasks')).toEqual([])
    },
  )

  it.each(['', 'DEFERRABLE INITIALLY DEFERRED', 'ON DELETE CASCADE'])(
    'drops a parent as without devices: %s',
    (action) => {
      const [plain, synced] = [new TestEngine(), new Cluster()]
      plain.execute(CREATE, ADD)
      const child = `CREATE TABLE c (task REFERENCES tasks ${action}); INSERT INTO c VALUES ('a')`
      const script = [ALL, 'PRAGMA foreign_keys = ON', child, 'DROP TABLE tasks', 'SELECT * FROM c, tasks']
      expect(synced.request(...script)).toEqual(plain.request(...script))
    },
  )

  it('an overwritten record does not stop migrations', () => {
    const cluster = new Cluster()
    for (const json of ['null', '{', '{"first":[],"columns":[],"ids":[1]}'])
      cluster.migrate(CENTS, `UPDATE debros_devices SET refused = '${json}'`, CENTS)
  })

  it('forgets the oldest dropped tables', { tags: 'ci' }, () => {
    const cluster = new Cluster()
    const write = cluster.pending(ALL)
    cluster.migrate(
      CENTS,
      ...Array.from({ length: 1_005 }, (_, i) => `CREATE TABLE t${i} (a); DROP TABLE t${i}`),
    )
    expect(cluster.rows(RECORDS)).toHaveLength(1_001)
    expect(cluster.send(write)).toBe(CONFLICT)
  })
})
