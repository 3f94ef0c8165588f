/** When a node may read its keys for each level, and that those who wait for a change miss none. */

import { expect, test } from 'vitest'
import type { StorageReadOptions } from '../../../../src/api/index.ts'
import { Admission } from '../../../../src/cluster/index.ts'
import type { KvEntry } from '../../../../src/kv/index.ts'
import { embeddedStorage } from '../../../../src/services/embedded.ts'
import { KvService } from '../../../../src/services/kv/storage-service.ts'
import { KvReadRequest, KvReadResponse } from '../../../../src/wire/index.ts'

const KEY = Uint8Array.of(1)
const LIMITS = { timeoutMs: 1_000, mayHaveHappened: false }

/** A leader that only confirms reads, and only finds keys, when the test lets it. */
function waitingLeader() {
  const ready = Promise.withResolvers<number>()
  const reads: PromiseWithResolvers<KvEntry | undefined>[] = []
  const store = { changed: () => {} }
  const handlers = new Map<string, (request: Uint8Array, call: object) => Promise<Uint8Array>>()
  const components = {
    identity: { holderOf: () => undefined, sharerOf: () => undefined, admit: () => {} },
    consensus: {
      ...{ isLeader: true, inherited: true, leaseMs: 0, readable: false, resumed: true },
      readIndex: () => ready.promise,
      resume: () => ready.promise,
    },
    router: {
      attempt: (run: (limits: object) => unknown) => run(LIMITS),
      route: ({ local }: { local: (limits: object) => unknown }) => local(LIMITS),
    },
    admission: new Admission(),
    featureLevel: { isServed: true },
    rpc: {
      handle: (
        method: string,
        _: string,
        handler: (request: Uint8Array, call: object) => Promise<Uint8Array>,
      ) => handlers.set(method, handler),
    },
    shedders: { reads: { run: (read: () => unknown) => read() } },
    kv: {
      get: () => {
        const read = Promise.withResolvers<KvEntry | undefined>()
        reads.push(read)
        return read.promise
      },
      watch: (_namespace: string, _key: Uint8Array, wake: () => void) => {
        store.changed = wake
        return () => {}
      },
    },
  }
  /** The node may answer for itself, but has not asked the quorum. */
  const readable = (): void => {
    components.consensus.readable = true
  }
  return {
    storage: embeddedStorage(new KvService(components as never)),
    ready,
    reads,
    store,
    readable,
    handlers,
  }
}

const entryAt = (revision: number) => ({ key: KEY, value: KEY, revision }) as KvEntry

test.each<StorageReadOptions['level']>(['linearizable', 'weak', 'none'])(
  'storage - at level %s, nothing is read before this node may answer',
  async (level) => {
    const { storage, ready, reads } = waitingLeader()
    const found = storage.get(KEY, { level })
    await new Promise(setImmediate)
    expect(reads).toHaveLength(0)
    ready.resolve(5)
    await expect.poll(() => reads.length).toBe(1)
    reads[0]?.resolve(entryAt(4))
    expect(await found).toMatchObject({ revision: 4 })
  },
)

test('storage - a new leader answers other nodes only when it has everything from before its election', async () => {
  const { ready, reads, handlers } = waitingLeader()
  const request = KvReadRequest.encode({ namespace: 'default', get: KEY })
  const answer = handlers.get('kv/read')?.(request, {})
  await new Promise(setImmediate)
  expect(reads).toHaveLength(0)
  ready.resolve(5)
  await expect.poll(() => reads.length).toBe(1)
  reads[0]?.resolve(entryAt(4))
  expect(KvReadResponse.decode((await answer) as Uint8Array).entries).toMatchObject([{ revision: 4 }])
})

test('storage - one who waits for a change does not get an older state of the key than it knows', async () => {
  const { storage, ready, reads, readable } = waitingLeader()
  readable()
  const changed = storage.changed(KEY, 6, { timeoutMs: 5_000 })
  await new Promise(setImmediate)
  expect(reads).toHaveLength(0)
  ready.resolve(8)
  await expect.poll(() => reads.length).toBe(1)
  reads[0]?.resolve(entryAt(8))
  expect(await changed).toMatchObject({ revision: 8 })
})

test('storage - one who waits for a change also hears of one that comes while the key is read', async () => {
  const { storage, ready, reads, store } = waitingLeader()
  ready.resolve(5)
  const changed = storage.changed(KEY, 4, { timeoutMs: 5_000 })
  await expect.poll(() => reads.length).toBe(1)
  store.changed()
  reads[0]?.resolve(entryAt(4))
  await expect.poll(() => reads.length).toBe(2)
  reads[1]?.resolve(entryAt(6))
  expect(await changed).toMatchObject({ revision: 6 })
})
