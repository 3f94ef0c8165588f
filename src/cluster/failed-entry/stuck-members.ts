/**
 * The ways out for a node that is stuck before a log entry (see `guard.ts`). It polls the other members. If one has
 * applied the entry, a caller may have its result, so that member becomes the leader and sends its state. If none has,
 * an operator can skip the entry. All members first promise durably never to try it again, so that none applies it
 * after another has skipped it, and they agree on the part to skip.
 * Then one skips it, and the others follow at their next poll. A member that has lost its state promises too, and gets
 * past the entry by its repair.
 */
import type { SkipEntryOptions } from '../../api/index.ts'
import { DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { Rpc } from '../../p2p/index.ts'
import type { Entry, Member } from '../../raft/index.ts'
import { EntryQuery, EntryStanding, EntryState } from '../../wire/index.ts'
import type { Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS, NODE_INFO_TIMEOUT_MS } from '../defaults.ts'
import type { FailedEntryGuard, Stuck } from './guard.ts'
import { changesKv, describeSkip, hasMessages, isOnlySql, type Skips, SPLIT, WHOLE } from './skipped-entry.ts'

const METHOD = 'cluster/failed-entry'
const POLL_MS = 500
const SNAPSHOT_MS = 300_000

interface StuckMembersComponents {
  readonly guard: FailedEntryGuard
  readonly consensus: Consensus
  readonly rpc: Rpc
  readonly replaceEntry: (entry: Entry) => Promise<void>
  /** The entries of the log that the key-value store has applied. It keeps them across a restart or a repair of databases. */
  readonly appliedByKv: () => readonly Entry[]
  /** Called when a stuck member learns that this node has applied its entry. */
  readonly onAhead: (index: number) => void
  readonly onSkipped: () => void
  readonly logger: Logger
}

/** `state` is undefined if the member did not respond. */
type Standing = Partial<EntryStanding> & { readonly id: string }

export function stuckAdvice(index: number, nextSkip: number | undefined): string {
  return (
    'Start all nodes again. They wait before that entry, and take the state of any member that has applied it. If none ' +
    `has, continue ${describeSkip(nextSkip)}: debros cluster skip-entry ${index}${nextSkip === undefined ? ' --whole' : ''}`
  )
}

export class StuckMembers {
  readonly #components: StuckMembersComponents
  readonly #selfId: string
  readonly #lifetime = new AbortController()
  #watching: Promise<void> | undefined

  constructor(components: StuckMembersComponents, selfId: string) {
    this.#components = components
    this.#selfId = selfId
    components.rpc.handle(METHOD, 'member', async (bytes) =>
      EntryStanding.encode(await this.#standing(EntryQuery.decode(bytes))),
    )
  }

  /** Call this at startup, and whenever the node gets stuck. */
  watch(): void {
    this.#watching = this.#watching?.then(() => this.#watch()) ?? this.#watch()
  }

  async stop(): Promise<void> {
    this.#lifetime.abort()
    await this.#watching
  }

  async #watch(): Promise<void> {
    const { guard, logger } = this.#components
    const { signal } = this.#lifetime
    while (guard.stuck !== undefined && guard.isWaiting && !signal.aborted) {
      await this.#poll(guard.stuck).catch((error: unknown) =>
        logger.warn({ error: errorMessage(error) }, 'could not get past the failed log entry; retrying'),
      )
      await pause(POLL_MS, signal)
    }
  }

  async #poll(stuck: Stuck): Promise<void> {
    const { guard, consensus } = this.#components
    const standings = await this.#ask(stuck)
    if (guard.stuck !== stuck) return
    const made = skipsMade(standings)
    if (made !== undefined) return await this.#skip(stuck, made)
    const ahead = standings.filter(({ state }) => state === EntryState.APPLIED).map(({ id }) => id)
    const successor = ahead.find((id) => consensus.config.voters.includes(id))
    if (ahead.some((id) => id === consensus.leaderId)) guard.abandonState()
    else if (consensus.isLeader && successor !== undefined)
      await consensus.transferLeadership(successor, {
        timeoutMs: DEFAULT_TIMEOUT_MS,
        signal: this.#lifetime.signal,
      })
  }

  /** See `ClusterService.skipEntry`. */
  async skipEntry(index: number, options: SkipEntryOptions): Promise<void> {
    const { guard } = this.#components
    const { stuck } = guard
    if (stuck?.index !== index) {
      if (guard.skipsAt(index).length > 0) return checkSkipped(index, guard.skipsAt(index), options)
      if (stuck !== undefined)
        throw refused(`${this.#selfId} is waiting at entry ${stuck.index}, not ${index}`)
      const standings = await this.#ask({ index, term: 0, skips: [] })
      const made = skipsMade(standings)
      if (made !== undefined) return checkSkipped(index, made, options)
      // Without the entry's term, members cannot tell whether `force` is needed. A waiting node will say so.
      throw refused(
        obstacleTo(index, standings, { ...options, force: true }) ??
          `${this.#selfId} is not waiting at entry ${index}: use another node`,
      )
    }
    if (!guard.hasAbandoned) await this.#agreeAndSkip(stuck, options)
    if (guard.skipsAt(index).length <= stuck.skips.length)
      throw refused(
        `${this.#selfId} is taking the state of a member that has applied entry ${index}. If that member is lost, restart ${this.#selfId} until it waits at that entry`,
      )
    checkSkipped(index, guard.skipsAt(index), options)
    // The others follow meanwhile, so that the caller's next request succeeds.
    if (!(await pause(2 * POLL_MS, this.#lifetime.signal)) || guard.remedy !== undefined)
      throw new DebrosError(
        'CALL_ABORTED',
        `${this.#selfId} has skipped entry ${index}, but has stopped again: see its log`,
        { outcome: 'unknown' },
      )
  }

  async #agreeAndSkip(stuck: Stuck, options: SkipEntryOptions): Promise<void> {
    const { guard } = this.#components
    const { index } = stuck
    // Look before asking for promises, so that a rejected command leaves every node free to try the entry again.
    for (let promise: number | undefined; ; ) {
      const standings = await this.#ask(stuck, promise)
      if (guard.stuck !== stuck) return
      const made = skipsMade(standings)
      if (made !== undefined) return await this.#skip(stuck, made)
      const obstacle = obstacleTo(index, standings, options)
      if (obstacle !== undefined) throw refused(obstacle)
      const wanted = standings.flatMap(({ nextSkip }) => nextSkip ?? [])
      if (promise !== undefined) {
        if ([...wanted, guard.promisedAfter(stuck)].every((one) => one === promise))
          return await this.#skip(stuck, [...stuck.skips, promise])
        const message = `another command is skipping a different part of entry ${index}: see "debros doctor"`
        throw new DebrosError('SKIP_REFUSED', message, { outcome: 'unknown' })
      }
      if (wanted.length === 0 && !options.whole)
        throw refused(
          `entry ${index} holds several writes, and no single one has failed. To lose them all, add --whole`,
        )
      promise = options.whole ? WHOLE : Math.min(...wanted)
      if (promise === WHOLE && stuck.hasParts && !options.whole)
        throw refused(
          `an earlier command has begun to skip all writes of entry ${index}, and cannot be undone: add --whole`,
        )
    }
  }

  async #skip({ index }: Stuck, skips: Skips): Promise<void> {
    const { guard, replaceEntry, onSkipped, logger } = this.#components
    if (!(await guard.skip(skips, replaceEntry))) return
    onSkipped()
    logger.warn(
      { index, ...(!skips.includes(WHOLE) && { onlyWrites: skips.filter((one) => one !== SPLIT) }) },
      'skipped the failed log entry, as an operator has requested',
    )
    this.#snapshotAfter(index).catch((error: unknown) => {
      if (this.#lifetime.signal.aborted) return
      logger.warn({ error: errorMessage(error) }, 'could not take a snapshot after the skipped entry')
    })
  }

  /** A restart then begins after the entry, whose original is still in the log. */
  async #snapshotAfter(index: number): Promise<void> {
    const { consensus } = this.#components
    const { signal } = this.#lifetime
    while (consensus.status.applied < index) if (!(await pause(POLL_MS, signal))) return
    await consensus.takeSnapshot(undefined, { timeoutMs: SNAPSHOT_MS, signal })
  }

  #ask(
    { index, term, skips }: Pick<Stuck, 'index' | 'term' | 'skips'>,
    promise?: number,
  ): Promise<Standing[]> {
    const query = { index, term, skips: [...skips], ...(promise !== undefined && { promise }) }
    const { consensus, rpc } = this.#components
    const limits = { timeoutMs: NODE_INFO_TIMEOUT_MS, signal: this.#lifetime.signal }
    const ask = async (member: Member): Promise<EntryStanding> =>
      member.id === this.#selfId
        ? await this.#standing(query)
        : EntryStanding.decode(await rpc.call(member, METHOD, EntryQuery.encode(query), limits))
    return Promise.all(
      consensus.config.members.map(async (member) => ({
        ...(await ask(member).catch(() => ({}))),
        id: member.id,
      })),
    )
  }

  async #standing(query: EntryQuery): Promise<EntryStanding> {
    const { guard, consensus, onAhead, appliedByKv } = this.#components
    const { index, term, skips, promise } = query
    const { applied, lastIndex, lastTerm } = consensus.status
    const stuck =
      guard.stuck?.index === index && guard.stuck.skips.length === skips.length ? guard.stuck : undefined
    const plain = { wasReplay: false, hasMessages: false, skips: [...guard.skipsAt(index)] }
    const nextSkip = async (): Promise<Pick<EntryStanding, 'nextSkip'>> => {
      if (promise !== undefined) await guard.promise(query, promise)
      const next = guard.skipsAt(index)[skips.length] ?? guard.promisedAfter(query) ?? stuck?.nextSkip
      return next === undefined ? {} : { nextSkip: next }
    }
    if (plain.skips.length > skips.length) return { ...plain, state: EntryState.SKIPPED }
    // With `applied` past the entry, it is installing a snapshot.
    if (stuck !== undefined && applied < index) {
      const { wasReplay } = stuck
      // The store may have taken its part of the entry before the crash, and a skip would not undo that.
      const isAffected = appliedByKv().some((entry) =>
        entry.index === index ? changesKv(entry) : wasReplay && entry.index > index && hasMessages(entry),
      )
      return { ...plain, ...(await nextSkip()), state: EntryState.STUCK, wasReplay, hasMessages: isAffected }
    }
    if (applied >= index) {
      if (consensus.isStateLost) return { ...plain, state: EntryState.BEHIND } // it has no state to send
      onAhead(index)
      return { ...plain, state: EntryState.APPLIED }
    }
    if (lastIndex >= index && lastTerm >= term && !consensus.isStateLost)
      return { ...plain, state: EntryState.BEHIND }
    // It may need a snapshot, which a stuck leader cannot take. So the others must not wait for it.
    const wasReplay = guard.wasReplay(query)
    const isAffected = appliedByKv().some((entry) =>
      entry.index === index ? !isOnlySql(entry) : entry.index > index && hasMessages(entry),
    )
    return { ...plain, ...(await nextSkip()), state: EntryState.LACKING, wasReplay, hasMessages: isAffected }
  }
}

