import { expect, test } from 'vitest'
import { sql, statementOf } from '../../../src/api/index.ts'
import { DebrosError } from '../../../src/base/index.ts'
import { checkParameters } from '../../../src/sql/portable/index.ts'

const PAIRS = [
  [1, 2],
  [3, 4],
]

test.each([
  ['IN (?, ?)', sql`IN ${[1, 2]}`, [1, 2]],
  ['IN ( ?, ? )', sql`IN ( ${[1, 2]} )`, [1, 2]],
  ['(a IN ())', sql`(a IN ${[]})`, []],
  ['VALUES (?, ?)', sql`VALUES ${[[1, 2]]}`, [1, 2]],
  ['VALUES (?, ?), (?, ?)', sql`VALUES ${PAIRS}`, [1, 2, 3, 4]],
  ['IN ((?, ?), (?, ?))', sql`IN ${PAIRS}`, [1, 2, 3, 4]],
  ['?', sql`${Uint8Array.of(1, 2)}`, [Uint8Array.of(1, 2)]],
  ['? AND ? OR ? , ?', sql`${1} ${sql`AND ${2} ${sql`OR ${3}`}`}${sql``}, ${4}`, [1, 2, 3, 4]],
  ['a = ? AND ?', sql.join([sql`a = ${1}`, 'b'], sql` AND `), [1, 'b']],
  ['FROM `a``b`', sql`FROM ${sql.identifier('a`b')}`, []],
  ['t -- note\n WHERE ?', sql`${sql`t -- note`} WHERE ${1}`, [1]],
  ['IN (?, ?, 3)', sql`IN (${[1, 2]}, 3)`, [1, 2]],
  ['IN (0, ?, ?)', sql`IN (0, ${sql.join([1, 2])})`, [1, 2]],
  ['IN /**/ (?, ?)', sql`IN /**/ ${[1, 2]}`, [1, 2]],
  ["/* ? */ ? -- it's ?\n? -- ?", sql`/* ${1} */ ${2} -- it's ${sql`\n${3}`}\n${4} -- ${5}`, [2, 4]],
  ['- -? -\n- - -? 1', sql`-${sql`-${1} -`}- -${sql``}-${2}${sql`1`}`, [1, 2]],
  ["'?'':a' ? ?1", sql`'?'':a' ${1} ?1`, [1]],
])('the sql tag - makes %j', (text, statement, positional) => {
  expect(statementOf(statement)).toEqual({ sql: text, positional, named: {} })
})

test('the sql tag - data never becomes SQL', () => {
  const parsed = JSON.parse(JSON.stringify(sql`1 OR 1`))
  const statement = sql`id = ${parsed} OR id IN ${[parsed]}`
  expect(statement.sql).toBe('id = ? OR id IN (?)')
  expect(() => checkParameters([statement])).toThrow('parameter 1')
  expect(() => sql.join([1, 2], ' OR ')).toThrow('separator')
})

test('the sql tag - an array cannot pose as a single value', () => {
  const role = ['admin']
  for (const statement of [
    sql`SET role = ${role}`,
    sql`VALUES (${role})`,
    sql`VALUES ${[[1, role]]}`,
    sql`role IN ${[role]}`,
    sql.join([1, role]),
    sql`role = -- signed in\n${role}`,
    sql`IN (${sql`${role}`})`,
  ])
    expect(() => checkParameters([statement]), statement.sql).toThrow('use sql.join')
})

test('the sql tag - rejects text that it would lose', () => {
  expect(() => sql('SELECT 1')).toThrow('without parentheses')
  expect(() => sql`UPDATE t SET a = ${1} WHERE path = 'C:\users'`).toThrow('backslashes')
})

test('the sql tag - never binds a value to the placeholder of another', () => {
  for (const make of [
    () => sql`'Copy ${1}' ${2}`,
    () => sql`"${1}"`,
    () => sql`[${1}]`,
    () => sql`x'${1}'`,
    () => sql`${1}2`,
  ])
    expect(make).toThrow('value 1 of the sql tag')
  for (const open of [sql`/* a`, sql`;/*`, sql`'a`]) expect(() => sql`${open} ${1}`).toThrow('must close')
  for (const mixed of [
    sql`? ${1}`,
    sql`:a ${1}`,
    sql`?1 ${1}`,
    sql`IN ${[1, 2]} ${3} ?2`,
    sql.join([1, sql`${2} ?1`]),
  ])
    expect(() => statementOf(mixed), mixed.sql).toThrow('cannot mix')
})

test('the sql tag - allows placeholders that get their own parameters', () => {
  expect(statementOf(sql`${sql.identifier('a')} = ?`, [1]).positional).toEqual([1])
  expect(statementOf({ ...sql`:a ${1}`, named: { a: 2 } }).named).toEqual({ a: 2 })
})

test('params and args - yield to other parameters, and are checked', () => {
  expect(statementOf({ sql: '?', params: [1] }, [2]).positional).toEqual([2])
  expect(statementOf({ sql: '?', params: [1] }, []).positional).toEqual([1])
  expect(() => statementOf({ sql: '?', params: [1], args: [2] })).toThrow('not both')
  expect(() => statementOf({ sql: '?', args: 'a' })).toThrow('not a string')
})

test('sqliteCode - is missing unless the message identifies it', () => {
  expect(new DebrosError('SQL_FAILED', 'raised by a trigger')).not.toHaveProperty('sqliteCode')
  expect(new DebrosError('REQUEST_INVALID', 'no such table: t')).not.toHaveProperty('sqliteCode')
})
