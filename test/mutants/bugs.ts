/** All bugs and rules, with their mutants. */
import { BACKUPS } from './backups.ts'
import { BOARD } from './board.ts'
import { BUDGETS } from './budgets.ts'
import { BUILDS } from './builds.ts'
import { CHECKPOINTS } from './checkpoints.ts'
import { CLIENTS } from './clients.ts'
import { CONSENSUS } from './consensus.ts'
import { CONSOLE } from './console.ts'
import { COPIES } from './copies.ts'
import { DATA } from './data.ts'
import { DELETION } from './deletion.ts'
import { DEVICES } from './devices.ts'
import { DRAFTS } from './drafts.ts'
import { ELECTIONS } from './elections.ts'
import { FILES } from './files.ts'
import { FOLLOWING } from './following.ts'
import { HRANA_BUGS } from './hrana.ts'
import { LOCK_BUGS } from './locks.ts'
import { MACHINES } from './machines.ts'
import { MEMBERSHIP } from './membership.ts'
import { MIGRATIONS } from './migrations.ts'
import type { Bug, BugId, Mutant } from './mutant.ts'
import { OFFLINE_SYNC } from './offline-sync.ts'
import { ONE_URL_BUGS } from './one-url.ts'
import { ORM_BUGS } from './orm.ts'
import { PAGES } from './pages.ts'
import { QUOTAS } from './quotas.ts'
import { READ_BUGS } from './reads.ts'
import { REGIONS } from './regions.ts'
import { REPLICATION_BUGS } from './replication.ts'
import { RULES } from './rules.ts'
import { SECURITY } from './security.ts'
import { SHARES } from './shares.ts'
import { SNAPSHOTS } from './snapshots.ts'
import { STORAGE } from './storage.ts'
import { VOTES } from './votes.ts'
import { WALLET_GRANTS } from './wallet-grants.ts'
import { WINDOW_BUGS } from './windows.ts'
import { WITHDRAWALS } from './withdrawals.ts'

/** B1 to B48. */
export const BUGS_COUNT = 48

/** In numerical order. */
export const BUGS: readonly Bug[] = [
  ...VOTES,
  ...ELECTIONS,
  ...REPLICATION_BUGS,
  ...STORAGE,
  ...SNAPSHOTS,
  ...MEMBERSHIP,
  ...MACHINES,
  ...READ_BUGS,
  ...CLIENTS,
].sort((a, b) => numberOf(a.id) - numberOf(b.id))

/** Broken promises of the API, from R1. */
export const BROKEN_RULES: readonly Bug[] = [
  ...RULES,
  ...CONSENSUS,
  ...FOLLOWING,
  ...FILES,
  ...SECURITY,
  ...CONSOLE,
  ...DATA,
  ...SHARES,
  ...BUDGETS,
  ...LOCK_BUGS,
  ...WALLET_GRANTS,
  ...BACKUPS,
  ...BOARD,
  ...BUILDS,
  ...DEVICES,
  ...OFFLINE_SYNC,
  ...ORM_BUGS,
  ...PAGES,
  ...WINDOW_BUGS,
  ...QUOTAS,
  ...REGIONS,
  ...COPIES,
  ...CHECKPOINTS,
  ...DELETION,
  ...MIGRATIONS,
  ...DRAFTS,
  ...HRANA_BUGS,
  ...ONE_URL_BUGS,
  ...WITHDRAWALS,
]

function numberOf(id: BugId): number {
  return Number(id.slice(1))
}

/** A mutant with its name: `B18a` is the first one of B18. */
export interface NamedMutant extends Mutant {
  readonly id: string
  readonly bug: Bug
}

export const MUTANTS: readonly NamedMutant[] = [...BUGS, ...BROKEN_RULES].flatMap((bug) =>
  bug.mutants.map((mutant, i) => ({ ...mutant, bug, id: `${bug.id}${String.fromCharCode(97 + i)}` })),
)
