import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { TokenSource } from '../../../../src/client/link/token-source.ts'

beforeEach(() => void vi.useFakeTimers({ now: 1_800_000_000_000 }))
afterEach(() => void vi.useRealTimers())

/** A JWT that is valid for this long from now on. */
const token = (seconds: number) =>
  `a.${Buffer.from(JSON.stringify({ exp: Date.now() / 1_000 + seconds })).toString('base64url')}.b`

function sourceOf(get: () => string | Promise<string>) {
  const presented: string[] = []
  const asked = vi.fn(get)
  const source = new TokenSource({ get: asked, present: async (text) => void presented.push(text) })
  return { source, presented, asked }
}

test('a token - is asked for once by all first calls, and again a minute before it expires', async () => {
  const { source, presented, asked } = sourceOf(() => token(600))
  await Promise.all([source.ready(), source.ready(), source.ready()])
  expect(asked).toHaveBeenCalledTimes(1)
  await vi.advanceTimersByTimeAsync(539_000)
  expect(source.ready()).toBeUndefined()
  expect(asked).toHaveBeenCalledTimes(1)
  await vi.advanceTimersByTimeAsync(1_000)
  expect(asked).toHaveBeenCalledTimes(2)
  expect(new Set(presented).size).toBe(2)
  source.stop()
})

test('a short token - is renewed after half of its time', async () => {
  const { source, asked } = sourceOf(() => token(30))
  await source.ready()
  await vi.advanceTimersByTimeAsync(15_000)
  expect(asked).toHaveBeenCalledTimes(2)
  source.stop()
})

test('the same token again - is not presented again, and the program is asked at most once a second', async () => {
  const same = token(60)
  const { source, presented, asked } = sourceOf(() => same)
  await source.ready()
  await vi.advanceTimersByTimeAsync(120_000)
  for (let i = 0; i < 50; i++) await source.ready()
  expect(presented).toEqual([same])
  expect(asked.mock.calls.length).toBeLessThan(20)
})

test('a program without a token - fails the call with its reason, and is asked again by the next one', async () => {
  let isLoggedIn = false
  const { source, presented } = sourceOf(() => {
    if (isLoggedIn) return token(600)
    throw new Error('nobody has logged in')
  })
  await expect(source.ready()).rejects.toMatchObject({
    code: 'AUTH_REQUIRED',
    message: /nobody has logged in/,
  })
  isLoggedIn = true
  await source.ready()
  expect(presented).toHaveLength(1)
  source.stop()
})

test('a program that never returns a token - is asked again after 30 seconds', async () => {
  const { source, presented, asked } = sourceOf(() => token(600))
  asked.mockReturnValueOnce(new Promise(() => {}))
  const first = expect(source.ready()).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  await vi.advanceTimersByTimeAsync(30_000)
  await first
  await source.ready()
  expect(presented).toHaveLength(1)
  source.stop()
})
