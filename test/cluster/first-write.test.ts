import { expect, onTestFinished, test, vi } from 'vitest'
import { Consensus } from '../../src/cluster/consensus.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'

test("a new cluster's first write waits for the newest feature level", async () => {
  const { propose } = Consensus.prototype
  // The entry that raises the level is the first proposal.
  const slow = vi.spyOn(Consensus.prototype, 'propose').mockImplementationOnce(async function (...args) {
    await new Promise(setImmediate)
    return await propose.apply(this, args)
  })
  onTestFinished(() => slow.mockRestore())
  await using node = await createNode({ dataDir: new MemoryDataDir() })
  await node.database.transaction([
    'CREATE TABLE t (a)',
    "INSERT INTO debros_rules VALUES ('t', 'read', '1')",
  ])
  expect((await node.database.query(['SELECT * FROM debros_rules'])).results[0].values).toHaveLength(1)
})
