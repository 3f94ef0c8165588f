/**
 * Applies commands without any I/O: determines which keys a group of them has to look up, the result of each command,
 * and what is written at the end. Later commands see what earlier ones wrote.
 */
import { assert, assertNever } from '../../base/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import { concat, isStorableNamespace, keyText, namespacePrefix } from '../keys.ts'
import type { KvDatabaseOperation } from '../leveldb/database.ts'
import {
  type Computed,
  definitionOf,
  type KvOperation,
  lifetimeOf,
  type Refusal,
} from '../operations/index.ts'
import { addChecksum, Damage, encodeStored, recordCrc, takeChecksum } from '../record.ts'
import { isHeadKey } from '../streams/stream-keys.ts'
import type { KvApplyItem, KvClock, KvCommand, KvResult } from '../types.ts'
import { type Expiring, expiryKey, putExpiry } from './expiry.ts'
import { historyOfKeys, KeyHistories } from './key-history.ts'
import { advance } from './log-clock.ts'
import { PURGED_KEYS_MAX, type PurgeStep, purgeMarker } from './purge.ts'
import { countedBytes, type NamespaceSizes } from './sizes.ts'
import type { GroupRequests } from './stored-history.ts'
import type { StreamChange } from './stored-streams.ts'
import { planStreams, type StreamMoment, StreamUpdates } from './stream-updates.ts'
import { TouchedKey } from './touched-key.ts'

interface PlannedOperation {
  readonly operation: KvOperation
  readonly touched: TouchedKey
}

interface GroupWrites {
  readonly operations: KvDatabaseOperation[]
  readonly sum: number
  /** The earliest expiry deadline that the group has set. */
  readonly expiryMs: number | undefined
  readonly streams: readonly StreamChange[]
}

export class CommandGroup {
  readonly #touched = new Map<string, TouchedKey>()
  /** One plan per item, or undefined for an item with nothing to do. */
  readonly #plans: (readonly PlannedOperation[] | undefined)[]
  readonly #streams = new StreamUpdates((storedKey) => this.#touch(storedKey, storedKey))
  readonly #streamPlans: (ReturnType<typeof planStreams> | undefined)[]
  readonly #histories = new KeyHistories(this.#streams, (storedKey) => this.#touch(storedKey, storedKey))
  readonly #items: readonly KvApplyItem[]
  /** Log time after the commands that have run so far. */
  clock: KvClock | undefined

