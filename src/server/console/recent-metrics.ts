/**
 * Events and load of this node in the last hour. They are always recorded, because people usually look only after
 * something has happened.
 */
import type { NodeServices, Pulse } from '../../api/index.ts'
import { errorMessage, type Logger } from '../../base/index.ts'
import type { HttpHost } from '../http/index.ts'
import type { NodeEvent, Sample } from './contract.ts'

const SAMPLE_MS = 5_000
/** An hour of samples. */
const SAMPLES_MAX = 720
/** The maximum number of events retained, such as elections and restarts. */
const NODE_EVENTS_MAX = 500

/** The names of the counters of rejected requests, in the counter group `db`. */
const REFUSED = ['refused_reads', 'refused_writes'] as const

/** The polling interval. State changes that last less than this may be missed. */
const POLL_MS = 1_000

export interface ConsoleComponents {
  readonly node: () => NodeServices | undefined
  readonly logger: Logger
}

export class RecentMetrics {
  readonly samples: Sample[] = []
  readonly events: NodeEvent[] = []
  readonly #components: ConsoleComponents
  #before: Pulse | undefined
  /** The applied index at the last sample. */
  #applied: number | undefined
  #sampledMs = Number.NEGATIVE_INFINITY
  #totals = { requests: 0, ms: 0 }
  #refused = 0
  #timer: NodeJS.Timeout | undefined

  constructor(components: ConsoleComponents) {
    this.#components = components
  }

  begin(host: HttpHost): void {
    this.end()
    const { node, logger } = this.#components
    this.#timer = setInterval(() => {
      const opened = node()
      if (opened === undefined) return
      try {
        this.#poll(opened, host)
      } catch (error) {
        logger.debug({ error: errorMessage(error) }, 'cannot read the state of the node')
      }
    }, POLL_MS).unref()
  }

  end(): void {
    clearInterval(this.#timer)
  }

  #poll(node: NodeServices, { metrics }: HttpHost): void {
    const pulse = node.activity.pulse()
    const timeMs = Date.now()
    this.#recordEvents(node.id, this.#before, pulse, timeMs)
    this.#before = pulse
    if (performance.now() - this.#sampledMs < SAMPLE_MS - POLL_MS / 2) return
    this.#sampledMs = performance.now()
    const requests = metrics.totals.requests + node.counters.get('clients', 'calls')
    const ms = metrics.totals.ms + node.counters.get('clients', 'call_ms')
    const done = requests - this.#totals.requests
    const refused = REFUSED.reduce((sum, name) => sum + node.counters.get('db', name), 0)
    const entries = pulse.appliedIndex - (this.#applied ?? pulse.appliedIndex)
    this.samples.push({
      timeMs,
      applied: pulse.appliedIndex,
      entriesPerSecond: Math.max(0, entries) / (SAMPLE_MS / 1_000),
      requestsPerSecond: done / (SAMPLE_MS / 1_000),
      latencyMs: done === 0 ? null : (ms - this.#totals.ms) / done,
    })
    if (this.samples.length > SAMPLES_MAX) this.samples.shift()
    if (refused > this.#refused) {
      const text = `${node.id} rejected ${refused - this.#refused} requests: overloaded`
      this.#add({ timeMs, kind: 'refused', text })
    }
    this.#applied = pulse.appliedIndex
    this.#totals = { requests, ms }
    this.#refused = refused
  }

  #recordEvents(self: string, before: Pulse | undefined, now: Pulse, timeMs: number): void {
    if (before === undefined) {
      const startedMs = Math.round(performance.timeOrigin)
      this.#add({ timeMs: startedMs, kind: 'start', text: `${self} started` })
    }
    if (now.leader !== before?.leader) {
      const text =
        now.leader === undefined ? `${self} has no leader` : `${now.leader} is leader in term ${now.term}`
      this.#add({ timeMs, kind: 'election', text })
    }
    if (before === undefined) return
    const known = new Map(before.members.map(({ id, connected }) => [id, connected]))
    for (const { id, connected } of now.members) {
      const was = known.get(id)
      known.delete(id)
      if (was === undefined) this.#add({ timeMs, kind: 'member', text: `${id} joined` })
      else if (was && !connected) this.#add({ timeMs, kind: 'link', text: `${self} disconnected from ${id}` })
      else if (!was && connected) this.#add({ timeMs, kind: 'link', text: `${self} reconnected to ${id}` })
    }
    for (const id of known.keys()) this.#add({ timeMs, kind: 'member', text: `${id} was removed` })
  }

  #add(event: NodeEvent): void {
    this.events.push(event)
    if (this.events.length > NODE_EVENTS_MAX) this.events.shift()
  }
}
