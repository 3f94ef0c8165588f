/** The budget of work: it ends every statement, and all replicas count alike. `test/release` measures its CPU time. */
import { describe, expect, test } from 'vitest'
import { SqlEngine } from '../../src/sql/index.ts'
import {
  binary,
  digestOf,
  NAMESPACE,
  restoreInto,
  resultsOf,
  type Statement,
  statementsOf,
  stmt,
  TestEngine,
  TIME_MS,
  timeless,
} from '../unit/sql/support.ts'
import { COSTLY_CALLS, count, database, LONG_LOOPS, WORKLOADS } from './sql-workloads.ts'

const LIMITS = { countsWork: true, valueBytesMax: 16 * 2 ** 20, transaction: true }
const TIMEOUT = { kind: 'error', message: 'execute timeout' }

describe('work is charged', { tags: 'ci' }, () => {
  const db = database()
  const lastOf = (statements: readonly Statement[], stepsMax: number) =>
    db.apply(statements, { ...LIMITS, stepsMax }).at(-1)

  test.each(Object.entries(WORKLOADS))('%s', (_, workload) => {
    expect(lastOf([workload].flat(), 2_000_000)).toEqual(TIMEOUT)
  })

  test.each(COSTLY_CALLS)('%s(%s, %s), whose work exceeds the size of its arguments', (name, ...values) => {
    const columns = values.map((value) => `"${value}"`)
    // Enough to read the arguments and to compare them.
    let stepsMax = 1_000
    while (lastOf([`SELECT typeof(max(${columns}, 0)) FROM v`], stepsMax).message === TIMEOUT.message)
      stepsMax *= 2
    expect(lastOf([`SELECT typeof("${name}"(${columns})) FROM v`], stepsMax)).toEqual(TIMEOUT)
  })

  test('a read checks the clock within a function', () => {
    let checks = 0
    for (const slow of [
      'instr(text, half)',
      'text LIKE pattern',
      'randomblob(size)',
      'json_patch(object, object)',
    ]) {
      checks = 0
      expect(() => db.read([`SELECT length(${slow}) FROM v`], { isAbandoned: () => ++checks > 50 })).toThrow(
        'the caller gave up',
      )
      expect(checks, 'it stops at once').toBeLessThan(60)
    }
  })

  test.each(Object.entries(LONG_LOOPS))('a read checks the clock during %s', (_, [schema, read]) => {
    const db = new TestEngine()
    db.execute('CREATE TABLE other (a)', ...schema)
    let checks = 0
    expect(() => db.read([read], { isAbandoned: () => ++checks > 1_000 })).toThrow('the caller gave up')
  })
})

describe('replicas stop at the same point', () => {
  const caller = { id: 'anna', claims: {} }
  const times = (n: number, ...statements: Statement[]) => new Array(n).fill(statements).flat()
  const PLAIN = [
    'CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)',
    'CREATE INDEX t_a ON t (a)',
    `${count(300)} INSERT INTO t SELECT i, hex(i), zeroblob(i * 20) FROM c`,
    'CREATE VIEW seen AS SELECT a, count(*) AS n FROM t GROUP BY a',
    "INSERT INTO debros_rules VALUES ('t', 'read', 'id > 0'), ('t', 'insert', '(SELECT max(id) FROM t) > 0')",
  ]
  const insert = stmt('INSERT INTO t (a, b) VALUES (?, randomblob(9000))', ['x'])
  const CASES = {
    'plain writes, which share transactions': {
      statements: times(20, insert, 'UPDATE t SET a = a || 1 WHERE id = 7'),
    },
    'views, sorts and returned rows': {
      statements: times(
        10,
        'UPDATE t SET b = zeroblob(99) WHERE a IN (SELECT a FROM seen ORDER BY -n LIMIT 9) RETURNING b',
      ),
    },
    'a small request': { statements: [insert, insert] },
    'a small request of a restricted caller': { statements: [insert], caller },
    'a restricted caller': { statements: times(20, insert), caller },
    FTS5: {
      schema: ['CREATE VIRTUAL TABLE f USING fts5(a)', 'INSERT INTO f SELECT a FROM t'],
      statements: times(
        50,
        'INSERT INTO f SELECT a FROM t LIMIT 30',
        "INSERT INTO t (a) SELECT count(*) FROM f('3*')",
      ),
    },
  }

  test.each(Object.entries(CASES))('%s', (_, { schema = [], statements, caller }) => {
    const item = (index: number, stepsMax: number, given = statements) => {
      const request = { namespace: NAMESPACE, mode: 'execute', statements: statementsOf(given), caller }
      const command = {
        ...request,
        ...LIMITS,
        transaction: false,
        featureLevel: 5,
        timeMs: TIME_MS,
        seed: index,
        stepsMax,
      }
      return { index, command, wantResults: true }
    }
    const restored = (snapshot: Uint8Array) => {
      const engine = new SqlEngine({ binary })
      restoreInto(engine, snapshot)
      return engine
    }
    const origin = new TestEngine()
    origin.execute(...PLAIN, ...schema)
    const start = origin.snapshot()
    const first = item(100, 1e9, statements.slice(0, 2))
    origin.engine.apply([first])
    const afterFirst = origin.snapshot()
    const cold = (stepsMax: number) => {
      const engine = restored(afterFirst)
      return {
        results: resultsOf(engine.apply([item(101, stepsMax)])[0]).map(timeless),
        digest: digestOf(engine),
      }
    }

    // The smallest budget that is enough.
    let [tooLow, enough] = [0, 2 ** 22]
    while (enough - tooLow > 1) {
      const middle = (tooLow + enough) / 2
      if (cold(middle).results.at(-1).kind === 'error') tooLow = middle
      else enough = middle
    }
    if (schema.length > 0) expect(enough, 'it must be estimated first').toBeGreaterThan(1_000_000)
    expect(enough).toBeLessThan(2 ** 22)

    for (const stepsMax of [Math.ceil(enough / 3), tooLow, enough, 3 * enough, 4 * enough]) {
      const [warm, batched, silent] = [restored(start), restored(start), restored(start)]
      const second = item(101, stepsMax)
      warm.apply([first])
      warm.classify(NAMESPACE, second.command.statements)
      const outcomes = [warm.apply([second])[0], batched.apply([first, second])[1]]
      silent.apply([first, second].map((each) => ({ ...each, wantResults: false })))
      const { results, digest } = cold(stepsMax)
      expect(outcomes.map((outcome) => resultsOf(outcome).map(timeless))).toEqual([results, results])
      expect([warm, batched, silent].map(digestOf)).toEqual([digest, digest, digest])
    }
  })
})
