/**
 * Searches for a linearization of the operations on one partition of an object: an order that the model allows and that
 * respects real time. This is the algorithm of Wing & Gong (1993), over a linked list of calls and returns. It memoizes
 * visited configurations, and linearizes no operation earlier than necessary (Lowe, "Testing for linearizability",
 * 2017).
 *
 * A configuration consists of the operations linearized ("placed") so far and the model's state. The list holds only
 * the remaining operations. The operation that returned first must precede any operation called after that return, so
 * the candidates for the next position are the calls before the list's first return.
 *
 * Operations with an unknown outcome have no return: they stay candidates forever, and need never be linearized. Each
 * would double the work, so four rules prune the search. They skip an order only if the search still tries another with
 * no more operations in total, and no more unknown ones:
 * - a completed read-only operation that matches the state goes first, and no alternative is tried;
 * - of unknown operations with equal inputs, the earliest goes first;
 * - a configuration is pruned if a visited one has the same completed operations and state, and a subset of its unknown
 * operations;
 * - a branch is pruned if an unknown operation made no difference, because the operations after it would have reached
 * the same state without it.
 */
import { effectEndsAt, type Operation } from './history.ts'
import type { Model, Value } from './models.ts'

type SearchResult<Input, Output> =
  | { readonly found: true }
  | {
      readonly found: false
      /** Whether every order was tried. If not, the budget ran out. */
      readonly exhausted: boolean
      /** The length of the longest linearizable prefix of the completed operations, sorted by return time. */
      readonly placeable: number
    }
  | {
      readonly found: 'placed'
      readonly prefix: readonly Operation<Input, Output>[]
      readonly pending: readonly Operation<Input, Output>[]
      readonly state: string
    }

interface Item<Input, Output> {
  readonly operation: Operation<Input, Output>
  readonly output: Output | undefined
  /** The index among the completed operations, sorted by return time. -1 if the outcome is unknown. */
  readonly rank: number
  /** The bit that represents this operation in bitsets of unknown-outcome operations. */
  readonly bit: bigint
  /** An equivalence key: operations with unknown outcomes and equal keys are interchangeable. */
  readonly alike: string
}

/** The head of the list, or an entry. */
interface Link<Input, Output> {
  next: Entry<Input, Output> | undefined
}

interface Entry<Input, Output> extends Link<Input, Output> {
  readonly item: Item<Input, Output>
  readonly isCall: boolean
  previous: Link<Input, Output>
}

/** An interned model state: states with equal keys share one object. */
interface Known<State, Input, Output> {
  readonly state: State
  readonly key: string
  readonly number: number
  /**
   * Memoized transitions: the state after each operation tried from this one, or undefined if the operation is
   * impossible.
   */
  readonly after: Map<Item<Input, Output>, Known<State, Input, Output> | undefined>
}

interface Move<State, Input, Output> {
  readonly call: Entry<Input, Output>
  readonly state: Known<State, Input, Output>
  /**
   * What the state would be had the last unknown-outcome operation been skipped. Undefined once that operation has
   * proved necessary.
   */
  readonly without: Known<State, Input, Output> | undefined
  /**
   * Whether the search can take this move without trying alternatives, because it is a completed operation that only
   * reads.
   */
  readonly isForced: boolean
}

interface Configuration<State, Input, Output> {
  readonly state: Known<State, Input, Output>
  readonly without: Known<State, Input, Output> | undefined
  /** The rank (in return order) of the first completed operation that is not linearized yet. */
  readonly target: number
  /** The ranks above `target` that are already linearized, in ascending order. */
  readonly ahead: readonly number[]
  readonly unknownPlaced: bigint
  /** The call that was linearized to reach this configuration. Undefined for the initial configuration. */
  readonly placed: Entry<Input, Output> | undefined
  /** The next moves, and how many of them have been tried. */
  moves: readonly Move<State, Input, Output>[]
  movesTried: number
  /** Whether the moves for unknown-outcome operations still have to be generated. They are tried last. */
  unknownsLeft: boolean
}

/** A configuration from which nothing has been tried yet. */
type Untried<State, Input, Output> = Omit<
  Configuration<State, Input, Output>,
  'moves' | 'movesTried' | 'unknownsLeft'
>

interface SearchOptions {
  /** The maximum number of model steps before giving up. */
  readonly stepsMax: number
  /** Approximate memory limit in bytes before giving up. */
  readonly bytesMax: number
  /** Stop and return the order once the first `stopAt` completed operations, in return order, are linearized. */
  readonly stopAt?: number
}

/** The size of a map entry besides its key string. */
const MAP_ENTRY_BYTES = 60

