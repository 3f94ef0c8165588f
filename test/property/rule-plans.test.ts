/**
 * Probes, hints and gates give the same results as plain evaluation. The reference has the same rule inside CASE, where
 * nothing is rewritten. RULE_PLAN_SEEDS sets the number of databases.
 */
import { expect, test } from 'vitest'
import { rule } from '../unit/sql/rules-support.ts'
import { TestEngine } from '../unit/sql/support.ts'
import { Dice } from './noninterference/dice.ts'

const SEEDS = Number(process.env.RULE_PLAN_SEEDS ?? 60)
const VALUES = ['NULL', '1', '1', '2', '1.0', "'1'", "'01'", "'a'", "'a'", "'A'", "'b'", "x'61'", '-1']
const TYPES = ['', 'TEXT', 'TEXT', 'INTEGER', 'INTEGER', 'REAL', 'TEXT COLLATE NOCASE']
const CALLERS = [
  { id: 'a', claims: { role: 1 } },
  { id: 'b', claims: { role: 'a' } },
  { id: '1' },
  { id: undefined },
]

/** Conditions of partial indexes, which rules and statements use too. */
const FLAGS = ['k = 0', 'k = 0', 'k = 1']

function tableOf(dice: Dice, name: string): string[] {
  const [id, options = ''] = dice.pick([
    ['INTEGER'],
    ['INTEGER'],
    ['TEXT'],
    ['TEXT', 'WITHOUT ROWID'],
    ['INT', 'WITHOUT ROWID'],
  ])
  const indexes = ['x', 'y', 'x, y', 'y, x', 'lower(x)', 'y, lower(x)'].filter(() => !dice.oneIn(4))
  const isMostlyPartial = dice.oneIn(2)
  const partial = () => dice.maybe(isMostlyPartial ? 1 : 6, () => `WHERE ${dice.pick(FLAGS)}`)
  return [
    `CREATE TABLE ${name} (id ${id} PRIMARY KEY, x ${dice.pick(TYPES)}, y ${dice.pick(TYPES)}, n DEFAULT 0,
      k INTEGER DEFAULT 0) ${options}`,
    ...indexes.map((columns, i) => `CREATE INDEX ${name}${i} ON ${name} (${columns}) ${partial()}`),
    ...Array.from(
      { length: 10 },
      (_, i) =>
        `INSERT INTO ${name} VALUES (${i - 2}, ${dice.pick(VALUES)}, ${dice.pick(VALUES)}, 0, ${dice.below(2)})`,
    ),
  ]
}

/** `rows`: the tables in scope, the innermost last. */
function conditionOf(dice: Dice, rows: string[], depth: number): string {
  const of = (row) => `${row}.${dice.pick(['x', 'y', 'id'])}`
  const own = () => of(dice.oneIn(6) ? dice.pick(rows) : rows.at(-1))
  const value = () => dice.pick(['caller()', 'caller()', "claim('role')", dice.pick(VALUES)])
  if (depth === 0)
    return dice.either(
      `${own()} = ${value()}`,
      `${value()} = ${own()}`,
      `(${rows.at(-1)}.${dice.pick(FLAGS)} AND ${own()} = ${value()})`,
      `${rows.at(-1)}.${dice.pick(FLAGS)}`,
      `lower(${rows.at(-1)}.x) = ${value()}`,
      `${own()} IS NOT ${value()}`,
      `claim('role') = ${value()}`,
    )
  const next = () => conditionOf(dice, rows, depth - 1)
  const s = `s${rows.length}`
  const from = () => {
    const join = dice.maybe(5, () => `${dice.pick(['', 'LEFT'])} JOIN u j ON ${of('j')} = ${of(s)}`)
    return `FROM ${dice.pick(['u', 'u', 'w', 't', 'v'])} ${s} ${join} WHERE ${conditionOf(dice, [...rows, s], dice.below(depth))}`
  }
  const link = () => dice.either(`${own()} = ${of(s)}`, `${of(s)} = ${own()}`)
  const set = () => `SELECT ${dice.maybe(6, () => 'DISTINCT')} ${of(s)} ${from()}`
  return dice.either(
    () => `(${next()} OR ${next()})`,
    () => `(claim('role') = 1 OR (${rows.at(-1)}.k = 0 AND ${own()} = caller()))`,
    () => `(${conditionOf(dice, rows, 0)} OR (${rows.at(-1)}.${dice.pick(FLAGS)} AND ${next()}))`,
    () => `(${conditionOf(dice, rows, 0)} OR ${next()})`,
    () => `(${dice.either("claim('role') = 1", 'caller() IN (SELECT x FROM w)')} OR ${next()})`,
    () => `(${next()} AND ${dice.maybe(2, () => 'NOT')} ${next()})`,
    () => `${own()} ${dice.maybe(5, () => 'NOT')} IN (${set()})`,
    () => `${own()} IN (${set()} ${dice.pick(['UNION', 'UNION ALL', 'EXCEPT'])} ${set()})`,
    () =>
      `${own()} IN (SELECT ${dice.either(`max(${s}.id) ${from()}`, `${s}.id ${from()} ORDER BY 1 LIMIT 2`)})`,
    () => `${value()} IN (${set()} AND ${link()})`,
    () => `EXISTS (SELECT 1 ${from()} AND ${link()})`,
    () => `EXISTS (SELECT 1 ${from()} AND (${link()} OR ${conditionOf(dice, [...rows, s], 0)}))`,
    () => `EXISTS (SELECT ${dice.pick(['*', '1', 'count(*)'])} ${from()} AND ${link()} AND ${link()})`,
  )
}

