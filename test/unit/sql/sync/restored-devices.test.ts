/** After an in-place restore, sync clients resend their writes. The cluster must not apply them again. */
import { expect, it } from 'vitest'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { deviceAnswerOf, deviceRowOf, encodeBranch } from '../../../../src/sql/index.ts'
import { NAMESPACE, resultsOf, stmt, TestEngine, TIME_MS } from '../support.ts'

const ID = 'a'.repeat(32)

function bytesOf(snapshot: { next(): Uint8Array | undefined; release(): void }): Buffer {
  const chunks = []
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) chunks.push(chunk)
  snapshot.release()
  return Buffer.concat(chunks)
}

class Cluster extends TestEngine {
  featureLevel = NEWEST_LEVEL
  #index = 100

  constructor() {
    super()
    this.execute('CREATE TABLE t (n)')
  }

  #apply(command: object) {
    const common = { namespace: NAMESPACE, timeMs: TIME_MS, seed: 1, featureLevel: this.featureLevel }
    const item = { index: this.#index++, command: { ...common, ...command }, wantResults: true }
    return resultsOf(this.engine.apply([item])[0])
  }

  /** Write 1 registers the client. Each other one inserts its number. */
  send(numbers: readonly number[], known = 0) {
    const writes = numbers.map((number) => {
      const seed = new Uint8Array(16).fill(number - 1)
      return { number, after: number - 1, timeMs: TIME_MS, seed, count: Math.sign(number - 1) }
    })
    const statements = numbers.filter((n) => n > 1).map((n) => stmt('INSERT INTO t VALUES (?)', [n]))
    const device = { id: ID, owner: '', known, writes }
    return deviceAnswerOf(this.#apply({ mode: 'execute', transaction: true, statements, device })[0])
  }

  load(data: Uint8Array, content = 'file', namespace = NAMESPACE) {
    const loadId = `${this.#index}`.padEnd(16)
    const results = this.#apply({ mode: 'load', step: 'commit', loadId, offset: 0, data, content, namespace })
    expect(results.filter(({ kind }) => kind === 'error')).toEqual([])
  }

  backup(): Buffer {
    return bytesOf(this.engine.snapshotDatabase(NAMESPACE))
  }

  get numbers() {
    return this.rows('SELECT n FROM t ORDER BY n').flat()
  }

  get undone(): number[] {
    const [{ columns, values }] = this.query('SELECT * FROM debros_devices')
    const { refused, last } = deviceRowOf(Object.fromEntries(columns.map((name, i) => [name, values[0][i]])))
    const undone = refused.filter(({ code, number }) => code === 'WRITE_UNDONE' && number <= last)
    return [...new Set(undone.map(({ number }) => number))].sort()
  }
}

/** The client has written 2 to 5. `at[n]` is a backup after write n. */
function written(featureLevel = NEWEST_LEVEL) {
  const cluster = new Cluster()
  cluster.featureLevel = featureLevel
  const at = [cluster.backup()]
  for (let number = 1; number <= 5; number++) {
    cluster.send([number])
    at.push(cluster.backup())
  }
  return { cluster, at }
}

it.each(['file', 'branch', 'text'])(
  'restored devices - writes that a %s undid are rejected, and later ones applied',
  (content) => {
    const { cluster, at } = written()
    if (content === 'file') cluster.load(at[3])
    if (content === 'branch') {
      cluster.load(at[3], 'file', 'old')
      cluster.load(encodeBranch({ from: 'old', replace: true }), content)
    }
    if (content === 'text') {
      cluster.load(Buffer.from('DELETE FROM t WHERE n > 3; UPDATE debros_devices SET last = 3'), content)
    }
    expect(cluster.send([4, 5, 6])).toEqual({ last: 6, problem: undefined })
    expect(cluster.numbers).toEqual([2, 3, 6])
    expect(cluster.undone).toEqual([4, 5])
  },
)

it('restored devices - acknowledging the old outcomes does not remove the record', () => {
  const { cluster, at } = written()
  cluster.load(at[2])
  for (const number of [3, 4, 5]) cluster.send([number], 5)
  expect(cluster.numbers).toEqual([2])
})

it('restored devices - a second restore keeps the record of the first', () => {
  const { cluster, at } = written()
  cluster.load(at[2])
  cluster.load(at[3])
  cluster.send([4, 5, 6])
  expect(cluster.numbers).toEqual([2, 3, 6])
})

it('restored devices - restoring forward again gives the same file as before', () => {
  const { cluster, at } = written()
  cluster.load(at[2])
  cluster.load(at[5])
  expect(cluster.backup()).toEqual(at[5])
  cluster.send([3, 4, 5, 6])
  expect(cluster.numbers).toEqual([2, 3, 4, 5, 6])
})

it('restored devices - a client that the restored state lacks cannot register again and repeat its writes', () => {
  const { cluster, at } = written()
  cluster.load(at[0])
  expect(cluster.send([1])).toEqual({ last: 1, problem: undefined })
  cluster.send([2, 3, 4, 5, 6])
  expect(cluster.numbers).toEqual([6])
  expect(cluster.undone).toEqual([2, 3, 4, 5])
})

it('restored devices - a new cluster applies lost writes again, but not those that a restore had undone', () => {
  const { cluster, at } = written()
  const fresh = new Cluster()
  fresh.load(at[3])
  fresh.send([4, 5])
  expect(fresh.numbers).toEqual([2, 3, 4, 5])

  cluster.load(at[3])
  const next = new Cluster()
  next.load(cluster.backup())
  next.send([4, 5, 6])
  expect(next.numbers).toEqual([2, 3, 6])
})

it('restored devices - a text that deletes the row of a client leaves it deleted', () => {
  const { cluster } = written()
  cluster.load(Buffer.from('DELETE FROM debros_devices'), 'text')
  expect(cluster.send([6])).toEqual({ last: 0, problem: 'unknown' })
})

it('restored devices - entries of level 4 and databases without clients get exactly the loaded file', () => {
  const { cluster, at } = written(4)
  cluster.load(at[3])
  expect(cluster.backup()).toEqual(at[3])
  cluster.send([4, 5])
  expect(cluster.numbers).toEqual([2, 3, 4, 5])

  const plain = new Cluster()
  plain.load(at[0])
  expect(plain.backup()).toEqual(at[0])
})

it.each([
  ['another table', 'CREATE TABLE debros_devices (x)'],
  [
    'an endless view',
    'CREATE VIEW debros_devices AS WITH RECURSIVE c (device, owner, last, mark, day, refused) AS (SELECT 1, 1, 1, 1, 1, 1 UNION ALL SELECT * FROM c) SELECT * FROM c',
  ],
])('restored devices - a file with %s of that name is restored as it is', (_, sql) => {
  const other = new Cluster()
  other.execute(sql)
  const { cluster } = written()
  cluster.load(other.backup())
  expect(cluster.backup()).toEqual(other.backup())
})
