/**
 * One execution of a sync client's write. The first execution, on the client, records the effects that the user saw.
 * Later ones, in a rebase or in the cluster, fail with a conflict if a statement no longer changes anything, or if its
 * rows get different primary keys.
 */

import { DETERMINISM_LEVEL, FAILURES_LEVEL } from '../../base/index.ts'
import { StatementError } from '../errors.ts'
import type { ClaimEntry } from '../row-security/changed-claims.ts'
import type { ColumnLayout } from './column-layouts.ts'
import { REMOVES_OTHERS, type RemovedKey, type RemovedRows, type RowCounter } from './removed-rows.ts'
import { isWithin, type RowSet, RowTally, unionOf } from './row-set.ts'

/**
 * The effects of a sync client's write when it first ran on the client. Plain data, which the client stores with the
 * write.
 */
export interface WriteEffects {
  /** The number of rows that each statement changed. */
  readonly counts: readonly number[]
  /** The effects of each statement, indexed by SQL string and then by position within that string. */
  readonly segments?: readonly (readonly SegmentEffects[])[]
  /** The tables that the client replicated only partially. */
  readonly parts?: readonly TablePart[]
  /** Whether the client still had earlier writes pending when it made this one. */
  readonly followsPending?: boolean
  /** The end user's claims on the device. Checked from feature level 6. */
  readonly claims?: readonly ClaimEntry[]
  /** The column layouts of the tables that the write names. Checked from feature level 6. */
  readonly layouts?: readonly ColumnLayout[]
  /** Checked from feature level 7, like the fields below. Writes of 0.3.0 lack it, and keep the checks of level 6. */
  readonly removed?: RemovedRows
  /** Whether this is a retry, or the client knows that an earlier write was rejected, cancelled or undone. */
  readonly followsRejected?: boolean
  /** What those earlier writes should have updated, see `missed-columns.ts`. */
  readonly missedColumns?: readonly string[]
  /** The claims whose changes do not count. Added by the node that receives the write. */
  readonly ignoredClaims?: readonly string[]
  /** The ids of each layout's columns, see `WrittenColumns`. Checked from feature level 7. */
  readonly columnIds?: readonly (readonly string[])[]
}

interface SegmentEffects {
  readonly count?: number
  /**
   * Hashes of the rows that were assigned a primary key. If there are too many, this is omitted and `sum` holds their
   * checksum.
   */
  readonly keys?: readonly number[]
  readonly sum?: number
  /** Hashes of the keys of updated or deleted rows. Absent if there are too many. */
  readonly found?: readonly number[]
  /** The rows that the statement itself updated, deleted or overwrote. Absent if `found` lists them all. */
  readonly changed?: RowSet
  /** A FROM clause for checking which of the inserted or deleted rows currently exist. */
  readonly probe?: string
  /**
   * The pending writes that this statement depends on, because they inserted the rows it changed or those rows'
   * parents.
   */
  readonly needs?: readonly string[]
}

export interface TablePart {
  readonly table?: string
  /** The filter, as an expression without subqueries. */
  readonly where?: string
  readonly omitted?: readonly string[]
}

/** The prefix of conflict error messages. Must match device-writes.c. */
const CONFLICT_PREFIX = 'write conflict: '

/** Row event codes. Must match device-writes.c. */
const EVENT = { keyed: 0, found: 1, reset: 2, parent: 3, removed: 4, removedKey: 5, nullKey: 6 } as const
/**
 * The maximum number of keys recorded per statement. Beyond it, new keys are compared by checksum, and deleted keys are
 * sampled.
 */
const KEYS_MAX = 1_000
/** The limit on the total size of the primary keys recorded for one write, in characters. */
const KEY_ROOM = 256 * 1024
/**
 * The maximum number of updated or deleted keys (`found`) recorded per statement. A few suffice: statements that can
 * pick the wrong rows, such as those with LIMIT, usually affect few.
 */
const FOUND_MAX = 32
/** The limit on the total size of the keys that a rehearsal collects, in characters. */
const REHEARSAL_ROOM = 16 * 1024 * 1024
/** How many of a write's own inserts are remembered. Further ones count like any other row. */
const INSERTED_MAX = 100_000
const HASH_LENGTH = 12
/**
 * The maximum number of tables plus omitted columns that a write may list. With many more names, SQLite's hash tables
 * would take quadratic time.
 */
const NAMES_MAX = 10_000

