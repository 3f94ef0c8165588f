/**
 * Handles the offline writes of sync clients (src/sql/sync). A client is blocked until its write has a recorded
 * outcome, so even a bad write must go through the log, and fail when it is applied. This module rejects up front only
 * requests that no real client would send.
 */

import { deviceOwner, type SqlAccessOptions } from '../../api/access/index.ts'
import {
  type CallOptions,
  type DeviceWrites,
  deviceRequestOf,
  type RowSecurityOptions,
} from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { checkRestricted, freshRequestId, type Prepared, principalIn } from '../../cluster/index.ts'
import {
  checkSqlSize,
  DEVICE_SEED_BYTES,
  type DeviceProblem,
  type DeviceUpload,
  deviceAnswerOf,
  rejectedWritesOf,
  type SqlResult,
  UPLOAD_WRITES_MAX,
} from '../../sql/index.ts'
import { checkParameters } from '../../sql/portable/index.ts'
import type { ObservedRequest } from '../request-log/failure-log.ts'

const DEVICE_ID = /^[0-9a-f]{32}$/

/**
 * Validates a sync client's offline writes, and builds the request that applies them. Throws `REPLICA_OWNER_OTHER`,
 * `REQUEST_INVALID` or `SQL_TOO_LARGE`.
 */
export function prepareDeviceWrites(
  writes: DeviceWrites,
  options: CallOptions &
    RowSecurityOptions &
    Pick<SqlAccessOptions, 'expectedOwner'> &
    Pick<Prepared, 'right'>,
): Prepared {
  const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
  const principal = principalIn(options)
  const { caller, right, expectedOwner = '' } = options
  const owner = deviceOwner(principal, caller)
  if (expectedOwner !== '' && expectedOwner !== owner)
    throw new DebrosError('REPLICA_OWNER_OTHER', 'these writes were made by another caller')
  const { device, statements } = deviceRequestOf(writes, owner)
  const problem = problemOf(device)
  if (problem !== undefined) throw new DebrosError('REQUEST_INVALID', `invalid offline writes: ${problem}`)
  checkSqlSize(statements)
  checkParameters(statements)
  if (caller !== undefined) checkRestricted(caller, [])
  const request = { namespace, mode: 'execute', transaction: true, statements, device } as const
  return {
    request: caller === undefined ? request : { ...request, caller },
    asked: 'execute',
    principal,
    right,
    requestId: freshRequestId(),
    executionTimeoutMs: 0,
  }
}

/** Adds the node's list of ignored claims to the writes, so that replicas apply them alike whatever their own setting. */
export function ignoringClaims(all: DeviceWrites, ignoredClaims: readonly string[] = []): DeviceWrites {
  if (ignoredClaims.length === 0) return all
  const writes = all.writes.map((write) =>
    write.effects?.claims && write.effects.removed
      ? { ...write, effects: { ...write.effects, ignoredClaims } }
      : write,
  )
  return { ...all, writes }
}

function problemOf({ id, known, writes }: DeviceUpload): string | undefined {
  if (!DEVICE_ID.test(id)) return 'its id must be 32 hexadecimal digits'
  if (writes.length === 0 || writes.length > UPLOAD_WRITES_MAX) {
    return `there must be 1 to ${UPLOAD_WRITES_MAX}, not ${writes.length}`
  }
  if (!isCount(known)) return 'the last known number must be a whole number'
  for (const [i, { number, after, timeMs, seed }] of writes.entries()) {
    if (!isCount(number) || !isCount(after) || !isCount(timeMs)) {
      return 'numbers and times must be whole numbers'
    }
    const before = writes[i - 1]?.number ?? after
    if (number <= after || after !== before) return 'they must be in order, and numbers count from 1'
    if (seed.length !== DEVICE_SEED_BYTES) return `each needs a seed of ${DEVICE_SEED_BYTES} bytes`
  }
  return undefined
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}

/**
 * Returns the sequence number of the last write that has an outcome. Later writes must be resent. Throws if resending
 * would not help.
 */
export function decidedBy([result]: readonly SqlResult[], { writes }: DeviceWrites): number {
  const answer = deviceAnswerOf(result)
  if (answer === undefined) {
    const reason = result?.kind === 'error' ? result.message : 'there was no result'
    throw new DebrosError('SQL_FAILED', `the table debros_devices cannot be used: ${reason}`)
  }
  const { problem, last } = answer
  if (problem === undefined) return last
  throw errorFor(problem, { last, isPartial: last >= (writes[0]?.number ?? 0) })
}

/** Lists the rejected offline writes. They do not fail their request, so they are logged separately. */
export function rejectionsIn(
  [result]: readonly SqlResult[],
  { writes }: DeviceWrites,
): Omit<ObservedRequest, 'options'>[] {
  return rejectedWritesOf(result).map(({ number, at, code, message, extendedCode, reason }) => ({
    operation: 'offline write',
    statements: [writes.find((write) => write.number === number)?.statements[at]?.sql ?? ''],
    tookMs: 0,
    failure: { code, message, details: { extendedCode, reason, keptChanges: false } },
  }))
}

function errorFor(
  problem: DeviceProblem,
  { last, isPartial }: { readonly last: number; readonly isPartial: boolean },
): DebrosError {
  switch (problem) {
    case 'unknown': {
      const message =
        'the database does not know this sync client: it has not written for too long, or the database was restored to a ' +
        'point before it registered. The client must register under a new id'
      return new DebrosError('DEVICE_UNKNOWN', message)
    }
    case 'taken': {
      const message =
        'the id of this sync client belongs to another caller, or a clone has written under it: the client must ' +
        'register under a new id'
      return new DebrosError('DEVICE_TAKEN', message)
    }
    case 'gap':
      return new DebrosError(
        'DEVICE_GAP',
        `earlier writes of this sync client are missing: the last write received is number ${last}`,
      )
    case 'full':
      return new DebrosError(
        'DEVICE_BEHIND',
        `too many writes of this sync client were rejected, and it must read those outcomes first: the last write received is number ${last}`,
        { retryable: true, outcome: isPartial ? 'unknown' : 'not-applied' },
      )
  }
}
