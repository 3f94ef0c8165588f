/**
 * Decides whether a rejected write may be retried. A retry is a new write with the same statements, so the cluster only
 * compares it with its own local run. These checks compare it with the original, which is what the user saw.
 */
import { DebrosError } from '../../../base/index.ts'
import { changedBy, isWithin, missedBy, tagOf, withoutLost } from '../../../sql/embedded.ts'
import type { WriteEffects } from '../../../sql/index.ts'
import { areEqual } from './record-file.ts'
import { isPartialUpdate, type ReplicaWrite, type ReplicaWriteQueue } from './write-queue.ts'

/** How many earlier attempts a retry remembers, so that the writes which depend on one of them can find it. */
const ATTEMPTS_MAX = 100

/** The rejected write with this id. Throws `WRITE_NOT_RETRYABLE` if it must not run again. */
export function retryableWrite(queue: ReplicaWriteQueue, id: string): ReplicaWrite {
  const write = queue.rejected.find((one) => one.id === id)
  if (write === undefined) throw notRetryable('it is not rejected, or was already retried or dismissed')
  if (write.outcome?.kind === 'unknown')
    throw notRetryable('it may have been applied. Check the current rows')
  if (write.statements.length === 0) throw notRetryable('this device no longer has its statements')
  // Otherwise a crash would make the original pending again, beside its retry.
  if (write.number > queue.known) throw notRetryable('its rejection is not stored yet. Try again')
  const needed = new Set(segmentsOf(write.effects).flatMap(({ needs = [] }) => needs))
  const attempts = new Map<string, { readonly first: ReplicaWrite; readonly last: ReplicaWrite }>()
  for (const last of queue.all) {
    for (const tag of attemptsOf(last).filter((one) => needed.has(one)))
      attempts.set(tag, { first: attempts.get(tag)?.first ?? last, last })
  }
  for (const { first, last } of attempts.values()) {
    if (last.outcome !== undefined && last.outcome.kind !== 'done')
      throw notRetryable(
        'it needs a row of an earlier write that is not saved. Retry that one first, or redo both',
      )
    if (!areEqual(keysOf(first), keysOf(last)))
      throw notRetryable(
        'it needs a row that got another key when it was retried. Write it again with that key',
      )
  }
  return write
}

/** Throws `WRITE_NOT_RETRYABLE` if the retry, whose local run had these effects, would lose the user's work. */
export function checkRetry(queue: ReplicaWriteQueue, original: ReplicaWrite, effects: WriteEffects): void {
  // Writes of 0.3.0 have no record of the rows that they removed, so only the oldest rejected one may remove any.
  const removed = removableBy(queue, original)
  if ((removed !== undefined || queue.rejected[0] !== original) && !isWithin(effects.removed, removed))
    throw notRetryable(
      'it may delete other rows than it did at first. Retry the earlier writes, or write it again',
    )
  // A cascade to rows that are no longer synced would escape both that check and the cluster's.
  const isSameScope =
    areEqual(original.effects?.parts ?? [], effects.parts ?? []) &&
    new Set(removed?.tables).isSubsetOf(new Set(effects.removed?.tables))
  if (!isSameScope && !isWithin(effects.removed, {}))
    throw notRetryable("it deletes rows, and the replica's tables or filters have changed. Write it again")
  const now = segmentsOf(effects)
  for (const [i, first] of segmentsOf(original.effects).entries()) {
    if (!isWithin(changedBy(now[i]), changedBy(first)))
      throw notRetryable(
        'it may change other rows than it did at first. Check the current rows, and write again',
      )
    const { count, keys, sum, probe } = first
    const isDelete = keys === undefined && sum === undefined && probe !== undefined
    if (count && !now[i]?.count && !isDelete)
      throw notRetryable('it no longer changes any rows. Check the current rows, and write again')
  }
}

/** The fields of a retry. The cluster checks its removals too, because only there do triggers run. */
export function asRetry(
  queue: ReplicaWriteQueue,
  original: ReplicaWrite,
  effects: WriteEffects,
): Pick<ReplicaWrite, 'attempts' | 'effects'> {
  // The rows of a move that is still rejected, or was only partly applied, may since have left the device.
  const partial = original.effects?.missedColumns?.length
    ? queue.all.filter((one) => isPartialUpdate(one))
    : []
  const missedColumns = missedBy(
    [...queue.rejected, ...partial].filter(
      ({ id, timeMs, statements }) =>
        id !== original.id && (timeMs <= original.timeMs || statements.length === 0),
    ),
  )
  return { attempts: attemptsOf(original), effects: { ...effects, missedColumns, followsRejected: true } }
}

/** The rows that a write removed at first. Those that a rejected write had added count once that has been retried. */
function removableBy(
  queue: ReplicaWriteQueue,
  { effects, firstRemoved }: ReplicaWrite,
): WriteEffects['removed'] {
  if (firstRemoved === undefined) return effects?.removed
  const saved = queue.all.filter(({ outcome }) => outcome === undefined || outcome.kind === 'done')
  const kept = new Set([...saved.flatMap(attemptsOf), ...(effects?.removed?.origins ?? [])])
  return withoutLost(firstRemoved, new Set(firstRemoved.origins).difference(kept))
}

/** The tags of a write's attempts, ending with its own. */
function attemptsOf({ attempts = [], seed }: ReplicaWrite): readonly string[] {
  return [...attempts.slice(0, ATTEMPTS_MAX), tagOf(seed)]
}

function segmentsOf(effects: WriteEffects | undefined): NonNullable<WriteEffects['segments']>[number] {
  return effects?.segments?.flat() ?? []
}

function keysOf({ effects }: ReplicaWrite): readonly unknown[] {
  return segmentsOf(effects).map(({ keys, sum }) => keys ?? sum)
}

export function notRetryable(reason: string): DebrosError {
  return new DebrosError('WRITE_NOT_RETRYABLE', `cannot retry the write: ${reason}`)
}
