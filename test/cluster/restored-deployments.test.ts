import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { DeploymentReader } from '../../src/services/deployment-store.ts'
import { startCluster } from '../../src/testing/index.ts'

import { level } from './older-level.ts'

vi.mock('../../src/base/feature-levels.ts', async (original) =>
  (await import('./older-level.ts')).levelsMock(await original()),
)
vi.mock('../../src/cluster/upgrade/feature-level.ts', async (original) =>
  (await import('./older-level.ts')).featureLevelMock(await original()),
)

test('deployments are not restored below the feature level of their backup', { tags: 'ci' }, async () => {
  using _capture = vi
    .spyOn(DeploymentReader.prototype, 'capture')
    .mockImplementation(async () => Readable.from([{ app: 'shop', kind: 'chunk', data: Buffer.of(1) }]))
  level.written = 7
  await using newer = await startCluster({ nodes: 1 })
  await newer.nodes[0].node.database.execute(['BEGIN', 'COMMIT'])
  level.written = 6
  await using older = await startCluster({ nodes: 1 })
  const copy = async (from, to) => {
    const file = await buffer((await from.nodes[0].node.cluster.backup()).chunks)
    return await to.nodes[0].node.cluster.restore(Readable.from([file]), { timeoutMs: 1_000 })
  }
  await expect(copy(newer, older)).rejects.toThrow("this backup's deployments")
  await copy(older, older)
  await copy(older, newer)
})