export class LinearizationSearch<State extends object | Value, Input, Output> {
  readonly #model: Model<State, Input, Output>
  readonly #head: Link<Input, Output> = { next: undefined }
  readonly #returns = new Map<Item<Input, Output>, Entry<Input, Output>>()
  readonly #completed: number
  readonly #stepsMax: number
  readonly #bytesMax: number
  readonly #stopAt: number
  readonly #states = new Map<string, Known<State, Input, Output>>()
  /**
   * The visited configurations. Each key encodes the model state and the completed operations linearized so far. Its
   * value lists, as bitsets, the unknown-outcome operations that were linearized on each visit.
   */
  readonly #seen = new Map<string, bigint[]>()
  #steps = 0
  #bytes = 0

  constructor(
    model: Model<State, Input, Output>,
    operations: readonly Operation<Input, Output>[],
    options: SearchOptions,
  ) {
    this.#model = model
    this.#stepsMax = options.stepsMax
    this.#bytesMax = options.bytesMax
    const items = itemsOf(model, operations)
    this.#completed = items.filter(({ rank }) => rank !== -1).length
    this.#stopAt = options.stopAt ?? this.#completed
    this.#link(items)
  }

  run(): SearchResult<Input, Output> {
    const path: Configuration<State, Input, Output>[] = []
    const enter = (made: Untried<State, Input, Output>): void => {
      const moves = this.#completedMoves(made)
      path.push({ ...made, moves, movesTried: 0, unknownsLeft: !moves.some(({ isForced }) => isForced) })
    }
    let placeable = 0
    const start = { target: 0, ahead: [], unknownPlaced: 0n, placed: undefined, without: undefined }
    enter({ ...start, state: this.#known(this.#model.init) })
    for (let current = path.at(-1); current !== undefined; current = path.at(-1)) {
      placeable = Math.max(placeable, current.target)
      if (current.target >= this.#stopAt) {
        return this.#stopAt === this.#completed ? { found: true } : this.#describe(path, current)
      }
      if (this.#steps > this.#stepsMax || this.#bytes > this.#bytesMax)
        return { found: false, exhausted: false, placeable }
      const move = current.moves[current.movesTried++]
      if (move === undefined && current.unknownsLeft) {
        current.moves = this.#unknownMoves(current)
        current.movesTried = 0
        current.unknownsLeft = false
        continue
      }
      if (move === undefined) {
        path.pop()
        if (current.placed !== undefined) this.#putBack(current.placed)
        continue
      }
      const { call, state, without } = move
      const { target, ahead } = advance(current.target, current.ahead, call.item.rank)
      const unknownPlaced = current.unknownPlaced | call.item.bit
      if (this.#seenBefore(`${target}:${ahead.join()}:${state.number}`, unknownPlaced)) continue
      this.#takeOut(call)
      if (!this.#isViable(state.state)) {
        this.#putBack(call)
        continue
      }
      enter({ target, ahead, unknownPlaced, state, without, placed: call })
    }
    return { found: false, exhausted: true, placeable }
  }

  #completedMoves(from: Untried<State, Input, Output>): Move<State, Input, Output>[] {
    const moves: Move<State, Input, Output>[] = []
    for (let entry = this.#head.next; entry?.isCall; entry = entry.next) {
      if (entry.item.rank === -1) continue
      const move = this.#moveBy(entry, from)
      if (move?.isForced) return [move]
      if (move !== undefined) moves.push(move)
    }
    // Try the operation with the earliest return first.
    return moves.sort((a, b) => a.call.item.rank - b.call.item.rank)
  }

  #unknownMoves(from: Untried<State, Input, Output>): Move<State, Input, Output>[] {
    const moves: Move<State, Input, Output>[] = []
    const alikeSeen = new Set<string>()
    for (let entry = this.#head.next; entry?.isCall; entry = entry.next) {
      const { rank, alike } = entry.item
      if (rank !== -1 || alikeSeen.has(alike)) continue
      alikeSeen.add(alike)
      const move = this.#moveBy(entry, from)
      if (move !== undefined && move.state !== from.state) moves.push({ ...move, without: from.state })
    }
    return moves
  }

  #moveBy(
    call: Entry<Input, Output>,
    { state, without }: Untried<State, Input, Output>,
  ): Move<State, Input, Output> | undefined {
    const { item } = call
    const next = this.#step(state, item)
    if (next === undefined) return undefined
    const nextWithout = without === undefined ? undefined : this.#step(without, item)
    if (nextWithout === next) return undefined
    const { output } = item
    const isForced = output !== undefined && this.#model.onlyReads?.(item.operation.input, output) === true
    return { call, state: next, without: nextWithout, isForced }
  }

  /**
   * Whether each completed operation that could be linearized next can still return its observed output, in this state
   * or a later one. If not, the branch is pruned.
   */
  #isViable(state: State): boolean {
    if (this.#model.mayFollow === undefined) return true
    for (let entry = this.#head.next; entry?.isCall; entry = entry.next) {
      const { operation, output } = entry.item
      if (output !== undefined && !this.#model.mayFollow(state, operation.input, output)) return false
    }
    return true
  }

  #step(
    from: Known<State, Input, Output>,
    item: Item<Input, Output>,
  ): Known<State, Input, Output> | undefined {
    this.#steps++
    if (from.after.has(item)) return from.after.get(item)
    const next = this.#model.step(from.state, item.operation.input, item.output)
    const known = next === undefined ? undefined : this.#known(next)
    from.after.set(item, known)
    this.#bytes += MAP_ENTRY_BYTES
    return known
  }

  #known(state: State): Known<State, Input, Output> {
    const key = this.#model.key(state)
    const old = this.#states.get(key)
    if (old !== undefined) return old
    const known = { state, key, number: this.#states.size, after: new Map() }
    this.#states.set(key, known)
    this.#bytes += key.length + MAP_ENTRY_BYTES
    return known
  }

  #seenBefore(key: string, unknownPlaced: bigint): boolean {
    this.#bytes += key.length + MAP_ENTRY_BYTES
    const sets = this.#seen.get(key)
    if (sets === undefined) {
      this.#seen.set(key, [unknownPlaced])
      return false
    }
    if (sets.some((set) => (set & ~unknownPlaced) === 0n)) return true
    sets.push(unknownPlaced)
    return false
  }