  constructor(items: readonly KvApplyItem[], clock: KvClock | undefined) {
    this.#items = items
    this.clock = clock
    this.#plans = items.map(({ command }) => command && this.#plan(command))
    this.#streamPlans = items.map(({ streams, followed }) => {
      if (followed !== undefined) return this.#histories.planLease(followed)
      return streams && planStreams(this.#streams, streams)
    })
  }

  /** The distinct keys that the group uses. Their stored values must be loaded before `run`. */
  touched(): Iterable<TouchedKey> {
    return this.#touched.values()
  }

  run(requests: GroupRequests): (RequestOutcome<KvResult> | undefined)[] {
    return this.#items.map(({ index, command, request, forgetThrough, stamp, timeMs = 0, rejection }, i) => {
      if (stamp !== undefined) this.clock = advance(this.clock, index, stamp)
      const nowMs = this.clock?.timeMs
      if (forgetThrough !== undefined) requests.forget(forgetThrough)
      const runStreams = this.#streamPlans[i]
      if (command === undefined && runStreams === undefined && rejection === undefined) return undefined
      const plan = this.#plans[i]
      const execute = (): KvResult => {
        if (rejection !== undefined) return { kind: 'invalid', code: 'ENTRY_SKIPPED', message: rejection }
        if (runStreams !== undefined) return runStreams({ index, nowMs: nowMs ?? 0 }, timeMs)
        if (command === undefined || plan === undefined) return invalidNamespace(command?.namespace)
        const keys = plan.map(({ touched }) => touched)
        const moment = { index, nowMs: nowMs ?? 0 }
        const { namespace } = command
        return this.#histories.observe({ namespace, keys, timeMs, moment }, () =>
          runCommand(index, plan, nowMs),
        )
      }
      if (request === undefined) return { kind: 'done', index, result: execute() }
      return requests.once(request, index, execute)
    })
  }

  /** Plans the deletion of expired keys and old stream records. Load the keys in `touched()` before calling `run`. */
  expire(due: readonly Expiring[]): { run(moment: StreamMoment, timeMs: number): void } {
    const expiring = due.map(({ deadlineMs, storedKey }) => {
      const touched = this.#touch(storedKey, storedKey)
      const stream = isHeadKey(touched.name) ? this.#streams.openHead(storedKey) : undefined
      return { deadlineMs, touched, stream }
    })
    const expireHistories = this.#histories.planExpiry(
      expiring.filter(({ stream }) => stream === undefined).map(({ touched }) => touched),
    )
    return {
      run: (moment, timeMs) => {
        const { index } = moment
        for (const { deadlineMs, touched, stream } of expiring) {
          if (touched.recordDeadlineMs !== deadlineMs) {
            throw new Damage('the list of keys that expire does not fit to the keys')
          }
          if (stream === undefined) touched.write(undefined, index)
          else stream.trim(moment)
        }
        expireHistories(moment, timeMs)
      },
    }
  }

  /**
   * Plans one step of purging a deleted namespace. Used like {@link expire}, but the removed keys are not recorded in
   * the key history.
   */
  purge({ namespace, keys }: PurgeStep): (moment: StreamMoment) => void {
    const marker = this.#touch(purgeMarker(namespace), purgeMarker(namespace))
    const removed = keys.map((key) =>
      isHeadKey(keyText(key)) ? this.#streams.openHead(key) : this.#touch(key, key),
    )
    return (moment) => {
      for (const one of removed) {
        if (one instanceof TouchedKey) one.write(undefined, moment.index)
        else one.shrink(PURGED_KEYS_MAX, moment)
      }
      marker.write(keys.at(-1) ?? new Uint8Array(0), moment.index, moment.nowMs + 1)
    }
  }

  emptyHistory(namespace: string): (moment: StreamMoment) => void {
    const history = this.#streams.open(historyOfKeys(namespace))
    return (moment) => history.dropGroups(Infinity, moment)
  }

  /**
   * Returns the group's writes, one per key, and the updated sum of all records' checksums; `sum` is the previous sum.
   * Also updates `sizes`. Call this once.
   */
  writes(sum: number, sizes: NamespaceSizes): GroupWrites {
    const streams = this.#streams.writes()
    const { operations } = streams
    let total = addChecksum(sum, streams.sum)
    let expiryMs: number | undefined
    for (const touched of this.#touched.values()) {
      if (!touched.written) continue
      const { storedKey: key, entry, record } = touched
      const { recordDeadlineMs, deadlineMs } = touched
      if (recordDeadlineMs !== deadlineMs) {
        if (recordDeadlineMs !== undefined) {
          operations.push({ type: 'del', key: expiryKey({ deadlineMs: recordDeadlineMs, storedKey: key }) })
        }
        if (deadlineMs !== undefined) {
          operations.push(putExpiry({ deadlineMs, storedKey: key }))
          expiryMs = Math.min(expiryMs ?? deadlineMs, deadlineMs)
        }
        touched.recordDeadlineMs = deadlineMs
      }
      const bytes = entry === undefined ? 0 : countedBytes(touched.name, entry.value)
      sizes.add(key, bytes - touched.recordBytes)
      touched.recordBytes = bytes
      if (record !== 'absent') total = takeChecksum(total, record)
      if (entry === undefined) {
        touched.record = 'absent'
        operations.push({ type: 'del', key })
      } else {
        const value = encodeStored(key, entry, deadlineMs)
        touched.record = recordCrc(value)
        total = addChecksum(total, touched.record)
        operations.push({ type: 'put', key, value })
      }
    }
    return { operations, sum: total, expiryMs, streams: this.#streams.changes() }
  }

  /**
   * Plans a command's operations, validating only its namespace. Limits are not checked here, because they differ
   * between versions, and all replicas must give the same result.
   */
  #plan({ namespace, operations }: KvCommand): PlannedOperation[] | undefined {
    if (!isStorableNamespace(namespace)) return undefined
    const prefix = namespacePrefix(namespace)
    this.#histories.prepare(namespace)
    return operations.map((operation) => {
      const touched = this.#touch(operation.key, concat(prefix, operation.key))
      if (definitionOf(operation).readsKey) touched.compared = true
      return { operation, touched }
    })
  }

  #touch(key: Uint8Array, storedKey: Uint8Array): TouchedKey {
    const name = keyText(storedKey)
    const known = this.#touched.get(name)
    if (known !== undefined) return known
    const touched = new TouchedKey(key, storedKey, name)
    this.#touched.set(name, touched)
    return touched
  }
}

