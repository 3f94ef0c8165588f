import { describe, expect, test } from 'vitest'
import { decodeChunks, decodeKeyFile, decodeText } from '../../../src/base/index.ts'

const TEXT = '["SELECT \'Zürich €\'"]'
const HAS_NUL = 'has a NUL character, as UTF-16 without a byte-order mark does'
const utf16 = (text: string, bigEndian = false): Buffer => {
  const bytes = Buffer.from(text, 'utf16le')
  return bigEndian ? bytes.swap16() : bytes
}

describe('text as it was saved or sent', () => {
  test.each<[string, Buffer, string?]>([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16 with a byte-order mark', utf16(`\uFEFF${TEXT}`)],
    ['the same in the other order', utf16(`\uFEFF${TEXT}`, true)],
    ['UTF-16 by its charset', utf16(TEXT), 'utf-16le'],
    ['UTF-16 by its mark, whatever the charset', utf16(`\uFEFF${TEXT}`, true), 'windows-1252'],
    ['UTF-8 by its charset', Buffer.from(TEXT), 'UTF-8'],
    ['Windows-1252 by its charset', Buffer.from(TEXT.replace('€', '\x80'), 'latin1'), 'windows-1252'],
  ])('%s - is read', (_, bytes, charset) => {
    expect(decodeText(bytes, charset)).toBe(TEXT)
  })

  test.each<[string, Buffer, string, string?]>([
    ['Latin-1', Buffer.from('[\n"ä"]', 'latin1'), 'it is not UTF-8: byte 0xe4 at offset 3, in line 2'],
    [
      'half a character at the end',
      Buffer.from('aé').subarray(0, 2),
      'it is not UTF-8: byte 0xc3 at offset 1, in line 1',
    ],
    [
      'half a surrogate pair',
      Buffer.from([0x61, 0xed, 0xa0, 0x80]),
      'it is not UTF-8: byte 0xed at offset 1, in line 1',
    ],
    ['half a surrogate pair in UTF-16', Buffer.from([0xff, 0xfe, 0x3d, 0xd8]), 'it is not UTF-16LE'],
    ['UTF-16 without a mark', utf16('SELECT 1'), `line 1 ${HAS_NUL}: use UTF-8`],
    ['a NUL', Buffer.from('ab\nc\0'), `line 2 ${HAS_NUL}: use UTF-8`],
    ['a charset nobody knows', Buffer.from([0xe4]), 'its charset x-mine is not known; use UTF-8', 'x-mine'],
  ])('%s - is refused', (_, bytes, message, charset) => {
    expect(() => decodeText(bytes, charset)).toThrow(new Error(message))
  })

  test('the position of an invalid byte - is right wherever it stands', () => {
    const good = Buffer.from('aé€😀'.repeat(14_000)) // 10 bytes each, so that blocks end in the middle of characters
    for (const offset of [0, 9, 65_530, 65_535, 65_536, 65_540, 131_070, 139_990]) {
      const start = offset - (offset % 10)
      const bytes = Buffer.concat([good.subarray(0, start), Buffer.from([0xff]), good.subarray(start)])
      expect(() => decodeText(bytes)).toThrow(`byte 0xff at offset ${start},`)
    }
  })
})

test('a key file - must be text, but for the comments of a PEM file', () => {
  expect(() => decodeKeyFile(Buffer.from('ops:sécret', 'latin1'))).toThrow('not UTF-8')
  expect(decodeKeyFile(Buffer.from('# é\n-----BEGIN CERTIFICATE-----', 'latin1'))).toContain('BEGIN')
})

test.each<[string, Buffer, string, string?]>([
  ['UTF-8 with a mark', Buffer.from('\ufeffé\ufffd🐢'), 'é\ufffd🐢'],
  ['UTF-16 with a mark', utf16('\ufeffé🐢', true), 'é🐢'],
  ['one byte', Buffer.from('a'), 'a'],
  ['Latin-1', Buffer.from('a\nbé\nc', 'latin1'), 'a\nb', 'is not UTF-8'],
  ['half a character at the end', Buffer.from('abcé').subarray(0, -1), 'abc', 'is not UTF-8'],
  ['UTF-16 without a mark', utf16('ab'), 'a', HAS_NUL],
])('a stream of %s - is read up to its first fault, however it is cut', async (_, bytes, text, fault) => {
  for (let size = 1; size <= bytes.length; size++) {
    async function* chunks() {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
    }
    const found = { text: '', fault: undefined }
    try {
      for await (const part of decodeChunks(chunks(), (what) => new Error(what))) found.text += part
    } catch (error) {
      found.fault = error.message
    }
    expect(found).toEqual({ text, fault })
  }
})