interface WriteRunInit {
  /**
   * The effects recorded when the write first ran on the client. Undefined during that run, and for writes from older
   * clients.
   */
  readonly expected?: Pick<WriteEffects, 'segments'> | undefined
  /** Maps a primary key's hash to the pending write that assigned the key. Only set for the first run. */
  readonly origins?: ReadonlyMap<number, string>
  /**
   * A conflict message to fail with, see `layoutConflict`. SQLite's own error, such as a missing column, takes
   * precedence.
   */
  readonly conflict?: string | undefined
  /** Recently rejected writes, see {@link tagOf}. */
  readonly lost?: readonly string[] | undefined
  /** A changed claim that may let the write reach other rows. If set, it must change those that it did at first. */
  readonly changedClaim?: string | undefined
  /**
   * Whether an earlier write was not applied in full. From then on, or from a statement of its own that was not, a write
   * is confined to the rows that it changed on the device. The next three fields only apply while it is.
   */
  readonly isConfined?: boolean
  /** The only rows that the write may remove. For rebases, where no row is hidden. */
  readonly removable?: RowSet | undefined
  /** The lower-case tables for which {@link WriteRun.removedKeys} are collected. */
  readonly rehearsed?: ReadonlySet<string> | undefined
  /** Runs after each statement, and returns a conflict message if there is one. */
  readonly check?: (count: RowCounter, run: WriteRun) => string | undefined
}

/** What the running statement has done so far. */
class Rows {
  readonly hashes: number[] = []
  readonly found: number[] = []
  readonly values: string[] = []
  readonly needs = new Set<string>()
  readonly inserted = new Set<number>()
  readonly changed = new RowTally()
  readonly removed = new RowTally()
  readonly removedKeys: RemovedKey[] = []
  /** Shares one copy of each table's FROM clause among `removedKeys`. */
  readonly clauses = new Map<string, string>()
  /** DELETE reports a row as removed, and then as found. */
  lastRemoved: number | undefined
  nullKey: string | undefined
  keyed = 0
  sum = 0
  length = 0
  from = ''
  reset: string | undefined
}

export class WriteRun {
  /** Hashes of the keys assigned to rows. */
  readonly keys: number[] = []
  readonly #init: WriteRunInit
  readonly #segments: SegmentEffects[][] = []
  /** What each statement removed, by its position. */
  readonly #removals = new Map<string, Pick<Rows, 'removed' | 'removedKeys'>>()
  /** The rows that earlier statements inserted. They are nobody's loss, so they count as neither changed nor removed. */
  readonly #inserted = new Set<number>()
  #isPartial = false
  #rows = new Rows()
  #rehearsedLength = 0
  #room = KEY_ROOM

  constructor(init: WriteRunInit) {
    this.#init = init
  }

  get isFirst(): boolean {
    return this.#init.origins !== undefined
  }

  /** Whether the write missed rows that it changed on the device. Later writes may rely on those changes. */
  get isPartial(): boolean {
    return this.#isPartial
  }

  get #isConfined(): boolean {
    const { isConfined, removable, rehearsed, check } = this.#init
    return (isConfined === true || this.#isPartial) && (removable ?? rehearsed ?? check) !== undefined
  }

