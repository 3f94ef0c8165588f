/** CSV cells that have a plausible but wrong reading. */
import { Readable } from 'node:stream'
import { parse } from 'csv-parse'
import { expect, test } from 'vitest'
import { importedLiteral, planImport } from '../../../src/import/index.ts'

async function read(text, type, options = {}) {
  const columns = Object.entries({ a: 'TEXT', b: type }).map(([name, type]) => ({
    name,
    type,
    isRequired: false,
  }))
  const { preview, doubts } = await planImport(() => Readable.from([Buffer.from(text)]), parse, {
    ...options,
    columns,
  })
  return { values: preview.map(({ values }) => importedLiteral(values[1])), doubts }
}

test.for([
  ['REAL', ['2.125', '"1,5"'], 'decimals or thousands'],
  ['INTEGER', ['2.000'], 'decimals or thousands'],
  ['STRING', ['007'], 'as a number'],
  ['UUID', ['12e3'], 'as a number'],
  ['DECIMAL(30,2)', ['12345678901234567.89'], 'loses digits'],
  ['DATE', ['20261224'], 'not a date'],
  ['DATE', ['2026-02-31'], 'not a date'],
])('a %s column with %j raises a doubt', async ([type, cells, doubt]) => {
  const { doubts } = await read(`a,b${cells.map((cell) => `\nx,${cell}`).join('')}`, type)
  expect(doubts).toEqual([expect.stringContaining(doubt)])
})

test.for([
  ['a;b\nx;2.125\nx;1.000,5', 'REAL', undefined, ['2125', '1000.5']],
  ['a,b\nx,0.10\nx,1200.00', 'DECIMAL(9,2)', undefined, ['0.10', '1200.00']],
  ['a,b\nx,"null"', 'JSON', undefined, ["'null'"]],
  ['ann,AP8=\nbob,AAE=', 'BLOB', 'shell', ["x'00ff'", "x'0001'"]],
  ['b,c\nd,e', 'TEXT', 'shell', ["'c'", "'e'"]],
  ['a,b\r\nx,0xab12\r\n\r\n', 'TEXT', 'console', ["'0xab12'"]],
])('%j keeps its values in a %s column', async ([text, type, from, values]) => {
  expect(await read(text, type, { from })).toEqual({ values, doubts: [] })
})

test('a stray quote between tabs raises a doubt', async () => {
  const { doubts } = await read('a\tb\n1\t"open\n2\tmid\n3\t12"\n4\tend', 'TEXT')
  expect(doubts).toEqual([expect.stringContaining('swallowed')])
})
