/** Following changes through the gateway: over a socket, and as server-sent events. */
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { startGateway } from './gateway.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster

const nodeOf = () => cluster.nodes[0].node
const put = (key, value = 'x') => nodeOf().storage.put(Buffer.from(key), Buffer.from(value), { namespace })

/** Reads the first `count` events of a response. */
async function eventsOf(url, count, headers = {}) {
  const stop = new AbortController()
  const response = await fetch(url, { headers, signal: stop.signal })
  expect(response.headers.get('content-type')).toBe('text/event-stream')
  // Proxies must neither collect events nor compress them.
  expect(response.headers.get('x-accel-buffering')).toBe('no')
  expect(response.headers.get('cache-control')).toMatch(/no-transform/)
  const events = []
  let text = ''
  for await (const chunk of response.body) {
    text += Buffer.from(chunk).toString()
    const blocks = text.split('\n\n')
    text = blocks.pop()
    for (const block of blocks) {
      const fields = Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s)))
      if (fields.data !== undefined) events.push({ id: fields.id, ...JSON.parse(fields.data) })
    }
    if (events.length >= count) break
  }
  stop.abort()
  return events
}

test('gateway, feeds - server-sent events continue after the last one received', async () => {
  const { url, ask } = await startGateway(nodeOf, { namespace })
  await put('e/1')
  const watch = `${url}/v1/storage/watch?prefix=e/`
  const [state, live] = await eventsOf(`${watch}&state=true`, 2)
  const items = [{ key: 'e/1', value: 'eA==', revision: expect.any(Number) }]
  expect(state).toMatchObject({ type: 'state', items, last: true })
  expect(live).toMatchObject({ type: 'live', id: live.cursor })
  await put('e/2')
  await put('f/2')
  await put('e/3')
  const events = await eventsOf(watch, 3, { 'last-event-id': live.id })
  expect(events.map(({ type, changes }) => changes?.[0].key ?? type)).toEqual(['e/2', 'e/3', 'live'])
  expect(await ask('GET', '/v1/storage/watch?from=none')).toMatchObject({ status: 400 })
})

test('gateway, feeds - a gateway without its own node serves them too', async () => {
  const services = new CallerServices({ appName: namespace, bootstrapPeers: nodeOf().multiaddrs.slice(0, 1) })
  onTestFinished(() => services.close())
  const { url } = await startGateway(nodeOf, { namespace }, services)
  await put('g/1')
  const [state] = await eventsOf(`${url}/v1/storage/watch?prefix=g/&state=true`, 1)
  expect(state.items).toMatchObject([{ key: 'g/1', value: 'eA==' }])
  const [rows] = await eventsOf(`${url}/v1/db/live?sql=SELECT+1+AS+one`, 1)
  expect(rows.items).toEqual([{ one: 1 }])
})

test('gateway, feeds - a socket follows many things, and continues with a new key', async () => {
  const { url } = await startGateway(nodeOf, { namespace })
  const keys = await Promise.all([1, 2].map(() => nodeOf().identity.issue({}, { namespace })))
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/ws?api_key=${keys[0].text}`)
  onTestFinished(() => socket.terminate())
  const frames = []
  socket.on('message', (data) => frames.push(JSON.parse(data.toString())))
  await new Promise((resolve) => socket.on('open', resolve))
  const send = (frame) => socket.send(JSON.stringify(frame))
  const until = async (isThere) => {
    while (!frames.some(isThere)) await new Promise((resolve) => setTimeout(resolve, 5))
  }
  send({ op: 'subscribe', id: 'a', what: 'keys', prefix: 'a/' })
  send({ op: 'subscribe', id: 'b', what: 'keys', prefix: 'b/', state: true })
  await until(({ id, type }) => id === 'b' && type === 'live')
  await put('a/1')
  await until(({ id, type }) => id === 'a' && type === 'changes')
  await put('b/1')
  await until(({ id, type }) => id === 'b' && type === 'changes')
  send({ op: 'authenticate', id: 'c', credential: keys[1].text })
  await until(({ id, type }) => id === 'c' && type === 'done')
  await nodeOf().identity.revoke(keys[0].id, { namespace })
  await put('a/2')
  await until(({ changes }) => changes?.[0].key === 'a/2')
  send({ op: 'unsubscribe', id: 'a' })
  await until(({ id, type }) => id === 'a' && type === 'done')
  await put('a/3')
  await put('b/3')
  await until(({ changes }) => changes?.[0].key === 'b/3')
  const changed = frames.filter(({ type }) => type === 'changes').map(({ changes }) => changes[0].key)
  expect(changed).toEqual(['a/1', 'b/1', 'a/2', 'b/3'])
  send({ op: 'subscribe', id: 'd', what: 'nothing' })
  await until(({ type }) => type === 'error')
})
