import { parse } from 'csv-parse'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { importStatements, planImport } from '../../../src/import/index.ts'
import { fitsSqlite } from '../../../src/import/numbers.ts'

function planOf(text: string, { chunkBytes = 1_000, ...options } = {}) {
  const bytes = Buffer.from(text)
  async function* chunks() {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes)
  }
  return planImport(chunks, parse, { columns: undefined, encoding: 'utf-8', ...options })
}

const sqlOf = async (text: string) =>
  (await Array.fromAsync(importStatements('t', await planOf(text)))).map(({ sql }) => sql)

test('JSON import - reads any records, however they are laid out and cut into chunks', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'a"\\{}[],: \né😀') })
  const records = fc.array(fc.record({ a: text, 'b"': fc.array(fc.dictionary(text, text)) }), {
    minLength: 2,
  })
  await fc.assert(
    fc.asyncProperty(
      records,
      fc.integer({ min: 1, max: 9 }),
      fc.boolean(),
      fc.nat(2),
      async (all, chunkBytes, isArray, indent) => {
        const json = (value: unknown) => JSON.stringify(value, undefined, indent)
        const plan = await planOf(isArray ? json(all) : all.map(json).join('\n'), { chunkBytes })
        const rows = await Array.fromAsync(plan.rows())
        expect(rows.map(({ values }) => values)).toEqual(all.map((one) => [one.a, JSON.stringify(one['b"'])]))
      },
    ),
  )
})

test('JSON import - gives a column a type only if no value would change', async () => {
  expect(
    await sqlOf(
      '{"a":1,"b":9007199254740993,"c":"1","d":0.12345678901234567890123}\n{"a":0.5,"b":0.5,"c":1}',
    ),
  ).toEqual([
    'CREATE TABLE "t"("a" REAL, "b", "c", "d" TEXT)',
    `INSERT INTO "t"("a", "b", "c", "d") VALUES(1,9007199254740993,'1','0.12345678901234567890123')`,
    'INSERT INTO "t"("a", "b", "c", "d") VALUES(0.5,0.5,1,NULL)',
  ])
})

test.each([
  ['[{"a":1},\n{"a":2}', 'line 2 ends the file within its array'],
  ['{"a":1}\n{"a":', 'line 2 begins a record that does not end'],
  ['{"a":1}\n{"a":01}', 'line 2 begins a record that is not JSON'],
  ['[1, 2]', 'an array of objects'],
  ['[]', 'no rows'],
  ['{"a":1,"a":2}', 'a key twice'],
  ['{"a":1}{"A":2}', 'the same column'],
  ['{"a":"\\u0000"}', 'NUL'],
])('JSON import - rejects %j', async (text, why) => {
  await expect(planOf(text)).rejects.toThrow(why)
})

test('JSON import - doubts a wrapped list, and values that do not fit their columns', async () => {
  expect((await planOf('{"data":[{"a":1}]}')).doubts).toHaveLength(1)
  const columns = ['INTEGER', 'REAL'].map((type, at) => ({ name: 'ab'[at], type, isRequired: false }))
  expect((await planOf('{"a":"n/a","b":9007199254740993}', { columns })).doubts).toHaveLength(2)
  for (const record of [
    '{"a":""}',
    '{"a":"007"}',
    '{"b":"1,234"}',
    '{"b":"NULL"}',
    '{"b":"9007199254740993"}',
  ])
    expect((await planOf(record, { columns })).doubts, record).toHaveLength(1)
})

test('JSON import - leaves a TSV file alone whose first cell is JSON', async () => {
  const columns = ['a', 'b'].map((name) => ({ name, type: 'TEXT', isRequired: false }))
  expect((await planOf('{"a":1}\tfoo\n{"a":2}\tbar\n', { columns })).separator).toBe('\t')
})

test.each([
  ['9223372036854775807', true],
  ['9223372036854775809', false],
  ['0.10000000000000001', true],
  ['123456789012345678.91', false],
  ['1234567890123456800.00', false],
  ['12345678901234567000', false],
  ['1.50', true],
  ['0.0', true],
  ['1e-400', false],
  ['1e400', false],
])('fitsSqlite(%s) is %s', (number, fits) => {
  expect(fitsSqlite(number)).toBe(fits)
})

test.each([
  ['a.json', '// exported rows\n[{"id":1}]', 'line 1 is not JSON at "// exported rows"'],
  ['a.txt', '// exported rows\n[{"id":1}]', 'line 1 is not JSON'],
  ['a.NDJSON', 'id,name\n1,x', 'line 1 is not JSON'],
  ['a.json', '', 'no rows'],
  ['a.csv', '{"id":1}\n{"id":2}', 'rename it to .json'],
])('the format of %s - is not changed by the content %j', async (fileName, text, why) => {
  await expect(planOf(text, { fileName })).rejects.toThrow(why)
})

test('the separator of a .tsv file - is the tab, however many commas it has', async () => {
  expect((await planOf('a,b,c\td\n1,2,3\t4\n', { fileName: 'a.tsv' })).separator).toBe('\t')
})

test('JSON import - needs the format of day-first dates', async () => {
  const record = '{"day":"01/02/2026"}'
  expect((await planOf(record)).doubts).toEqual([expect.stringContaining('--date-format')])
  expect((await planOf(record, { dateFormat: 'DD/MM/YYYY' })).preview[0].values).toEqual(['2026-02-01'])
})
