/**
 * Divides a resource fairly at two levels: first among shares (groups of callers, typically one per tenant), then among
 * each share's callers. {@link FairSlots} limits how many long-lived resources each may hold. {@link FairScheduler}
 * orders work by how much time each has used.
 */
import { type CallLimits, withinLimits } from './call-limits.ts'

export interface Sharer {
  readonly share: string
  readonly caller: string
}

/** Identifies the fair share that a request's threads, streams and connections count against. */
export interface Holder {
  readonly share: string
  /** The caller within the fair share. Undefined for trusted callers, who may use the whole share. */
  readonly caller?: string | undefined
  /** Whether a caller from another fair share has just made a request. */
  readonly isContended?: () => boolean
  readonly count?: (counter: 'readTimeMs' | 'rejections', amount: number) => void
}

/** The part of a holder that can be sent to another thread. */
export function cloneableHolder(holder: Holder | undefined): Holder | undefined {
  return holder && { share: holder.share, caller: holder.caller }
}

/**
 * Divides a fixed number of slots among shares (groups of callers). Slots cannot be preempted, so some must stay free
 * for latecomers.
 *
 * A share gets another slot only while it holds fewer slots than remain free, which caps it at half of all slots. The
 * same rule applies within a share: a caller must hold fewer slots than its share could still acquire, which caps it at
 * a quarter. Network switches use these dynamic thresholds for shared buffers.
 */
export class FairSlots {
  #free: number
  readonly #shares = new Map<string, { held: number; readonly callers: Map<Holder['caller'], number> }>()

  constructor(count: number) {
    this.#free = count
  }

  /**
   * Acquires `count` slots. Returns an idempotent release function, or undefined if `who` has used up its fair share.
   * Without `who`, any free slot may be taken. A caller that may take one slot gets all `count` of them, so that large
   * requests do not starve.
   */
  take(who?: Holder, count = 1): (() => void) | undefined {
    const share = who && this.#shares.get(who.share)
    const held = who?.caller === undefined ? 0 : (share?.callers.get(who.caller) ?? 0)
    if (2 * held >= this.#free - (share?.held ?? 0)) return undefined
    this.#count(who, count)
    let isHeld = true
    return () => {
      if (isHeld) this.#count(who, -count)
      isHeld = false
    }
  }

  #count(who: Holder | undefined, change: number): void {
    this.#free -= change
    if (who === undefined) return
    const share = this.#shares.get(who.share) ?? { held: 0, callers: new Map() }
    const held = (share.callers.get(who.caller) ?? 0) + change
    share.held += change
    if (held > 0) share.callers.set(who.caller, held)
    else share.callers.delete(who.caller)
    if (share.held > 0) this.#shares.set(who.share, share)
    else this.#shares.delete(who.share)
  }
}

/**
 * A concurrency limit of `max` per fair share (group of callers), and half of `max` per untrusted caller. There are
 * twice `max` slots in total, so that a share at its limit leaves room for the others.
 */
export class SharedLimit {
  readonly #slots: FairSlots
  readonly #busy: () => Error

  constructor(max: number, busy: () => Error) {
    this.#slots = new FairSlots(2 * max)
    this.#busy = busy
  }

  /**
   * Acquires a slot and returns an idempotent release function, or throws the `busy` error. Without `holder`, the slot
   * counts against the node's own fair share.
   */
  take(holder: Holder = { share: '' }): () => void {
    const release = this.#slots.take(holder)
    if (release !== undefined) return release
    holder.count?.('rejections', 1)
    throw this.#busy()
  }
}

interface FairSchedulerInit {
  /**
   * The maximum total weight of concurrent work; `shareCapacity` is the same limit per fair share. Work that is heavier
   * than the limit runs alone.
   */
  readonly capacity: number
  readonly shareCapacity: number
  /** The maximum total weight of one caller's concurrent work. @default `shareCapacity` */
  readonly callerCapacity?: number
  /**
   * The fraction of time that a fair share may use while other shares are active. A single caller gets half that
   * fraction. @default no throttling
   */
  readonly dutyCycle?: number
  /** The capacity of the wait queue, which {@link FairSlots} divides among callers. */
  readonly waitingMax: number
  /** Creates the error for a caller that finds the queue full. */
  readonly busy: () => Error
}

/** Reports that scheduled work has finished, and charges its caller for the time used. Call it exactly once. */
type EndTurn = (usedMs: number) => void

/** The time constant of the exponential decay of usage. Recorded usage is thus roughly the time used in the last second. */
const WINDOW_MS = 1_000
/** How often to check whether throttled callers may run again. */
const RECHECK_MS = 10
/**
 * Weights are rounded up to multiples of this, so that their floating-point sums are exact. A leftover rounding error
 * would count as running work forever, and block heavy work that must run alone.
 */
const WEIGHT_UNIT = 2 ** -10

/** The recent usage of a share or a caller. */
class Account<Member> {
  /** The wait queue: a fair share's waiting callers, or a caller's requests in FIFO order. */
  readonly waiting = new Set<Member>()
  running = 0
  activeMs = 0
  #usedMs = 0

  usedMs(now: number): number {
    return this.#usedMs * Math.exp((this.activeMs - now) / WINDOW_MS)
  }

  charge(now: number, usedMs: number, weight: number): void {
    this.#usedMs = this.usedMs(now) + usedMs
    this.activeMs = now
    this.running += weight
  }

