/** Names the checks that could not be made, so that the absence of a finding is not taken for health. */

import type { Checkup } from '../../api/index.ts'
import { backedUp } from './backup-notes.ts'
import { CLOCK_MS_MAX } from './diagnose.ts'
import type { Answering, Finding } from './finding.ts'

export function unknowns(checkups: readonly Checkup[]): Finding[] {
  const answering = checkups.filter((one): one is Answering => one.found !== undefined)
  const silent = checkups.filter(({ found }) => found === undefined)
  const leader = answering.find((one) => one.leader)
  const findings: Finding[] = []
  const add = (problem: string, next: string): void => void findings.push({ kind: 'unknown', problem, next })
  const addFor = (members: readonly Checkup[], what: string, next: string): void => {
    if (members.length > 0) add(`${what} of ${members.map(({ id }) => id).join(', ')}`, next)
  }
  addFor(silent, 'the data, disk, clock, version, connections, certificates and apps', 'they need a response')
  if (silent.filter(({ voter }) => voter).length > checkups.filter(({ voter }) => voter).length / 2)
    add('whether the silent voters have a quorum without this node', 'ask one of them before any recovery')
  if (leader === undefined)
    add('the state of backups, of the off-site archive and of foreign keys', 'only a leader checks them')
  // A leader also knows of no backup just after its election, and while it cannot read the destination.
  for (const { isFull, destination, newestMs, isCurrent } of leader?.found.backups ?? []) {
    const what = `whether there is a backup of ${backedUp(isFull)}${destination && ` in ${destination}`}`
    if (newestMs === 0 && !isCurrent) add(what, 'the leader has not found or made one yet')
  }
  const scanned = answering.filter(({ found }) => found.ready && !found.stuckAt && !found.scanIncomplete)
  if (scanned.length === 0 || leader?.found.scanIncomplete)
    add('the rules, grants and foreign keys of some namespaces', 'the members have not read all of them yet')
  const lacking = (lacks: (found: Answering['found']) => boolean): Answering[] =>
    answering.filter(({ found }) => lacks(found))
  // A single member has no peer that needs its address.
  const undialed = lacking(({ addressProblem }) => addressProblem === undefined && checkups.length > 1)
  addFor(undialed, 'the reachability of the advertised address', 'no other member has tried it')
  addFor(
    lacking(({ disk, diskMs }) => disk === undefined && diskMs > 0),
    'the free disk space',
    'its file system reports no size',
  )
  addFor(
    lacking(({ clockErrorMs }) => clockErrorMs >= CLOCK_MS_MAX),
    'the clock',
    'the response was too slow',
  )
  return findings
}
