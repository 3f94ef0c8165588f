/**
 * Records the changes of a table while the log is replayed. SQLite reports the changed rows, so triggers, foreign keys
 * and rollbacks are accounted for. It does not report changes to the schema or to virtual tables, so those are detected
 * by comparing the state before and after an entry. SQL text is inspected only to skip needless comparisons.
 */
import { createHash } from 'node:crypto'
import { sqlRequestToWire } from '../../api/index.ts'
import { type Command, type CommandResult, decodeCommand, namedRequestId } from '../../cluster/index.ts'
import type { Entry } from '../../raft/index.ts'
import { partCountsOf, type SqlLoad, type SqlMachine } from '../../sql/index.ts'
import { namesIn, quoteIdentifier, VISITOR } from '../../sql/portable/index.ts'
import { SqlRequest as WireContent } from '../../wire/index.ts'

type LoadContent = Extract<SqlLoad, { step: 'commit' }>['content']

export interface TableChange {
  /** The index of the log entry. */
  readonly index: number
  readonly timeMs: number
  /** The number of changed rows. Undefined for schema changes, and for some changes to virtual tables. */
  readonly rows: number | undefined
  /**
   * The entry's statements that name the table, or all its statements if only a trigger changed the table. Empty if a
   * file was imported, or the request was too large for one entry.
   */
  readonly statements: readonly string[]
  /** What the entry imported. Set only if it has no statements. */
  readonly load?: LoadContent
  /** Who made the request. The log records this only for restricted callers. */
  readonly caller?: string
}

interface WatchedTable {
  readonly namespace: string
  readonly table: string
  /** Report only the request with this caller-chosen id, such as its `Idempotency-Key`. @default all requests */
  readonly request?: string | undefined
  /** Applies each entry by itself, which is slow. See {@link TableWatch.hasMissed}. @default false */
  readonly oneByOne?: boolean
}

const LIMITS = { bytesMax: 64 * 1024 * 1024, messagesMax: 1_000 }
const NOOP = { kind: 'noop', data: new Uint8Array(0), config: undefined } as const
/** Commands that control the cluster's own change capture, which would interfere with this watch. */
const SKIPPED: readonly Command['kind'][] = ['changes-configure', 'changes-delivered', 'rows-followed']
/** Every statement that changes the schema contains one of these words. */
const SCHEMA_WORDS = /\b(?:create|drop|alter)\b/i
/**
 * The prefix of the placeholder that change capture emits when changes are too large to record, or the database was
 * replaced.
 */
const MISSING = Buffer.from('[{"error":')
/**
 * The fingerprint query for an ordinary table, used to detect that it was dropped and recreated. Checking whether it
 * has any rows is enough, because a recreated table is empty. The key '' means the table itself, as opposed to a shadow
 * table in {@link VIRTUAL_SAMPLES}.
 */
const ORDINARY_SAMPLE = { '': 'SELECT 1 FROM ? LIMIT 1' }
/**
 * The fingerprint queries for virtual tables (FTS5, FTS3, FTS4 and R*Tree), keyed by shadow table suffix. Every write
 * changes the rows that they select.
 */
const VIRTUAL_SAMPLES = {
  _data: 'SELECT * FROM ? WHERE id IN (1, 10)',
  _segdir: 'SELECT * FROM ?',
  _node: 'SELECT * FROM ?',
}

type Watching = Pick<SqlMachine, 'configureChanges' | 'changes' | 'trimChanges' | 'stream'>
type Apply = (entries: readonly Entry[]) => Promise<readonly unknown[]>

interface Step {
  readonly entry: Entry
  /** The entry's command, if it is for the watched database. */
  readonly command?: Extract<Command, { kind: 'sql' | 'load' }>
}

interface TableState {
  /** The table's DDL, including its indexes and triggers. Empty if it does not exist. */
  readonly definition: string
  /**
   * A fingerprint that changes when the table is recreated with the same definition, or when a virtual table is written
   * to.
   */
  readonly fingerprint: string
  /** Set only for a virtual table: `triggered` if triggers may write to it, and otherwise `direct`. */
  readonly virtual?: 'direct' | 'triggered'
}

export class TableWatch {
  readonly #watched: WatchedTable
  readonly #name: string
  #state: TableState = { definition: '', fingerprint: '' }
  /** Oldest first. */
  readonly changes: TableChange[] = []
  /** The tables and views that the database had at any time, in lower case. */
  readonly tables = new Set<string>()
  /** Whether a batch changed more rows than the database could report. If so, repeat the replay with `oneByOne`. */
  hasMissed = false

