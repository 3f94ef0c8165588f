/**
 * Makes deletions permanent (see `NamespaceService.erase`). Log entries first remove all traces from the replicated
 * state. Then each member rewrites its older files, and reports any that it could not rewrite.
 */
import { MAINTAINER } from '../api/access/index.ts'
import { type CallOptions, ERASE_TIMEOUT_MS, type Erased, type GuardedDatabase } from '../api/index.ts'
import type { CatchUp, NamespaceChanges, SystemDatabase } from '../auth/index.ts'
import type { OffSiteWriter } from '../backup/index.ts'
import { DebrosError, errorMessage, timerMs } from '../base/index.ts'
import { callerMemory, pause } from '../base/system/index.ts'
import { type CallLimits, type DataDir, limitsOf } from '../cluster/index.ts'
import type { Rpc } from '../p2p/index.ts'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { MemberErased, MemberErasure } from '../wire/index.ts'
import type { Raft } from './open-raft.ts'
import type { Outbound } from './outbound.ts'

const METHOD = 'namespaces/erase'
/** Members give up after this fraction of the timeout, so that their errors reach the caller in time. */
const MEMBER_TIMEOUT_FRACTION = 0.8
const RETRY_MS = 100
/** Lists the full-text tables by their shadow tables: `NAME_config` for FTS5, and `NAME_segdir` for FTS3 and FTS4. */
const FTS_TABLES = `SELECT substr(name, 1, length(name) - 7) FROM pragma_table_list
  WHERE type = 'shadow' AND substr(name, -7) IN ('_config', '_segdir')`

type Deadline = CallLimits & { readonly signal: AbortSignal }

interface ErasureComponents {
  readonly raft: Raft
  readonly rpc: Rpc
  readonly dataDir: Pick<DataDir, 'snapshots'>
  readonly database: Pick<GuardedDatabase, 'execute'>
  readonly system: Pick<SystemDatabase, 'write'>
  readonly catchUp: Pick<CatchUp, 'applied'>
  readonly namespaceChanges: Pick<NamespaceChanges, 'erase'>
  readonly archiveCopy: Pick<OffSiteWriter, 'erase' | 'url'> | undefined
  readonly outbound: Pick<Outbound, 'backups'>
}

export class Erasure {
  readonly #components: ErasureComponents
  readonly #selfId: string
  #queue: Promise<unknown> = Promise.resolve()

  constructor(components: ErasureComponents, selfId: string) {
    this.#components = components
    this.#selfId = selfId
    components.rpc.handle(METHOD, 'member', async (bytes, { signal }) =>
      MemberErased.encode(await this.#enqueue(MemberErasure.decode(bytes), signal)),
    )
  }

  async erase(namespace: string, options: CallOptions): Promise<Erased> {
    const { raft, rpc, namespaceChanges, catchUp } = this.#components
    const limits = limitsOf({ ...options, timeoutMs: options.timeoutMs ?? ERASE_TIMEOUT_MS })
    await this.#vacuum(namespace, limits)
    await namespaceChanges.erase(namespace, limits)
    const index = await catchUp.applied(limits)
    const request = { index, timeoutMs: Math.ceil(limits.timeoutMs * MEMBER_TIMEOUT_FRACTION) }
    const responses = await Promise.all(
      raft.consensus.config.members.map(async (member): Promise<MemberErased> => {
        try {
          if (member.id === this.#selfId) return await this.#enqueue(request, limits.signal)
          return MemberErased.decode(await rpc.call(member, METHOD, MemberErasure.encode(request), limits))
        } catch (error) {
          const reason = `erase again when this member responds: ${errorMessage(error)}`
          return { remaining: [{ location: `member ${member.id}`, reason }], cleared: '' }
        }
      }),
    )
    const branches = [...raft.stateMachine.tombstones.records]
      .filter(([, { sources }]) => sources?.includes(namespace))
      .map(([name]) => ({
        location: `namespace ${name}`,
        reason: 'it is a branch: delete the data there, and erase it',
      }))
    const remaining = [...responses.flatMap((one) => one.remaining), ...branches].filter(
      ({ location }) => !responses.some(({ cleared }) => cleared === location),
    )
    return { remaining: [...new Map(remaining.map((one) => [one.location + one.reason, one])).values()] }
  }

  /**
   * Removes the traces of deleted rows that `secure_delete` misses: page splits leave old copies of rows, and full-text
   * indexes keep deleted terms.
   */
  async #vacuum(namespace: string, { timeoutMs, signal }: CallLimits): Promise<void> {
    const { raft, database } = this.#components
    if (
      !(await raft.sql.stats()).namespaces.some(({ name, sizeBytes }) => name === namespace && sizeBytes > 0)
    )
      return
    const [found] = await raft.sql.query(namespace, [{ sql: FTS_TABLES, positional: [], named: {} }])
    const tables = found?.kind === 'rows' ? found.values.map(([name]) => quoteIdentifier(String(name))) : []
    const statements = [
      ...tables.map((table) => `INSERT INTO ${table} (${table}) VALUES ('optimize')`),
      'VACUUM',
    ]
    const options = { namespace, timeoutMs, executionTimeoutMs: timeoutMs, ...(signal && { signal }) }
    const { results } = await database.execute(statements, { ...options, principal: MAINTAINER })
    const failure = [found, ...results].find((one) => one?.kind === 'error')
    if (failure)
      throw new DebrosError('SQL_FAILED', `nothing was erased, because VACUUM failed: ${failure.message}`)
  }

  #enqueue({ index, timeoutMs }: MemberErasure, aborted: AbortSignal | undefined): Promise<MemberErased> {
    const signal = AbortSignal.any([AbortSignal.timeout(timerMs(timeoutMs)), ...(aborted ? [aborted] : [])])
    const erased = this.#queue.then(() =>
      callerMemory.reclaimingSnapshots(() => this.#eraseFiles(index, { timeoutMs, signal })),
    )
    this.#queue = erased.catch(() => {})
    return erased
  }

