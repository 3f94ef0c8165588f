import { expect, test, vi } from 'vitest'
import { DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { CopyMark, Duplicates } from '../../../../src/cluster/index.ts'
import { StaleCopyError } from '../../../../src/raft/index.ts'

const OLD = { id: 'c', peerId: 'key', address: 'old:1', voter: true }

/** A leader that lists the member at its old address, where a node responds, is asked from the new address. */
function ask(readIndex) {
  const consensus = { isLeader: true, config: { members: [OLD] }, readIndex: () => readIndex(consensus) }
  const reach = { advertisedBy: async () => OLD.address }
  const duplicates = new Duplicates({ consensus, reach, logger: silentLogger })
  return duplicates.check({ nodeId: 'c', peerId: 'key', address: 'new:1' })
}

test('duplicates - a confirmed leader rejects a node whose member responds elsewhere', async () => {
  await expect(ask(async () => 1)).rejects.toMatchObject({ code: 'JOIN_DUPLICATE' })
})

test('duplicates - a deposed leader that has missed a move does not call the member a copy', async () => {
  const cutOff = () => Promise.reject(new DebrosError('CALL_TIMEOUT', 'no majority'))
  await expect(ask(cutOff)).rejects.toMatchObject({ code: 'JOIN_ID_TAKEN', retryable: true })
  const catchingUp = async (consensus) => {
    consensus.config = { members: [{ ...OLD, address: 'new:1' }] }
  }
  await expect(ask(catchingUp)).rejects.toMatchObject({ code: 'JOIN_ID_TAKEN', retryable: true })
})

test('copy mark - only a stale copy is marked, and closing waits until the mark is durable', async () => {
  const synced = Promise.withResolvers()
  const write = vi.fn(() => synced.promise)
  const mark = new CopyMark({ rejectedCopy: { write } }, silentLogger)
  mark.failed(new DebrosError('RAFT_LOG_DAMAGED', 'a bad record'))
  mark.failed(new DebrosError('JOIN_DUPLICATE', 'said by a stranger'))
  expect(write).not.toHaveBeenCalled()
  mark.failed(new StaleCopyError('RAFT_LOG_DAMAGED', 'the log is too short'))
  expect(write.mock.calls).toEqual([['the log is too short']])
  const flushed = mark.flush()
  expect(await Promise.race([flushed, new Promise((done) => setImmediate(done, 'waits'))])).toBe('waits')
  synced.resolve()
  await flushed
})

test('copy mark - a mark that cannot be written is reported', async () => {
  const logger = { error: vi.fn() }
  const mark = new CopyMark({ rejectedCopy: { write: () => Promise.reject(new Error('ENOSPC')) } }, logger)
  mark.failed(new StaleCopyError('JOIN_DUPLICATE', 'the member runs elsewhere'))
  await mark.flush()
  expect(logger.error).toHaveBeenCalledWith({ error: 'ENOSPC' }, expect.stringContaining('could not mark'))
})
