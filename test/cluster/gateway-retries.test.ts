/** A retry with the same `Idempotency-Key` gets the first response and changes nothing, on every route that writes. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { startGateway } from './gateway.ts'
import { connect, Exchange } from './withdrawal/probes.ts'
import { startRig } from './withdrawal/rig.ts'
import { OLD, plant, SECRET, stateOf, TABLE } from './withdrawal/scenario.ts'

/** Locks have their own tests, because a retry renews the lock. */
const WRITES = [...TABLE.keys()].filter(
  (name) => /^gateway (POST|PUT|DELETE) (?!.v1.lock)/.test(name) && TABLE.get(name) === 'writes',
)

let rig: Awaited<ReturnType<typeof startRig>>
beforeAll(async () => {
  rig = await startRig(0)
})
afterAll(() => rig?.stop())

let count = 0

describe.each(["a node's", 'a standalone'])('on %s gateway', (kind) => {
  async function gatewayUrl(): Promise<string> {
    if (kind === "a node's") return rig.follower.gateway
    const services = new CallerServices({ appName: 'gateway', bootstrapPeers: [rig.follower.peer] })
    onTestFinished(() => services.close())
    return (await startGateway(() => rig.nodes.follower, {}, services)).url
  }

  test('retries - of every write are applied once', { tags: 'ci' }, async () => {
    const gateway = await gatewayUrl()
    for (const name of WRITES) {
      const namespace = `retried${count++}`
      const holder = { ...(await plant(rig, namespace, OLD)), headers: { 'idempotency-key': 'once' } }
      await rig.caughtUp()
      await using connected = await connect({ ...rig.follower, gateway }, holder)
      const send = async () => {
        const exchange = new Exchange(connected.probes.get(name))
        await exchange.ended
        return exchange.text.replace(/"query_duration_ms":[^,}]*/g, '')
      }
      const first = await send()
      expect(first, name).toMatch(/^20/)
      // Undo the write, so that applying it again would show.
      await plant(rig, namespace, SECRET)
      await rig.operator.logins().grant(`0x${'1'.repeat(40)}`, [], { namespace })
      await rig.operator.apps().update(holder.appId, { name: 'renamed' }, { namespace })
      await rig.operator.database().transaction(['DROP TABLE IF EXISTS planted'], { namespace })
      const before = await stateOf(rig, namespace)
      expect.soft(await send(), name).toBe(first)
      expect.soft(await stateOf(rig, namespace), name).toEqual(before)
    }
  })

  async function locks() {
    const [url, namespace] = [await gatewayUrl(), `locks${count++}`]
    const { text } = await rig.operator.keys().issue({}, { namespace })
    const post = async (action: string, fields = {}, key?: string, signal?: AbortSignal) => {
      const headers = { 'x-api-key': text, ...(key && { 'idempotency-key': key }) }
      const body = JSON.stringify({ name: 'job', ttl_ms: 600_000, ...fields })
      const response = await fetch(`${url}/v1/lock/${action}`, { method: 'POST', headers, body, signal })
      return { status: response.status, ...(await response.json()) }
    }
    const tickets = async () => (await Array.fromAsync(rig.operator.storage().entries({ namespace }))).length
    return { post, tickets, namespace }
  }

  test('retries - of an acquisition learn its token, and others do not', async () => {
    const { post, tickets } = await locks()
    const [first, concurrent] = await Promise.all([post('acquire', {}, 'a'), post('acquire', {}, 'a')])
    expect([first.status, concurrent, await post('acquire', {}, 'a')]).toEqual([200, first, first])
    for (const key of ['b', undefined])
      expect(await post('acquire', {}, key)).toMatchObject({ code: 'LOCK_TAKEN' })
    expect(await post('renew', { token: first.token })).toMatchObject({ status: 200 })
    await post('release', { token: first.token })
    expect(await tickets()).toBe(0)
    expect((await post('acquire', {}, 'b')).token).toBeGreaterThan(first.token)
  })

  test('locks - a renewal without a TTL lasts as long as the acquisition, and at least the default', async () => {
    const { post } = await locks()
    for (const [ttl_ms, renewed] of [
      [600_000, 600_000],
      [10_000, 15_000],
    ]) {
      const { token } = await post('acquire', { ttl_ms })
      expect(await post('renew', { token, ttl_ms: undefined })).toMatchObject({ ttl_ms: renewed })
      await post('release', { token })
    }
  })

  test('retries - of a waiting acquisition keep the lock when the first attempt gives up', async () => {
    const { post, tickets } = await locks()
    const { token } = await post('acquire')
    const lost = new AbortController()
    const first = post('acquire', { wait_ms: 60_000 }, 'a', lost.signal).catch(() => {})
    await expect.poll(tickets).toBe(2)
    const retry = post('acquire', { wait_ms: 60_000 }, 'a')
    lost.abort()
    await first
    await post('release', { token })
    const held = await retry
    expect(await post('renew', { token: held.token })).toMatchObject({ status: 200 })
    expect(await post('acquire')).toMatchObject({ code: 'LOCK_TAKEN' })
  })
})

test('retries - of a limit in the library do not undo a later change', async () => {
  const namespaces = rig.operator.namespaces()
  const first = () => namespaces.limit('limited', { storedBytes: 1e9 }, { requestId: 'once' })
  await first()
  await namespaces.limit('limited', { storedBytes: 2e9 })
  await first()
  expect((await namespaces.show('limited')).limits.storedBytes).toBe(2e9)
})

test('retries - are invited when a gateway stops while a caller waits for a lock', async () => {
  const gateway = await startGateway(() => rig.nodes.leader)
  const namespace = 'stopping'
  const { text } = await rig.operator.keys().issue({}, { namespace })
  await using _held = await rig.operator.locks().acquire('job', { namespace })
  const init = { method: 'POST', headers: { 'x-api-key': text }, body: '{"name":"job","wait_ms":60000}' }
  const waiting = fetch(`${gateway.url}/v1/lock/acquire`, init)
  await expect.poll(() => rig.operator.storage().list('lock/', 10, { namespace })).toHaveLength(2)
  await gateway.stop()
  const response = await waiting
  expect([response.status, (await response.json()).code]).toEqual([503, 'NODE_STOPPED'])
})