  async #eraseFiles(index: number, limits: Deadline): Promise<MemberErased> {
    const { raft, catchUp, archiveCopy, outbound } = this.#components
    await catchUp.applied(limits)
    const reason = 'scheduled backups are not changed: delete those made before now'
    const remaining = outbound.backups.map(({ destination }) => ({ location: destination, reason }))
    const attempt = (location: string, work: Promise<unknown> | undefined) =>
      work?.then(
        () => location,
        (error: unknown) => void remaining.push({ location, reason: errorMessage(error) }),
      )
    await attempt(`key-value store of ${this.#selfId}`, raft.kv.rewrite?.(limits.signal))
    await attempt(`data directory of ${this.#selfId}`, this.#replaceSnapshots(index, limits))
    await attempt(`archive of ${this.#selfId}`, raft.archive?.erase(index))
    const cleared = await attempt(
      `off-site archive at ${archiveCopy?.url}`,
      archiveCopy?.erase(index, limits.signal),
    )
    return { remaining, cleared: cleared ?? '' }
  }

  /**
   * Takes snapshots until no old file retains the erased data. One is not enough: the page and key-value stores retain
   * data for their last two snapshots, and the log retains entries for followers.
   */
  async #replaceSnapshots(index: number, limits: Deadline): Promise<void> {
    const { raft, system, dataDir } = this.#components
    const { consensus, stateMachine, sql } = raft
    let ownSnapshots = 0
    const takeSnapshot = async (): Promise<void> => {
      await system.write([{ sql: 'SELECT 1', named: {} }], limits) // a snapshot needs a new entry
      await consensus.takeSnapshot(0, limits)
      const { snapshot } = consensus.status
      if (snapshot) await dataDir.snapshots.reap(snapshot, consensus.snapshotsInUse)
      if (snapshot && (stateMachine.isOwn(snapshot) || !stateMachine.hasOwnSnapshots)) ownSnapshots++
    }
    const version = await sql.pagesVersion()
    await takeSnapshot() // also flushes the old entries, so that none ends up in a new log file
    const isLogErased = raft.retireLog()
    ownSnapshots = 0
    for (let round = 0; ; round++) {
      await takeSnapshot()
      const isDone =
        ownSnapshots >= 2 &&
        isLogErased() &&
        (await dataDir.snapshots.list()).every((one) => one.index >= index)
      if (isDone && (await sql.wipePages(version))) return
      if (!(await pause(round * RETRY_MS, limits.signal)))
        throw new Error('a lagging member, a backup or a long read still needs old files; erase again later')
    }
  }
}
