import { afterEach, describe, expect, test, vi } from 'vitest'
import { changesEvent, liveEvent, stateEvent } from '../../../../src/api/index.ts'
import { MemoryHistory } from './memory-history.ts'

afterEach(() => vi.useRealTimers())

const live = (index) => liveEvent(`${index}`)
const changes = (index, ...list) => changesEvent(`${index}`, 1_000 + index, list)

describe('a feed', () => {
  test('starts live, and continues with new events', async () => {
    const source = new MemoryHistory()
    source.apply(1)
    const feed = source.subscribe()
    expect(await feed.read()).toEqual([live(1)])
    source.apply()
    source.apply(2, 3)
    expect(await feed.read()).toEqual([changes(3, 2, 3)])
  })

  test('continues after a cursor, and reports when it has caught up', async () => {
    const source = new MemoryHistory()
    for (const number of [1, 2, 3]) source.apply(number)
    source.apply()
    const feed = source.subscribe({ from: '1' })
    expect(await feed.read()).toEqual([changes(2, 2), changes(3, 3), live(4)])
  })

  test('reports only matching events', async () => {
    const source = new MemoryHistory()
    const select = ({ changes: all }) => all.filter((number) => number % 2 === 0)
    const feed = source.subscribe({ select })
    await feed.read()
    const events = feed.read()
    source.apply(1)
    source.apply(3, 4)
    expect(await events).toEqual([changes(2, 4)])
  })

  test('that can select no more fails after the events before that', async () => {
    const source = new MemoryHistory()
    const select = ({ changes: all }) => {
      if (all.includes(3)) throw new Error('three')
      return all
    }
    for (const number of [1, 2, 3, 4]) source.apply(number)
    const feed = source.subscribe({ select, from: '0' })
    expect(await feed.read()).toEqual([changes(1, 1), changes(2, 2)])
    await expect(feed.read()).rejects.toThrow('three')
  })

  test('with a quick way to tell that nothing concerns it, gets the same, and resets, too', async () => {
    const source = new MemoryHistory()
    const concerned = (number) => number % 2 === 0
    const select = ({ changes: all }) => all.filter(concerned)
    const interests = [{ name: 'even', keysOf: (number) => [`${concerned(number)}`], keys: ['true'] }]
    const feed = source.subscribe({ select, interests: () => interests })
    expect(await feed.read()).toEqual([live(0)])
    for (const expected of [[4], [6, 8]]) {
      const events = feed.read()
      for (let i = 0; i < 3; i++) {
        source.apply(1, 3)
        await new Promise((resolve) => setTimeout(resolve, 2))
      }
      expect(await Promise.race([events, 'nothing'])).toBe('nothing')
      source.apply(5, ...expected)
      expect(await events).toEqual([changes(source.index, ...expected)])
    }
    const events = feed.read()
    source.apply(1)
    source.replace()
    expect(await events).toMatchObject([{ type: 'reset', reason: 'data-replaced' }, live(source.index)])
  })

  test('reports that history is gone, and makes progress', async () => {
    const source = new MemoryHistory()
    for (const number of [1, 2, 3]) source.apply(number)
    source.forgetThrough(2)
    const feed = source.subscribe({ from: '1' })
    expect(await feed.read()).toMatchObject([{ type: 'reset', cursor: '3', reason: 'history-gone' }, live(3)])
    source.apply(4)
    expect(await feed.read()).toEqual([changes(4, 4)])
  })

  test('reports when all data was replaced', async () => {
    const source = new MemoryHistory()
    const feed = source.subscribe()
    await feed.read()
    source.replace()
    expect(await feed.read()).toMatchObject([
      { type: 'reset', cursor: '1', reason: 'data-replaced' },
      live(1),
    ])
    source.apply(1)
    expect(await feed.read()).toEqual([changes(2, 1)])
  })

  test('starts again with a cursor that the log does not reach', async () => {
    const source = new MemoryHistory()
    source.apply(1)
    const feed = source.subscribe({ from: '99' })
    expect(await feed.read()).toMatchObject([
      { type: 'reset', cursor: '1', reason: 'data-replaced' },
      live(1),
    ])
  })

  test('starts again with a cursor from before a recovery', async () => {
    const source = new MemoryHistory()
    source.apply(1)
    source.apply(2)
    const feed = source.subscribe({ from: '1.0123abcd' })
    expect(await feed.read()).toMatchObject([
      { type: 'reset', cursor: '2', reason: 'data-replaced' },
      live(2),
    ])
  })

  test('refuses an invalid cursor', () => {
    const source = new MemoryHistory()
    for (const from of ['', 'x', '-1', '1.5', '1++', '9'.repeat(30)]) {
      expect(() => source.subscribe({ from })).toThrow('not a cursor')
    }
  })

  test('can be closed while it is read', async () => {
    const source = new MemoryHistory()
    const feed = source.subscribe()
    await feed.read()
    const events = feed.read()
    await feed.close()
    expect(await events).toEqual([])
    expect(await feed.read()).toEqual([])
    expect(source.history.subscribers).toBe(0)
  })

  test('ends with an error, even for later reads', async () => {
    const source = new MemoryHistory()
    const feed = source.subscribe()
    await feed.read()
    const events = feed.read()
    feed.fail(new Error('revoked'))
    await expect(events).rejects.toThrow('revoked')
    await expect(feed.read()).rejects.toThrow('revoked')
  })

  test('receives newer cursors while no event matches', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    const source = new MemoryHistory()
    const feed = source.subscribe()
    await feed.read()
    const events = feed.read()
    source.apply()
    source.apply()
    for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve))
    vi.advanceTimersByTime(30_000)
    expect(await events).toEqual([live(2)])
  })
})

