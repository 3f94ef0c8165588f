/**
 * The CDC queue: row changes awaiting delivery, oldest first, with one message for each log entry that changed rows.
 * This is replicated state, so a new leader can continue where the previous one stopped. Delivered messages are removed
 * by a log entry, so all replicas remove the same ones. A separate, unreplicated queue on each node could silently miss
 * changes after a crash or a snapshot install.
 *
 * The queue is bounded, because an endpoint that is down must not block writes. On overflow, the oldest messages are
 * dropped and replaced by a loss notice.
 */
import { CHANGE_LOG_BYTES_MAX, CHANGE_LOG_MESSAGES_MAX } from '../limits.ts'
import type { CapturedChanges } from './captured-changes.ts'
import { type ChangeEvents, countEvents, eventsJson } from './change-events.ts'
import type { ChangeLogLimits, ChangeMessage, ChangePage, ChangeSettings, ChangeWatch } from './types.ts'

/** Messages that were dropped to make room. */
export interface LostChanges {
  readonly from: number
  readonly through: number
  readonly timeMs: number
  readonly messages: number
}

/** The CDC queue as stored in a snapshot. Its messages are immutable. */
export interface ChangeLogState {
  readonly settings: ChangeSettings | undefined
  readonly deliveredThrough: number
  readonly lost: LostChanges | undefined
  readonly messages: readonly ChangeMessage[]
}

export const NO_CHANGES: ChangeLogState = Object.freeze({
  settings: undefined,
  deliveredThrough: 0,
  lost: undefined,
  messages: [],
})

const DEFAULT_LIMITS: ChangeLogLimits = {
  bytesMax: CHANGE_LOG_BYTES_MAX,
  messagesMax: CHANGE_LOG_MESSAGES_MAX,
}

/** A message whose changes are only converted to JSON when they are needed. */
class CapturedMessage implements ChangeMessage {
  readonly index: number
  readonly timeMs: number
  readonly namespace: string
  readonly count: number
  /** The size charged against the queue's limit: an upper bound, until the actual size is measured. */
  size: number
  #captured: { readonly changes: CapturedChanges; readonly watch: ChangeWatch } | undefined
  #events: Uint8Array | undefined

  constructor(
    { index, timeMs, namespace, count }: Omit<ChangeMessage, 'events'>,
    captured: { readonly changes: CapturedChanges; readonly watch: ChangeWatch },
  ) {
    this.index = index
    this.timeMs = timeMs
    this.namespace = namespace
    this.count = count
    this.size = captured.changes.jsonBytesMax
    this.#captured = captured
  }

  get events(): Uint8Array {
    if (this.#captured !== undefined) {
      const { changes, watch } = this.#captured
      this.#events = eventsJson(changes, watch)?.events
      this.#captured = undefined
    }
    return this.#events ?? new Uint8Array(0)
  }
}

/** Delivered messages are removed from the array in bulk, once they exceed both this count and half of the array. */
const COMPACT_AFTER = 1024

export class ChangeLog {
  readonly #limits: ChangeLogLimits
  #settings: ChangeSettings | undefined
  #watch: ChangeWatch | undefined
  #deliveredThrough = 0
  #lost: LostChanges | undefined
  #messages: ChangeMessage[] = []
  /** How many messages at the beginning of `#messages` are already delivered. */
  #head = 0
  /** Messages before this position have exact sizes rather than estimates. */
  #measured = 0
  #bytes = 0

  constructor(limits: ChangeLogLimits = DEFAULT_LIMITS) {
    this.#limits = limits
  }

  /** The tables to capture. Undefined while CDC is off. */
  get watch(): ChangeWatch | undefined {
    return this.#watch
  }

  /**
   * Changes the CDC settings from the log entry at `index` on. Passing undefined stops CDC and drops all queued
   * messages; any other change keeps them.
   */
  configure(settings: ChangeSettings | undefined, index: number): void {
    if (settings === undefined) {
      this.restore(NO_CHANGES)
      return
    }
    if (this.#settings === undefined) this.#deliveredThrough = index
    this.#settings = settings
    this.#watch = watchOf(settings)
  }

  append(index: number, timeMs: number, namespace: string, { count, events }: ChangeEvents): void {
    this.#add({ index, timeMs, namespace, count, events })
  }

  /** Like `append`, for changes that have not been converted to JSON. Changes of unwatched tables do not count. */
  capture(index: number, timeMs: number, namespace: string, changes: CapturedChanges): void {
    const watch = this.#watch
    const count = watch === undefined ? 0 : countEvents(changes, watch)
    if (watch === undefined || count === 0) return
    this.#add(new CapturedMessage({ index, timeMs, namespace, count }, { changes, watch }))
  }

  #add(message: ChangeMessage): void {
    this.#messages.push(message)
    this.#bytes += sizeOf(message)
    const { bytesMax, messagesMax } = this.#limits
    this.#measure(bytesMax)
    while (this.#bytes > bytesMax || this.#count > messagesMax) this.#dropOldest()
  }

  /** Replaces estimates with actual sizes until the total is at most `bytesMax`. */
  #measure(bytesMax: number): void {
    this.#measured = Math.max(this.#measured, this.#head)
    while (this.#bytes > bytesMax && this.#measured < this.#messages.length) {
      const message = this.#messages[this.#measured++]
      if (!(message instanceof CapturedMessage)) continue
      this.#bytes += message.events.length - message.size
      message.size = message.events.length
    }
  }

