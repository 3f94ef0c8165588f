/** What devices wrote while they were offline: applied once, in order, each with an outcome of its own. */
import { expect, it } from 'vitest'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { deviceAnswerOf, deviceRowOf, rowEvents } from '../../../../src/sql/index.ts'
import type { RowCaller } from '../../../../src/sql/portable/index.ts'
import { NAMESPACE, resultsOf, type Statement, statementsOf, TestEngine, TIME_MS } from '../support.ts'

const ID = 'a'.repeat(32)
const DAY_MS = 86_400_000
const TABLE = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, text UNIQUE)'

interface Write {
  readonly number: number
  readonly after?: number
  readonly timeMs?: number
  readonly seed?: Uint8Array
  readonly statements?: readonly Statement[]
}

interface Options {
  readonly device?: string
  readonly owner?: string
  readonly known?: number
  readonly timeMs?: number
  readonly caller?: RowCaller
  readonly stepsMax?: number
  readonly countsWork?: boolean
  readonly isTrial?: boolean
}

const seedOf = (number: number) => Uint8Array.from({ length: 16 }, (_, i) => number * 31 + i)
const add = (number: number, text = `note ${number}`): Write => ({
  number,
  statements: [{ sql: 'INSERT INTO notes (text) VALUES (?)', positional: [text], named: {} }],
})

class Cluster extends TestEngine {
  index = 100

  constructor(...statements: string[]) {
    super()
    this.execute(TABLE, ...statements)
  }

  send(writes: readonly Write[], options: Options = {}) {
    const { device = ID, owner = 'anna', known = 0, timeMs = TIME_MS, caller, stepsMax = 0 } = options
    const batch = writes.map(({ number, after = number - 1, statements = [], ...write }) => {
      return { number, after, timeMs, seed: seedOf(number), count: statements.length, ...write }
    })
    const command = {
      ...({ namespace: NAMESPACE, mode: 'execute', transaction: true, timeMs, seed: 7 } as const),
      ...{
        featureLevel: NEWEST_LEVEL,
        caller,
        stepsMax,
        countsWork: options.countsWork,
        isTrial: options.isTrial,
      },
      statements: writes.flatMap(({ statements = [] }) => statementsOf(statements)),
      device: { id: device, owner, known, writes: batch },
    }
    const [outcome] = this.engine.apply([{ index: this.index++, command, wantResults: true }])
    if (outcome?.kind === 'forgotten') return 'stopped'
    const [result] = resultsOf(outcome)
    return deviceAnswerOf(result) ?? result
  }

  register(options?: Options) {
    return this.send([{ number: 1 }], options)
  }

  rows(sql: string) {
    const [result] = this.query(sql)
    if (result.kind !== 'rows') throw new Error(JSON.stringify(result))
    return result.values
  }

  get texts() {
    return this.rows('SELECT text FROM notes ORDER BY rowid')
      .map(([text]) => text)
      .sort()
  }

  /** The device's row. */
  device(id = ID) {
    const [result] = this.query({
      sql: 'SELECT * FROM debros_devices WHERE device = ?',
      positional: [id],
      named: {},
    })
    const [row] = result.values
    return row && deviceRowOf(Object.fromEntries(result.columns.map((name, i) => [name, row[i]])))
  }
}

it('device writes - are applied once, however often and in whatever pieces they come', () => {
  const cluster = new Cluster()
  expect(cluster.register()).toEqual({ last: 1, problem: undefined })
  expect(cluster.send([add(2), add(3)])).toEqual({ last: 3, problem: undefined })
  expect(cluster.send([add(2)])).toEqual({ last: 3, problem: undefined })
  expect(cluster.register()).toEqual({ last: 3, problem: undefined })
  expect(cluster.send([add(3), add(4)])).toEqual({ last: 4, problem: undefined })
  expect(cluster.texts).toEqual(['note 2', 'note 3', 'note 4'])
  expect(cluster.device()).toMatchObject({ owner: 'anna', last: 4, refused: [] })
})

