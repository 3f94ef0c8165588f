/**
 * Sequential specifications of the checked objects. They are pure: they never change a state, and the same state,
 * input and output always lead to the same state.
 */

/** A value held by an object; `null` stands for none. */
export type Value = string | number | boolean | null

export interface Model<State extends object | Value, Input, Output> {
  readonly name: string
  readonly init: State
  /**
   * The state after the operation, or undefined if the object could not have returned `output` here. If `output` is
   * undefined, no response was received, and any response matches.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined
  /**
   * Whether the operation is read-only when it returns this output, whatever the state. `false` is always safe; `true`
   * prunes much of the search.
   */
  onlyReads?(input: Input, output: Output | undefined): boolean
  /**
   * Whether the completed operation could return this output in `state`, or in any state reachable from it. `true` is
   * always safe; `false` prunes a hopeless branch early.
   */
  mayFollow?(state: State, input: Input, output: Output): boolean
  /** A string that is equal for two states if and only if the states are equal. */
  key(state: State): string
  /**
   * The partition of the object that the operation touches, or undefined for the whole object. Partitions must be
   * independent. A history is then linearizable if and only if each partition's history is (Herlihy & Wing 1990).
   */
  partition?(input: Input): string | undefined
}

export type RegisterInput =
  | { readonly type: 'read' }
  | { readonly type: 'write'; readonly value: Value }
  | { readonly type: 'cas'; readonly expected: Value; readonly value: Value }

/** A read's value, whether a compare-and-set succeeded, or `null` for a write. */
export type RegisterOutput = Value

/** A register with reads, writes and compare-and-set. */
export const casRegister: Model<Value, RegisterInput, RegisterOutput> = {
  name: 'cas-register',
  init: null,
  step: stepCell,
  onlyReads: onlyReadsCell,
  key: (value) => JSON.stringify(value),
}

/** A register with reads and writes only. */
export const register: Model<Value, Exclude<RegisterInput, { type: 'cas' }>, RegisterOutput> = {
  ...casRegister,
  name: 'register',
}

export type KvInput =
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'put'; readonly key: string; readonly value: Value }
  | { readonly type: 'delete'; readonly key: string }
  | { readonly type: 'cas'; readonly key: string; readonly expected: Value; readonly value: Value }

/** A read's value, whether a compare-and-set succeeded, or `null` for a write or deletion. */
export type KvOutput = Value

/** A map of registers. A missing key reads as `null`. */
export const kvMap: Model<ReadonlyMap<string, Value>, KvInput, KvOutput> = {
  name: 'kv-map',
  init: new Map(),
  step: (state, input, output) => {
    const old = state.get(input.key) ?? null
    const next = stepCell(old, cellInput(input), output)
    if (next === undefined || next === old) return next === undefined ? undefined : state
    const copy = new Map(state)
    if (next === null) copy.delete(input.key)
    else copy.set(input.key, next)
    return copy
  },
  onlyReads: (input, output) => onlyReadsCell(cellInput(input), output),
  key: (state) => JSON.stringify([...state].sort(([a], [b]) => (a < b ? -1 : 1))),
  partition: (input) => input.key,
}

export type SetInput =
  | { readonly type: 'add'; readonly element: string }
  | { readonly type: 'contains'; readonly element: string }
  | { readonly type: 'read' }

/** All elements for `read`, whether the element is present for `contains`, or `null` for `add`. */
export type SetOutput = boolean | null | readonly string[]

/** A grow-only set. A history that reads the whole set cannot be partitioned by element. */
export const growOnlySet: Model<ReadonlySet<string>, SetInput, SetOutput> = {
  name: 'set',
  init: new Set(),
  step: (state, input, output) => {
    switch (input.type) {
      case 'add':
        return state.has(input.element) ? state : new Set(state).add(input.element)
      case 'contains':
        return output === undefined || output === state.has(input.element) ? state : undefined
      case 'read':
        return output === undefined || holdsExactly(state, output) ? state : undefined
    }
  },
  onlyReads: ({ type }) => type !== 'add',
  mayFollow: (state, input, output) => {
    if (input.type === 'contains') return output === true || !state.has(input.element)
    return !Array.isArray(output) || isSubset(state, output)
  },
  key: (state) => JSON.stringify([...state].sort()),
  partition: (input) => (input.type === 'read' ? undefined : input.element),
}

function stepCell(old: Value, input: RegisterInput, output: Value | undefined): Value | undefined {
  switch (input.type) {
    case 'read':
      return output === undefined || output === old ? old : undefined
    case 'write':
      return input.value
    case 'cas': {
      const matches = old === input.expected
      if (output !== undefined && output !== matches) return undefined
      return matches ? input.value : old
    }
  }
}

function onlyReadsCell({ type }: RegisterInput, output: Value | undefined): boolean {
  return type === 'read' || (type === 'cas' && output === false)
}

function cellInput(input: KvInput): RegisterInput {
  switch (input.type) {
    case 'get':
      return { type: 'read' }
    case 'put':
      return { type: 'write', value: input.value }
    case 'delete':
      return { type: 'write', value: null }
    case 'cas':
      return input
  }
}

/** Whether the read returned exactly the set's elements, without duplicates. */
function holdsExactly(state: ReadonlySet<string>, output: SetOutput): boolean {
  if (!Array.isArray(output) || output.length !== state.size) return false
  return isSubset(state, output)
}

/** Whether `output` contains every element of `state`. With equal sizes, that implies equality. */
function isSubset(state: ReadonlySet<string>, output: readonly string[]): boolean {
  const elements = new Set(output)
  return [...state].every((element) => elements.has(element))
}