  isIdle(now: number): boolean {
    return this.running + this.waiting.size === 0 && now - this.activeMs > WINDOW_MS && this.usedMs(now) < 1
  }
}

type Caller = Account<{ readonly weight: number; readonly start: () => void }>

class Share extends Account<Caller> {
  readonly callers = new Map<string, Caller>()
}

/** Schedules the share with the least recent usage first, and within that share the caller with the least. */
export class FairScheduler {
  readonly #init: FairSchedulerInit
  readonly #now: () => number
  readonly #places: FairSlots
  readonly #shares = new Map<string, Share>()
  readonly #waiting = new Set<Share>()
  #running = 0
  #hasOthers = false
  #hadOthers = false
  #sweptMs = 0
  #timer: ReturnType<typeof setTimeout> | undefined

  /** `now` returns monotonic time in milliseconds. */
  constructor(init: FairSchedulerInit, now: () => number = () => performance.now()) {
    this.#init = init
    this.#now = now
    this.#places = new FairSlots(init.waitingMax)
  }

  /** Records that work outside this scheduler is using the resource. Such work counts as a competing fair share. */
  noteOther(): void {
    this.#hasOthers = true
  }

  /**
   * Waits for the caller's turn to run. Rejects with the `busy` error, `CALL_TIMEOUT` or `CALL_ABORTED`, in which case
   * no work was done.
   */
  async take(who: Sharer, limits: CallLimits, wanted = 1): Promise<EndTurn> {
    const weight = Math.ceil(wanted / WEIGHT_UNIT) * WEIGHT_UNIT
    const release = this.#places.take(who)
    if (release === undefined) throw this.#init.busy()
    const share = this.#shares.get(who.share) ?? new Share()
    const caller: Caller = share.callers.get(who.caller) ?? new Account()
    this.#shares.set(who.share, share)
    share.callers.set(who.caller, caller)
    const charge = (usedMs: number, change: number): void => {
      for (const account of [share, caller]) account.charge(this.#now(), usedMs, change)
      this.#running += change
    }
    const end: EndTurn = (usedMs) => {
      charge(usedMs, -weight)
      this.#dispatch()
    }
    let leave = release
    let isStarted = false
    try {
      return await withinLimits<EndTurn>(limits, 'not-applied', (done) => {
        const start = (): void => {
          isStarted = true
          leave()
          charge(0, weight)
          done(undefined, end)
        }
        const turn = { weight, start }
        leave = () => {
          release()
          caller.waiting.delete(turn)
          if (caller.waiting.size === 0) share.waiting.delete(caller)
          if (share.waiting.size === 0) this.#waiting.delete(share)
        }
        caller.waiting.add(turn)
        share.waiting.add(caller)
        this.#waiting.add(share)
        this.#dispatch()
      })
    } catch (error) {
      leave()
      // The turn may have been granted between the rejection and this handler. If so, release it.
      if (isStarted) end(0)
      else this.#dispatch()
      throw error
    }
  }

  #dispatch(): void {
    const now = this.#now()
    if (now - this.#sweptMs > WINDOW_MS) this.#sweep(now)
    for (;;) {
      const share = leastUsed(this.#waiting, now, (waiting) => this.#nextOf(waiting, now) !== undefined)
      const turn = share && this.#nextOf(share, now)
      // Stop if the next request exceeds the free capacity. Letting lighter requests overtake it could starve it.
      if (turn === undefined || !fits(this.#running, turn.weight, this.#init.capacity)) break
      turn.start()
    }
    if (this.#waiting.size === 0 || this.#init.dutyCycle === undefined) return
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#dispatch()
    }, RECHECK_MS)
  }

  /** The queued request of this fair share that may start now, if any. */
  #nextOf(share: Share, now: number) {
    const { dutyCycle, shareCapacity, callerCapacity = Number.POSITIVE_INFINITY } = this.#init
    const isContended = this.#hasOthers || this.#hadOthers || this.#shares.size > 1
    const caller = leastUsed(share.waiting, now, ({ running }) => running < callerCapacity)
    const [turn] = caller?.waiting ?? []
    if (!caller || !turn || !fits(share.running, turn.weight, shareCapacity)) return undefined
    if (dutyCycle === undefined || (!isContended && share.callers.size === 1)) return turn
    const allowedMs = WINDOW_MS * (isContended ? dutyCycle : Math.max(1, dutyCycle))
    return share.usedMs(now) <= allowedMs && caller.usedMs(now) <= allowedMs / 2 ? turn : undefined
  }

  #sweep(now: number): void {
    this.#sweptMs = now
    this.#hadOthers = this.#hasOthers
    this.#hasOthers = false
    for (const [name, { callers }] of this.#shares) {
      for (const [id, caller] of callers) if (caller.isIdle(now)) callers.delete(id)
      if (callers.size === 0 && this.#shares.get(name)?.isIdle(now)) this.#shares.delete(name)
    }
  }
}

function fits(running: number, weight: number, capacity: number): boolean {
  return running === 0 || running + weight <= capacity
}

function leastUsed<T extends Account<unknown>>(accounts: Set<T>, now: number, isReady = (_: T) => true) {
  let least: T | undefined
  for (const account of accounts) {
    if ((least === undefined || account.usedMs(now) < least.usedMs(now)) && isReady(account)) least = account
  }
  return least
}
