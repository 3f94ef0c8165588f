/** Pieces of a copy are read ahead of its device, within a limit. */
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { readAhead } from '../../../../src/feeds/sync/replica-turns.ts'

function source(count, error?: Error) {
  const state = { read: 0, ended: false }
  async function* pieces() {
    try {
      for (let i = 0; i < count; i++) {
        state.read++
        yield { type: 'rows', table: 't', columns: ['a'], bytes: new Uint8Array(100).fill(i) } as const
      }
      if (error !== undefined) throw error
    } finally {
      state.ended = true
    }
  }
  return { state, pieces: pieces() }
}
const settle = async () => {
  for (let i = 0; i < 20; i++) await turn()
}

test('reading ahead - the thread is free before a slow device has taken everything', async () => {
  const { state, pieces } = source(10)
  const ahead = readAhead(pieces, { aheadBytesMax: 10_000 })
  await ahead.next()
  await settle()
  expect(state).toEqual({ read: 10, ended: true })
  const firsts = []
  for await (const { bytes } of ahead) firsts.push(bytes[0])
  expect(firsts).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test('reading ahead - stops at the limit, and continues as the device does', async () => {
  const { state, pieces } = source(10)
  const ahead = readAhead(pieces, { aheadBytesMax: 350 })
  await ahead.next()
  await settle()
  expect(state.read).toBe(5)
  await ahead.next()
  await settle()
  expect(state.read).toBe(6)
  await ahead.return()
  await settle()
  expect(state.ended).toBe(true)
  // Nothing of it counts any more.
  const next = source(3)
  const others = readAhead(next.pieces, { aheadBytesMax: 350 })
  await others.next()
  await settle()
  expect(next.state.ended).toBe(true)
  await others.return()
})

test('reading ahead - an error comes after what was read before', async () => {
  const ahead = readAhead(source(2, new Error('lost')).pieces)
  await ahead.next()
  await settle()
  await expect(ahead.next()).resolves.toMatchObject({ done: false })
  await expect(ahead.next()).rejects.toThrow('lost')
})
