import { expect, test } from 'vitest'
import { RemotePubSub } from '../../../../src/client/services/network-pubsub.ts'
import { ClientPublishAll } from '../../../../src/wire/index.ts'

/** Records what is published. The test answers each call. */
function publisher() {
  const calls: { readonly method: string; readonly texts: readonly string[] }[] = []
  const requests: Uint8Array[] = []
  const answers: (() => void)[] = []
  const link = {
    call: async ({ method, request }) => {
      requests.push(request)
      const { topic, data } = ClientPublishAll.decode(request)
      const texts = data.map((one) => `${topic} ${new TextDecoder().decode(one)}`)
      calls.push({ method, texts })
      await new Promise<void>((resolve) => answers.push(resolve))
      return new Uint8Array()
    },
  }
  const pubsub = new RemotePubSub({ link: () => link, open: new Set(), namespace: 'default', timeoutMs: 100 })
  const sent = () => calls.map(({ method, texts }) => [method, ...texts])
  return { pubsub, requests, answers, sent }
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
