/** `debros pubsub`, in this process, against a real node. */
import { expect, test, vi } from 'vitest'
import { holdTimeouts } from '../clocks.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster
const peers = cluster.nodes[0].node.multiaddrs.join(',')

const d = (line: string, input: string | Uint8Array = '') =>
  debrosWith(input, [...line.split(' '), '--namespace', namespace], { BOOTSTRAP_PEERS: peers })

async function untilSubscribed(topic: string): Promise<void> {
  await vi.waitFor(async () => expect((await d('pubsub topics')).out.split('\n')).toContain(topic))
}

test('pubsub - messages of any bytes go through a pipe unchanged', async () => {
  const subscriber = d('pubsub subscribe bytes --count 3 --null --member a')
  const json = d('pubsub subscribe bytes --count 3 --json --member b')
  await vi.waitFor(async () => {
    expect(JSON.parse((await d('pubsub presence bytes --json')).out).count).toBe(2)
  })
  expect(await d('pubsub publish bytes -', Uint8Array.of(0xff, 10, 0))).toMatchObject({
    code: 0,
    out: 'Published message to topic: bytes',
  })
  expect(await d('pubsub publish bytes --lines', 'two\n\n')).toMatchObject({
    out: 'Published 2 messages to topic: bytes',
  })
  expect((await subscriber).bytes).toEqual(Buffer.from([0xff, 10, 0, 0, ...Buffer.from('two'), 0, 0]))
  const lines = (await json).out.trim().split('\n')
  expect(lines.map((line) => JSON.parse(line).data)).toEqual([{ base64: '/woA' }, 'two', ''])
})

test('pubsub - lists who is present, and ends after a given time', async () => {
  const expire = holdTimeouts(54_000)
  const subscriber = d('pubsub subscribe room 54s --member anna --presence')
  await untilSubscribed('room')
  await vi.waitFor(async () => {
    const answer = JSON.parse((await d('pubsub presence room --json')).out)
    expect(answer).toEqual({ topic: 'room', members: [{ id: 'anna', joined: expect.any(String) }], count: 1 })
  })
  expire()
  expect(await subscriber).toMatchObject({ code: 0, error: 'Subscribed to topic: room\nanna is here' })
  expect((await d('pubsub topics --json')).out).toBe('[]')
})

test.each(['orders.*', 'orders.>', 'orders/#', 'orders/+/new', 'order*'])(
  'pubsub - says that %s is a name, not a pattern',
  async (topic) => {
    expect((await d(`pubsub subscribe ${topic} 1ms`)).error).toMatch(/not a pattern/)
  },
)

test.each(['#tea', 'a+b', 'a>b'])('pubsub - %s is not taken for a pattern', async (topic) => {
  expect((await d(`pubsub subscribe ${topic} 1ms`)).error).toBe(`Subscribed to topic: ${topic}`)
})

test('pubsub - wrong use is explained', async () => {
  expect(await d('pubsub publish news')).toMatchObject({
    code: 2,
    error: expect.stringContaining('a message, --file, --lines'),
  })
  expect(await d('pubsub subscribe news soon')).toMatchObject({ code: 2 })
  expect(await d(`pubsub publish ${'x'.repeat(257)} y`)).toMatchObject({
    code: 2,
    error: expect.stringContaining('1 to 256 bytes'),
  })
})

test('pubsub - a kept topic remembers its messages', async () => {
  expect(await d('pubsub keep notes --count 2 --age 7d')).toMatchObject({
    out: 'Retaining the messages of topic: notes',
  })
  await d('pubsub publish notes --lines', 'one\ntwo\nthree\n')
  expect((await d('pubsub history notes')).bytes.toString()).toBe('two\nthree\n')
  const all = await d('pubsub subscribe notes --from start --count 2 --json')
  const [first, second] = all.out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect([first.data, second.data]).toEqual(['two', 'three'])
  expect((await d(`pubsub subscribe notes --from ${first.cursor} --count 1`)).bytes.toString()).toBe(
    'three\n',
  )
  expect(await d('pubsub keep notes --forget')).toMatchObject({
    out: 'Deleted the messages of topic: notes',
  })
  expect(await d('pubsub history notes')).toMatchObject({ code: 1 })
  expect(await d('pubsub keep notes')).toMatchObject({ code: 2 })
})
