/** A history in memory, of numbers that are added to a list. */
import { FeedHistory } from '../../../../src/feeds/core/history.ts'

export class MemoryHistory {
  index = 0
  completeSince = 0
  reads = 0
  entries = []
  history = new FeedHistory({ source: this })

  /** Adds one log entry. Without changes, the entry does not concern subscribers. */
  apply(...changes) {
    this.index++
    if (changes.length > 0) this.entries.push(this.#entry({ changes }))
    this.history.applyThrough(this.index)
    return this.index
  }

  replace() {
    this.index++
    this.entries.push(this.#entry({ changes: [], reset: { reason: 'data-replaced', message: 'loaded' } }))
    this.history.applyThrough(this.index)
  }

  #entry(what) {
    return { index: this.index, timeMs: 1_000 + this.index, sizeBytes: 10, ...what }
  }

  forgetThrough(index) {
    this.completeSince = Math.max(this.completeSince, index)
    this.entries = this.entries.filter((entry) => entry.index > index)
  }

  async read(after, { entriesMax }) {
    this.reads++
    const { index, completeSince } = this
    const newer = this.entries.filter((entry) => entry.index > after)
    await new Promise((resolve) => setImmediate(resolve))
    const entries = newer.slice(0, entriesMax)
    const through = entries.length < newer.length ? entries.at(-1).index : index
    return { entries, through: Math.max(after, through), completeSince }
  }

  subscribe(options = {}) {
    const select = ({ changes }) => changes
    return this.history.subscribe({ since: this.index, select, ...options })
  }

  /** Two items per page. */
  async state() {
    const { index } = this
    const items = this.entries.flatMap(({ changes }) => changes)
    async function* pages() {
      for (let at = 0; at < items.length; at += 2) yield items.slice(at, at + 2)
    }
    return { index, pages: pages() }
  }
}
