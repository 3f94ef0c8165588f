/**
 * Three nodes that run the real schedules, locks, records, member calls and `switchTo` on virtual time. The replicated
 * store, the network, the clocks and the app's process are simulated. The test file must mock `pause`.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { onTestFinished, vi } from 'vitest'
import { createPrng } from '../../../src/base/index.ts'
import { seal, unseal } from '../../../src/base/system/index.ts'
import { switchTo } from '../../../src/deploy/changes.ts'
import { serveMembers } from '../../../src/deploy/members.ts'
import { AppRecords } from '../../../src/deploy/records.ts'
import { runSchedule, scheduleName, scheduleProblems } from '../../../src/deploy/schedules.ts'

export const PERIOD_MS = 20_000
export const MONTH_MS = 30 * 86_400_000
const SCHEDULE = { cron: '*/20 * * * * *', timezone: 'UTC' }
const NAME = scheduleName(SCHEDULE)
const SECRET = 'secret'
const START_MS = Date.UTC(2030, 0, 1, 0, 0, 1)
/** Version 1 lacks the schedule; 2 and 3 have it. */
const VERSIONS = [1, 2, 3].map((number) => ({ number, manifest: { size: number, chunks: [] } }))
const manifestOf = (number) => ({ files: {}, routes: [], schedules: number > 1 ? [SCHEDULE] : [] })

/** The node whose code is running, which decides what `Date.now` returns. */
const running = new AsyncLocalStorage()
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

export class World {
  nodes = ['a', 'b', 'c'].map((id) => ({ id, skewMs: 0, isCut: false, runsNoJobs: false }))
  /** Every run of a tick, in order. */
  runs = []
  /** The periods in which the schedule was deployed. */
  presences = []
  tickMs = () => 1_000
  tickError = undefined
  /** Decides what a write loses: 'request', 'response' or nothing. */
  loses = () => undefined
  #stored = new Map()

  constructor(seed = 1) {
    this.prng = createPrng(seed)
    vi.useFakeTimers()
    vi.spyOn(Date, 'now').mockImplementation(() => this.nowMs + (running.getStore()?.skewMs ?? 0))
    onTestFinished(() => {
      vi.restoreAllMocks()
      vi.useRealTimers()
    })
    this.put('state', { generation: 1, current: 1, versions: VERSIONS, secrets: {} })
    for (const node of this.nodes) this.restart(node)
  }

  get nowMs() {
    return START_MS + performance.now()
  }

  get problems() {
    return this.nodes.map((node) => running.run(node, () => scheduleProblems(node.app)))
  }

