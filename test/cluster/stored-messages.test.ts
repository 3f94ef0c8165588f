/** A publisher can insist that its message is stored, and always learns whether it was. */

import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import WebSocket from 'ws'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { startGateway } from './gateway.ts'
import { startRig } from './withdrawal/rig.ts'

const DATA = Buffer.from('x')
const CI = { tags: 'ci' }

test('mustBeKept - a partitioned node does not acknowledge a message that it cannot store', CI, async () => {
  await using cluster = await startCluster()
  const position = await cluster.leader()
  const [leader, away] = [0, 1].map((step) => cluster.nodes[(position + step) % 3].node)
  cluster.isolate((position + 1) % 3)
  await leader.pubsub.keep('orders', { count: 10 })
  await expect(
    away.pubsub.publish('orders', DATA, { mustBeKept: true, timeoutMs: 500 }),
  ).rejects.toMatchObject({
    outcome: 'not-applied',
    retryable: true,
  })
  expect(await away.pubsub.publishWithReceipt('orders', DATA), 'plain topics need no quorum').toEqual({
    stored: false,
  })
  cluster.heal()
  await away.pubsub.publish('orders', DATA, { mustBeKept: true })
  expect((await leader.pubsub.history('orders')).messages).toHaveLength(1)
})

test('mustBeKept - a lagging node catches up, in the library, the gateway and the command', CI, async () => {
  const rig = await startRig(0)
  onTestFinished(() => rig.stop())
  const { leader, follower } = rig.nodes
  const { text: apiKey } = await leader.identity.issue()
  await rig.caughtUp()
  const bootstrapPeers = [rig.follower.peer]
  await using client = newClient({ appName: 'default', bootstrapPeers, apiKey })
  const services = new CallerServices({ appName: 'gateway', bootstrapPeers })
  onTestFinished(() => services.close())
  const standalone = await startGateway(() => follower, {}, services)
  const headers = { 'x-api-key': apiKey }

  const overHttp = (url) => async (topic, must_be_kept) => {
    const body = JSON.stringify({ topic, data_base64: 'eA==', must_be_kept })
    return await (await fetch(`${url}/v1/pubsub/publish`, { method: 'POST', headers, body })).json()
  }
  const publishers = {
    library: (topic, mustBeKept) => client.pubsub().publishWithReceipt(topic, DATA, { mustBeKept }),
    batch: async (topic, mustBeKept) => {
      const publish = (name) => client.pubsub().publishWithReceipt(name, DATA, { mustBeKept })
      return (await Promise.all([topic, topic].map(publish)))[1]
    },
    gateway: overHttp(rig.follower.gateway),
    standalone: overHttp(standalone.url),
    socket: async (topic, must_be_kept) => {
      const socket = new WebSocket(`${rig.follower.gateway}/v1/ws`, { headers })
      onTestFinished(() => socket.terminate())
      await once(socket, 'open')
      socket.send(JSON.stringify({ op: 'publish', id: '1', topic, data: 'eA==', must_be_kept }))
      return JSON.parse(await once(socket, 'message').then(([data]) => data))
    },
    command: async (topic, mustBeKept) => {
      const args = ['pubsub', 'publish', topic, 'x', '--json', ...(mustBeKept ? ['--must-be-kept'] : [])]
      const { out, error } = await debrosWith('', args, {
        BOOTSTRAP_PEERS: rig.follower.peer,
        DEBROS_API_KEY: apiKey,
      })
      return /not durable/.test(error) ? { code: 'PUBSUB_NOT_KEPT' } : { stored: JSON.parse(out).stored > 0 }
    },
  }
  for (const [topic, publish] of Object.entries(publishers)) {
    expect(await publish(topic, false), topic).toMatchObject({ stored: false })
    expect(await publish(topic, true).catch((error) => error), topic).toMatchObject({
      code: 'PUBSUB_NOT_KEPT',
    })
    const resume = await rig.pause()
    await leader.pubsub.keep(topic, { count: 10 })
    setTimeout(resume, 200)
    expect(await publish(topic, true), topic).toMatchObject({ stored: true })
    expect((await leader.pubsub.history(topic)).messages, topic).toHaveLength(topic === 'batch' ? 2 : 1)
  }
})

test("mustBeKept - a topic's WebSocket reports a message that is not stored", async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const [{ node }] = cluster.nodes
  const { url } = await startGateway(() => node)
  const headers = { 'x-api-key': (await node.identity.issue()).text }
  const socket = new WebSocket(`${url}/v1/pubsub/ws?topic=plain&must_be_kept=true`, { headers })
  onTestFinished(() => socket.terminate())
  await once(socket, 'open')
  socket.send('x')
  expect(String(await once(socket, 'message').then(([data]) => data))).toBe('publish_error')
})
