/** The types of a CSV file's new table, and the values that SQLite then holds. */
import { DatabaseSync } from 'node:sqlite'
import { Readable } from 'node:stream'
import { parse } from 'csv-parse'
import { expect, test } from 'vitest'
import { importStatements, planImport } from '../../../src/import/index.ts'

async function column(cells: string[], { separator = ',', ...options } = {}) {
  const text = ['v', ...cells].map((cell) => `x${separator}${cell}\n`).join('')
  const bytes = () => Readable.from([Buffer.from(text.replace('x', 'name'))])
  const plan = await planImport(bytes, parse, { columns: undefined, separator, ...options })
  using db = new DatabaseSync(':memory:')
  for await (const { sql } of importStatements('t', plan)) db.exec(sql)
  const values = db.prepare('SELECT quote(v) v FROM t').all()
  return { type: plan.targets[1].type, values: values.map(({ v }) => v).join(' '), doubts: plan.doubts }
}

test.for([
  [['9', '100', '-3', '0'], 'INTEGER', '9 100 -3 0'],
  [['9223372036854775807', '"1"'], 'INTEGER', '9223372036854775807 1'],
  [['1', '', 'NULL', '\\N'], 'INTEGER', '1 NULL NULL NULL'],
  [['1', 'NA'], 'INTEGER', '1 NULL', { nullText: 'NA' }],
  [['0.5', '1.25', '2', '3.0'], 'REAL', '0.5 1.25 2.0 3.0'],
  [['12.50', '9.99', '100'], 'REAL', '12.5 9.99 100.0'],
  [['1.5e-03', '1.0E3'], 'REAL', '0.0015 1000.0'],
  [['"1,234.50"', '3'], 'REAL', '1234.5 3.0'],
  [['12,50', '1.234,00'], 'REAL', '12.5 1234.0', { separator: ';' }],
  [['"1,234"'], 'INTEGER', '1234', { decimal: '.' }],
  [['1.9', '1.10'], 'REAL', '1.9 1.1', { decimal: '.' }],
  [['1', '', '2.0'], 'REAL', '1.0 NULL 2.0', { from: 'console' }],
  [['1', '"2"'], 'TEXT', "'1' '2'", { from: 'console' }],
  [['1', '1.10'], 'TEXT', "'1' '1.10'", { from: 'shell' }],
  [['', ''], 'TEXT', "'' ''"],
  [['S', 'M', '38'], 'TEXT', "'S' 'M' '38'"],
  [['602 123 456'], 'TEXT', "'602 123 456'"],
  [['1.2.26', '2026-12-24'], 'TEXT', "'1.2.26' '2026-12-24'"],
  [['1/2/2026', '24/12/2026 8:30'], 'TEXT', "'2026-02-01' '2026-12-24 08:30'", { dateFormat: 'DD/MM/YYYY' }],
  [['1/2/2026'], 'TEXT', "'2026-01-02'", { dateFormat: 'mm/dd/yyyy' }],
])('%j - is %s', async ([cells, type, values, options]) => {
  expect(await column(cells, options)).toEqual({ type, values, doubts: [] })
})

test.for([
  ...['007', '00.5', '+1', '+1 234', '-0', '1e5', '12E-3', '1e+999', '5.', '0x10', '555-1234'],
  ...['9223372036854775808', '100000000000000000000', '0.12345678901234567890123'],
])('%s - keeps its column TEXT, also in the last row', async (cell) => {
  const { type, values, doubts } = await column([...Array(20).fill('1'), cell])
  expect([type, values.split("' '").at(-1), doubts]).toEqual(['TEXT', `${cell}'`, []])
})

test('an integer that a REAL would round - keeps a column with fractions TEXT', async () => {
  expect((await column(['9007199254740993', '0.5'])).type).toBe('TEXT')
})

test.for([
  [['1.9', '1.10'], /line 3 \("1.10"\) has a final zero.*--decimal point/],
  [['"1,234"'], /decimals or thousands.*--decimal comma or --decimal point/],
  [['1.234'], /decimals or thousands/, { separator: ';' }],
  [['"1,5"'], /a number or a code.*--decimal comma/],
  [['1,5', '2.125'], /a number or a code/, { separator: ';' }],
  [['10.100.200.250'], /a number or a code/],
  [['1.23457E+15'], /an id that Excel has rounded/],
  [['1', 'n/a'], /line 3 .*--null 'n\/a'/],
  [['1', '#DIV/0!'], /line 3 .*a word among numbers.*correct/],
  [['1', 'TBD', '2'], /line 3 .*a word among numbers/],
  [['24.12.2026'], /--date-format DD.MM.YYYY/],
  [['31/02/2026'], /not a date like DD\/MM\/YYYY/, { dateFormat: 'DD/MM/YYYY' }],
  [['12/24/2026'], /not a date like/, { dateFormat: 'DD/MM/YYYY' }],
  [['24/12/26'], /not a date like/, { dateFormat: 'DD/MM/YYYY' }],
])('%j - is doubtful, and stays as it is', async ([cells, doubt, options]) => {
  const values = cells.map((cell) => `'${cell.replaceAll('"', '')}'`).join(' ')
  expect(await column(cells, options)).toEqual({
    type: 'TEXT',
    values,
    doubts: [expect.stringMatching(doubt)],
  })
})

test('decimal commas in one column - make 1.234 doubtful in another', async () => {
  const bytes = () => Readable.from([Buffer.from('a\tb\n1.000,50\t1.234\n')])
  const { doubts } = await planImport(bytes, parse, { columns: undefined })
  expect(doubts).toEqual([expect.stringContaining('decimals or thousands: the new column b')])
})

test('an unknown date format - is rejected', async () => {
  await expect(column(['1'], { dateFormat: '%d/%m/%Y' })).rejects.toThrow('needs a format like DD/MM/YYYY')
})

async function planOf(text, options = {}) {
  return await planImport(() => Readable.from([Buffer.from(text)]), parse, { columns: undefined, ...options })
}

test('versions with equally many decimals - are doubtful', async () => {
  expect((await planOf('name,version\na,3.10\nb,3.11\n')).doubts).toEqual([
    expect.stringContaining('final zero'),
  ])
})

test('a skipped title with a comma and a space - trims no value', async () => {
  const { preview } = await planOf('Report, March\nid,code\n1,  ab  \n', { skip: 1 })
  expect(preview[0].values[1]).toBe('  ab  ')
})