it('device writes - a gap is refused without effect, and says which number was the last', () => {
  const cluster = new Cluster()
  cluster.register()
  expect(cluster.send([add(3), add(4)])).toEqual({ last: 1, problem: 'gap' })
  expect(cluster.texts).toEqual([])
  // The device says that there is nothing in between.
  expect(cluster.send([{ ...add(3), after: 1 }])).toEqual({ last: 3, problem: undefined })
})

it.each([
  ['a constraint', add(3, 'note 2'), 'SQL_FAILED', /UNIQUE constraint failed/],
  [
    'an unknown table',
    { number: 3, statements: ['INSERT INTO missing VALUES (1)'] },
    'SQL_FAILED',
    /no such table/,
  ],
  ['a change of tables', { number: 3, statements: ['DROP TABLE notes'] }, 'SQL_REFUSED', /not DROP/],
  ['a transaction', { number: 3, statements: ['COMMIT'] }, 'SQL_REFUSED', /not COMMIT/],
  [
    'the own table',
    { number: 3, statements: ['DELETE FROM debros_devices'] },
    'SQL_REFUSED',
    /debros_devices/,
  ],
  [
    'a slow statement',
    {
      number: 3,
      statements: [
        'WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO notes (text) SELECT i FROM n',
      ],
    },
    'SQL_FAILED',
    /timeout/,
  ],
])(
  'device writes - %s refuses one write, which leaves no trace but the reason',
  (_, write, code, message) => {
    const cluster = new Cluster()
    cluster.register()
    const first: Statement = { sql: 'INSERT INTO notes (text) VALUES (?)', positional: ['half'], named: {} }
    const spoilt = { ...write, statements: [first, ...write.statements] }
    const writes = [add(2), spoilt, add(4)]
    // A slow write comes first another time, and then has all the time that there is.
    while (writes.length > 0) {
      const answer = cluster.send(writes, { stepsMax: 100_000 })
      if (answer.problem !== undefined) throw new Error(JSON.stringify(answer))
      writes.splice(0, writes.filter(({ number }) => number <= answer.last).length)
    }
    expect(cluster.texts).toEqual(['note 2', 'note 4'])
    expect(cluster.device()?.refused).toMatchObject([
      { number: 3, code, message: expect.stringMatching(message) },
    ])
    // It is remembered until the device knows it.
    cluster.send([add(5)], { known: 2 })
    expect(cluster.device()?.refused).toHaveLength(1)
    cluster.send([add(6)], { known: 3 })
    expect(cluster.device()?.refused).toEqual([])
  },
)

it('device writes - a batch ends before a write that takes more than its share, which can come first next time', () => {
  const cluster = new Cluster()
  cluster.register()
  const long = {
    number: 3,
    statements: [
      "INSERT INTO notes (text) SELECT 'long ' || value FROM json_each('[1, 2]'), (WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 250000) SELECT max(i) FROM n)",
    ],
  }
  const options = { stepsMax: 8_000_000 }
  expect(cluster.send([add(2), long, add(4), add(5)], options)).toEqual({ last: 2, problem: undefined })
  expect(cluster.texts).toEqual(['note 2'])
  expect(cluster.send([long, add(4), add(5)], options)).toEqual({ last: 5, problem: undefined })
  expect(cluster.texts).toEqual(['long 1', 'long 2', 'note 2', 'note 4', 'note 5'])
  expect(cluster.device()?.refused).toEqual([])
})

it('device writes - with a budget of work, an entry stays within it, and each entry makes progress', () => {
  const cluster = new Cluster()
  cluster.register()
  const options = { stepsMax: 400_000, countsWork: true }
  const ofSize = (number: number, bytes: number) => ({
    number,
    statements: [`INSERT INTO notes (text) VALUES (length(randomblob(${bytes})))`],
  })
  const writes = [...[2, 3, 4, 5, 6].map((number) => add(number)), ofSize(7, 1e6), ofSize(8, 1e8), add(9)]
  const lasts = [2, 6, 7, 8, 9].map((first) => cluster.send(writes.slice(first - 2), options).last)
  expect(lasts).toEqual([5, 6, 7, 8, 9])
  expect(cluster.texts).toHaveLength(7)
  expect(cluster.device()?.refused).toMatchObject([
    { number: 8, message: expect.stringContaining('limit for write time') },
  ])
})