function statementOf(dice: Dice): string {
  const [id, value] = [dice.below(14) - 2, () => dice.pick(VALUES)]
  const where = dice.pick([
    '1',
    '1',
    `t.id = ${id}`,
    `t.id > ${id}`,
    `t.id BETWEEN 0 AND ${id}`,
    't.x IN (SELECT y FROM w)',
    "t.y LIKE 'a%'",
    't.x IS NULL',
    `t.${dice.pick(FLAGS)} AND t.x = ${value()}`,
    `(t.${dice.pick(FLAGS)} AND t.x = ${value()}) OR t.id = ${id}`,
    "lower(t.x) = 'a'",
    `t.x = ${value()}`,
    `t.y = ${value()} OR t.id = ${id}`,
  ])
  return dice.either(
    `SELECT * FROM t WHERE ${where} ORDER BY id`,
    'SELECT count(*) FROM t',
    `SELECT count(*), max(id) FROM t WHERE ${where}`,
    `SELECT w.id, t.id FROM w ${dice.pick(['', 'LEFT', 'RIGHT'])} JOIN t ON ${dice.pick(['t.n <= w.id', 't.x = w.y'])} ${dice.pick(['AND', 'WHERE'])} ${where} ORDER BY 1, 2`,
    `WITH m AS MATERIALIZED (SELECT id FROM t) SELECT id, count(*) OVER () FROM m, (VALUES (1), (2)) ORDER BY id LIMIT 7`,
    `INSERT INTO t VALUES (${id + 20}, ${value()}, ${value()}, 0, 0), (${id + 40}, ${value()}, ${value()}, 0, 0)`,
    `INSERT INTO t VALUES (${id}, ${value()}, ${value()}, 0, 0) ON CONFLICT DO UPDATE SET n = n + 1 RETURNING id`,
    `UPDATE t SET n = n + 1 WHERE ${where}`,
    `UPDATE t SET x = ${value()} WHERE id = ${id}`,
    `DELETE FROM t WHERE id = ${id}`,
  )
}

test('rule plans - derived forms equal plain evaluation, for alternating callers', {
  tags: 'ci',
  timeout: 60_000 + SEEDS * 200,
}, () => {
  const kinds = new Set()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const dice = new Dice(seed)
    const schema = [
      ...['t', 'u', 'w'].flatMap((name) => tableOf(dice, name)),
      'CREATE VIEW v AS SELECT * FROM u WHERE id <> 3',
    ]
    const allow = conditionOf(dice, ['t'], 1 + dice.below(3))
    const quota = dice.maybe(2, () => 'AND (SELECT count(*) FROM t) <= 11')
    if (seed % 3 === 0) schema.push('ANALYZE')
    const engines = [allow, `CASE WHEN ${allow} THEN 1 END`].map((text) => {
      const db = new TestEngine()
      const rules = ['read', 'update', 'delete'].map((action) => rule('t', action, text))
      expect(
        db.failure([...schema, ...rules, rule('t', 'insert', `${text} ${quota}`), rule('w', 'read', '1')]),
      ).toBeUndefined()
      return db
    })
    for (const sql of dice.list(12, 12, () => statementOf(dice))) {
      for (const caller of CALLERS) {
        const [derived, plain] = engines.map((db) => db.apply([sql], { caller, mode: 'request' })[0])
        expect(derived, `seed ${seed}, ${caller.id}: ${sql}\n${allow}\n${schema.join(';')}`).toEqual(plain)
        if (plain.rowsAffected > 0 || plain.values?.length > 1 || /do not allow/.test(plain.message))
          kinds.add(plain.kind)
      }
    }
  }
  expect(kinds).toEqual(new Set(['rows', 'write', 'error']))
})
