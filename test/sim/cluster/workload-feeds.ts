/**
 * Clients that follow data while others change it, and move to another node now and then. Whatever happens to nodes,
 * each client must receive every change once and in order, or learn that something is missing.
 */
import { hasErrorCode, type Prng } from '../../../src/base/index.ts'
import type { Followed, Told, ToldFeed } from './followed.ts'
import type { WriteBody, WriteResult } from './requests.ts'
import { judgeTold, ToldHistory } from './told-history.ts'
import { Violation } from './violation.ts'
import {
  type ClientOperation,
  type ReadOperation,
  unexpected,
  type Workload,
  type WriteOperation,
} from './workload.ts'

interface Follower {
  readonly history: ToldHistory
  feed: ToldFeed | undefined
  /** The number of moves so far. Only the last one counts. */
  moves: number
}

interface MoveInit {
  readonly isAnew?: boolean
  readonly hearsMax?: number | undefined
}

interface Opened {
  readonly feed: ToldFeed
  readonly events: readonly Told[]
}

export interface FeedWorkloadComponents {
  readonly followed: Followed
  readonly happened: (what: string) => void
  /** Reports that promises are involved. */
  readonly stir: () => void
  /** Whether changes may be forgotten before every follower has received them. */
  readonly mayReset: boolean
}

export class FeedWorkload implements Workload {
  readonly setup = undefined
  readonly #components: FeedWorkloadComponents
  readonly #followers = new Map<string, Follower>()
  readonly #feeds = new Set<ToldFeed>()
  /** Indexes of acknowledged writes, by their values. */
  readonly #acknowledged = new Map<string, number>()
  readonly #refused = new Set<string>()
  /** The last acknowledged write when a follower last moved. All followers receive it soon. */
  #owed = 0
  /** How many of the preparations are done. */
  #prepared = 0
  /** The history may have ended, and must be renewed. */
  #isRenewalDue = false
  #values = 0
  #isOver = false
  #failure: { readonly error: unknown } | undefined

  constructor(components: FeedWorkloadComponents) {
    this.#components = components
  }

  draw(client: string, prng: Prng): ClientOperation {
    const { preparations } = this.#components.followed
    const next = preparations[this.#prepared]
    if (next !== undefined) return this.#prepare(next, this.#prepared + 1)
    if (this.#isRenewalDue || prng.chance(0.02)) {
      return this.#prepare(preparations.at(-1) as WriteBody, this.#prepared) // there is one
    }
    if (prng.chance(0.7)) return this.#change(client, prng)
    const isAnew = prng.chance(0.1)
    return this.#move(client, { isAnew, hearsMax: prng.chance(0.3) ? prng.between(1, 10) : undefined })
  }

  drawLast(client: string): readonly ReadOperation[] {
    if (this.#prepared < this.#components.followed.preparations.length) return []
    // A new follower reads the state. The others then continue to the same point, so that their copies can be compared
    // with it.
    return [client, ...this.#followers.keys()].map((name) => this.#move(name))
  }

  #prepare(body: WriteBody, prepared: number): WriteOperation {
    return {
      type: 'write',
      body,
      ok: () => {
        this.#prepared = Math.max(this.#prepared, prepared)
        this.#isRenewalDue = false
      },
      fail: () => {},
      unknown: () => {},
    }
  }

  #change(client: string, prng: Prng): WriteOperation {
    const value = `${client}.${++this.#values}`
    const { body, isTold } = this.#components.followed.write(value, prng)
    if (!isTold) this.#refused.add(value)
    return {
      type: 'write',
      body,
      ok: (answer) => {
        if (answer.kind === 'forgotten' || !isTold) return
        if (!isDone(answer)) unexpected(answer)
        this.#acknowledged.set(value, answer.index)
      },
      fail: () => this.#refused.add(value),
      unknown: () => {},
    }
  }

  /** Continues on another node, or starts anew there. With `hearsMax`, it leaves after this many events. */
  #move(name: string, { isAnew = false, hearsMax }: MoveInit = {}): ReadOperation {
    const { followed, happened, stir } = this.#components
    const follower = this.#followers.get(name) ?? {
      history: new ToldHistory(name),
      feed: undefined,
      moves: 0,
    }
    this.#followers.set(name, follower)
    this.#leave(follower)
    const move = ++follower.moves
    const from = isAnew ? undefined : follower.history.cursor
    return {
      type: 'read',
      read: async ({ feeds }): Promise<Opened> => {
        const feed = followed.follow(feeds, from)
        this.#feeds.add(feed)
        const events: Told[] = []
        // `judge` also closes feeds that never became live. Reading one would spin for ever.
        while (!this.#isOver && !events.some(({ type }) => type === 'live'))
          events.push(...(await feed.read()))
        return { feed, events }
      },
      ok: (opened) => {
        const { feed, events } = opened as Opened // the result of `read`
        if (follower.moves !== move) {
          this.#feeds.delete(feed)
          void feed.close()
          return
        }
        happened(`${followed.what}: feed ${from === undefined ? 'begun anew' : 'continued'}`)
        stir()
        this.#owed = Math.max(0, ...this.#acknowledged.values())
        // The state is only useful as a whole, and a reset of a topic only with where it begins again.
        const heard = Math.max(hearsMax ?? events.length, 1 + events.findLastIndex(isOfState))
        this.#hear(follower, events.slice(0, heard))
        if (heard < events.length) {
          this.#feeds.delete(feed)
          void feed.close()
          return
        }
        follower.feed = feed
        void this.#listen(follower, feed)
      },
      fail: () => {},
    }
  }

  #leave(follower: Follower): void {
    const { feed } = follower
    follower.feed = undefined
    if (feed === undefined) return
    this.#feeds.delete(feed)
    void feed.close()
  }

  async #listen(follower: Follower, feed: ToldFeed): Promise<void> {
    const { followed, happened } = this.#components
    try {
      for (let events = await feed.read(); events.length > 0; events = await feed.read()) {
        if (follower.feed !== feed) return
        if (events.some(({ type }) => type === 'changes')) happened(`${followed.what}: heard as it came`)
        this.#hear(follower, events)
      }
    } catch (error) {
      // The node's disk has failed, and it will stop. The follower moves on.
      if (hasErrorCode(error, 'KV_ENGINE_FAILED')) this.#leave(follower)
      else this.#failure ??= { error }
    }
  }

  #hear({ history }: Follower, events: readonly Told[]): void {
    for (const event of events) {
      history.hear(event)
      if (event.type !== 'reset') continue
      this.#components.happened(`${this.#components.followed.what}: feed reset`)
      this.#isRenewalDue = true
    }
  }

  judge(): number {
    this.#isOver = true
    for (const feed of this.#feeds) void feed.close()
    if (this.#failure !== undefined) throw this.#failure.error
    const histories = [...this.#followers.values()].map(({ history }) => history)
    const reset = histories.find((history) => history.reset !== undefined)?.reset
    if (reset !== undefined && !this.#components.mayReset) {
      throw new Violation('no reset without a reason', reset)
    }
    judgeTold(histories, { acknowledged: this.#acknowledged, refused: this.#refused, owed: this.#owed })
    return 0
  }
}

function isDone(answer: Exclude<WriteResult, { kind: 'forgotten' }>): boolean {
  if (answer.kind === 'kv') return answer.result.kind === 'applied'
  return answer.kind === 'sql' && answer.results.every(({ kind }) => kind !== 'error')
}

function isOfState({ type }: Told): boolean {
  return type === 'state' || type === 'begin'
}