describe('with its state', () => {
  test('a feed starts with everything that exists', async () => {
    const source = new MemoryHistory()
    source.apply(1, 2)
    source.apply(3)
    const feed = source.subscribe({ state: () => source.state() })
    expect(await feed.read()).toEqual([stateEvent('2+', [1, 2], false)])
    source.apply(4)
    expect(await feed.read()).toEqual([stateEvent('2', [3], true), live(2)])
    expect(await feed.read()).toEqual([changes(3, 4)])
  })

  test('an empty state is a state, too', async () => {
    const source = new MemoryHistory()
    const feed = source.subscribe({ state: () => source.state() })
    expect(await feed.read()).toEqual([stateEvent('0', [], true), live(0)])
  })

  test('it is sent again if only a part of it had arrived', async () => {
    const source = new MemoryHistory()
    source.apply(1)
    const feed = source.subscribe({ from: '1+', state: () => source.state() })
    expect(await feed.read()).toMatchObject([{ type: 'reset', cursor: '1+' }])
    expect(await feed.read()).toEqual([stateEvent('1', [1], true), live(1)])
  })
})

test('many followers do not get newer cursors all at once', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  const source = new MemoryHistory()
  const feeds = Array.from({ length: 200 }, () => source.subscribe())
  for (const feed of feeds) await feed.read()
  let reminded = 0
  for (const feed of feeds) void feed.read().then(() => reminded++)
  source.apply()
  const turns = async () => {
    for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve))
  }
  await turns()
  vi.advanceTimersByTime(300)
  await turns()
  expect(reminded).toBe(2)
  vi.advanceTimersByTime(30_000)
  await turns()
  expect(reminded).toBe(200)
})

test('followers share reads', async () => {
  const source = new MemoryHistory()
  const feeds = Array.from({ length: 100 }, () => source.subscribe())
  await Promise.all(feeds.map((feed) => feed.read()))
  const all = Promise.all(feeds.map((feed) => feed.read()))
  source.apply(1)
  const events = await all
  expect(source.reads).toBe(1)
  expect(new Set(events.map(([event]) => event)).size).toBe(1)
})

test('those who return together read together', async () => {
  const source = new MemoryHistory()
  for (let i = 1; i <= 300; i++) source.apply(i)
  const feeds = Array.from({ length: 200 }, (_, i) => source.subscribe({ from: `${(i * 7) % 200}` }))
  await Promise.all(feeds.map((feed) => feed.read()))
  expect(source.reads).toBeLessThan(10)
})

test('a source that fails ends the feeds that wait for it', async () => {
  const source = new MemoryHistory()
  const feed = source.subscribe()
  await feed.read()
  const events = feed.read()
  source.read = () => Promise.reject(new Error('no disk'))
  source.apply(1)
  await expect(events).rejects.toThrow('no disk')
})
