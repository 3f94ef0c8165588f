/**
 * The SQL engine without its worker: every call finishes before it returns, but for those that wait for the disk. Like the
 * worker, it publishes versions for readers and returns space between calls, which decides when slots are reused.
 */

import { createPrng, FIRST_LEVEL } from '../../../src/base/index.ts'
import { PragmaMarks } from '../../../src/sql/batches/pragma-marks.ts'
import type { EngineCheckpoint, EngineSnapshot } from '../../../src/sql/engine/replicated-state.ts'
import {
  type ReplicaPiece,
  SqlEngine,
  SqlEntryDecoder,
  type SqlMachine,
  type SqlSnapshot,
} from '../../../src/sql/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import type { SqlCheckpoint } from '../../../src/sql/threads/types.ts'
import { localDraft } from '../../unit/sql/drafts/local-draft.ts'
import { decodedItem } from './decoded-item.ts'

import { SimPageDisk, type SimPageDiskComponents, SimPageFiles } from './page-files.ts'

/** Compiled once for all engines. */
let binary: ReturnType<typeof compileByLevel> | undefined

/** An engine with an adjustable clock. */
interface LentEngine {
  readonly engine: SqlEngine
  readonly clock: { now: () => number }
  readonly disk: SimPageDisk
}

/** Cleared engines of dead processes. Clearing one is much cheaper than creating one. */
const idle: LentEngine[] = []

function lend(now: () => number, pages: SimPageDiskComponents): LentEngine {
  const lent = idle.pop()
  if (lent !== undefined) {
    lent.clock.now = now
    lent.disk.lend(pages)
    return lent
  }
  binary ??= compileByLevel()
  const clock = { now }
  const disk = new SimPageDisk()
  disk.lend(pages)
  const engine = new SqlEngine({
    binary,
    isShared: true,
    now: () => clock.now(),
    elapsedMs: () => 0, // statements take no time, or results would differ between runs
    disk: { file: disk, cacheBytes: disk.cacheBytes },
  })
  return { engine, clock, disk }
}

function takeBack(lent: LentEngine): void {
  lent.disk.lend(undefined)
  if (lent.engine.clear()) idle.push(lent)
}

export interface SimSqlMachine extends SqlMachine {
  /** Call this when its process has died. */
  died(): void
  /** The work of the worker's timers. Returns whether there is more to do at once. */
  tend(): boolean
}

const NO_READERS = { newest: 0, inUse: [] as readonly number[] }

const IDLE: SqlMachine['activity'] = {
  running: [],
  end: () => false,
  slow: { all: [], note: () => {} },
}

