/** Saving a snapshot gives way to concurrent writes. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { createSnapshotFiles, type Snapshots } from '../../../../src/raft/index.ts'
import { snapshotAt } from '../../../conformance/log-store.ts'

let root: string
let snapshots: Snapshots
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'debros-snapshots-'))
  snapshots = createSnapshotFiles({ logger: silentLogger }, { dir: root })
  await snapshots.start()
})
afterEach(async () => {
  vi.restoreAllMocks()
  await snapshots.stop()
  await rm(root, { recursive: true })
})

test('snapshots - saving one pauses for longer than it works', async () => {
  let nowMs = 0
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  // Earlier test files in this worker may have left timers that renew themselves.
  const [pauses, saving, real] = [[], new AsyncLocalStorage<number[]>(), setTimeout]
  vi.spyOn(globalThis, 'setTimeout').mockImplementation((...call) => {
    saving.getStore()?.push(call[1])
    return real(...call)
  })
  const state = {
    async *chunks() {
      for (let i = 0; i < 3; i++) {
        nowMs += 5
        yield new Uint8Array(1_000)
      }
    },
    release: () => {},
  }
  await new Promise<void>((resolve, reject) => {
    const done = (error) => (error === undefined ? resolve() : reject(error))
    saving.run(pauses, () => snapshots.save(snapshotAt(8, 2), state, done))
  })
  expect(pauses).toEqual([15, 15, 15])
})
