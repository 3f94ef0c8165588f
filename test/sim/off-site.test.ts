/**
 * Three nodes copy their archives to one bucket. Deposed leaders go on uploading, requests time out and arrive late,
 * nodes lag, stop and crash, and the cluster is recovered from a lagging survivor. Every catalog that the bucket ever had
 * is restored afterwards.
 */
import { afterEach, expect, test, vi } from 'vitest'
import { Archive } from '../../src/backup/pitr/archive.ts'
import { Catalog } from '../../src/backup/pitr/catalog.ts'
import { contentOf, entriesOf, readFrames } from '../../src/backup/pitr/frames.ts'
import { OffSiteArchive } from '../../src/backup/pitr/off-site-archive.ts'
import { OffSiteWriter } from '../../src/backup/pitr/off-site-writer.ts'
import { createPrng, type Prng, silentLogger } from '../../src/base/index.ts'
import type { Entry } from '../../src/raft/index.ts'
import { entryOf, START_MS } from '../unit/backup/pitr/fake-archive.ts'
import { type Objects, SimBucket } from './storage/bucket.ts'
import { ROOT, SimFileSystem } from './storage/file-system.ts'
import { Scheduler, seedsOf, simulate } from './storage/scheduler.ts'

const timers = vi.hoisted(() => ({ wait: async () => {} }))
vi.mock('node:zlib', async () => (await import('./storage/zlib.ts')).ZLIB_WITHOUT_THREADS)
vi.mock('node:timers/promises', () => ({
  setImmediate: () => timers.wait(),
  setTimeout: async (ms: number) => {
    for (let waits = ms > 1_000 ? 30 : 1; waits > 0; waits--) await timers.wait()
  },
}))
// Encryption uses threads, too.
vi.mock('../../src/backup/format/index.ts', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  encrypted: (chunks: unknown) => chunks,
  openLayers: async (chunks: unknown) => ({ chunks }),
}))
afterEach(() => vi.useRealTimers())

const PROCESSES = 4
const KEEP_MS = 60_000
const { signal } = new AbortController()

/** Every entry has another time, so it stands for its whole history. */
const stateAfter = (entry: Entry | undefined) => Buffer.from(entry?.data ?? [])

interface SimNode {
  readonly directory: string
  /** It has applied the entries between these indexes. Earlier ones came in a snapshot. */
  from: number
  applied: number
  believesToLead: boolean
}

class Cluster {
  readonly #prng: Prng
  readonly bucket: SimBucket
  /** The log of each cluster id. The last one grows. */
  readonly logs = new Map<string, Entry[]>()
  log: Entry[] = []
  nodes: SimNode[] = []
  leader!: SimNode
  #nowMs = START_MS

  constructor(prng: Prng) {
    this.#prng = prng
    this.bucket = new SimBucket(prng.fork())
    this.found([])
  }

  /** A new cluster begins with the state of the survivor, if there is one. */
  found(survivors: readonly SimNode[]): void {
    const applied = survivors[0]?.applied ?? 0
    const id = `c${this.logs.size}`
    this.log = this.log.slice(0, applied)
    this.logs.set(id, this.log)
    this.nodes = [0, 1, 2].map(
      (i) =>
        survivors[i] ?? { directory: `${ROOT}/${id}-${i}`, from: applied, applied, believesToLead: false },
    )
    this.elect()
  }

  elect(): void {
    this.leader = this.#prng.pick(this.nodes)
    this.leader.believesToLead = true
  }

