import { expect, test } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'

test('no leader - subscriptions resume by themselves, however long it takes', {
  timeout: 240_000,
}, async () => {
  await using cluster = await startCluster()
  const client = cluster.client({ timeoutMs: 500 })
  const patient = { timeoutMs: 30_000 }
  await client.pubsub().keep('news', { count: 10 }, patient)
  const heard = []
  const subscription = await client.pubsub().subscribe('news', undefined, { from: 'start', ...patient })
  const feed = await client.storage().watch('k', patient)
  const hearing = (async () => {
    for await (const event of subscription) if (event.type === 'message') return heard.push('message')
  })()
  const watching = (async () => {
    for await (const event of feed) if (event.type === 'changes') return heard.push('change')
  })()
  for (const position of [0, 1]) await cluster.kill(position)
  await expect.poll(() => cluster.nodes[2].node.cluster.leader()).toBeUndefined()
  // The subscriptions' attempts to resume have the same timeout as these calls.
  for (let i = 0; i < 4; i++) await expect(client.storage().get('k')).rejects.toThrow()
  for (const position of [0, 1]) await cluster.restart(position)
  await client.pubsub().publish('news', 'hello', patient)
  await client.storage().put('k', 'v', patient)
  await Promise.all([hearing, watching])
  expect(heard.toSorted()).toEqual(['change', 'message'])
})