  get progress() {
    return unseal(SECRET, 'app', NAME, this.#stored.get(NAME).value)
  }

  set progress(value) {
    this.put(NAME, value)
  }

  put(name, value) {
    const version = this.#stored.get(name)?.version ?? 0
    this.#apply({ app: 'app', name, version, value: seal(SECRET, 'app', name, value) })
  }

  async pass(ms) {
    await vi.advanceTimersByTimeAsync(ms)
  }

  /** Waits until the next run begins. */
  async nextRun() {
    const count = this.runs.length
    for (let ms = 0; this.runs.length === count; ms += 100) {
      if (ms > 120_000) throw new Error('the schedule has stopped')
      await this.pass(100)
    }
    return this.runs[count]
  }

  async cut(nodes, ms) {
    for (const node of nodes) node.isCut = true
    await this.pass(ms)
    for (const node of nodes) node.isCut = false
  }

  async deploy(current, node = this.nodes[0]) {
    let isDone = false
    const done = running
      .run(node, () => node.app.catchUp().then(() => switchTo(node.app, (state) => ({ ...state, current }))))
      .finally(() => (isDone = true))
    done.catch(() => {}) // awaited below
    while (!isDone) await this.pass(100)
    await done
  }

  /** Kills the node's process, and starts another, which remembers nothing. */
  restart(node) {
    node.life?.abort()
    node.life = new AbortController()
    const { signal } = node.life
    const app = this.#appOf(node, signal)
    node.app = app
    serveMembers(app.node, new Map([['app', app]]))
    void running.run(node, async () => {
      let job: unknown
      while (!signal.aborted) {
        await sleep(this.prng.between(400, 600))
        await app.sync()
        if (node.runsNoJobs || !app.live?.manifest.schedules.length) continue
        job ??= runSchedule(app, SCHEDULE, signal)
          .catch(() => sleep(5_000))
          .finally(() => (job = undefined))
      }
    })
  }

  #apply(record) {
    const { name, version, value } = record
    if (version !== (this.#stored.get(name)?.version ?? 0)) return false
    this.#stored.set(name, { ...record, version: version + 1 })
    if (name !== 'state') return true
    const isPresent = unseal(SECRET, 'app', name, value).current > 1
    const open = this.presences.find(({ toMs }) => toMs === Infinity)
    if (open && !isPresent) open.toMs = this.nowMs
    if (!open && isPresent) this.presences.push({ fromMs: this.nowMs, toMs: Infinity })
    return true
  }

  #appOf(node, life) {
    const { prng, nodes } = this
    const travel = () => sleep(prng.between(1, 30))
    const hasQuorum = () => !life.aborted && !node.isCut && nodes.filter(({ isCut }) => !isCut).length > 1
    const fail = (ms) => sleep(ms).then(() => Promise.reject(new Error('timed out')))
    const reachQuorum = async () => {
      await travel()
      const untilMs = this.nowMs + prng.pick([0, 5_000, 30_000])
      while (!hasQuorum()) await (this.nowMs < untilMs ? sleep(250) : fail(0))
    }
    let replica = []
    const deployments = {
      collect: async () => {},
      records: async () => {
        if (hasQuorum()) replica = [...this.#stored.values()]
        return replica
      },
      swap: async (record) => {
        await reachQuorum()
        const lost = this.loses(node)
        const isDone = lost !== 'request' && this.#apply(record)
        await (lost ? fail(prng.pick([10, 30_000])) : travel())
        return isDone
      },
    }
    const rpc = {
      handle: (_method, _access, handler) => (node.handler = handler),
      call: async (to, _method, bytes) => {
        await travel()
        if (node.isCut || to.isCut) await fail(3_000)
        return await running.run(to, () => to.handler(bytes))
      },
    }
    const spawn = async (signal) => {
      await travel()
      signal.throwIfAborted()
      return { tick: ({ scheduledTime }) => this.#tick(node, scheduledTime, signal), kill: travel }
    }
    const host = {
      featureLevel: { inForce: 7 },
      selfId: node.id,
      secret: () => SECRET,
      knownSecrets: () => [SECRET],
      deployments,
      rpc,
      cluster: { ready: true },
      consensus: { config: { members: nodes } },
      catchUp: { applied: reachQuorum },
      logger: { warn() {} },
    }
    const records = new AppRecords(host, 'app')
    return {
      node: host,
      hasSecret: true,
      records,
      site: { namespace: 'app' },
      log: { add() {} },
      contents: { manifest: async ({ size }) => manifestOf(size) },
      get state() {
        return records.get('state').value
      },
      get live() {
        return this.state && { manifest: manifestOf(this.state.current), spawnScheduler: spawn }
      },
      prepare: async () => {},
      sync: () => records.refresh(),
      catchUp: () => reachQuorum().then(() => records.refresh()),
    }
  }

  async #tick(node, time, signal) {
    const run = { node, time, startMs: this.nowMs, endMs: Infinity }
    this.runs.push(run)
    await new Promise((resolve, reject) => {
      setTimeout(resolve, this.tickMs())
      signal.addEventListener('abort', () => reject(signal.reason))
      run.crash = () => reject(new Error('the process ended'))
    }).finally(() => (run.endMs = this.nowMs))
    run.isFinished = true
    return this.tickError
  }
}
