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
const FLAGS = { true: ['--must-be-kept'], false: ['--no-must-be-kept'] }
const CI = { tags: 'ci' }

test('mustBeKept - a partitioned node does not acknowledge a message that it cannot store', CI, async () => {
  await using cluster = await startCluster()
  const position = await cluster.leader()
  const [leader, away] = [0, 1].map((step) => cluster.nodes[(position + step) % 3].node)
  await leader.pubsub.keep('first', { count: 10 })
  cluster.isolate((position + 1) % 3)
  await leader.pubsub.keep('orders', { count: 10 })
  await expect(
    away.pubsub.publish('orders', DATA, { mustBeKept: true, timeoutMs: 500 }),
  ).rejects.toMatchObject({
    outcome: 'not-applied',
    retryable: true,
  })
  cluster.heal()
  await cluster.converged() // a node that has long been without a leader rejects at once
  await away.pubsub.publish('orders', DATA, { mustBeKept: true })
  expect((await leader.pubsub.history('orders')).messages).toHaveLength(1)
})

test('mustBeKept - a lagging node catches up, in the library, the gateway and the command', CI, async () => {
  const rig = await startRig(0)
  onTestFinished(() => rig.stop())
  const { leader, follower } = rig.nodes
  const { text: apiKey } = await leader.identity.issue()
  await leader.pubsub.keep('first', { count: 10 })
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
    topicSocket: async (topic, mustBeKept) => {
      const query = `topic=${topic}&format=envelope${mustBeKept === undefined ? '' : `&must_be_kept=${mustBeKept}`}`
      const socket = new WebSocket(`${rig.follower.gateway}/v1/pubsub/ws?${query}`, { headers })
      onTestFinished(() => socket.terminate())
      await once(socket, 'open')
      socket.send('x')
      const echo = String(await once(socket, 'message').then(([data]) => data))
      return echo === 'publish_error' ? { code: 'PUBSUB_NOT_KEPT' } : { stored: 'cursor' in JSON.parse(echo) }
    },
    command: async (topic, mustBeKept) => {
      const args = ['pubsub', 'publish', topic, 'x', '--json', ...(FLAGS[mustBeKept] ?? [])]
      const { out, error } = await debrosWith('', args, {
        BOOTSTRAP_PEERS: rig.follower.peer,
        DEBROS_API_KEY: apiKey,
      })
      return /not durable/.test(error) ? { code: 'PUBSUB_NOT_KEPT' } : { stored: JSON.parse(out).stored > 0 }
    },
  }
  const all = Object.entries(publishers)
  for (const [topic, publish] of all) {
    expect(await publish(topic), topic).toMatchObject({ stored: false })
    expect(await publish(topic, true).catch((error) => error), topic).toMatchObject({
      code: 'PUBSUB_NOT_KEPT',
    })
  }
  const resume = await rig.pause()
  await Promise.all(all.map(([topic]) => leader.pubsub.keep(topic, { count: 10 })))
  for (const [topic, publish] of all)
    expect(await publish(topic, false), topic).toMatchObject({ stored: false })
  const held = all.map(([topic, publish]) => Promise.all([publish(topic, true), publish(topic)]))
  setTimeout(resume, 500)
  for (const [i, [topic]] of all.entries()) {
    expect(await held[i], topic).toMatchObject([{ stored: true }, { stored: true }])
    expect((await leader.pubsub.history(topic)).messages, topic).toHaveLength(topic === 'batch' ? 4 : 2)
  }
})
