import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster()
})
afterAll(() => cluster.close())

const text = (bytes) => bytes && Buffer.from(bytes).toString()
const bytes = (value) => new TextEncoder().encode(value)

/** Reads until there are `count` changes. */
async function changesOf(feed, count) {
  const changes = []
  while (changes.length < count) {
    for (const event of await feed.read()) if (event.type === 'changes') changes.push(event)
  }
  return changes.map((event) => event.changes.map(({ kind, key, value }) => [kind, text(key), text(value)]))
}

describe('the service', () => {
  test('reports what happened to keys, one event per transaction', async () => {
    const [{ node: one }, { node: two }] = cluster.nodes
    const feed = await one.storage.watch(bytes('a/'))
    expect(await feed.read()).toMatchObject([{ type: 'live' }])
    await two.storage.put(bytes('a/1'), bytes('x'))
    await two.storage.put(bytes('b/1'), bytes('y'))
    await two.storage.batch([
      { kind: 'put', key: bytes('a/2'), value: bytes('first') },
      { kind: 'put', key: bytes('a/2'), value: bytes('second') },
      { kind: 'delete', key: bytes('a/1') },
      { kind: 'delete', key: bytes('a/none') },
      { kind: 'put', key: bytes('b/2'), value: bytes('') },
    ])
    expect(await changesOf(feed, 2)).toEqual([
      [['put', 'a/1', 'x']],
      [
        ['put', 'a/2', 'second'],
        ['delete', 'a/1', undefined],
      ],
    ])
    await feed.close()
  })

  test('reports when keys expire', async () => {
    const [{ node }] = cluster.nodes
    const feed = await node.storage.watch(bytes('lease'))
    await node.storage.put(bytes('lease'), bytes('x'), { ttlMs: 50 })
    expect(await changesOf(feed, 2)).toEqual([[['put', 'lease', 'x']], [['expire', 'lease', undefined]]])
    await feed.close()
  })

  test('starts with the existing keys', async () => {
    const [{ node }] = cluster.nodes
    for (const key of ['s/1', 's/2']) await node.storage.put(bytes(key), bytes('x'))
    const feed = await node.storage.watch(bytes('s/'), { state: true })
    const [state, live] = await feed.read()
    expect(state.items.map(({ key }) => text(key))).toEqual(['s/1', 's/2'])
    expect([state.isLast, live.type]).toEqual([true, 'live'])
    await feed.close()
  })

  test('has cursors that work on every node', async () => {
    const [{ node: one }, { node: two }] = cluster.nodes
    const feed = await one.storage.watch(bytes('c/'))
    const [{ cursor }] = await feed.read()
    await feed.close()
    for (const key of ['c/1', 'c/2', 'c/3']) await one.storage.put(bytes(key), bytes('x'))
    const other = await two.storage.watch(bytes('c/'), { from: cursor })
    expect((await changesOf(other, 3)).flat().map(([, key]) => key)).toEqual(['c/1', 'c/2', 'c/3'])
    await other.close()
  })
})

test('a client continues by itself when its node fails', { tags: 'ci' }, async () => {
  const client = cluster.client()
  const feed = await client.storage().watch('k/', { namespace: 'default' })
  const writer = cluster.nodes[2].node
  const keys = Array.from({ length: 200 }, (_, i) => `k/${i}`)
  const writing = (async () => {
    for (const key of keys) await writer.storage.put(bytes(key), bytes('x'))
  })()
  const seen = []
  for await (const event of feed) {
    if (event.type === 'reset') throw new Error(event.message)
    if (event.type !== 'changes') continue
    for (const { key } of event.changes) seen.push(key)
    if (seen.length === 50) await cluster.kill(0)
    if (seen.length === keys.length) break
  }
  await writing
  expect(seen).toEqual(keys)
})

test('a feed needs access to everything it covers, and ends with its key', async () => {
  const owner = cluster.client()
  const { text: apiKey, id } = await owner.keys().issue({ rights: ['read'], patterns: { keys: ['mine/*'] } })
  const storage = cluster.client({ apiKey }).storage()
  for (const prefix of ['', 'min', 'yours/']) {
    await expect(storage.watch(prefix)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  }
  await expect(storage.watch('mine/', { namespace: 'other' })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  const feed = await storage.watch('mine/')
  await feed.read()
  const ended = expect(feed.read()).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await owner.keys().revoke(id)
  await ended
})

test('storage watch - writes changes for people and for programs', async () => {
  const peers = cluster.nodes[1].node.multiaddrs.join(',')
  const d = (line) => debrosWith('', line.split(' '), { BOOTSTRAP_PEERS: peers })
  await d('storage put w/0 old')
  const { cursor } = (await (await cluster.nodes[1].node.storage.watch(bytes('w/'))).read())[0]
  await d('storage put w/1 new')
  await d('storage delete w/1')
  const text = await d(`storage watch w/ --count 2 --from ${cursor}`)
  expect(text.out).toBe('put w/1 = new\ndelete w/1\n')
  const json = await d(`storage watch w/ --json --count 2 --from ${cursor}`)
  const events = json.out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(events.map(({ type }) => type)).toEqual(['changes', 'changes'])
  const rest = await d(`storage watch w/ --json --count 1 --from ${events[0].cursor}`)
  expect(JSON.parse(rest.out)).toEqual(events[1])
  expect(await d('storage watch w/ --from yesterday')).toMatchObject({ code: 2 })
})
