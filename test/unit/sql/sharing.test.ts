/** Simple writes that arrive together share a transaction. The property test shows that this has no visible effect. */
import { describe, expect, it } from 'vitest'
import type { SqlEngineInit } from '../../../src/sql/engine/engine.ts'
import { Sharing, type SharingItem } from '../../../src/sql/engine/sharing.ts'
import { type SqlApplyItem, SqlEngine, type SqlStatement } from '../../../src/sql/index.ts'
import type { SqliteBinary } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../../../src/sql/text/analysis-cache.ts'
import { stockFile } from '../../stock-sqlite.ts'
import { binary, resultsOf, snapshotOf, stmt, tag, timeless } from './support.ts'

/** The signature of functions that read from a file, and of those that write to one. */
const FILE_CALL = 'iiiij'

/** Counts instances and their file operations. */
class WatchedBinary implements SqliteBinary {
  instances = 0
  fileCalls = 0

  instantiate(): ReturnType<SqliteBinary['instantiate']> {
    this.instances++
    const instance = binary.instantiate()
    const { api } = instance
    const addFunction: typeof api.addFunction = (callback, signature) => {
      if (signature !== FILE_CALL) return api.addFunction(callback, signature)
      const watched = (...values: never[]): number | undefined => {
        this.fileCalls++
        return callback(...values)
      }
      return api.addFunction(watched, signature)
    }
    return { ...instance, api: { ...api, addFunction } }
  }
}

const SET_UP = [
  'PRAGMA debros_foreign_keys = OFF', // so that the engine's setting decides
  'CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, r DEFAULT (random()), filling)',
  'CREATE TABLE child (parent REFERENCES t (id) DEFERRABLE INITIALLY DEFERRED)',
]

interface BatchesInit extends SqlEngineInit {
  readonly binary?: SqliteBinary
  /** Used instead of an empty database. */
  readonly file?: Uint8Array
}

class Batches {
  readonly engine: SqlEngine
  #index = 0

  constructor({ binary: own = binary, file, ...init }: BatchesInit = {}) {
    this.engine = new SqlEngine({ binary: own }, init)
    if (file !== undefined) this.engine.apply([loadOf(file, ++this.#index)])
    this.apply(SET_UP.map((sql) => stmt(sql)))
  }

  /** Applies each statement as its own command, all in one batch. */
  apply(statements: readonly SqlStatement[]): unknown[] {
    const items = statements.map((statement) => itemOf(statement, ++this.#index))
    return this.engine.apply(items).map((outcome) => resultsOf(outcome).map(timeless)[0])
  }
}

function loadOf(data: Uint8Array, index: number): SqlApplyItem {
  const place = { namespace: 'n', loadId: '1234567890123456', offset: 0, timeMs: 0, seed: 0 }
  return {
    index,
    command: { mode: 'load', step: 'commit', content: 'file', data, ...place },
    wantResults: true,
  }
}

function itemOf(statement: SqlStatement, index: number): SharingItem {
  const command = {
    namespace: 'n',
    mode: 'execute' as const,
    transaction: false,
    statements: [statement],
    timeMs: 0,
    seed: index,
  }
  return { index, command, request: tag(`${index}`), wantResults: true }
}

function inserts(count: number, from = 0): SqlStatement[] {
  return Array.from({ length: count }, (_, i) => stmt('INSERT INTO t (u) VALUES (?)', [from + i]))
}

/** The number of file calls per insert when several arrive together. */
function fileCallsPerInsert(together: number): number {
  const watched = new WatchedBinary()
  const batches = new Batches({ binary: watched })
  batches.apply(inserts(1, -1))
  const before = watched.fileCalls
  for (let at = 0; at < 60; at += together) batches.apply(inserts(together, at))
  return (watched.fileCalls - before) / 60
}

/** Each command must have the same effect as alone. */
const ALIKE: [name: string, init: BatchesInit, sqls: string[]][] = [
  [
    'counts what happened, and not what was undone',
    {},
    ['INSERT INTO t (id) VALUES (7)', 'DELETE FROM t WHERE id < 9', 'INSERT INTO t (id) VALUES (1), (1)'],
  ],
  [
    'draws what it would draw alone',
    {},
    ['INSERT INTO t (id) VALUES (1), (2)', 'INSERT INTO t (id) VALUES (3), (4)'],
  ],
  [
    'checks foreign keys when each is done',
    { foreignKeys: true },
    ['INSERT INTO child VALUES (7)', 'INSERT INTO t (id) VALUES (7)'],
  ],
  [
    'gives back pages when each is done',
    { file: stockFile('CREATE TABLE x (y)', 'PRAGMA auto_vacuum = FULL') },
    [
      "INSERT INTO t (id, filling) VALUES (1, zeroblob(20000)), (2, zeroblob(9000)), (3, 'x')",
      'DELETE FROM t WHERE id = 1',
      'INSERT INTO t (id, filling) VALUES (4, zeroblob(9000))',
    ],
  ],
]

describe('sql sharing', () => {
  it('writes pages changed by many commands once', () => {
    expect(fileCallsPerInsert(60)).toBeLessThan(fileCallsPerInsert(1) / 5)
  })

  it('excludes a failing command, and shares those before and after it', () => {
    const watched = new WatchedBinary()
    const batches = new Batches({ binary: watched })
    batches.apply(inserts(1, 39))
    const { instances, fileCalls } = watched
    const results = batches.apply(inserts(80))
    expect(results.map((result) => (result as { kind: string }).kind)).toEqual([
      ...Array(39).fill('write'),
      'error',
      ...Array(40).fill('write'),
    ])
    expect(watched.instances).toBe(instances)
    expect(watched.fileCalls - fileCalls).toBeLessThan((fileCallsPerInsert(1) * 80) / 3)
  })

  it.each(ALIKE)('%s', (_, init, sqls) => {
    const statements = sqls.map((sql) => stmt(sql))
    const [together, alone] = [new Batches(init), new Batches(init)]
    expect(together.apply(statements)).toEqual(statements.flatMap((statement) => alone.apply([statement])))
    expect(snapshotOf(together.engine).equals(snapshotOf(alone.engine))).toBe(true)
  })

  it('is rarely tried where most fail, and always again once they no longer do', () => {
    const sharing = new Sharing(new AnalysisCache())
    const items = inserts(20).map((statement, i) => itemOf(statement, i))
    const triesIn = (batches: number, succeed: boolean): number => {
      let tries = 0
      for (let i = 0; i < batches; i++) {
        if (!('together' in sharing.take(items, 0))) continue
        tries++
        if (succeed) sharing.succeeded(items)
        else sharing.failed([])
      }
      return tries
    }
    expect(triesIn(400, false)).toBeLessThan(10)
    triesIn(400, true)
    expect(triesIn(100, true)).toBe(100)
    sharing.failed([]) // after many successes
    expect(triesIn(1, true)).toBe(1)
  })
})
