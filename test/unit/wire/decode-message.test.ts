import { reader, decodeMessage as runtimeDecode, writer } from 'protons-runtime'
import { expect, test, vi } from 'vitest'
import { SqlValue } from '../../../src/wire/index.ts'

const TEXTS = [
  '',
  'a',
  'x'.repeat(24),
  'x'.repeat(25),
  'ä',
  `${'x'.repeat(22)}ä`,
  '€',
  '😀',
  '\ud800',
  '\u0000\u007f',
  `\ufeff${'€😀'.repeat(9)}`,
  `${'x'.repeat(30)}\ud800`,
  `${'x'.repeat(30)}\ufffd`,
]

test.each(TEXTS)('decoding - reads %j as the runtime does', (text) => {
  const bytes = SqlValue.encode({ text })
  expect(SqlValue.decode(bytes)).toEqual({ text })
  expect(SqlValue.decode(bytes)).toEqual(runtimeDecode(bytes, SqlValue.codec()))
})

test('decoding - integers of every length', () => {
  for (let power = 1n; power < 1n << 63n; power *= 2n) {
    for (const integer of [power - 1n, power, -power, -power - 1n])
      expect(SqlValue.decode(SqlValue.encode({ integer }))).toEqual({ integer })
  }
})

test('decoding - a message that was cut off is treated as the runtime treats it', () => {
  const outcome = (decode) => {
    try {
      return decode()
    } catch {
      return 'refused'
    }
  }
  const values = [{ text: 'abc' }, { text: 'ä'.repeat(20) }, { integer: -5_000n }, { integer: 1n << 40n }]
  for (const value of values) {
    const bytes = SqlValue.encode(value)
    for (let length = 1; length < bytes.length; length++) {
      const part = bytes.subarray(0, length)
      expect(outcome(() => SqlValue.decode(part))).toEqual(
        outcome(() => runtimeDecode(part, SqlValue.codec())),
      )
    }
  }
  expect(() => SqlValue.decode(SqlValue.encode({ text: 'abc' }).subarray(0, 4))).toThrow()
})

test('codecs - the installed runtime can be replaced where it is slow', () => {
  const string = vi.spyOn(Object.getPrototypeOf(reader(new Uint8Array())), 'string')
  const uint32 = vi.spyOn(Object.getPrototypeOf(writer()), 'uint32')
  try {
    expect(SqlValue.decode(SqlValue.encode({ text: 'ab' }))).toEqual({ text: 'ab' })
    expect(SqlValue.decode(SqlValue.encode({ text: 'ä'.repeat(50) })).text).toHaveLength(50)
    expect(string).not.toHaveBeenCalled()
    expect(uint32).not.toHaveBeenCalled()
  } finally {
    string.mockRestore()
    uint32.mockRestore()
  }
})