  #describe(
    path: readonly Configuration<State, Input, Output>[],
    { state }: Configuration<State, Input, Output>,
  ): SearchResult<Input, Output> {
    const prefix = path.flatMap(({ placed }) => (placed === undefined ? [] : [placed.item.operation]))
    const pending: Operation<Input, Output>[] = []
    for (let entry = this.#head.next; entry?.isCall; entry = entry.next) pending.push(entry.item.operation)
    return { found: 'placed', prefix, pending, state: state.key }
  }

  #link(items: readonly Item<Input, Output>[]): void {
    const entry = (item: Item<Input, Output>, isCall: boolean): Entry<Input, Output> => {
      return { item, isCall, previous: this.#head, next: undefined }
    }
    const timed = items.flatMap((item) => {
      const call = { at: item.operation.invokedAt, entry: entry(item, true) }
      if (item.rank === -1) return [call]
      const back = entry(item, false)
      this.#returns.set(item, back)
      return [call, { at: effectEndsAt(item.operation), entry: back }]
    })
    // At equal times calls go first, so that the operations overlap. Returns are sorted by rank.
    timed.sort(
      (a, b) =>
        a.at - b.at ||
        Number(b.entry.isCall) - Number(a.entry.isCall) ||
        a.entry.item.rank - b.entry.item.rank,
    )
    let last = this.#head
    for (const { entry: each } of timed) {
      each.previous = last
      last.next = each
      last = each
    }
  }

  #takeOut(call: Entry<Input, Output>): void {
    unlink(call)
    const back = this.#returns.get(call.item)
    if (back !== undefined) unlink(back)
  }

  /** Undoes the latest `#takeOut`. Calls must be undone in reverse order. */
  #putBack(call: Entry<Input, Output>): void {
    const back = this.#returns.get(call.item)
    if (back !== undefined) relink(back)
    relink(call)
  }
}

function itemsOf<State extends object | Value, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
): Item<Input, Output>[] {
  const sorted = [...operations].sort(
    (a, b) => compare(effectEndsAt(a), effectEndsAt(b)) || a.invokedAt - b.invokedAt,
  )
  const items: Item<Input, Output>[] = []
  let rank = 0
  let bit = 1n
  for (const operation of sorted) {
    if (operation.kind === 'ok') {
      items.push({ operation, output: operation.output, rank: rank++, bit: 0n, alike: '' })
    } else if (operation.kind === 'unknown' && !model.onlyReads?.(operation.input, undefined)) {
      const alike = JSON.stringify(operation.input)
      items.push({ operation, output: undefined, rank: -1, bit, alike })
      bit <<= 1n
    }
  }
  return items
}

/** A numeric comparator that, unlike subtraction, also works for two infinities. */
function compare(a: number, b: number): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/** Marks the operation with this rank as linearized. Rank -1 (an unknown outcome) changes nothing. */
function advance(
  target: number,
  ahead: readonly number[],
  rank: number,
): { readonly target: number; readonly ahead: readonly number[] } {
  if (rank === -1) return { target, ahead }
  if (rank !== target) return { target, ahead: [...ahead, rank].sort((a, b) => a - b) }
  let passed = 0
  while (ahead[passed] === target + 1 + passed) passed++
  return { target: target + 1 + passed, ahead: passed === 0 ? ahead : ahead.slice(passed) }
}

function unlink<Input, Output>(entry: Entry<Input, Output>): void {
  entry.previous.next = entry.next
  if (entry.next !== undefined) entry.next.previous = entry.previous
}

function relink<Input, Output>(entry: Entry<Input, Output>): void {
  entry.previous.next = entry
  if (entry.next !== undefined) entry.next.previous = entry
}
