/** What clients send to nodes of this version, and of released ones. */
import { expect, test } from 'vitest'
import { DebrosError } from '../../../../src/base/index.ts'
import { RemotePubSub } from '../../../../src/client/services/network-pubsub.ts'
import { ClientPublishAll, TopicNames } from '../../../../src/wire/index.ts'

test('client topics - a node that cannot list kept topics is no reason to leave them out silently', async () => {
  const link = { call: async () => TopicNames.encode({ topics: ['news'] }) }
  const pubsub = new RemotePubSub({ link: () => link, open: new Set(), namespace: 'default', timeoutMs: 100 })
  expect(await pubsub.topics()).toEqual(['news'])
  await expect(pubsub.topics({ kept: true })).rejects.toMatchObject({ code: 'CLUSTER_VERSION_MIXED' })
})

/** Records what is published. The test answers each call. */
function publisher({ publishesAll = true, refuses = false } = {}) {
  const calls: { readonly method: string; readonly requestId: string; readonly texts: readonly string[] }[] =
    []
  const requests: Uint8Array[] = []
  const answers: (() => void)[] = []
  const link = {
    publishesAll,
    call: async ({ method, request, head }) => {
      requests.push(request)
      const { topic, data } = ClientPublishAll.decode(request)
      const texts = data.map((one) => `${topic} ${new TextDecoder().decode(one)}`)
      calls.push({ method, requestId: head.requestId, texts })
      await new Promise<void>((resolve) => answers.push(resolve))
      if (refuses && method === 'pubsub/publish-all') throw new DebrosError('RPC_METHOD_UNKNOWN', 'unknown')
      return new Uint8Array()
    },
  }
  const pubsub = new RemotePubSub({ link: () => link, open: new Set(), namespace: 'default', timeoutMs: 100 })
  const sent = () => calls.map(({ method, texts }) => [method, ...texts])
  return { pubsub, calls, requests, answers, sent }
}

const turn = () => new Promise((resolve) => setImmediate(resolve))

test('client topics - messages published together are sent together, in order, and never changed by the program', async () => {
  const { pubsub, answers, sent } = publisher()
  const buffer = new Uint8Array(1)
  const published = Array.from('abcde', (letter) => {
    buffer[0] = letter.charCodeAt(0)
    return pubsub.publish(letter < 'd' ? 'news' : 'room', buffer)
  })
  buffer[0] = 0
  const alone = pubsub.publish('room', 'f', { requestId: 'mine' })
  await turn()
  expect(sent()).toEqual([
    ['pubsub/publish-all', 'news a', 'news b', 'news c'],
    ['pubsub/publish-all', 'room d', 'room e'],
    ['pubsub/publish', 'room f'],
  ])
  for (const answer of answers) answer()
  await Promise.all([...published, alone])
})

test('client topics - a request whose answer is missing stays as it is, however much follows', async () => {
  const { pubsub, answers, requests } = publisher()
  const first = pubsub.publish('news', 'first')
  await turn()
  const asSent = requests[0].slice()
  for (let round = 0; round < 50; round++) {
    const others = [1, 2, 3].map(() => pubsub.publish('news', new Uint8Array(10_000)))
    await turn()
    for (const answer of answers.splice(1)) answer()
    await Promise.all(others)
  }
  expect(requests[0]).toEqual(asSent)
  expect(ClientPublishAll.decode(requests[0]).data.map((one) => new TextDecoder().decode(one))).toEqual([
    'first',
  ])
  expect(requests.length).toBeGreaterThan(50)
  answers[0]?.()
  await first
})

test.each([
  ['says nothing of such requests', { publishesAll: false }],
  ['takes over from one that knows them', { refuses: true }],
])('client topics - a node of a released version that %s gets each message alone', async (_, node) => {
  const { pubsub, answers, calls, sent } = publisher(node)
  const published = Array.from('abc', (letter) => pubsub.publish('news', letter))
  for (let i = 0; i < 5; i++) {
    await turn()
    for (const answer of answers.splice(0)) answer()
  }
  await Promise.all(published)
  const alone = sent().filter(([method]) => method === 'pubsub/publish')
  expect(alone.map(([, text]) => text)).toEqual(['news a', 'news b', 'news c'])
  expect(new Set(calls.map(({ requestId }) => requestId)).size).toBe(calls.length)
})
