import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { openDataDir } from '../../../src/cluster/data-dir.ts'
import { createKvMachine, type KvMachine } from '../../../src/kv/index.ts'
import { put, run, shown } from '../../conformance/kv.ts'

test('data directory - keys without their log are not taken for those of the next one', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'debros-data-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const use = async (work: (kv: KvMachine) => Promise<void>): Promise<void> => {
    const dir = await openDataDir({ logger: silentLogger }, { dataDir, keyFile: undefined })
    await dir.writeIdentity({ nodeId: 'node1', clusterId: 'cluster' })
    const kv = createKvMachine({ database: dir.kvDatabase, logger: silentLogger }, { location: dataDir })
    await kv.start()
    await work(kv)
    await kv.stop()
    await dir.close()
  }
  await use(async (kv) => {
    await run(kv, [put('a', '1')])
    await kv.checkpoint()
  })
  await use(async (kv) => expect(await shown(kv)).toEqual(['a=1@1']))
  await rm(join(dataDir, 'kv'), { recursive: true })
  await use(async (kv) => expect(await shown(kv)).toEqual(['a=1@1']))
  await rm(join(dataDir, 'raft'), { recursive: true })
  await use(async (kv) => expect(kv.appliedIndex).toBe(0))
})

test('data directory - its size is known while directories in it come and go', { tags: 'ci' }, async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'debros-data-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const dir = await openDataDir({ logger: silentLogger }, { dataDir, keyFile: undefined })
  const hasBegun = Promise.withResolvers<void>()
  let isDone = false
  const changing = (async () => {
    for (let i = 0; !isDone; i++) {
      await mkdir(join(dataDir, 'kv.checkpoint/new/inner'), { recursive: true })
      await rm(join(dataDir, 'kv.checkpoint/new'), { recursive: true })
      if (i === 0) hasBegun.resolve()
    }
  })()
  await hasBegun.promise
  await writeFile(join(dataDir, 'kept'), 'x'.repeat(1_000_000))
  for (let i = 0; i < 300; i++) expect(await dir.size()).toBeGreaterThanOrEqual(1_000_000)
  isDone = true
  await changing
  await dir.close()
})
