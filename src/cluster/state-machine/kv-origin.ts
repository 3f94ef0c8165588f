/** Provides the source for rebuilding a corrupt key-value store: the node's own snapshot and log, just as at startup. */
import { FIRST_LEVEL } from '../../base/index.ts'
import type { KvApplyItem, KvOrigin } from '../../kv/index.ts'
import type { Entry, RaftDriver } from '../../raft/index.ts'
import { readCommand } from '../codec/command-codec.ts'
import { effectsOf } from './effects.ts'
import { type OpenSnapshot, SectionReader, type SnapshotAbout } from './snapshot-sections.ts'
import { Tombstones } from './tombstones.ts'

interface KvOriginComponents {
  readonly driver: Pick<RaftDriver, 'role' | 'log' | 'transferLeadership'>
  readonly openSnapshot: OpenSnapshot
  readonly messages: Pick<MessageOutcomes, 'isStored' | 'through'>
}

/**
 * Finds the snapshot and log entries from which to rebuild the store. A leader also transfers leadership, because it
 * cannot apply entries during the rebuild. Rejects if the snapshot cannot be read.
 */
export async function findKvOrigin(components: KvOriginComponents): Promise<KvOrigin> {
  const { driver, openSnapshot, messages } = components
  if (driver.role === 'leader') driver.transferLeadership(undefined, () => {}) // may fail, as in a single-node cluster
  for (;;) {
    const { snapshot, entries } = driver.log()
    const through = entries.at(-1)?.index ?? snapshot?.index ?? 0
    const fromLog = (featureLevel: number, about?: SnapshotAbout): KvOrigin => ({
      snapshot: undefined,
      items: (index) =>
        itemsOf(entries, { through: index, featureLevel, messages }, new Tombstones(about?.namespaces)),
      knownThrough: (index) => knownThrough(entries, index, messages),
      through: Math.max(through, about?.kvAppliedIndex ?? 0),
      release: async () => {},
    })
    if (snapshot === undefined) return fromLog(FIRST_LEVEL)
    let opened: SectionReader | undefined
    try {
      const reader = new SectionReader((await openSnapshot(snapshot)).chunks())
      opened = reader
      const about = await reader.about()
      const { kvAppliedIndex: appliedIndex, featureLevel, isOwn } = about
      const origin = fromLog(featureLevel, about)
      if (!isOwn) {
        const chunks = reader.section('kv')
        return { ...origin, snapshot: { appliedIndex, chunks }, release: () => reader.close() }
      }
      // A local-only snapshot holds no key-value data: it refers to the store's checkpoint.
      await reader.close()
      return { ...origin, since: snapshot.index }
    } catch (error) {
      await opened?.close()
      // Retry if a newer snapshot has replaced the one being read.
      if (driver.log().snapshot?.index === snapshot.index) throw error
    }
  }
}

/**
 * The highest index, up to `last`, to which the key-value store can be rebuilt. Outbox messages are stored only if
 * their SQL succeeded, so this stops before the first outbox entry whose SQL outcome is unknown. That happens during
 * replay after a restart, when the databases lag behind the key-value store.
 */
function knownThrough(
  entries: readonly Entry[],
  last: number,
  { through }: Pick<MessageOutcomes, 'through'>,
): number {
  for (const { index, kind, data } of entries) {
    if (index > last) break
    if (index <= through || kind !== 'command') continue
    if (readCommand(data).kind === 'sql-with-messages') return index - 1
  }
  return last
}

interface ItemsInit {
  readonly through: number
  /** The feature level in force before the first entry. */
  readonly featureLevel: number
  readonly messages: Pick<MessageOutcomes, 'isStored'>
}

function* itemsOf(
  entries: readonly Entry[],
  { through, featureLevel, messages }: ItemsInit,
  tombstones: Tombstones,
): Generator<KvApplyItem> {
  let inForce = featureLevel
  for (const entry of entries) {
    if (entry.index > through) return
    const command = entry.kind === 'command' ? readCommand(entry.data) : undefined
    if (!tombstones.admit(entry, command)) continue
    const { kv } = effectsOf(entry, command, inForce)
    if (kv !== undefined && (command?.kind !== 'sql-with-messages' || messages.isStored(entry.index)))
      yield kv
    if (command?.kind === 'rules-raised') inForce = Math.max(inForce, command.featureLevel)
  }
}

/** The most failed requests to remember. The log is truncated long before there are that many. */
const REFUSED_MAX = 100_000

/**
 * Records which SQL requests succeeded, and so had their outbox messages stored. The key-value store needs these outcomes
 * when it is rebuilt from the log without the databases.
 */
export class MessageOutcomes {
  /** The log indexes of SQL requests whose outbox messages were not stored. */
  #refused = new Set<number>()
  /** The start (exclusive) of the range of log indexes whose outcomes are known. The range ends at {@link through}. */
  #since = 0
  #through = 0

  /** The log index up to which the databases have reported the outcomes of their requests. */
  get through(): number {
    return this.#through
  }

  note(index: number, isStored: boolean): void {
    if (isStored) return
    if (this.#refused.size >= REFUSED_MAX) {
      this.#refused = new Set()
      this.#since = index - 1
    }
    this.#refused.add(index)
  }

  applied(through: number): void {
    this.#through = through
  }

  /** Call this when the databases have been restored to this index. */
  restored(index: number): void {
    this.#refused = new Set()
    this.#since = index
    this.#through = index
  }

  /** Whether the outbox messages of the entry at `index` were stored. Throws if that is unknown. */
  isStored(index: number): boolean {
    if (index <= this.#since || index > this.#through) {
      throw new Error(`it is not known whether the messages of log index ${index} were stored`)
    }
    return !this.#refused.has(index)
  }
}
