import { expect, test, vi } from 'vitest'
import { debros } from './fake-io.ts'
import { temporaryDirectory } from './temporary-directory.ts'

vi.mock('../../../src/cli/connect/local-nodes.ts', async (original) => ({
  ...(await original()),
  findLocalPeer() {},
}))

test('deploy key - says how to name the secret if there is no node', async () => {
  const { error } = await debros(['deploy', 'key', 'shop'], { DATA_DIR: temporaryDirectory() })
  expect(error).toMatch(/no cluster secret.*DATA_DIR.*--cluster-secret-file/)
})