function refused(why: string): DebrosError {
  return new DebrosError('SKIP_REFUSED', `${why}. Nothing was skipped`)
}

function checkSkipped(index: number, skips: Skips, { whole, onSplit }: SkipEntryOptions): void {
  if (whole && !skips.includes(WHOLE))
    throw new DebrosError(
      'SKIP_REFUSED',
      `another command has skipped only the failed writes of entry ${index}`,
    )
  if (skips.at(-1) === SPLIT) onSplit?.()
}

/** The skips of the member that has made the most, if that is ahead of this node. */
function skipsMade(standings: readonly Standing[]): Skips | undefined {
  const made = standings.flatMap(({ state, skips = [] }) => (state === EntryState.SKIPPED ? [skips] : []))
  return made.sort((a, b) => b.length - a.length)[0]
}

function obstacleTo(
  index: number,
  standings: readonly Standing[],
  { force = false, lost = [] }: SkipEntryOptions,
): string | undefined {
  const those = (which: (standing: Standing) => boolean | undefined): string =>
    standings.flatMap((one) => (which(one) ? one.id : [])).join(', ')
  const ahead = those(({ state }) => state === EntryState.APPLIED)
  const behind = those(({ state }) => state === EntryState.BEHIND)
  const silent = those(({ id, state }) => state === undefined && !lost.includes(id))
  const replaying = those(({ wasReplay }) => wasReplay)
  const withMessages = those(({ hasMessages }) => hasMessages)
  if (ahead !== '')
    return `entry ${index} was applied by ${ahead}. Stuck nodes take the state of a voter by themselves; for that of a read replica, see docs/operating/recovery.md`
  if (!standings.some(({ state }) => state === EntryState.STUCK))
    return `no node is waiting at entry ${index}`
  if (behind !== '')
    return `entry ${index} may yet be applied by ${behind}. Restart each until it waits at that entry, and retry. If one never does, stop it, and name it with --lost`
  if (silent !== '')
    return `entry ${index} may have been applied by ${silent}. Start each until it waits at that entry. If one is lost for good, name it with --lost, and never start it with its data again`
  if (replaying !== '' && !force)
    return `entry ${index} may have been acknowledged before a restart of ${replaying}. To lose that write, add --force. For ways to keep it, such as more memory or undoing a recent upgrade, see docs/operating/recovery.md`
  if (withMessages !== '')
    return `keys or outbox messages that may depend on entry ${index} are stored by ${withMessages}. Stop each, move only kv/ out of its data directory, start it, and retry`
  return undefined
}
