/** Pieces of a copy are read ahead of its device, within a limit. */
import { setImmediate as turn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { readAhead } from '../../../../src/feeds/sync/replica-turns.ts'
import { ownMemory } from '../../../caller-memory.ts'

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
  const ahead = readAhead(pieces, undefined, 10_000)
  await ahead.next()
  await settle()
  expect(state).toEqual({ read: 10, ended: true })
  const firsts = []
  for await (const { bytes } of ahead) firsts.push(bytes[0])
  expect(firsts).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test('reading ahead - stops at the limit, and continues as the device does', async () => {
  const memory = ownMemory(1_000_000)
  const { state, pieces } = source(10)
  const ahead = readAhead(pieces, undefined, 350)
  await ahead.next()
  await settle()
  expect(state.read).toBe(5)
  await ahead.next()
  await settle()
  expect(state.read).toBe(6)
  await ahead.return()
  await settle()
  expect(state.ended).toBe(true)
  expect(memory.usedBytes).toBe(0)
  const next = source(3)
  const others = readAhead(next.pieces, undefined, 350)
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

test('reading ahead - all devices together stay within the account, and each gets a chunk', async () => {
  const memory = ownMemory(1_000, { isPatient: true })
  const sources = Array.from({ length: 5 }, () => source(50))
  const feeds = sources.map(({ pieces }) => readAhead(pieces, undefined, 10_000))
  for (const feed of feeds) await feed.next()
  await settle()
  // Each feed has one chunk with its device, and one for which it found no room.
  expect(sources.reduce((sum, { state }) => sum + state.read - 2, 0)).toBeLessThanOrEqual(10)
  for (const feed of feeds) expect(await Array.fromAsync(feed)).toHaveLength(49)
  expect(memory.usedBytes).toBe(0)
})

test('reading ahead - a device whose chunks were dropped gets an error, and no later chunk', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const memory = ownMemory(1_000_000)
  const ahead = readAhead(source(10).pieces, undefined)
  await ahead.next()
  await settle()
  const others = memory.open({ use: 'results' })
  others.resize(2_000_000)
  vi.advanceTimersByTime(60_000)
  others.release()
  expect(memory.usedBytes).toBe(0)
  await expect(ahead.next()).rejects.toMatchObject({ code: 'RPC_BUSY', retryable: true })
})
