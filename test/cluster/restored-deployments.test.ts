import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { DeploymentReader } from '../../src/services/deployment-store.ts'
import { startCluster } from '../../src/testing/index.ts'

const level = vi.hoisted(() => ({ newest: 7 }))
vi.mock('../../src/cluster/state-machine/feature-level.ts', async (original) => {
  const { FeatureLevel } = await original<typeof import('../../src/cluster/state-machine/feature-level.ts')>()
  return {
    FeatureLevel: class extends FeatureLevel {
      constructor(...[components, init]: ConstructorParameters<typeof FeatureLevel>) {
        super(components, { ...init, ...level })
      }
    },
  }
})

test('deployments are not restored below the feature level of their backup', { tags: 'ci' }, async () => {
  using _capture = vi
    .spyOn(DeploymentReader.prototype, 'capture')
    .mockImplementation(async () => Readable.from([{ app: 'shop', kind: 'chunk', data: Buffer.of(1) }]))
  await using newer = await startCluster({ nodes: 1 })
  await newer.nodes[0].node.database.execute(['BEGIN', 'COMMIT'])
  level.newest = 6
  await using older = await startCluster({ nodes: 1 })
  const copy = async (from, to) => {
    const file = await buffer((await from.nodes[0].node.cluster.backup()).chunks)
    return await to.nodes[0].node.cluster.restore(Readable.from([file]), { timeoutMs: 1_000 })
  }
  await expect(copy(newer, older)).rejects.toThrow("this backup's deployments")
  await copy(older, older)
  await copy(older, newer)
})
