import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { openLoadSource } from '../../../../src/services/imports/load-source.ts'
import { collect } from '../../../chunks.ts'

const TEXT = "INSERT INTO t VALUES ('żółw 🐢');\r\n"

/** In pieces that end within characters. */
async function* pieces(bytes: Uint8Array, size = 3): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

const little = Buffer.from(`\ufeff${TEXT}`, 'utf16le')
const big = Buffer.from(little).swap16()

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-16, little end first, as PowerShell writes it', little],
  ['UTF-16, big end first, packed', gzipSync(big)],
])('a text in %s - is read', async (_, bytes) => {
  const { kind, chunks } = await openLoadSource(pieces(bytes), 1_000)
  expect([kind, (await collect(chunks)).toString()]).toEqual(['text', TEXT])
})

test('a text in half of UTF-16 - is refused', async () => {
  const reading = openLoadSource(pieces(little.subarray(0, -1)), 1_000).then(({ chunks }) => collect(chunks))
  await expect(reading).rejects.toMatchObject({ code: 'LOAD_INVALID' })
})

test.each([
  [
    "-- it's\rSELECT 'a\r''\r', [\r];\r\n/*/ '\r*/*\r-- b\r1",
    "-- it's\nSELECT 'a\r''\r', [\r];\r\n/*/ '\n*/*\n-- b\n1",
  ],
  ['DROP TABLE "\n"; SELECT 1-1/1; -- a\rSELECT 1', 'DROP TABLE "\n"; SELECT 1-1/1; -- a\nSELECT 1'],
  ['BEGIN;\nCREATE TABLE t (a -- b\rc\n)', undefined],
  ['-- a\r\n-- b\rDROP TABLE t', undefined],
])('line ends - %j', async (text, expected = text) => {
  const bytes = Buffer.from(text)
  for (let size = 1; size <= bytes.length; size++) {
    const { chunks } = await openLoadSource(pieces(bytes, size), 1_000)
    expect((await collect(chunks)).toString()).toBe(expected)
  }
})