/** `now`: milliseconds since the epoch, as seen by reads. `pages`: where its databases are; by default they end with it. */
export function createSimSqlMachine(
  now: () => number,
  pages: SimPageDiskComponents = {
    files: new SimPageFiles(),
    prng: createPrng(0),
    diskTime: async () => {},
    writeError: () => undefined,
  },
): SimSqlMachine {
  let lent: LentEngine | undefined
  let featureLevel = FIRST_LEVEL
  const entries = new SqlEntryDecoder({ isLazy: true })
  const running = (): SqlEngine => {
    if (lent === undefined) throw new Error('the machine is used before it is started, or after its end')
    return lent.engine
  }
  let readers = NO_READERS
  const start = (): void => {
    lent = lend(now, pages)
    readers = NO_READERS
    featureLevel = FIRST_LEVEL
    lent.engine.useFeatureLevel(featureLevel)
  }
  /** Runs a step of the worker. Reports a failure that no caller learns of. */
  const publishing = <T>(step: (engine: SqlEngine) => T): T => {
    const engine = running()
    const result = step(engine)
    // Some reads outlast a few steps, and keep the slots of their version.
    const inUse = [...readers.inUse, readers.newest].filter(() => pages.prng.chance(0.5))
    readers = { newest: engine.publish()?.version ?? readers.newest, inUse }
    if (engine.failure !== undefined) machine.onFailed?.(engine.failure)
    return result
  }
  const machine: SimSqlMachine = {
    start: async () => start(),
    tend: () =>
      lent !== undefined &&
      lent.engine.failure === undefined &&
      publishing((engine) => {
        engine.warmCache()
        return engine.reclaimSpace()
      }),
    died: () => {
      if (lent !== undefined) takeBack(lent)
      lent = undefined
    },
    stop: () => Promise.resolve(),
    apply: async (items) => {
      const decoded = items.map((item) => decodedItem(item, entries))
      return publishing((engine) => engine.apply(decoded, readers))
    },
    query: async (namespace, statements, options) => {
      const results = running().query(namespace, statements, options)
      if (lent?.disk.damagedSlot !== undefined) machine.tend()
      return results
    },
    stream: notSimulated,
    async *readForReplica(namespace, read) {
      const pieces: ReplicaPiece[] = []
      running().readForReplica(namespace, read, (piece) => pieces.push(piece))
      yield* pieces
    },
    share: notSimulated,
    draft: async (namespace, init) => ({
      ...localDraft(running(), namespace, init, { now, seed: pages.prng.nextUint32() }),
      dryRun: notSimulated,
    }),
    hasReaders: true,
    usedBytes: () => 0,
    hasSetting: () => false,
    pragmaMarks: new PragmaMarks(),
    activity: IDLE,
    classify: async (namespace, statements) => running().classify(namespace, statements),
    parse: async (namespace, statements) => running().parse(namespace, statements),
    snapshot: async () => readerOf(running().snapshot()),
    hasCheckpoints: true,
    checkpoint: async () => checkpointOf(running().checkpoint(readers), pages.diskTime),
    snapshotDatabase: async (namespace) => readerOf(running().snapshotDatabase(namespace)),
    useFeatureLevel: async (to) => {
      featureLevel = to
      running().useFeatureLevel(to)
    },
    get featureLevel() {
      return featureLevel
    },
    configureChanges: async (settings, index) => running().configureChanges(settings, index),
    trimChanges: async (through) => running().trimChanges(through),
    forgetRequests: async (through) => running().forgetRequests(through),
    changeNamespace: async (...change) => running().changeNamespace(...change),
    pagesVersion: async () => running().pagesVersion(),
    wipePages: (version) => running().wipePages(version),
    changes: async (after, limits) => running().changes(after, limits),
    followRows: async (namespace, index, timeMs) => running().followRows(namespace, index, timeMs),
    rowHistory: async (namespace, after, limits) => running().rowHistory(namespace, after, limits),
    queryAt: async (namespace, statements, options) => running().queryAt(namespace, statements, options),
    restore: async (chunks) => {
      if (running().failure !== undefined) {
        machine.died()
        start()
      }
      const restore = running().restore()
      for await (const chunk of chunks) restore.push(chunk)
      publishing(() => restore.finish())
    },
    stats: async () => running().stats(),
    digest: async () => {
      const digest = running().digest()
      for (;;) {
        const done = digest.step()
        if (done !== undefined) return done
      }
    },
  }
  return machine
}

function notSimulated(): never {
  throw new Error('the simulator has no threads that read')
}

function readerOf(snapshot: EngineSnapshot): SqlSnapshot {
  return {
    async *chunks() {
      for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) yield chunk
    },
    release: () => snapshot.release(),
  }
}

/** `pause`: between two steps, where a node waits for its worker and paces itself. */
function checkpointOf(checkpoint: EngineCheckpoint, pause: () => Promise<void>): SqlCheckpoint {
  const reader = readerOf(checkpoint)
  return {
    writtenBytes: 0,
    async *chunks() {
      while ((await checkpoint.persist()) !== undefined) await pause()
      yield* reader.chunks()
    },
    saved: () => checkpoint.saved(),
    release: reader.release,
  }
}

/**
 * Replaces the machine in worlds without SQL, where creating an engine for every start would cost the most.
 */
export function createNoSqlMachine(): SimSqlMachine {
  const none = (): never => {
    throw new Error('this world has no SQL')
  }
  return {
    start: () => Promise.resolve(),
    died: () => {},
    tend: none,
    stop: () => Promise.resolve(),
    apply: none,
    query: none,
    stream: none,
    readForReplica: none,
    share: none,
    draft: none,
    hasReaders: true,
    usedBytes: () => 0,
    hasSetting: () => false,
    pragmaMarks: new PragmaMarks(),
    activity: IDLE,
    classify: none,
    parse: none,
    snapshot: async () => ({ chunks: nothing, release: () => {} }),
    hasCheckpoints: false,
    checkpoint: none,
    snapshotDatabase: none,
    restore: async (chunks) => {
      for await (const _ of chunks) none()
    },
    stats: none,
    useFeatureLevel: () => Promise.resolve(),
    featureLevel: FIRST_LEVEL,
    configureChanges: none,
    trimChanges: none,
    forgetRequests: () => Promise.resolve(),
    changeNamespace: () => Promise.resolve(),
    pagesVersion: none,
    wipePages: none,
    changes: none,
    followRows: none,
    rowHistory: none,
    queryAt: none,
    digest: none,
  }
}

async function* nothing(): AsyncGenerator<Uint8Array> {}
