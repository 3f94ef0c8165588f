import { basename } from 'node:path'
import { isBound } from '../../api/access/index.ts'
import {
  type ArchiveService,
  type ArchiveState,
  type Checkup,
  type CheckupOptions,
  limitFlags,
} from '../../api/index.ts'
import type { EndUsers, Identity } from '../../auth/index.ts'
import type { OffSiteWriter } from '../../backup/index.ts'
import { DEFAULT_NAMESPACE, errorMessage } from '../../base/index.ts'
import { callerMemory, certificatesInUse } from '../../base/system/index.ts'
import {
  type Consensus,
  type DataDir,
  type DiskReserve,
  type Duplicates,
  type FailedEntryGuard,
  type FeatureLevel,
  NODE_INFO_TIMEOUT_MS,
  type NodeStateMachine,
  type RollCall,
} from '../../cluster/index.ts'
import type { Hosting } from '../../deploy/index.ts'
import type { Member } from '../../raft/index.ts'
import { type LeftOutComponents, leftOutOf } from '../../services/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import { CheckupAnswer } from '../../wire/index.ts'
import type { Outbound } from '../outbound.ts'
import type { SecretWatch } from '../secret/secret-watch.ts'
import { AddressChecks, type AddressComponents } from './address-checks.ts'
import { DatabaseCheckups } from './database-checkups.ts'

const METHOD = 'cluster/checkup'
/**
 * The most namespaces without limits that one checkup reports. There may be many, because every wallet may have a
 * namespace. Once the reported ones are fixed, the next checkup shows more.
 */
const MISSING_LIMITS_MAX = 50

export interface CheckupComponents extends AddressComponents {
  readonly consensus: Consensus
  readonly guard: Pick<FailedEntryGuard, 'stuck'>
  readonly duplicates: Pick<Duplicates, 'recent'>
  readonly rollCall: Pick<RollCall, 'otherLeader'>
  readonly dataDir: Pick<DataDir, 'measureDisk'>
  readonly disk: Pick<DiskReserve, 'space' | 'remainingSpace' | 'isFull'>
  readonly secretWatch: Pick<SecretWatch, 'problem'>
  readonly hosting?: Pick<Hosting, 'problems' | 'certificateExpiresMs'> | undefined
  readonly isReady: () => boolean
  readonly stateMachine: Pick<NodeStateMachine, 'integrity'>
  readonly outbound: Pick<Outbound, 'backupFailure' | 'backups' | 'backsUpAll'>
  readonly archive: Pick<ArchiveService, 'status' | 'copy'> | undefined
  readonly archiveCopy?: Pick<OffSiteWriter, 'status'> | undefined
  readonly identity: Pick<Identity, 'logins' | 'tenants'>
  readonly endUsers: Pick<EndUsers, 'unreachable'>
  readonly sql: LeftOutComponents['sql'] & Pick<SqlMachine, 'stats' | 'queryAt' | 'internalErrors'>
  readonly featureLevel: Pick<FeatureLevel, 'problem'>
  readonly kv: LeftOutComponents['kv']
}

interface CheckupsInit {
  readonly selfId: string
  readonly version: string
  readonly openToWallets: boolean
}

export class Checkups {
  readonly #components: CheckupComponents
  readonly #init: CheckupsInit
  readonly #databases: DatabaseCheckups
  readonly #addresses: AddressChecks

