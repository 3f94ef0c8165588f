/** The state of a log without its entries, and the rules of Raft for changing it. */
import { assert } from '../../../base/index.ts'
import type { HardState, SnapshotMeta } from '../../core/types.ts'
import type { LogWrite } from '../../types.ts'

/**
 * A log's state without its entries. The entries span the indexes `[first, last]`; in an empty log, `first` is `last +
 * 1`.
 */
export interface Outline {
  readonly hardState: HardState | undefined
  readonly snapshot: SnapshotMeta | undefined
  readonly first: number
  readonly last: number
  /** Term of the entry at `last`, or of the snapshot if the log ends with it. */
  readonly lastTerm: number
}

export const EMPTY_LOG: Outline = {
  hardState: undefined,
  snapshot: undefined,
  first: 1,
  last: 0,
  lastTerm: 0,
}

/**
 * The state after a write. Throws an `AssertionError` if the write breaks a rule: gaps between indexes, terms that
 * go back, a second vote in a term, or entries that replace what a snapshot covers.
 */
export function afterWrite(log: Outline, { hardState, snapshot, entries }: LogWrite): Outline {
  checkHardState(log.hardState, hardState)
  const installed = snapshot === undefined ? log : afterInstall(log, snapshot)
  const next = {
    ...installed,
    ...afterAppend(installed, entries),
    hardState: hardState ?? log.hardState,
  }
  assert(
    next.hardState === undefined || next.lastTerm <= next.hardState.term,
    'no entry is of a term still to come',
  )
  return next
}

/** The state after `snapshot` is recorded and entries up to `through` are dropped. Throws like {@link afterWrite}. */
export function afterCompaction(log: Outline, snapshot: SnapshotMeta, through: number): Outline {
  assert(snapshot.index >= (log.snapshot?.index ?? 0), 'a snapshot never goes back')
  assert(snapshot.index <= log.last, 'a snapshot stands for entries that are on disk')
  assert(through <= snapshot.index, 'only what the snapshot covers is dropped')
  return { ...log, snapshot, first: Math.max(log.first, through + 1) }
}

function afterInstall(log: Outline, snapshot: SnapshotMeta): Outline {
  const { index, term } = snapshot
  assert(index >= (log.snapshot?.index ?? 0), 'a snapshot never goes back')
  return { ...log, snapshot, first: index + 1, last: index, lastTerm: term }
}

function afterAppend(
  { first, last, lastTerm, snapshot }: Outline,
  entries: LogWrite['entries'],
): Pick<Outline, 'last' | 'lastTerm'> {
  const start = entries[0]?.index
  if (start === undefined) return { last, lastTerm }
  assert(start >= first && start <= last + 1, `${start} is not in [${first}, ${last + 1}]`)
  assert(start > (snapshot?.index ?? 0), `entry ${start} is covered by a snapshot`)
  let term = start === last + 1 ? lastTerm : 0
  let index = start
  for (const entry of entries) {
    assert(entry.index === index, `entry ${entry.index} stands where ${index} belongs`)
    assert(entry.term >= term, `terms go back at entry ${index} (${term} to ${entry.term})`)
    term = entry.term
    index++
  }
  return { last: index - 1, lastTerm: term }
}

function checkHardState(current: HardState | undefined, next: HardState | undefined): void {
  if (next === undefined || current === undefined) return
  assert(next.term >= current.term, `the term never goes back (${current.term} to ${next.term})`)
  assert(
    next.term > current.term || current.vote === undefined || next.vote === current.vote,
    `there is one vote per term (${current.term})`,
  )
}
