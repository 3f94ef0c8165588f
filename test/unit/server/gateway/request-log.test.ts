/** Errors reported to the operator if requests cannot be logged. */
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { RequestLog } from '../../../../src/server/gateway/request-log.ts'

test('request log - a file that cannot be written is reported at the start', async () => {
  const warn = vi.fn()
  const file = join(import.meta.dirname, 'missing', 'requests')
  const log = new RequestLog(file, { ...silentLogger, warn })
  log.begin()
  await log.flush()
  const fields = { file, error: expect.stringContaining('ENOENT') }
  expect(warn).toHaveBeenCalledExactlyOnceWith(
    fields,
    'cannot write to the request log; check its path and permissions',
  )
})
