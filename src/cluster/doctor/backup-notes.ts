/** Reports on backups: the age of the newest good ones, and how far back point-in-time recovery reaches. */

import type { BackupState, Checkup } from '../../api/index.ts'
import type { Answering, Finding } from './finding.ts'

/** The lag at which the archive counts as behind. Entries usually reach it within seconds. */
const ARCHIVE_BEHIND_MS = 60_000
const CANNOT_DELETE =
  "The credentials cannot delete objects, so expiry of the off-site archive depends on the bucket's lifecycle rule"

/** Returns one sentence per note, or none if the cluster makes no backups. */
export function backupNotes(checkups: readonly Checkup[], nowMs: number): readonly string[] {
  const answering = checkups.flatMap(({ found }) => found ?? [])
  const states = answering.flatMap(({ backups = [] }) => backups)
  const hasLeader = checkups.some(({ leader, found }) => leader && found)
  const kinds = [true, false].flatMap((isFull) => {
    const ofKind = states.filter((state) => state.isFull === isFull)
    const newest = ofKind.reduce<BackupState | undefined>(
      (best, state) => (best !== undefined && best.newestMs >= state.newestMs ? best : state),
      undefined,
    )
    // Knowing of no backup does not mean that there is none, see `unknowns`.
    if (newest === undefined || newest.newestMs === 0) return []
    const isCurrent = ofKind.some((state) => state.isCurrent)
    return [noteOf({ ...newest, isCurrent }, nowMs, hasLeader)]
  })
  const fromMs = Math.min(...answering.map(({ archive }) => archive?.fromMs || Infinity))
  const past = `Point-in-time recovery covers the last ${formatAge(nowMs - fromMs)}`
  const expiry = answering.some(({ archive }) => archive?.copyCannotDelete) ? [CANNOT_DELETE] : []
  return [...kinds, ...(fromMs < Infinity ? [past] : []), ...expiry]
}

function noteOf(
  { isFull, destination, newestMs, isCurrent }: BackupState,
  nowMs: number,
  hasLeader: boolean,
): string {
  // The destination is empty in reports for apps, because they are not allowed to see it.
  const place = destination === '' ? '' : `: ${destination}`
  const since = isCurrent ? '. There have been no writes since' : ''
  return `The last ${hasLeader ? '' : 'known '}good backup of ${backedUp(isFull)} was made ${formatAge(nowMs - newestMs)} ago${place}${since}`
}

export function backedUp(isFull: boolean): string {
  return isFull ? 'the whole cluster' : 'the database "default"'
}

/** Finds backups that are missing although nothing has failed, and gaps in the archives. */
export function missingBackups(answering: readonly Answering[]): readonly Finding[] {
  return [
    ...answering.flatMap(overdue),
    ...unpreparedLeader(answering),
    ...answering.flatMap(archive),
    ...answering.flatMap(offSite),
    ...answering.flatMap(stranded),
  ]
}

function overdue({ id, found: { backups = [], backupFailure = '' } }: Answering): Finding[] {
  if (backupFailure !== '') return [] // reported separately, with its cause
  return backups
    .filter(({ overdueMs }) => overdueMs > 0)
    .map(({ isFull, destination, overdueMs }) => ({
      kind: 'backup',
      problem: `the backup of ${backedUp(isFull)}${destination && ` to ${destination}`} is ${formatAge(overdueMs)} overdue`,
      next: `see the log of ${id}, which runs the backup. Until then, back up manually: debros backup --all FILE`,
    }))
}

/** Finds unencrypted backups that remain beside those for `recipients`. Members that share a destination report one. */
export function leftoverBackups(answering: readonly Answering[]): Finding[] {
  const seen = answering.flatMap(({ id, found: { backups = [] } }) =>
    backups.flatMap(({ leftover }) => (leftover ? { id, leftover } : [])),
  )
  return [...new Set(seen.map(({ leftover }) => leftover))].map((file) => ({
    kind: 'settings',
    problem: `${file} is an unencrypted backup that is no longer updated (seen by ${seen.flatMap(({ id, leftover }) => (leftover === file ? id : [])).join(', ')})`,
    next: 'check that your key opens a full backup ("debros backup verify"), and delete the file. To keep writing it, set "sqlite": true',
  }))
}

/** Reports a leader without backup settings. Only the leader makes backups, so every voter needs them. */
function unpreparedLeader(answering: readonly Answering[]): Finding[] {
  const leader = answering.find((one) => one.leader)
  if (leader === undefined || leader.found.backups?.length !== 0) return []
  const prepared = answering.find(
    ({ found }) => found.backups?.length && found.version === leader.found.version,
  )
  if (prepared === undefined) return []
  const problem = `${leader.id} is the leader but has no automatic backups configured, unlike ${prepared.id}`
  const next = `copy the backup settings of ${prepared.id} to the leader, and restart the leader`
  return [{ kind: 'backup', problem, next }]
}

function archive({ id, found }: Answering): Finding[] {
  const { behindMs = 0, problem = '' } = found.archive ?? {}
  if (problem === '' && behindMs < ARCHIVE_BEHIND_MS) return []
  const why = problem === '' ? `log entries have been pending for ${formatAge(behindMs)}` : problem
  const next = 'check the disk of the node, which retries automatically'
  return [{ kind: 'archive', problem: `the archive of ${id} is incomplete: ${why}`, next }]
}

function offSite({ id, found }: Answering): Finding[] {
  const { copyBehindMs = 0, copyProblem } = found.archive ?? {}
  if (copyProblem === undefined && copyBehindMs < ARCHIVE_BEHIND_MS) return []
  const problem = `the off-site archive is not up to date: ${copyProblem ?? `it is ${formatAge(copyBehindMs)} behind`}`
  const next = `check the destination and the log of ${id}, which keeps retrying. Until then, recent writes would be lost with the nodes`
  return [{ kind: 'backup', problem, next }]
}

function stranded({ found }: Answering): Finding[] {
  return (found.archive?.copyStranded ?? []).map((id) => ({
    kind: 'data',
    problem: `the cluster has gone back to older data, as if its disks were reset. Its later writes are only in timeline ${id} of the off-site archive, unless a copy of the cluster wrote that`,
    next: `before a bucket's lifecycle rule deletes them, restore them with "debros restore --from BACKUP.json --timeline ${id}" (see docs/operating/automatic-backups.md#stranded-timelines). Then, or to give them up, run "debros cluster up --ignore-archive", or "debros restore --from BACKUP.json --give-up ${id}"`,
  }))
}

/** Formats a duration in the largest whole unit. */
function formatAge(ms: number): string {
  const units = [
    ['day', 86_400_000],
    ['hour', 3_600_000],
    ['minute', 60_000],
    ['second', 1_000],
  ] as const
  const [name, size] = units.find(([, size]) => ms >= size) ?? ['second', 1_000]
  const count = Math.max(0, Math.floor(ms / size))
  return `${count} ${name}${count === 1 ? '' : 's'}`
}
