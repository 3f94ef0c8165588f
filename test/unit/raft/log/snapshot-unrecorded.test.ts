/** Snapshots that a process stored, but did not live to record in its log. */
import { mkdtemp, readdir, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { snapshotAt } from '../../../conformance/log-store.ts'
import { filesPlace, randomBytes, restored, saveBytes } from './snapshot-support.ts'

const [RECORDED, UNRECORDED] = [snapshotAt(9, 2), snapshotAt(10, 2)]

async function withBoth() {
  const dir = await mkdtemp(join(tmpdir(), 'debros-unrecorded-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const store = await filesPlace(dir).start()
  for (const meta of [RECORDED, UNRECORDED]) await saveBytes(store, meta, randomBytes(100))
  return { dir, store }
}

test.each([
  [RECORDED, ['9-2.snap']],
  [undefined, []],
])('unrecorded - only the recorded one stays (%#)', async (recorded, names) => {
  const { dir, store } = await withBoth()
  await store.dropUnrecorded?.(recorded)
  await store.stop()
  expect(await readdir(dir)).toEqual(names)
})

test('unrecorded - the same snapshot can be stored again at once', async () => {
  const { store } = await withBoth()
  await store.dropUnrecorded?.(RECORDED)
  await saveBytes(store, UNRECORDED, randomBytes(50))
  await store.stop()
  expect(await restored(store, UNRECORDED)).toEqual(randomBytes(50))
})

test.each([
  ['missing', (path: string) => rm(path)],
  ['corrupt', (path: string) => truncate(path, 60)],
])('unrecorded - it stays if the recorded one is %s', async (_, damage) => {
  const { dir, store } = await withBoth()
  await damage(join(dir, '9-2.snap'))
  await store.dropUnrecorded?.(RECORDED)
  await store.stop()
  expect(await readdir(dir)).toContain('10-2.snap')
})