  constructor(watched: WatchedTable) {
    this.#watched = watched
    this.#name = watched.table.toLowerCase()
  }

  /** Starts capturing the table's changes. Call this before applying the first entry. */
  async begin(sql: Watching, index: number): Promise<void> {
    await sql.configureChanges(undefined, index) // discards the cluster's own CDC events
    const name = this.#watched.table.replaceAll(/[\\^$.*+?()[\]{}|/]/g, String.raw`\$&`)
    await sql.configureChanges({ serviceId: '', rowIdsOnly: true, tableFilter: `(?i)^${name}$` }, index)
    this.#state = await this.#readState(sql)
  }

  /** Applies the entries in batches. An entry that needs a before-and-after comparison of the table is applied alone. */
  async apply(sql: Watching, entries: readonly Entry[], apply: Apply): Promise<void> {
    const batch: Step[] = []
    for (const entry of entries) {
      const step = this.#stepOf(entry)
      if (this.#watched.oneByOne === true || this.#needsComparison(step)) {
        await this.#applyBatch(sql, batch.splice(0), apply)
        await this.#applyBatch(sql, [step], apply)
      } else batch.push(step)
    }
    await this.#applyBatch(sql, batch, apply)
  }

  #stepOf(entry: Entry): Step {
    let command = entry.kind === 'command' ? decodeCommand(entry.data) : undefined
    if (command && SKIPPED.includes(command.kind)) return { entry: { ...entry, ...NOOP } }
    if (command?.kind === 'sql-with-messages') command = decodeCommand(command.entry)
    if (command?.kind === 'skipped' && command.sql)
      command = remainderOf(decodeCommand(command.sql), command.skips)
    if (command?.kind !== 'sql' && command?.kind !== 'load') return { entry }
    const { namespace } = command.kind === 'sql' ? command.sql : command.load
    return namespace === this.#watched.namespace ? { entry, command } : { entry }
  }

  #needsComparison({ command }: Step): boolean {
    if (command?.kind !== 'sql') return command?.load.step === 'commit'
    const { virtual } = this.#state
    return command.sql.statements.some(
      ({ sql }) =>
        SCHEMA_WORDS.test(sql) || virtual === 'triggered' || (virtual && namesIn(sql).has(this.#name)),
    )
  }

  async #applyBatch(sql: Watching, steps: readonly Step[], apply: Apply): Promise<void> {
    if (steps.length === 0) return
    const isCompared = steps.length === 1 && this.#needsComparison(steps[0] as Step)
    const results = await apply(steps.map(({ entry }) => entry))
    const counts = await this.#countRows(sql, steps.length)
    const before = this.#state
    if (steps.some(({ command }) => command)) this.#state = await this.#readState(sql)
    const { definition, fingerprint } = this.#state
    const differs = isCompared && (definition !== before.definition || fingerprint !== before.fingerprint)
    for (const [i, { entry, command }] of steps.entries()) {
      const count = counts.get(entry.index)
      if (command === undefined || (count === undefined && !differs)) continue
      const result = results[i] as CommandResult | undefined // as the state machine returns them
      // If the changes were too large to record, fall back to the request's affected-row count over all tables.
      const rows = Number.isNaN(count) ? affectedBy(result) : count
      const change = this.#changeOf(entry.index, command, rows, result, before)
      if (change !== undefined) this.changes.push(change)
    }
  }

  async #readState(sql: Watching): Promise<TableState> {
    const read = (text: string) =>
      sql.stream(this.#watched.namespace, { sql: text, positional: [], named: {} })
    const schema: Record<'table' | 'rowId' | 'type' | 'text', string>[] = []
    for await (const { values } of read('SELECT tbl_name, rowid, type, sql FROM sqlite_schema'))
      for (const [table, rowId, type, text] of values) {
        schema.push({ table: `${table}`, rowId: `${rowId}`, type: `${type}`, text: `${text}` })
        this.tables.add(`${table}`.toLowerCase())
      }
    const partsOf = (name: string) => schema.filter(({ table }) => table.toLowerCase() === name)
    const texts = partsOf(this.#name).map(({ text }) => text)
    const own = partsOf(this.#name).find(({ type }) => type === 'table')
    const isVirtual = own?.text.startsWith('CREATE VIRTUAL TABLE ') === true
    const hash = createHash('sha256').update(own?.rowId ?? '')
    for (const [suffix, query] of Object.entries(isVirtual ? VIRTUAL_SAMPLES : ORDINARY_SAMPLE)) {
      const name = own && partsOf(this.#name + suffix)[0]?.table
      if (name === undefined) continue
      for await (const { values } of read(query.replace('?', () => quoteIdentifier(name))))
        for (const value of values.flat()) hash.update(value instanceof Uint8Array ? value : `${value},`)
    }
    const writes = ({ type, text }: (typeof schema)[number]) =>
      type === 'trigger' && namesIn(text).has(this.#name)
    const state = { definition: texts.sort().join(';'), fingerprint: hash.digest('hex') }
    return isVirtual ? { ...state, virtual: schema.some(writes) ? 'triggered' : 'direct' } : state
  }

  /** Changed rows per log index. NaN if there were too many, or the database was replaced. */
  async #countRows(sql: Watching, entryCount: number): Promise<ReadonlyMap<number, number>> {
    const counts = new Map<number, number>()
    for (;;) {
      const { messages } = await sql.changes(0, LIMITS)
      const last = messages.at(-1)
      if (last === undefined) return counts
      for (const { index, count, events, isLoss = false } of messages) {
        this.hasMissed ||= isLoss && entryCount > 1
        counts.set(index, MISSING.equals(events.subarray(0, MISSING.length)) ? Number.NaN : count)
      }
      await sql.trimChanges(last.index)
    }
  }

  #changeOf(
    index: number,
    command: NonNullable<Step['command']>,
    rows: number | undefined,
    result: CommandResult | undefined,
    before: TableState,
  ): TableChange | undefined {
    const { request } = this.#watched
    const { definition, virtual } = this.#state
    if (command.kind === 'load') {
      if (request !== undefined || command.load.step !== 'commit') return undefined
      const { timeMs, content: load } = command.load
      const isWhole = load === 'file' || load === 'branch'
      if (isWhole && definition === '' && before.definition === '') return undefined
      return { index, timeMs, rows: isWhole ? undefined : rows, statements: [], load }
    }
    if (request !== undefined && !isNamed(request, command)) return undefined
    const { timeMs, statements, caller } = command.sql
    const texts = statements.map(({ sql }) => sql)
    const naming = texts.filter((sql) => namesIn(sql).has(this.#name))
    // For a virtual table, use SQLite's count of affected rows if no other table can have been written.
    const isCounted =
      virtual === 'direct' && definition === before.definition && !/;\s*\S/.test(texts.join(';'))
    return {
      index,
      timeMs,
      rows: isCounted ? affectedBy(result) : rows,
      statements: naming.length > 0 ? naming : texts,
      ...(caller && { caller: caller.id ?? VISITOR }),
    }
  }
}

function affectedBy(result: CommandResult | undefined): number {
  const results = result?.kind === 'sql' && result.outcome.kind === 'done' ? result.outcome.result : []
  return results.reduce((sum, one) => sum + (one.kind === 'write' ? one.rowsAffected : 0), 0)
}

/**
 * Whether `name` is this request's idempotency key, such as its `Idempotency-Key` header.
 *
 * The log does not store the key, only an id derived from the key and the client's original request. A node may have
 * added limits to the request or made it a transaction before logging it, so the id is recomputed with and without
 * those changes.
 */
function isNamed(name: string, { request, sql }: Extract<Command, { kind: 'sql' }>): boolean {
  const {
    countsWork,
    valueBytesMax,
    databaseBytesMax,
    diskBytesMax,
    changedBytesMax,
    isProvisional,
    ...sent
  } = sql
  const { stepsMax = 0, transaction, namespace } = sql
  return [stepsMax, 0].some((stepsMax) =>
    [transaction, false].some((transaction) => {
      const content = WireContent.encode(sqlRequestToWire({ ...sent, stepsMax, transaction }))
      return namedRequestId(name, namespace, content) === request.id
    }),
  )
}

/** Leaves out the statements of the parts that an operator has skipped. */
function remainderOf(command: Command, skips: readonly number[]): Command {
  if (command.kind !== 'sql') return command
  const partAt = partCountsOf(command.sql).flatMap((count, i) => Array<number>(count).fill(i + 1))
  const statements = command.sql.statements.filter((_, at) => !skips.includes(partAt[at] ?? 0))
  return { ...command, sql: { ...command.sql, statements } }
}
