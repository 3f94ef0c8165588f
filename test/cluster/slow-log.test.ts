import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { debros } from '../unit/cli/fake-io.ts'

test('slow log - includes reads whose rows are streamed', { tags: 'ci' }, async () => {
  const logger = { ...silentLogger, warn: vi.fn(), child: () => logger }
  await using node = await createNode({ dataDir: new MemoryDataDir(), logger, slowStatementMs: 1 })
  const sql = 'WITH c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 300000) SELECT count(*) FROM c'
  // The first read starts a thread, and is not timed.
  for (const query of ['SELECT 1', sql]) await debros(['query', query, '--peers', node.multiaddrs[0]])
  expect(logger.warn).toHaveBeenCalledWith(
    expect.objectContaining({ sql: expect.stringContaining('LIMIT ?') }),
    'slow statement',
  )
})