  constructor(components: CheckupComponents, init: CheckupsInit) {
    this.#components = components
    this.#init = init
    this.#databases = new DatabaseCheckups(components)
    this.#addresses = new AddressChecks(components, init.selfId)
    components.rpc.handle(METHOD, 'member', async ([quick]) =>
      CheckupAnswer.encode(await this.#checkSelf(quick === 1)),
    )
  }

  /** Ids of the members to which this node is connected. */
  get connected(): string[] {
    const { host, members } = this.#components
    return members.list().flatMap(({ id, peerId }) => (host.connection(peerId) ? [id] : []))
  }

  async all(options: CheckupOptions = {}): Promise<readonly Checkup[]> {
    const { members } = this.#components.consensus.config
    const checkups = await Promise.all(members.map((member) => this.#checkMember(member, options)))
    const { principal } = options
    if (principal === undefined || !isBound(principal)) return checkups
    // Hide other namespaces, whose names would show an app's user where else to try signing in.
    const own = (list: readonly string[] = []) =>
      list.filter((one) => one.split(' ')[0] === principal.namespace)
    return checkups.map(({ found, ...checkup }) => ({
      ...checkup,
      found: found && {
        ...found,
        openToWallets: own(found.openToWallets),
        openedBySignIn: own(found.openedBySignIn),
        claimedByWallets: own(found.claimedByWallets),
        brokenRules: own(found.brokenRules),
        usedRowids: own(found.usedRowids),
        unenforcedKeys: own(found.unenforcedKeys),
        orphanedRows: own(found.orphanedRows),
        appProblems: own(found.appProblems),
        missingLimits: own(found.missingLimits),
        internalErrors: own(found.internalErrors),
        memoryHolders: own(found.memoryHolders),
        stuckReason: '',
      },
    }))
  }

  async #checkMember(member: Member, { signal, quick = false }: CheckupOptions): Promise<Checkup> {
    const { consensus, rpc } = this.#components
    const { id, address } = member
    const about = {
      id,
      address,
      voter: !consensus.config.learners.includes(id),
      leader: consensus.leaderId === id,
    }
    const call = { timeoutMs: 2 * NODE_INFO_TIMEOUT_MS, ...(signal && { signal }) }
    const sentMs = Date.now()
    const since = performance.now()
    try {
      const answer =
        id === this.#init.selfId
          ? await this.#checkSelf(quick)
          : CheckupAnswer.decode(await rpc.call(member, METHOD, Uint8Array.of(Number(quick)), call))
      const answerMs = performance.now() - since
      // Estimate the clock skew. The member reads its clock just before it responds, so the reading is only as old as
      // the return trip, which is assumed to be half of the network time.
      const networkMs = Math.max(0, answerMs - answer.tookMs)
      const { nowMs, tookMs: _, ...found } = answer
      const clockAheadMs = nowMs - (sentMs + answerMs - networkMs / 2)
      const timing = { clockAheadMs, clockErrorMs: networkMs / 2, answerMs }
      const addressProblem = await this.#addresses.problemOf(member)
      return { ...about, error: '', found: { ...found, ...timing, addressProblem } }
    } catch (error) {
      return { ...about, error: errorMessage(error), found: undefined }
    }
  }

  async #checkSelf(quick: boolean): Promise<CheckupAnswer> {
    const { consensus, dataDir, isReady, outbound, archive, endUsers, sql, guard } = this.#components
    const since = performance.now()
    const written = await dataDir.measureDisk().then(
      (diskMs) => ({ diskMs }),
      (error: NodeJS.ErrnoException) => ({ diskMs: 0, diskProblem: error.code ?? errorMessage(error) }),
    )
    const { commit, applied } = consensus.status
    // Report the kinds of data that backups leave out, but no names. Anyone who can read a single namespace can request
    // a checkup.
    const leftOut = outbound.backsUpAll
      ? []
      : await leftOutOf(this.#components, { namespace: DEFAULT_NAMESPACE, showsNames: false })
    // Problems with the off-site archive are normally reported in `ArchiveState`. A node without a local archive has
    // none, so it reports them as a backup failure.
    const copyProblem = archive ? undefined : this.#components.archiveCopy?.status?.problem
    return {
      version: this.#init.version,
      ready: isReady(),
      ...written,
      disk: this.#components.disk.remainingSpace,
      diverged: this.#components.stateMachine.integrity?.diverged.includes(this.#init.selfId) ?? false,
      behind: Math.max(0, commit - applied),
      connected: this.connected,
      backupFailure: outbound.backupFailure ?? (copyProblem ? `off-site archive: ${copyProblem}` : ''),
      backups: [...outbound.backups],
      archive: archive && archiveState(archive),
      leftOut: [...leftOut],
      certificates: certificatesInUse().flatMap(({ file, problem }) =>
        problem === undefined ? [] : `${basename(file)}: ${problem}`,
      ),
      appProblems: [...(this.#components.hosting?.problems ?? [])],
      secretProblem: this.#components.secretWatch.problem,
      upgradeProblem: this.#components.featureLevel.problem,
      loginProviders: [...endUsers.unreachable],
      ...(await this.#components.identity.logins.findings()),
      openedBySignIn: this.#init.openToWallets ? [] : this.#components.identity.logins.opened,
      ...(await this.#databases.findings(consensus.isLeader, quick)),
      duplicates: this.#components.duplicates.recent,
      otherLeader: this.#components.rollCall.otherLeader,
      missingLimits: this.#missingLimits(),
      internalErrors: [...(sql.internalErrors ?? [])].map(([namespace, count]) => `${namespace} ${count}`),
      ...memoryFindings(),
      stuckAt: guard.stuck?.index ?? 0,
      stuckReason: guard.stuck?.error.message ?? '',
      tookMs: performance.now() - since,
      nowMs: Date.now(),
    }
  }

  #missingLimits(): string[] {
    const { logins, tenants } = this.#components.identity
    const claimed = [...tenants.stored.namespaces].filter((name) => logins.claimIn(name) !== undefined)
    const missing = [...new Set([...this.#databases.ruled, ...claimed])].flatMap((name) => {
      const flags = limitFlags(tenants.exemptionsOf(name))
      return flags === '' ? [] : `${name} ${flags}`
    })
    return missing.slice(0, MISSING_LIMITS_MAX)
  }
}

/** The total covers all threads. The rest is the main thread's, which runs all large reads and feeds. */
function memoryFindings(): Pick<CheckupAnswer, 'memoryProblem' | 'memoryHolders'> {
  const { usedBytes, limitBytes, status } = callerMemory
  if (status.waiting === 0 && usedBytes < 0.9 * limitBytes) return { memoryHolders: [] }
  const mib = (bytes: number): number => Math.ceil(bytes / 2 ** 20)
  const largest = (all: ReadonlyMap<string, number>) => [...all].sort((a, b) => b[1] - a[1]).slice(0, 3)
  const use = largest(status.uses)[0]?.[0] ?? 'I/O workers'
  const memoryProblem = `callers hold ${mib(usedBytes)} of ${mib(limitBytes)} MiB, and ${status.waiting} wait for more. Largest use: ${use}`
  return { memoryProblem, memoryHolders: largest(status.shares).map(([name, n]) => `${name} ${mib(n)}`) }
}

function archiveState({ status, copy }: Pick<ArchiveService, 'status' | 'copy'>): ArchiveState {
  const { spans, behindMs, problem = '' } = status
  const { behindMs: copyBehindMs, problem: copyProblem, cannotDelete: copyCannotDelete } = copy ?? {}
  return {
    fromMs: spans.at(-1)?.from.timeMs ?? 0, // ignore earlier spans, because a gap follows each of them
    behindMs,
    problem,
    copyBehindMs,
    copyProblem,
    copyCannotDelete,
    copyStranded: copy?.stranded ?? [],
  }
}