  /** Call this when everything up to and including the entry at `index` has been delivered. */
  trim(index: number): void {
    if (this.#settings === undefined || index <= this.#deliveredThrough) return
    this.#deliveredThrough = index
    if (this.#lost !== undefined && this.#lost.through <= index) this.#lost = undefined
    while (this.#count > 0 && this.#oldest.index <= index) this.#takeOldest()
  }

  /** Replaces the events of a namespace with an error, so that the endpoint learns what it has missed. */
  redact(namespace: string): void {
    const events = new TextEncoder().encode(
      '[{"error":"these changes were erased: read the database again"}]',
    )
    const state = this.snapshot()
    const messages = state.messages.map((one) =>
      one.namespace === namespace ? { ...plain(one), events } : one,
    )
    this.restore({ ...state, messages })
  }

  /** Returns the first messages after `after`, at least one if there are any. */
  read(after: number, limits: ChangeLogLimits): ChangePage {
    const messages: ChangeMessage[] = []
    let bytes = 0
    this.#measure(0)
    for (const message of this.#from(after)) {
      bytes += message.events.length
      if (messages.length > 0 && (bytes > limits.bytesMax || messages.length >= limits.messagesMax)) break
      messages.push(message instanceof CapturedMessage ? plain(message) : message)
    }
    return {
      settings: this.#settings,
      deliveredThrough: this.#deliveredThrough,
      messages,
      waiting: this.#count + (this.#lost === undefined ? 0 : 1),
      waitingBytes: this.#bytes,
    }
  }

  /** Returns an immutable snapshot of the current state. */
  snapshot(): ChangeLogState {
    return {
      settings: this.#settings,
      deliveredThrough: this.#deliveredThrough,
      lost: this.#lost,
      messages: this.#messages.slice(this.#head),
    }
  }

  restore({ settings, deliveredThrough, lost, messages }: ChangeLogState): void {
    this.#settings = settings
    this.#watch = settings && watchOf(settings)
    this.#deliveredThrough = deliveredThrough
    this.#lost = lost
    this.#messages = [...messages]
    this.#head = 0
    this.#measured = 0
    this.#bytes = messages.reduce((sum, message) => sum + sizeOf(message), 0)
  }

  get #count(): number {
    return this.#messages.length - this.#head
  }

  get #oldest(): ChangeMessage {
    return this.#messages[this.#head] as ChangeMessage // only called on a non-empty queue
  }

  *#from(after: number): Generator<ChangeMessage> {
    if (this.#lost !== undefined && this.#lost.through > after) yield lossMessage(this.#lost)
    for (let at = this.#firstAfter(after); at < this.#messages.length; at++) {
      yield this.#messages[at] as ChangeMessage // in bounds
    }
  }

  /** Position of the first message after an index. Messages are in order. */
  #firstAfter(index: number): number {
    let low = this.#head
    let high = this.#messages.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#messages[middle] as ChangeMessage).index <= index) low = middle + 1
      else high = middle
    }
    return low
  }

  #takeOldest(): ChangeMessage {
    const oldest = this.#oldest
    this.#bytes -= sizeOf(oldest)
    this.#head++
    if (this.#head > COMPACT_AFTER && this.#head * 2 > this.#messages.length) {
      this.#messages.splice(0, this.#head)
      this.#measured = Math.max(0, this.#measured - this.#head)
      this.#head = 0
    }
    return oldest
  }

  #dropOldest(): void {
    const { index, timeMs } = this.#takeOldest()
    const { from = index, messages = 0 } = this.#lost ?? {}
    this.#lost = { from, through: index, timeMs, messages: messages + 1 }
  }
}

function sizeOf(message: ChangeMessage): number {
  return message instanceof CapturedMessage ? message.size : message.events.length
}

/**
 * Copies a message into a plain object, because posting a class instance to another thread would lose its `events`
 * getter.
 */
function plain({ index, timeMs, namespace, count, events }: ChangeMessage): ChangeMessage {
  return { index, timeMs, namespace, count, events }
}

function watchOf({ rowIdsOnly, tableFilter }: ChangeSettings): ChangeWatch {
  const filter = compileTableFilter(tableFilter)
  return { rowIdsOnly, matches: (table) => filter.test(table) }
}

function lossMessage({ from, through, timeMs, messages }: LostChanges): ChangeMessage {
  const error =
    `the changes of ${messages} log entries, from ${from} to ${through}, are missing: ` +
    'too many waited to be delivered'
  const events = new TextEncoder().encode(JSON.stringify([{ error }]))
  return { index: through, timeMs, namespace: '', count: messages, isLoss: true, events }
}

/** Validates a table filter's regular expression. Returns the error message, or undefined if it is valid. */
export function checkTableFilter(text: string): string | undefined {
  try {
    compileTableFilter(text)
    return undefined
  } catch {
    return 'must be a regular expression'
  }
}

/**
 * Compiles the regular expression that selects the captured tables. The expression is replicated state. It may start
 * with Go-style flags such as `(?i)`, because it comes from configuration files written for Go. An empty expression
 * matches every table. Throws a SyntaxError if the expression is invalid.
 */
export function compileTableFilter(text: string): RegExp {
  const [front = '', flags = ''] = /^\(\?([ims]+)\)/.exec(text) ?? []
  return new RegExp(text.slice(front.length), `${[...new Set(flags)].join('')}u`)
}
