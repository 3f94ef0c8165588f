/** What the seed decides in advance: settings, machines, and the schedule of faults. */
import { createPrng, type Prng } from '../../../src/base/index.ts'
import { type RaftSettings, resolveRaftSettings } from '../../../src/raft/index.ts'
import { FAULTS, type FaultName } from './faults.ts'
import type { MachineKind } from './process.ts'

export interface PlannedFault {
  /** Number of the fault in the plan, which identifies it when a run is shrunk. */
  readonly number: number
  readonly name: FaultName
  readonly atUs: number
  /** Decides its details, independently of everything else. */
  readonly seed: number
}

export interface WorldPlan {
  readonly settings: RaftSettings
  readonly machines: MachineKind
  /** All members found the cluster together. Otherwise the first founds it, and the others join. */
  readonly foundTogether: boolean
  /** Nodes besides the members, which may join and leave. */
  readonly spares: number
  readonly snapshotChunkBytes: number
  readonly faults: readonly PlannedFault[]
}

export interface PlanInit {
  readonly seed: number
  /** `drawn`: the seed decides. */
  readonly machines: MachineKind | 'drawn'
  readonly faultPhaseMs: number
  readonly faults: readonly FaultName[]
  /** The planned faults that occur, by number. Undefined for all. */
  readonly only: ReadonlySet<number> | undefined
}

/**
 * Of 20 worlds, how many have only the key-value machine, and how many also have SQL. Creating an instance of SQLite
 * for every start of a node costs ten times as much as everything else.
 */
const KV_WORLDS = 9
const SQL_WORLDS = 1
/** Every other seed that draws this number has tenants, and the rest have interactive transactions. */
const TENANT_WORLD = 19

export function drawPlan(init: PlanInit): WorldPlan {
  const prng = createPrng(init.seed)
  const settings = drawSettings(prng.fork(), spills(init.seed))
  const kinds = drawMachines(prng.between(0, 20), init.seed)
  const machines = init.machines === 'drawn' ? kinds : init.machines
  return {
    settings,
    machines,
    foundTogether: prng.chance(0.5),
    spares: prng.chance(0.4) ? prng.between(1, 3) : 0,
    snapshotChunkBytes:
      machines === 'fingerprint' || machines === 'kv' ? prng.between(64, 1_024) : prng.between(512, 8_192),
    faults: drawFaults(prng.fork(), init),
  }
}

/** Whether leaders have a catch-up log. It changes a run, so the seeds that are known to catch bugs have none. */
function spills(seed: number): boolean {
  return seed >= 1_000 && seed % 5 === 0
}

function drawSettings(prng: Prng, hasCatchUpLog: boolean): RaftSettings {
  return resolveRaftSettings({
    tickMs: 50,
    heartbeatMs: 100,
    electionTimeoutMs: 500,
    crashHintMs: 100,
    snapshotEntries: prng.between(20, 120),
    trailingEntries: prng.between(0, 40),
    inflightMessagesMax: prng.between(1, 32),
    applyEntriesMax: prng.between(1, 64),
    promoteLagEntries: 10,
    outcomeWaitMs: 1000,
    // Otherwise the log would be kept for followers that need snapshots here.
    catchUpBytes: prng.pick([1, 1_000, 1_000_000]),
    catchUpMs: prng.pick([500, 1_000, 60_000]),
    snapshotSendsMax: prng.between(1, 3),
    // So low that some proposals and messages reach the limit.
    ...(prng.chance(0.2) ? { uncommittedBytesMax: prng.between(100, 600) } : {}),
    ...(prng.chance(0.2) ? { unappliedBytesMax: prng.between(200, 2_000) } : {}),
    ...(prng.chance(0.2) ? { appendBytesMax: prng.between(1, 500) } : {}),
    applyDelayMs: prng.pick([0, 5, 100]),
    ...(hasCatchUpLog
      ? { catchUpBytes: 1, catchUpDiskBytes: prng.pick([5_000, 1_000_000]) }
      : { catchUpDiskBytes: 0, promoteLagMs: 0 }),
  })
}

function drawMachines(number: number, seed: number): MachineKind {
  if (number === TENANT_WORLD) return seed % 2 === 1 ? 'tenants' : 'transactions'
  if (number < SQL_WORLDS) return 'sql'
  return number < SQL_WORLDS + KV_WORLDS ? 'kv' : 'fingerprint'
}

function drawFaults(prng: Prng, init: PlanInit): PlannedFault[] {
  const possible = FAULTS.filter(({ name }) => init.faults.includes(name))
  const totalWeight = possible.reduce((sum, { weight }) => sum + weight, 0)
  const planned: PlannedFault[] = []
  let atUs = 0
  for (let number = 0; possible.length > 0; number++) {
    atUs += prng.between(100_000, 1_200_000)
    if (atUs >= init.faultPhaseMs * 1000) break
    let at = prng.between(0, totalWeight)
    const fault = possible.find(({ weight }) => {
      at -= weight
      return at < 0
    })
    const seed = prng.nextUint32()
    if (fault === undefined || init.only?.has(number) === false) continue
    planned.push({ number, name: fault.name, atUs, seed })
  }
  return planned
}