  get effects(): WriteEffects {
    const segments = Array.from(this.#segments, (all = []) => all) // an empty statement leaves a hole
    return { segments, counts: segments.map((all) => all.reduce((sum, { count = 0 }) => sum + count, 0)) }
  }

  get removed(): RemovedRows {
    const rows = unionOf([...this.#removals.values()].map(({ removed }) => removed.set))
    const origins = rows.keys?.map((key) => this.#init.origins?.get(key) ?? '')
    return origins?.some(Boolean) ? { ...rows, origins } : rows
  }

  get removedKeys(): readonly RemovedKey[] {
    return [...this.#removals.values()].flatMap(({ removedKeys }) => removedKeys)
  }

  /** Resets the recorded rows. Call this before each attempt to run a statement. */
  begin(at: number, i: number): void {
    this.#rows = new Rows()
    if (!this.#removals.has(`${at} ${i}`)) return
    // The whole write is being rerun.
    this.#removals.clear()
    this.#inserted.clear()
    this.#isPartial = false
    this.#rehearsedLength = 0
  }

  /** Records a row event from `devTell` in device-writes.c. Returns whether there is room for more key values. */
  add(event: number, key: number, row: number, [values = '', from = '']: readonly string[]): boolean {
    const rows = this.#rows
    const isInserted = this.#inserted.has(key) || rows.inserted.has(key)
    if (event === EVENT.removed) return !isInserted && this.#addRemoved(key, from, { isOwn: row !== 0 })
    if (event === EVENT.removedKey) {
      if (!rows.clauses.has(from)) rows.clauses.set(from, from)
      rows.removedKeys.push({ values: `(${key},${values})`, from: rows.clauses.get(from) ?? from })
      rows.length += values.length + HASH_LENGTH
      return true
    }
    if (event === EVENT.found && key !== rows.lastRemoved && !isInserted) rows.changed.add(key)
    if (event === EVENT.reset) rows.reset = from
    else if (event === EVENT.nullKey) rows.nullKey = from
    else if (event !== EVENT.keyed) {
      if (event === EVENT.found && rows.found.length < FOUND_MAX) rows.found.push(key)
      const origin = this.#init.origins?.get(key)
      if (origin !== undefined) rows.needs.add(origin)
    } else {
      const isInsert = key !== 0 && rows.found.length === 0 // and not an update, of the key or by an upsert
      if (isInsert && this.#inserted.size + rows.inserted.size < INSERTED_MAX) rows.inserted.add(key)
      rows.sum = (rows.sum + row) | 0
      if (++rows.keyed <= KEYS_MAX) {
        rows.hashes.push(row)
        this.keys.push(key)
      }
    }
    if (values === '') return true
    rows.length += values.length + HASH_LENGTH
    if (rows.length > this.#room) return false
    rows.from = from
    return rows.values.push(`(${values})`) < KEYS_MAX
  }

  /** Returns whether the row's key is wanted. */
  #addRemoved(key: number, table: string, { isOwn }: { readonly isOwn: boolean }): boolean {
    const rows = this.#rows
    rows.removed.add(key)
    if (isOwn) {
      rows.changed.add(key)
      rows.lastRemoved = key
    }
    return (
      this.#isConfined &&
      this.#init.rehearsed?.has(table.toLowerCase()) === true &&
      rows.length <= REHEARSAL_ROOM
    )
  }

  /** Stores what the statement has removed, and returns a conflict message if that is too much. */
  #endRemoval(position: string, counter: RowCounter): string | undefined {
    const { removed, removedKeys, length } = this.#rows
    const { removable, rehearsed, check } = this.#init
    for (const key of this.#rows.inserted) this.#inserted.add(key)
    this.#removals.set(position, { removed, removedKeys })
    if (!this.#isConfined) return undefined
    if (rehearsed !== undefined) this.#rehearsedLength += length
    if (this.#rehearsedLength > REHEARSAL_ROOM)
      return 'an earlier write was not applied in full, and this one deletes too many rows to check. Check them, and write again'
    return removable?.keys && !isWithin(removed.set, removable) ? REMOVES_OTHERS : check?.(counter, this)
  }

  /** Call this after statement `i` of SQL string `at` has changed `count` rows. */
  end(at: number, i: number, count: number, counter: RowCounter): void {
    const conflict = this.#init.conflict ?? this.#endRemoval(`${at} ${i}`, counter)
    if (conflict !== undefined)
      throw new StatementError(CONFLICT_PREFIX + conflict, { reason: 'write-conflict' })
    const { reset, nullKey } = this.#rows
    if (nullKey !== undefined)
      throw new StatementError(
        `statement ${at + 1} leaves the primary key of ${nullKey} NULL, so the row cannot be synced. Give it a key`,
      )
    const expected = this.#init.expected?.segments?.[at]?.[i] ?? {}
    const { probe } = expected
    const problem =
      reset === undefined
        ? this.#conflictWith(expected, count, () => (probe ? counter.readable(`SELECT 1 FROM ${probe}`) : 0))
        : `replaces a row of ${reset}, which would reset its columns that are not synced. Use ON CONFLICT DO UPDATE`
    if (problem !== undefined) {
      const message = `statement ${at + 1} ${problem}`
      if (this.isFirst) throw new StatementError(message)
      throw new StatementError(CONFLICT_PREFIX + message, { reason: 'write-conflict' })
    }
    this.#isPartial ||=
      count < (expected.count ?? 0) || !isWithin(changedBy(expected), this.#rows.changed.set)
    this.#segments[at] ??= []
    this.#segments[at][i] = this.isFirst ? this.#recorded(count) : { count }
  }

  #recorded(count: number): SegmentEffects {
    const { found, hashes, keyed, sum, values, from, length, needs } = this.#rows
    const isListed = keyed === 1 || keyed === values.length
    // A single-row insert cannot be partly applied, so it needs no existence check (`probe`).
    const isProbed = values.length > 0 && (keyed === 0 || (keyed > 1 && isListed))
    if (isProbed) this.#room -= length
    const changed = this.#rows.changed.set
    const listed = { keys: found.length === count ? found : [] }
    const isFound = isWithin(changed, listed) && isWithin(listed, changed)
    return {
      count,
      ...(!isFound && { changed }),
      ...(keyed > 0 && (isListed ? { keys: hashes } : { sum })),
      ...(found.length === count && { found }),
      ...(isProbed && { probe: `(VALUES ${values.join()}) debros_key WHERE EXISTS (SELECT 1 FROM ${from})` }),
      ...(needs.size > 0 && { needs: [...needs] }),
    }
  }

  #conflictWith(expected: SegmentEffects, count: number, existing: () => number): string | undefined {
    const { keys, sum, probe, needs = [], found } = expected
    const { changedClaim } = this.#init
    if (
      changedClaim !== undefined &&
      (count < (expected.count ?? 0) || !isWithin(this.#rows.changed.set, changedBy(expected)))
    )
      return `does not change the same rows as on the device, and the claim ${JSON.stringify(changedClaim)} has changed. Redo it if it still applies`
    if (
      this.#isConfined &&
      this.#init.expected?.segments &&
      !isWithin(this.#rows.changed.set, changedBy(expected))
    )
      return `changes other rows: ${REMOVES_OTHERS}`
    if (!expected.count) return undefined
    const isDelete = keys === undefined && sum === undefined && probe !== undefined
    if (count === 0) {
      if (isDelete && existing() === 0) return undefined
      return "changed rows on the device, but none in the cluster: they were changed or deleted, are outside the replica's filter, or a rule protects them. Check the current rows, and write again"
    }
    const lost = new Set(this.#init.lost)
    if (needs.some((tag) => lost.has(tag)))
      return 'is about a row of an earlier write that was rejected, and could affect another row with its key. Redo both writes'
    const isOther = count <= FOUND_MAX && found && new Set(found).isDisjointFrom(new Set(this.#rows.found))
    if (isOther && (!isDelete || existing() > 0))
      return 'changes only other rows in the cluster than on the device. Check the current rows, and select them by key'
    const [shown, written] = [new Set(keys), new Set(this.#rows.hashes)]
    if (sum === undefined ? shown.isSubsetOf(written) : sum === this.#rows.sum) return undefined
    // Some expected rows were not inserted. That is no conflict if their keys already exist, and no unexpected rows
    // were inserted instead.
    if (written.isSubsetOf(shown) && existing() === keys?.length) return undefined
    return 'gives its rows other keys in the cluster than on the device. Generate keys in the app, upsert on the primary key, and give INSERT … SELECT an ORDER BY'
  }
}

/** The rows that a statement itself updated, deleted or overwrote on the device. */
export function changedBy({ changed, found = [] }: SegmentEffects = {}): RowSet {
  return changed ?? { keys: found }
}

/** Returns a stable id for a write. Its number cannot serve, because that changes when the client re-registers. */
export function tagOf(seed: Uint8Array): string {
  return Buffer.from(seed.subarray(-4)).toString('hex') // skip the timestamp at the start of the seed
}

const SEGMENT_AT_5 = { count: 0, keys: [0], sum: 0, found: [0], probe: '', needs: [''] }
const SHAPE_AT_5 = {
  counts: [0],
  segments: [[SEGMENT_AT_5]],
  parts: [{ table: '', where: '', omitted: [''] }],
  followsPending: true,
}
const SHAPE_AT_6 = { ...SHAPE_AT_5, claims: [['']], layouts: [['']] }
const ROW_SET = { keys: [0], sum: 0 }
const SHAPE: Required<WriteEffects> = {
  ...SHAPE_AT_6,
  segments: [[{ ...SEGMENT_AT_5, changed: ROW_SET }]],
  removed: { ...ROW_SET, tables: [''], origins: [''] },
  followsRejected: true,
  missedColumns: [''],
  columnIds: [['']],
  ignoredClaims: [''],
}

/**
 * Parses the effects that a client sent. Returns undefined if the JSON is invalid or has the wrong shape. Any field may
 * be missing.
 */
export function parseEffects(json: string, featureLevel: number): Partial<WriteEffects> | undefined {
  try {
    const effects: Partial<WriteEffects> = JSON.parse(json)
    const names = effects.parts?.reduce((sum, { omitted = [] }) => sum + 1 + omitted.length, 0) ?? 0
    const released = featureLevel >= FAILURES_LEVEL ? SHAPE_AT_6 : SHAPE_AT_5
    return fits(effects, featureLevel >= DETERMINISM_LEVEL ? SHAPE : released) && names <= NAMES_MAX
      ? effects
      : undefined
  } catch {
    return undefined
  }
}

function fits(value: unknown, shape: unknown): boolean {
  if (Array.isArray(shape)) return Array.isArray(value) && value.every((item) => fits(item, shape[0]))
  if (typeof shape !== 'object' || typeof value !== 'object') return typeof value === typeof shape
  const fields = new Map(Object.entries(shape ?? {}))
  const isField = ([name, field]: [string, unknown]) => !fields.has(name) || fits(field, fields.get(name))
  return value !== null && !Array.isArray(value) && Object.entries(value).every(isField)
}
