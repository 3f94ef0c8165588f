/** Keys that expire, counters, and locks, on whole clusters. */
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import type { NetworkClient, NetworkLock } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster
let client: NetworkClient
beforeAll(async () => {
  cluster = await startCluster({ nodes: 3, integrityIntervalMs: 500 })
  client = cluster.client()
  return () => cluster.close()
})

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await sleep(10)
}

describe('lifetimes', () => {
  test.each([2 ** 32, Infinity])('changed - waits for the change with a timeout of %d', async (timeoutMs) => {
    const [storage, key] = [client.storage(), `awaited-${timeoutMs}`]
    const changed = storage.changed(key, undefined, { timeoutMs })
    await sleep(100)
    await storage.put(key, 'x')
    expect(await changed).toMatchObject({ key })
    await storage.delete(key)
  })

  test('put - the key exists for as long as promised, and is then gone on all nodes', async () => {
    const storage = client.storage()
    const begunMs = performance.now()
    await storage.put('session', 'anna', { ttlMs: 400 })
    await storage.put('stays', 'x')
    const entry = await storage.entry('session')
    if (entry !== undefined) expect(await storage.changed('session', entry.revision)).toBeUndefined()
    expect(performance.now() - begunMs).toBeGreaterThanOrEqual(400)
    await cluster.converged()
    for (const { node } of cluster.nodes) {
      const page = await node.storage.list({ level: 'none', namespace: client.config().namespace })
      expect(page.entries.map(({ key }) => Buffer.from(key).toString())).toEqual(['stays'])
    }
  })

  test("touch - extends a key's life, and keeps its revision", { tags: 'ci' }, async () => {
    const storage = client.storage()
    const ttlMs = 6_000
    await storage.batch([
      { put: 'lease', value: 'x', ttlMs },
      { put: 'kept', value: 'x', ttlMs },
    ])
    const revision = (await storage.entry('lease'))?.revision ?? expect.unreachable()
    expect((await storage.batch([{ touch: 'lease', revision, ttlMs: 60_000 }])).swapped).toBe(true)
    await storage.batch([{ touch: 'kept' }]) // from now on it does not expire
    // A key stored later with the same lifetime outlives the original one of these two.
    await storage.put('later', 'x', { ttlMs })
    await until(async () => !(await storage.exists('later')))
    expect((await storage.entry('lease'))?.revision).toBe(revision)
    expect((await storage.entry('kept'))?.revision).toBe(revision)
    expect(await storage.batch([{ touch: 'lease', revision: revision - 1 }])).toMatchObject({
      swapped: false,
    })
    expect(await storage.batch([{ touch: 'none' }])).toEqual({ swapped: false, actual: undefined })
  })

  test('outage - time without a leader counts toward a TTL', { tags: 'ci' }, async () => {
    await using cluster = await startCluster()
    const storage = cluster.client().storage()
    const [ttlMs, outageMs] = [3_600_000, 3_000]
    await storage.put('session', 'anna', { ttlMs })
    await cluster.converged()
    cluster.partition()
    await until(() => cluster.nodes.every(({ node }) => node.cluster.leader() === undefined))
    await sleep(outageMs)
    cluster.heal()
    await storage.put('other', 'x', { ttlMs }) // advances log time
    const { entries } = await storage.page({ prefix: 'session' })
    expect(entries[0].ttlMs).toBeLessThanOrEqual(ttlMs - outageMs)
  })

  test('replicas - are identical after keys have expired', async () => {
    await until(() => cluster.nodes.every(({ node }) => node.cluster.ready))
    const storage = client.storage()
    await Promise.all(Array.from({ length: 300 }, (_, i) => storage.put(`many/${i}`, 'x', { ttlMs: 1 + i })))
    await until(async () => (await storage.list('many/')).length === 0)
    const position = await cluster.leader()
    await until(async () => {
      const { integrity } = await (cluster.nodes[position] ?? expect.unreachable()).node.cluster.status()
      expect(integrity?.diverged ?? []).toEqual([])
      return (integrity?.agreeing.length ?? 0) === 3
    })
  })
})

describe('counters', () => {
  test('increment - concurrent increments each count once', async () => {
    const storage = client.storage()
    const counts = await Promise.all(Array.from({ length: 50 }, () => storage.increment('visits')))
    expect(new Set(counts).size).toBe(50)
    expect(await storage.increment('visits', -8)).toBe(42)
    expect(new TextDecoder().decode(await storage.get('visits'))).toBe('42')
    await storage.put('text', 'tea')
    await expect(storage.increment('text')).rejects.toMatchObject({
      code: 'KV_NOT_A_COUNTER',
      message: expect.stringContaining('the value of "text" is not a whole number'),
      outcome: 'not-applied',
    })
  })
})

test('values - of one MiB come back as they were', async () => {
  const value = new Uint8Array(1024 * 1024).map((_, i) => i % 251)
  await client.storage().put('large', value)
  expect(await client.storage().get('large')).toEqual(value)
  await expect(client.storage().put('larger', new Uint8Array(value.length + 1))).rejects.toMatchObject({
    code: 'KV_VALUE_TOO_LARGE',
  })
})

