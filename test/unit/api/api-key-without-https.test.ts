import { createHash, getRandomValues } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { makeApiKey, parseApiKey } from '../../../src/api/index.ts'

test('a page without HTTPS - makes API keys with the same hash', async () => {
  vi.stubGlobal('crypto', { getRandomValues })
  onTestFinished(() => void vi.unstubAllGlobals())
  const { text, hash } = await makeApiKey('shop')
  expect(Buffer.from(hash)).toEqual(createHash('sha256').update(parseApiKey(text)!.secret).digest())
})