  write(): void {
    this.#nowMs += 1_000
    this.log.push(entryOf(this.log.length + 1, { timeMs: this.#nowMs }))
    vi.advanceTimersByTime(1_000)
  }

  start(node: SimNode) {
    const ancestors = [...this.logs.keys()]
    const cluster = { id: ancestors.pop() as string, ancestors }
    const common = { logger: silentLogger, now: () => this.#nowMs }
    const init = { directory: node.directory, cluster, foreignKeys: false, diskPercent: 90, keepMs: KEEP_MS }
    const archive = new Archive(common, init)
    archive.applied(this.log.slice(node.from, node.applied))
    archive.takeStates(async () => {
      const index = node.applied
      const state = stateAfter(this.log[index - 1])
      const chunks = async function* () {
        yield state
      }
      return { index, chunks: chunks(), release: () => {} }
    })
    const catchUp = () => {
      archive.applied(this.log.slice(node.applied))
      node.applied = this.log.length
    }
    const confirmLead = async () => {
      await timers.wait()
      if (node !== this.leader) throw new Error('this node does not lead')
      catchUp()
      return node.applied
    }
    const roles = { isLeader: () => node.believesToLead, confirmLead }
    const components = { ...common, ...roles, archive, store: this.bucket, lock: () => ({ passphrase: '' }) }
    return { catchUp, newCopy: () => new OffSiteWriter(components, { keepMs: KEEP_MS, takeOver: undefined }) }
  }

  /** Restores both ends of each timeline, and returns how far the newest one reaches. */
  async restore(objects: Objects, directory: string) {
    const store = new SimBucket(this.#prng, objects)
    const catalog = new Catalog(store)
    await catalog.read(signal)
    let newest = { cluster: '', index: 0 }
    for (const { id: timeline, cluster } of catalog.timelines) {
      const copied = new OffSiteArchive(store, catalog, { directory, key: undefined, timeline, signal })
      const first = copied.timelines.find(({ id }) => id === timeline)?.spans[0]?.from.index
      newest = { cluster, index: copied.newestIndex }
      for (const index of new Set([first || newest.index, newest.index])) {
        if (index > 0)
          await replay((await copied.openThrough(index)).chunks, this.logs.get(cluster) ?? [], index)
      }
    }
    return { ...newest, timelines: catalog.timelines.length }
  }
}

async function replay(chunks: AsyncIterable<Uint8Array>, log: readonly Entry[], until: number) {
  let index = 0
  for await (const frame of readFrames(chunks)) {
    if (frame.header.kind === 'base') {
      index = frame.header.index
      if (!stateAfter(log[index - 1]).equals(await contentOf(frame)))
        throw new Error(`base ${index} is wrong`)
    }
    for (const entry of frame.header.kind === 'log' ? await entriesOf(frame) : []) {
      if (entry.index <= index || index >= until) continue
      if (!stateAfter(log[index++]).equals(entry.data)) throw new Error(`entry ${index} is missing or wrong`)
    }
  }
  expect(index).toBe(until)
}

async function simulateOffSite(seed: number, happened: (what: string) => void): Promise<void> {
  const prng = createPrng(seed)
  const scheduler = new Scheduler(prng.fork())
  const files = new SimFileSystem()
  const cluster = new Cluster(prng.fork())
  const { bucket } = cluster
  const useWait = (wait: () => Promise<void>) => {
    files.wait = bucket.wait = timers.wait = wait
  }
  const repeat = (waitsMax: number, step: () => unknown) => {
    const { wait } = timers
    scheduler.spawn(async () => {
      for (;;) {
        for (let waits = prng.between(0, waitsMax); waits >= 0; waits--) await wait()
        await step()
      }
    })
  }

  const work = () => {
    const { wait } = timers
    bucket.beforeBase = async () => {
      for (let waits = prng.pick([0, 0, 500]); waits > 0; waits--) await wait()
    }
    repeat(30, () => cluster.write())
    repeat(400, () => cluster.elect())
    for (const node of cluster.nodes) {
      const { catchUp, newCopy } = cluster.start(node)
      let copy = newCopy()
      repeat(prng.pick([10, 150]), () => {
        if (node !== cluster.leader && prng.chance(0.03)) node.from = node.applied = cluster.log.length
        else catchUp()
      })
      repeat(200, () => {
        node.believesToLead = node === cluster.leader
      })
      repeat(20, async () => {
        if (prng.chance(0.95)) return await copy.look()
        await copy.stop()
        copy = newCopy()
      })
    }
  }

  const heal = async () => {
    bucket.failureRate = 0
    bucket.beforeBase = async () => {}
    cluster.write()
    const { catchUp, newCopy } = cluster.start(cluster.leader)
    const copy = newCopy()
    catchUp()
    for (let looks = 0; looks < 4; looks++) await copy.look()
    expect(copy.status).toMatchObject({ problem: undefined, behindMs: 0 })
    // The log flows on while the next base snapshot never arrives.
    const fails = prng.chance(0.5)
    bucket.beforeBase = () => {
      happened('a base snapshot is stuck')
      return fails ? Promise.reject(new Error('connection reset')) : new Promise(() => {})
    }
    for (let looks = 0; looks < 5; looks++) {
      for (let writes = 0; writes < 12; writes++) cluster.write()
      catchUp()
      await copy.look()
    }
  }

  const unmount = files.mount()
  try {
    bucket.failureRate = prng.pick([0, 0.02, 0.1])
    for (let number = 1; number <= PROCESSES; number++) {
      useWait(scheduler.process())
      work()
      await scheduler.run(prng.between(1, 5_000))
      scheduler.crash()
      vi.clearAllTimers()
      if (prng.chance(0.3)) cluster.found([prng.pick(cluster.nodes)])
    }
    useWait(scheduler.process())
    await scheduler.finish(heal)
    vi.clearAllTimers()

    useWait(async () => {})
    let before = { cluster: '', index: 0, timelines: 0 }
    for (const [number, objects] of [...bucket.past, bucket.objects].entries()) {
      const now = await cluster.restore(objects, `${ROOT}/restore-${number}`)
      if (now.cluster === before.cluster)
        expect(now.index, 'the newest restore point').toBeGreaterThanOrEqual(before.index)
      if (now.timelines > 1) happened('several timelines')
      before = now
    }
    expect(before).toMatchObject({ cluster: [...cluster.logs.keys()].at(-1), index: cluster.log.length })
  } finally {
    unmount()
  }
}

test('off-site archive - every catalog restores one true history, whoever writes and whatever fails', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  const happened = await simulate(seedsOf(24), simulateOffSite)
  if (process.env.SEEDS === undefined)
    expect(Object.keys(happened).sort()).toEqual(['a base snapshot is stuck', 'several timelines'])
})