test("gateway without a node - its storage answers as a node's does", async () => {
  const bootstrapPeers = cluster.nodes.flatMap(({ node }) => node.multiaddrs)
  const through = new CallerServices({ appName: 'gateway', namespace: 'through', bootstrapPeers })
  onTestFinished(() => through.close())
  const own = (cluster.nodes[0] ?? expect.unreachable()).node.storage
  const [key, other] = [Buffer.from('a'), Buffer.from('b')]
  const answers = await Promise.all(
    [through.storage, own].map(async (storage) => {
      const options = storage === own ? { namespace: 'own' } : {}
      const put = await storage.put(key, Buffer.from('1'), { ...options, ttlMs: 60_000 })
      const revision = put.kind === 'applied' ? put.revision : expect.unreachable()
      const answers = [
        await storage.batch([{ kind: 'touch', key, revision }], options),
        await storage.batch(
          [
            { kind: 'increment', key, by: 4 },
            { kind: 'delete', key: other },
          ],
          options,
        ),
        await storage.batch(
          [{ kind: 'compare-and-swap', key, expected: { kind: 'revision', revision }, value: undefined }],
          options,
        ),
        await storage.batch(
          [{ kind: 'compare-and-swap', key: other, expected: { kind: 'absent' }, value: key, ttlMs: 9_000 }],
          options,
        ),
      ]
      expect(await storage.changed(key, revision, options)).toMatchObject({ value: Uint8Array.of(0x35) })
      return answers.map((answer) =>
        answer.kind === 'applied'
          ? { counts: answer.counts }
          : {
              kind: answer.kind,
              value: answer.kind === 'conflict' && Buffer.from(answer.actual?.value ?? []),
            },
      )
    }),
  )
  expect(answers[0]).toEqual(answers[1])
  expect(answers[0]?.[1]).toEqual({ counts: [5] })
})

describe('locks', () => {
  test('queue - served in order, one at a time, with growing tokens', async () => {
    const order: number[] = []
    const tokens: number[] = []
    let held = 0
    const first = await client.locks().acquire('job/1')
    const waiting: Promise<void>[] = []
    for (let i = 0; i < 5; i++) {
      waiting.push(
        cluster
          .client()
          .locks()
          .hold('job/1', async ({ token }) => {
            expect(++held).toBe(1)
            order.push(i)
            tokens.push(token)
            await sleep(5)
            held--
          }),
      )
      await until(async () => (await client.storage().list('lock/job%2F1/')).length === i + 2)
    }
    const other = await client.locks().acquire('job') // one name is a prefix of the other
    await other.release()
    await expect(client.locks().acquire('job/1', { waitMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TAKEN' })
    await first.release()
    await Promise.all(waiting)
    expect(order).toEqual([0, 1, 2, 3, 4])
    expect(tokens).toEqual([...tokens].sort((a, b) => a - b))
    expect(tokens[0]).toBeGreaterThan(first.token)
    expect(await client.storage().list('lock/')).toEqual([])
  })

  test('disconnecting - releases the lock', async () => {
    const own = cluster.client()
    const lock = await own.locks().acquire('deploy')
    await own.disconnect()
    expect(lock.signal.aborted).toBe(true)
    await using next = await client.locks().acquire('deploy', { waitMs: 0 })
    expect(next.token).toBeGreaterThan(lock.token)
  })

  test('expiry - a holder that is cut off knows before the next one gets the lock', {
    tags: 'ci',
  }, async () => {
    const lock = await client.locks().acquire('leader', { ttlMs: 6_000 })
    const lost = new Promise<number>((resolve) => {
      lock.signal.addEventListener('abort', () => resolve(performance.now()))
    })
    const other = cluster.client()
    const next = other
      .locks()
      .acquire('leader')
      .then((lock) => ({ lock, atMs: performance.now() }))
    await until(async () => (await client.storage().list('lock/leader/')).length === 2)
    expect(lock.signal.aborted).toBe(false)
    const { entries } = await other.storage().page({ prefix: 'lock/leader/' })
    await other.storage().delete(entries.find(({ revision }) => revision === lock.token)?.key ?? '')
    const { lock: taken } = await next
    expect(taken.token).toBeGreaterThan(lock.token)
    await lost
    expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' })
    await taken.release()
  })

  test('the leader dies - the lock stays with its holder', { tags: 'ci' }, async () => {
    const lock: NetworkLock = await client.locks().acquire('steady', { ttlMs: 12_000 })
    const endMs = (): number => performance.now() + lock.leftMs
    await cluster.kill(await cluster.leader())
    const before = endMs()
    await until(() => endMs() > before + 1_000 || lock.signal.aborted)
    expect(lock.signal.aborted).toBe(false)
    await expect(cluster.client().locks().acquire('steady', { waitMs: 0 })).rejects.toMatchObject({
      code: 'LOCK_TAKEN',
    })
    await lock.release()
  })
})
