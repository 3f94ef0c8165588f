import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { isKeyHash, makeApiKey, parseApiKey } from '../../../src/api/index.ts'

test('api key - a presented key has the id and hash of the generated one, with or without the namespace', async () => {
  const { id, text, hash } = await makeApiKey('shop')
  expect(text).toMatch(/^ak_[a-z2-7]{12}_[a-z2-7]{32}:shop$/)
  expect(text.startsWith(`${id}_`)).toBe(true)
  for (const [given, namespace] of [
    [text, 'shop'],
    [text.replace(':shop', ''), undefined],
  ] as const) {
    const { secret, ...presented } = parseApiKey(given)
    expect(presented).toEqual({ id, namespace })
    expect(new Uint8Array(createHash('sha256').update(secret).digest())).toEqual(hash)
  }
})

const OTHERS = ['', 'ak_', 'ak_abcdefghijkl', 'Bearer x', `ak_abcdefghijkl_${'a'.repeat(32)}:`]

test.each(OTHERS)('api key - %j is not a key', (text) => {
  expect(parseApiKey(text)).toBeUndefined()
})

test('api key - what clients send must look like a generated key', async () => {
  const { id, hash } = await makeApiKey('shop')
  expect(isKeyHash({ id, hash })).toBe(true)
  expect(isKeyHash({ id: `${id}x`, hash })).toBe(false)
  expect(isKeyHash({ id, hash: hash.subarray(1) })).toBe(false)
})
