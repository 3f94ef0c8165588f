import { expect, test } from 'vitest'
import { dateFormatOf } from '../../../../src/console/dates.ts'
import { cellOfText } from '../../../../src/console/typed-values.ts'

test.each([
  ['007', '', null, '007'],
  ['7', 'text', null, '7'],
  ['7', '', 'a', '7'],
  ['2.0', '', 1, { real: '2.0' }],
  ['9007199254740993', 'bigint', 1, { integer: '9007199254740993' }],
  ['', 'integer', 1, null],
  ['', 'text', 'a', ''],
  ['', 'text', null, null],
  ['a\nB\nc\n', 'text', 'a\r\nb\nc\r', 'a\r\nB\nc\r'],
  ['a\nc\nd', 'text', 'a\r\nb\nc\r\nd', 'a\r\nc\r\nd'],
  ['new\na\nb', 'text', 'a\r\nb', 'new\r\na\r\nb'],
])('console - %j typed in a column of type %j over %j', (text, type, stored, cell) => {
  expect(cellOfText(text, { name: 'c', type }, stored)).toEqual(cell)
})

test.each([
  ['0x10', 'integer', 'not a number'],
  ['9223372036854775808', 'integer', '64 bits'],
  ['{', 'json', 'not valid JSON'],
  ['abc', 'blob', 'hexadecimal'],
])('console - %j does not fit a column of type %s', (text, type, message) => {
  expect(() => cellOfText(text, { name: 'c', type }, null)).toThrow(message)
})

test.each([
  [1790000000123, 1798761600000],
  [1790000000123456, 1798761600000000],
  ['2026-05-06 07:08:09', '2027-01-01 00:00:00'],
  ['2026-05-06T07:08:09.123+02:00', '2027-01-01T00:00:00.000+02:00'],
])('console - a date keeps the format of %j', (stored, cell) => {
  expect(dateFormatOf(stored, { name: 'createdAt', type: '' }).toCell('2027-01-01T00:00')).toBe(cell)
})