it('device writes - no refusal is forgotten before the device knows it: rather, nothing more is taken', () => {
  const cluster = new Cluster()
  cluster.register()
  const long = 'x'.repeat(400)
  const wrong = Array.from({ length: 200 }, (_, i) => ({ number: i + 2, statements: [`SELECT "${long}".y`] }))
  const answer = cluster.send(wrong)
  expect(answer).toMatchObject({ problem: 'full' })
  const { last, refused } = cluster.device()
  expect(refused.map(({ number }) => number)).toEqual(Array.from({ length: last - 1 }, (_, i) => i + 2))
  expect(cluster.send([add(last + 1)])).toEqual({ last, problem: 'full' })
  expect(cluster.send([add(last + 1)], { known: last })).toEqual({ last: last + 1, problem: undefined })
})

it('device writes - a device belongs to its first caller, and a copy of it is told apart', () => {
  const cluster = new Cluster()
  cluster.register()
  expect(cluster.send([add(2)], { owner: 'bert' })).toEqual({ last: 1, problem: 'taken' })
  expect(cluster.send([add(2)])).toMatchObject({ problem: undefined })
  const copied = { ...add(2, 'from the copy'), seed: seedOf(99) }
  expect(cluster.send([copied, add(3)])).toEqual({ last: 2, problem: 'taken' })
  expect(cluster.texts).toEqual(['note 2'])
})

it('device writes - one that was removed is told, and never repeats what was applied', () => {
  const cluster = new Cluster()
  cluster.register()
  cluster.send([add(2)])
  const later = TIME_MS + 181 * DAY_MS
  cluster.register({ device: 'b'.repeat(32), timeMs: later })
  expect(cluster.device()).toBeUndefined()
  for (const writes of [[add(2)], [add(2), add(3)], [{ number: 1 }, add(2)], [{ ...add(1) }]]) {
    expect(cluster.send(writes, { timeMs: later })).toEqual({ last: 0, problem: 'unknown' })
  }
  expect(cluster.texts).toEqual(['note 2'])
})

it('device writes - have the time and the random values of the device, but never a time to come', () => {
  const cluster = new Cluster(
    'CREATE TABLE drawn (id INTEGER PRIMARY KEY, at DEFAULT (unixepoch()), x DEFAULT (random()))',
  )
  cluster.register()
  const statements = ['INSERT INTO drawn DEFAULT VALUES']
  const values = () => cluster.rows('SELECT id, at, x FROM drawn ORDER BY rowid')
  cluster.send([{ number: 2, timeMs: 5_000, statements }])
  const [first] = values()
  expect(first[1]).toBe(5)

  const device = new Cluster(
    'CREATE TABLE drawn (id INTEGER PRIMARY KEY, at DEFAULT (unixepoch()), x DEFAULT (random()))',
  )
  const command = {
    ...({ namespace: NAMESPACE, mode: 'execute', transaction: true, timeMs: 5_000, seed: 0 } as const),
    ...{ featureLevel: NEWEST_LEVEL, statements: statementsOf(statements), deviceSeed: { bytes: seedOf(2) } },
  }
  device.engine.apply([{ index: 500, command, wantResults: true }])
  expect(device.rows('SELECT id, at, x FROM drawn')).toEqual([first])

  cluster.send([{ number: 3, timeMs: TIME_MS + 60_000, statements }])
  expect(Math.max(...values().map(([, at]) => at))).toBe(Math.floor(TIME_MS / 1000))
})

const caller: RowCaller = { id: 'anna' }
const RULES = `INSERT INTO debros_rules VALUES ('notes', 'read', 'text NOT LIKE ''secret%'''), ('notes', 'insert', '1')`

