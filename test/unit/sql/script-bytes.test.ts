import { expect, test } from 'vitest'
import { scriptBytes } from '../../../src/sql/portable/script-bytes.ts'
import { tableStrings } from '../../../src/sql/text/table-strings.ts'

async function converted(text: string) {
  const bytes = Buffer.from(text)
  const chunks = (async function* () {
    for (const byte of bytes) yield Uint8Array.of(byte)
  })()
  return Buffer.concat(await Array.fromAsync(scriptBytes(chunks))).toString()
}

test('a CR in the first comment of a script with LF ends does not make the rest of it run', async () => {
  await expect(converted('-- old: \rDELETE FROM t;\nSELECT 1;\n')).rejects.toMatchObject({
    code: 'LOAD_INVALID',
  })
})

test('a LF in a block comment or a CRLF does not hide CR ends', async () => {
  expect(await converted('/* a\n */\r-- b\rSELECT 1;\r\nSELECT 2;')).toBe(
    '/* a\n */\n-- b\nSELECT 1;\r\nSELECT 2;',
  )
})

test('a string after a conflict clause names a table', () => {
  expect([...tableStrings("UPDATE OR IGNORE 'a' SET b = 'c'")]).toEqual([17])
})
