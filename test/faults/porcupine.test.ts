/** The independent checker of the fault suite refuses a falsified history, too. */
import { expect, test } from 'vitest'
import { need } from '../needs.ts'
import { FALSIFIED } from './suite/falsified.ts'

test('porcupine - accepts an honest history, and refuses it with a lie', async () => {
  const honest = await FALSIFIED.porcupine.honest()
  need(honest !== undefined, 'Go, and its module proxy')
  expect(honest?.result.verdict).toBe('ok')
  expect((await FALSIFIED.porcupine.falsified())?.result.verdict).toBe('violated')
})
