/** Entries are applied while subscribers read. Those that the read has not seen must come with the next one. */
import { expect, test } from 'vitest'
import { KeySource } from '../../../../src/feeds/keys/key-feeds.ts'
import type { StreamPage } from '../../../../src/kv/index.ts'

const LIMITS = { entriesMax: 10, bytesMax: 1_000 }
const NOTHING: StreamPage = {
  ...{ records: [], first: 1, next: 1, since: 0, isComplete: true, through: 0 },
  limits: { count: 10, bytes: 1_000 },
}

/** A store with an empty history. The test answers reads. */
function store() {
  const reads: PromiseWithResolvers<StreamPage>[] = []
  const state = { applied: 5, changed: () => {} }
  const streams = {
    read: () => {
      const read = Promise.withResolvers<StreamPage>()
      reads.push(read)
      return read.promise
    },
    watch: (_: unknown, wake: () => void) => {
      state.changed = wake
      return () => {}
    },
  }
  const source = new KeySource({ kv: { streams } as never, appliedIndex: () => state.applied }, 'n')
  return { source, reads, state }
}

test('key source - what is applied during a read does not count as read', async () => {
  const { source, reads, state } = store()
  const page = source.read(3, LIMITS)
  state.applied = 6
  reads[0]?.resolve(NOTHING)
  expect(await page).toMatchObject({ entries: [], through: 5 })
})

test('key source - the store is only read again after a change, also if that came during the last read', async () => {
  const { source, reads, state } = store()
  const first = source.read(5, LIMITS)
  state.changed()
  reads[0]?.resolve(NOTHING)
  await first
  const second = source.read(5, LIMITS)
  expect(reads).toHaveLength(2)
  reads[1]?.resolve(NOTHING)
  await second
  state.applied = 9
  expect(await source.read(5, LIMITS)).toMatchObject({ through: 9 })
  expect(reads).toHaveLength(2)
})

test('key source - a read that a change and a later read have overtaken does not hide that change', async () => {
  const { source, reads, state } = store()
  const slow = source.read(3, LIMITS)
  state.applied = 6
  state.changed()
  void source.read(4, LIMITS)
  reads[0]?.resolve(NOTHING)
  await slow
  const next = source.read(5, LIMITS)
  const data = new Uint8Array(9) // a put of an empty key
  reads[2]?.resolve({ ...NOTHING, next: 2, records: [{ index: 6, offset: 1, timeMs: 0, data }] })
  expect(await next).toMatchObject({ entries: [{ index: 6 }], through: 6 })
})
