/**
 * Picks the findings of `doctor` that are worth waking someone for, and gives each a subject that stays the same while
 * its wording changes. Pure.
 */
import type { Checkup, CheckupFindings } from '../../api/index.ts'
import { diagnose } from '../../cluster/doctor/index.ts'

export interface Problem {
  /** Problems with the same subject are one incident. */
  readonly subject: string
  /** The member that must respond before the problem can be known to have ended. */
  readonly witness?: string
  readonly problem: string
  readonly next: string
}

export interface Observation {
  readonly checkups: readonly Checkup[]
  /** Set while this node leads, and has yet to reach the off-site archive. */
  readonly isArchiveUntried?: boolean
}

const HEALTHY: CheckupFindings = {
  version: '',
  ready: true,
  clockAheadMs: 0,
  clockErrorMs: 0,
  diskMs: 0,
  connected: [],
  behind: 0,
  answerMs: 0,
}

export function seriousProblems(checkups: readonly Checkup[]): Problem[] {
  const findings = diagnose(checkups)
  const quorum = findings.filter(({ kind }) => kind === 'quorum' || kind === 'leader')
  const ofMembers = checkups.flatMap((member) => {
    const { id, found } = member
    if (found === undefined) {
      const silent = findings.filter(({ kind, problem }) => kind === 'silent' && problem.startsWith(`${id} `))
      return silent.map(({ problem, next }) => ({ subject: `node ${id}`, witness: id, problem, next }))
    }
    // Findings do not name their member or their cause, so each cause is diagnosed on an otherwise healthy member.
    return symptomsOf(id, found, quorum.length === 0).flatMap(([subject, symptom]) =>
      diagnose([{ ...member, voter: true, leader: true, found: { ...HEALTHY, ...symptom } }]).map(
        ({ problem, next }) => ({ subject, witness: id, problem, next }),
      ),
    )
  })
  return [...quorum.map(({ problem, next }) => ({ subject: 'quorum', problem, next })), ...ofMembers]
}

type Symptom = readonly [subject: string, found: Partial<CheckupFindings>]

function symptomsOf(id: string, found: CheckupFindings, hasLeader: boolean): Symptom[] {
  const { ready, diverged, stuckAt = 0, stuckReason = '', disk, diskProblem, certificates = [] } = found
  const { backupFailure = '', backups = [], appProblems = [] } = found
  const { copyBehindMs, copyProblem, copyStranded = [] } = found.archive ?? {}
  const archive = { fromMs: 0, behindMs: 0, problem: '', copyStranded: [] }
  // An app that is down for want of a leader, or of a ready node, is part of that incident.
  const apps = (hasLeader && ready ? appProblems : []).flatMap((text): Symptom[] => {
    const [name, , state] = text.split(' ')
    const symptom = { appProblems: [text] }
    if (state === 'down') return [[`app ${name}`, symptom]]
    return / certificate /.test(text) ? [[`app ${name} certificate`, symptom]] : []
  })
  return [
    [`node ${id}`, { ready, stuckAt, stuckReason }],
    [`data ${id}`, { diverged }],
    [`disk ${id}`, { disk, diskProblem }],
    [`certificate ${id}`, { certificates }],
    ['backup', { backupFailure, backups: backups.filter(({ overdueMs }) => overdueMs > 0) }],
    ['backup', { archive: { ...archive, copyBehindMs, copyProblem } }],
    ['lost writes', { archive: { ...archive, copyStranded } }],
    ...apps,
  ]
}

/** Whether the problem would have been found if it persisted. Otherwise its absence says nothing. */
export function isObservable({ subject, witness }: Problem, observation: Observation): boolean {
  const { checkups, isArchiveUntried } = observation
  const leader = checkups.find((one) => one.leader)?.found
  if (leader === undefined) return false
  // A new leader reports no failure until it has tried the destination.
  // Only a leader that has read the catalog knows.
  if (subject === 'lost writes')
    return !isArchiveUntried && leader.archive?.copyBehindMs !== undefined && !leader.archive.copyProblem
  if (subject === 'backup')
    return !isArchiveUntried && (leader.backups ?? []).every((one) => one.newestMs > 0 || one.isCurrent)
  const member = checkups.find(({ id }) => id === witness)
  if (member === undefined) return true // a removed member takes its problems along
  if (!member.found?.ready) return false
  // An app that is down may well still lack its certificate.
  const [, app] = /^app (\S+) certificate$/.exec(subject) ?? []
  return !member.found.appProblems?.some((text) => text.startsWith(`${app} is down `))
}
