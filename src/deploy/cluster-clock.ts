/**
 * The time for schedules: the median of the members' clocks, so that a minority of wrong clocks has no effect, even if
 * it includes the leader's. Readings advance with the monotonic clock, so a member that is down still counts.
 */

import { callMembers } from './members.ts'
import type { RunningApp } from './running-app.ts'

const MEASURE_MS = 10_000
/** A clock that is further from the median is wrong. */
const SKEW_MS_MAX = 5_000
/** How often to try for a majority of clocks. There may be none, because only members that host the app respond. */
const ROUNDS_MAX = 3

export interface ClusterTime {
  readonly nowMs: number
  readonly wrongIds: readonly string[]
}

const clocks = new WeakMap<RunningApp, ClusterClock>()

export function clockOf(app: RunningApp): ClusterClock {
  const clock = clocks.get(app) ?? new ClusterClock(app)
  clocks.set(app, clock)
  return clock
}

class ClusterClock {
  readonly #app: RunningApp
  /** Each member's clock minus this node's monotonic clock. */
  readonly #offsetsMs = new Map<string, number>()
  #measuredMs: number | undefined

  constructor(app: RunningApp) {
    this.#app = app
  }

  /** Waits only for the first measurement, so that a silent member delays no tick. */
  async keepMeasured(): Promise<void> {
    if (this.#measuredMs === undefined) return await this.measure()
    if (performance.now() - this.#measuredMs < MEASURE_MS) return
    this.#measuredMs = performance.now()
    this.measure().catch(() => {}) // the earlier readings stay
  }

  /** Rejects without a quorum, because a node that is cut off would hear only its own clock. */
  async measure(): Promise<void> {
    const { catchUp, consensus } = this.#app.node
    for (let round = 0; round < ROUNDS_MAX; round++) {
      await catchUp.applied({ timeoutMs: MEASURE_MS })
      const calls = consensus.config.members.map(async (member) => {
        const [response] = await callMembers(this.#app, 'clock', null, [member])
        if (response?.result) this.#offsetsMs.set(member.id, response.result - performance.now())
        return response ?? []
      })
      const responses = (await Promise.all(calls)).flat()
      if (responses.length > calls.length / 2) break
    }
    this.#measuredMs = performance.now()
  }

  /**
   * The time, and the members whose clocks are wrong. An even number of clocks has two medians. The earlier one counts,
   * unless it is before `pastMs`, a time that is thought to have passed.
   */
  read(pastMs: number): ClusterTime {
    const { selfId, consensus } = this.#app.node
    const ownMs = Date.now()
    const readings = [{ id: selfId, ms: ownMs }]
    for (const { id } of consensus.config.members) {
      const offsetMs = this.#offsetsMs.get(id)
      if (id !== selfId && offsetMs !== undefined) readings.push({ id, ms: performance.now() + offsetMs })
    }
    const sorted = readings.map(({ ms }) => ms).sort((a, b) => a - b)
    const earlierMs = sorted[Math.floor((sorted.length - 1) / 2)] ?? ownMs
    const laterMs = sorted[Math.floor(sorted.length / 2)] ?? ownMs
    const medianMs = Math.floor(earlierMs < pastMs ? laterMs : earlierMs)
    const wrongIds = readings.filter(({ ms }) => Math.abs(ms - medianMs) > SKEW_MS_MAX).map(({ id }) => id)
    return { nowMs: wrongIds.includes(selfId) ? medianMs : ownMs, wrongIds: wrongIds.sort() }
  }
}