it('device writes - callers whom rules limit write by the rules, and cannot reach the table of devices', () => {
  const cluster = new Cluster("INSERT INTO notes VALUES (1, 'secret')", RULES)
  cluster.register({ caller })
  const writes = [add(2), { number: 3, statements: ['DELETE FROM notes'] }, add(4)]
  expect(cluster.send(writes, { caller })).toEqual({ last: 4, problem: undefined })
  expect(cluster.texts).toEqual(['note 2', 'note 4', 'secret'])
  expect(cluster.device()?.refused).toMatchObject([
    { number: 3, message: expect.stringContaining('no rule allows') },
  ])
  const [read] = cluster.apply(['SELECT * FROM debros_devices'], { mode: 'request', caller })
  expect(read.kind).toBe('error')
})

it.each([
  ['a rule', `UPDATE debros_rules SET allow = 'unixepoch() > 1000' WHERE action = 'insert'`],
  [
    'a trigger',
    'CREATE TRIGGER made AFTER INSERT ON stamped BEGIN INSERT INTO tokens (x) VALUES (hex(randomblob(8))); END',
  ],
  ['a hidden default', 'CREATE TABLE codes (x DEFAULT CURRENT_TIMESTAMP)'],
])('device writes - %s that uses the time or random values is not misled by a caller', (_, sql) => {
  const stamped = 'CREATE TABLE stamped (id INTEGER PRIMARY KEY, at, x)'
  const featureLevel = "INSERT INTO debros_rules VALUES ('stamped', 'read', '1'), ('stamped', 'insert', '1')"
  const insert = ['INSERT INTO stamped (at, x) VALUES (unixepoch(), random())']
  const stampsOf = (...more: string[]) => {
    const cluster = new Cluster('CREATE TABLE tokens (x)', stamped, RULES, featureLevel, ...more)
    cluster.register({ caller })
    cluster.send(
      [2, 3].map((number) => ({ number, timeMs: 5_000, statements: insert })),
      { caller },
    )
    return cluster.rows('SELECT id, at, x FROM stamped ORDER BY id')
  }
  const [trusted, careful] = [stampsOf(), stampsOf(sql)]
  expect(trusted.map(([, at]) => at)).toEqual([5, 5])
  const now = Math.floor(TIME_MS / 1000)
  expect(careful.map(([, at]) => at)).toEqual([now, now])
  expect(careful.map(([id]) => id)).toEqual(trusted.map(([id]) => id)) // keys stay
  // The time alone is no reason to replace the random values.
  expect(new Set([...trusted, ...careful].map(([, , x]) => x)).size).toBe(sql.includes('random') ? 4 : 2)
})

it('device writes - followers see what a write changed and its device in one event, and nothing of a refused one', () => {
  const cluster = new Cluster()
  cluster.register()
  cluster.engine.followRows(NAMESPACE, cluster.index++, TIME_MS)
  cluster.send([add(2), add(3, 'note 2'), add(4)])
  const { entries } = cluster.engine.rowHistory(NAMESPACE, 1, { entriesMax: 9, bytesMax: 1e6 })
  expect(entries).toHaveLength(1)
  const events = entries.flatMap(({ changes }) => rowEvents(changes).events)
  expect(events.map(({ kind, table }) => `${kind} ${table}`)).toEqual([
    ...['insert notes', 'update debros_devices', 'update debros_devices'],
    ...['insert notes', 'update debros_devices'],
  ])
})

it('device writes - a changed table of devices is an error of its owner, and nothing is lost', () => {
  const cluster = new Cluster('CREATE TABLE debros_devices (x)')
  expect(cluster.register()).toMatchObject({
    kind: 'error',
    message: expect.stringContaining('no such column'),
  })
})

it('a trial is only stopped if it has decided nothing, because its request may then be reported as not applied', () => {
  const cluster = new Cluster()
  cluster.register()
  const endless =
    'WITH c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) INSERT INTO notes (text) SELECT max(i) FROM c'
  const slow = { number: 3, statements: [endless] }
  const trial = { isTrial: true, countsWork: true, stepsMax: 400_000 }
  expect(cluster.send([add(2), slow], trial)).toMatchObject({ problem: undefined, last: 2 })
  expect(cluster.send([slow], trial)).toBe('stopped')
})