function runCommand(index: number, plan: readonly PlannedOperation[], nowMs: number | undefined): KvResult {
  const existed = plan.map(({ touched }) => touched.present)
  for (const [i, { operation, touched }] of plan.entries()) {
    if (!mayRun(operation, touched)) return { kind: 'conflict', operation: i, actual: touched.entry }
  }
  const computed = computeAll(plan)
  if ('code' in computed) return { kind: 'invalid', code: computed.code, message: computed.message }
  const next = computed.values()
  for (const { operation, touched } of plan) {
    const { effect } = definitionOf(operation)
    const deadlineMs = deadlineOf(operation, nowMs)
    switch (effect.kind) {
      case 'write':
        touched.write(effect.value(operation), index, deadlineMs)
        break
      case 'compute': {
        const { value } = next.next().value as Computed // one result per `compute` operation
        touched.write(value, index, touched.present ? touched.deadlineMs : deadlineMs)
        break
      }
      case 'live':
        touched.live(deadlineMs)
        break
      default:
        assertNever(effect)
    }
  }
  const counts = computed.flatMap(({ count }) => count ?? [])
  return { kind: 'applied', revision: index, existed, ...(counts.length > 0 && { counts }) }
}

function mayRun(operation: KvOperation, { present, entry }: TouchedKey): boolean {
  const { mayRun } = definitionOf(operation)
  if (mayRun === undefined) return true
  assert(present === (entry !== undefined), 'the value of a compared key is known')
  return mayRun(operation, entry)
}

function deadlineOf(operation: KvOperation, nowMs: number | undefined): number | undefined {
  const ttlMs = lifetimeOf(operation)
  if (ttlMs === undefined) return undefined
  assert(nowMs !== undefined, 'a command that sets a lifetime has a stamp')
  return nowMs + ttlMs
}

const NOTHING: readonly Computed[] = []

/** Computes all read-modify-write values, before anything is written. */
function computeAll(plan: readonly PlannedOperation[]): readonly Computed[] | Refusal {
  if (!plan.some(({ operation }) => definitionOf(operation).effect.kind === 'compute')) return NOTHING
  const computed: Computed[] = []
  /** The values that earlier operations of the command will have written. */
  const values = new Map<TouchedKey, Uint8Array | undefined>()
  for (const { operation, touched } of plan) {
    const { effect } = definitionOf(operation)
    if (effect.kind === 'write') values.set(touched, effect.value(operation))
    if (effect.kind !== 'compute') continue
    const result = effect.value(operation, values.has(touched) ? values.get(touched) : touched.entry?.value)
    if ('code' in result) return result
    computed.push(result)
    values.set(touched, result.value)
  }
  return computed
}

function invalidNamespace(namespace = ''): KvResult {
  return {
    kind: 'invalid',
    code: 'NAMESPACE_INVALID',
    message: `invalid namespace ${JSON.stringify(namespace)}`,
  }
}
