/** Runs the requests of one script, and throws a `Finding` at the first that an oracle objects to. */

import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { NEWEST_LEVEL } from '../../../src/base/index.ts'
import { batchOutcomeOf } from '../../../src/sql/batches/outcome.ts'
import { batchRequest } from '../../../src/sql/batches/plan.ts'
import type { SqlCommand, SqlEngine, SqlResult } from '../../../src/sql/index.ts'
import { SQL_MESSAGE_LENGTH_MAX } from '../../../src/sql/limits.ts'
import { NEW_SESSION, type SessionState } from '../../../src/sql/portable/index.ts'
import { monotonicMs } from '../../../src/sql/sqlite/execution-guard.ts'
import { localDraft } from '../../unit/sql/drafts/local-draft.ts'
import { digestOf, NAMESPACE, type SqlOutcome, stmt, TIME_MS, tag } from '../../unit/sql/support.ts'
import { type Catalog, readCatalog } from '../catalog.ts'
import { AMPLE_STEPS, type Request, type Setup, statementsOf } from '../script.ts'
import { Device } from './device.ts'
import { expectNoInternalError, expectSame, Finding } from './finding.ts'
import { Readers } from './readers.ts'
import { newEngine, Replica, rowsIn } from './replica.ts'
import { Stock } from './stock.ts'
import { expectVisibleRows } from './visible-rows.ts'
import { capturesChanges, keepsHiddenRows, obeysWriteRules } from './written-rows.ts'

const READ_MS = 300
/** What the engine may add to a message that it has cut. */
const SUFFIX_LENGTH = 200
/** Each is a statement's fault, or a limit's. */
const DRAFT_ERRORS = ['SQL_TOO_LARGE', 'LIMIT_EXCEEDED']

/** After these, rows may violate a constraint, or an index may disagree with them, in stock SQLite too. */
const INVALIDATING = /ignore_check_constraints|case_sensitive_like|ALTER TABLE/

export type Counts = Record<string, number>
type Body = Pick<SqlCommand, 'statements'> & Partial<SqlCommand>

export class Judge implements Disposable {
  catalog: Catalog = { relations: [], indexes: [], triggers: [] }
  readonly #setup: Setup
  readonly #counts: Counts
  /** It keeps the owner's connection, and also serves the reads. */
  readonly #warm: SqlEngine
  #others: readonly Replica[]
  readonly #outcomes: unknown[] = []
  #stock: Stock | undefined
  readonly #readers: Readers | undefined
  #schema = ''
  #mayBeInvalid = false
  #device: Device | undefined

  constructor(setup: Setup, counts: Counts = {}) {
    this.#setup = setup
    this.#counts = counts
    this.#warm = newEngine(setup)
    this.#others = setup.paths.map((path) => new Replica(setup, path))
    this.#readers = setup.reference === 'readers' ? new Readers(setup) : undefined
    this.#stock = setup.reference === 'stock' ? new Stock(setup) : undefined
  }

  async run(request: Request): Promise<void> {
    const rows = rowsIn(this.#warm)
    const { reference, captures } = this.#setup
    const isWrite = request.as !== 'read'
    const checkHidden =
      isWrite && reference === 'visible rows' && keepsHiddenRows(rows, this.catalog, request)
    const checkCaptured =
      isWrite && captures && capturesChanges(this.#warm, this.catalog, this.#outcomes.length)
    const isRuled = request.caller !== undefined && reference === 'visible rows'
    const checkRules = isWrite && isRuled && obeysWriteRules(rows, this.catalog, request)
    const results = await this.#resultsOf(request)
    const isLoggedRead =
      request.as === undefined && request.statements.every((sql) => sql.startsWith('SELECT'))
    if (isRuled && (!isWrite || isLoggedRead))
      this.#count(
        'compared with the visible rows',
        expectVisibleRows(this.#warm, this.catalog, request, results),
      )
    if (checkRules) this.#count('rows judged by write rules', checkRules())
    this.#mayBeInvalid ||= request.statements.some((sql) => INVALIDATING.test(sql))
    if (checkHidden) this.#count('hidden rows that a write has kept', checkHidden())
    if (checkCaptured) this.#count('captured changes', checkCaptured())
    if (this.#readers) {
      this.#count('compared between readers', this.#readers.check(request))
      this.#count('drafts on a used connection', this.#readers.drafts.takeReuses())
    }
    this.#count('statements', request.statements.length)
    for (const result of results) {
      if (result.kind !== 'error') continue
      this.#count(`error: ${result.message.replace(/\b[a-z]{1,2}\d+\b|[:"'].*/gs, '').slice(0, 60)}`, 1)
      expectNoInternalError(result)
    }
    const schema = String(rows('SELECT sql FROM sqlite_schema'))
    if (schema !== this.#schema) this.catalog = readCatalog(rows)
    this.#schema = schema
    if (this.#stock === undefined) return
    if (this.#stock.follow(request, results)) {
      this.#count('compared with stock SQLite', results.length)
      this.#stock.expectContent(this.catalog, rows)
    } else this[Symbol.dispose]()
  }

  /** Call this after the last request. */
  finish(): void {
    for (const other of this.#others) this.#compare(other, other.flush())
    for (const { name, kind } of this.#mayBeInvalid ? [] : this.catalog.relations) {
      const found = kind === 'table' ? rowsIn(this.#warm)(`PRAGMA integrity_check(${name})`).flat() : []
      expectSame(
        'a table is corrupt',
        found.filter((line) => line !== 'ok'),
        [],
      )
    }
  }

  async #resultsOf(request: Request): Promise<readonly SqlResult[]> {
    const { as, caller, transaction = false } = request
    const statements = statementsOf(request)
    if (as === 'read') {
      const results = this.#warm.query(NAMESPACE, statements, {
        caller,
        timeMs: TIME_MS,
        seed: 1,
        valueBytesMax: request.valueBytesMax,
        deadlineMs: monotonicMs() + READ_MS,
      })
      return results
    }
    if (as === 'draft') return await this.#draft(request)
    if (as === 'offline') return this.#offline(request)
    if (as === 'batch')
      return this.#apply(request, batchRequest({ steps: statements, state: this.#sessionOf(request) }))
    return this.#apply(request, { statements, transaction })
  }

  /** The commit replays the draft's steps, and fails if a result differs. Nothing else has written, so none may. */
  async #draft(request: Request): Promise<readonly SqlResult[]> {
    const { stepsMax = AMPLE_STEPS, countsWork = false, databaseBytesMax, valueBytesMax } = request
    const state = this.#sessionOf(request)
    const limits = {
      stepsMax,
      countsWork,
      valueBytesMax,
      ...(databaseBytesMax !== undefined && { databaseBytesMax }),
    }
    const draft = localDraft(this.#warm, NAMESPACE, { state, limits }, { now: () => TIME_MS, seed: 1 })
    const outcome = await draft
      .run([stmt('BEGIN'), ...statementsOf(request), stmt('COMMIT')])
      .catch((error) => {
        if (!DRAFT_ERRORS.includes(error.code)) throw error
      })
    draft.close()
    const errors = outcome?.results.filter((result) => result.kind === 'error') ?? []
    if (outcome?.commit === undefined) return errors
    const results = this.#apply({ ...request, isTrial: false }, outcome.commit)
    const [last] = batchOutcomeOf(results, { steps: [stmt('COMMIT')], state }).results
    // Only the commit checks new rules, counts pages, and pays for capturing changes.
    const ownReasons = ['rule-broken', ...(this.#setup.captures ? ['timeout'] : [])]
    if (request.changedBytesMax !== undefined) ownReasons.push('database-full')
    if (last?.kind !== 'error') this.#count('commits of drafts', 1)
    else if (!ownReasons.includes(last.details?.reason ?? ''))
      throw new Finding('a commit differs from its draft', last.message)
    return [...errors, ...results]
  }

  #sessionOf({ isStream, isMarked }: Request): SessionState {
    const settings = {
      foreign_keys: Number(this.#setup.foreignKeys ?? false),
      ...(isStream && { strict_quotes: 1 }),
      ...(isMarked && { keeps_children: 1 }),
    }
    return { ...NEW_SESSION, settings }
  }

  #offline(request: Request): readonly SqlResult[] {
    this.#device ??= new Device(this.#setup)
    const [registration, write] = this.#device.entriesFor(request, this.#warm)
    this.#apply({ statements: [] }, registration)
    const results = this.#apply(request, write)
    const [row] = rowsIn(this.#warm)(
      `SELECT last, refused FROM debros_devices WHERE device = '${write.device?.id}'`,
    )
    const [rejection] = JSON.parse(String(row?.[1] ?? '[]'))
    if (rejection?.message !== undefined) return [{ kind: 'error', message: rejection.message }]
    if (row?.[0] === 2) this.#count('applied offline writes', 1)
    return results
  }

  #apply(
    {
      caller,
      stepsMax = AMPLE_STEPS,
      countsWork,
      isTrial,
      databaseBytesMax,
      changedBytesMax = 2 ** 30,
      valueBytesMax,
      qualifyColumns = false,
    }: Request,
    body: Body,
  ): readonly SqlResult[] {
    const index = this.#outcomes.length + 1
    const command: SqlCommand = {
      ...{ namespace: NAMESPACE, mode: 'request', transaction: false, featureLevel: NEWEST_LEVEL },
      ...{ timeMs: TIME_MS + index, seed: index, caller, stepsMax, countsWork, isTrial, databaseBytesMax },
      ...{ valueBytesMax, changedBytesMax, qualifyColumns },
      ...body,
    }
    const item = { index, command, request: tag(String(index)), wantResults: true }
    const before = contentOf(this.#warm)
    const outcome = this.#warm.apply([item])[0] as SqlOutcome
    this.#outcomes.push(timeless(outcome))
    for (const other of this.#others) this.#compare(other, other.apply(item))
    this.#readers?.apply(item)
    if (outcome.kind === 'done') this.#expectBounded(command, outcome.result)
    if (isUndone(command, outcome)) {
      this.#count('undone requests', 1)
      if (contentOf(this.#warm) !== before)
        throw new Finding('a request that is reported as undone has changed the database')
    }
    return outcome.kind === 'done' ? outcome.result : []
  }

  #expectBounded({ device }: SqlCommand, results: readonly SqlResult[]): void {
    const { resultBytesMax = Infinity } = this.#setup
    const messages = results.flatMap((result) => (result.kind === 'error' ? [result.message] : []))
    if (messages.some(({ length }) => length > SQL_MESSAGE_LENGTH_MAX + SUFFIX_LENGTH))
      throw new Finding('a message is not cut')
    if (messages.some((message) => /^the results .* nothing of/.test(message)))
      this.#count('oversized results', 1)
    const values = results.flatMap((result) => (result.kind === 'rows' ? result.values.flat() : []))
    // Blobs and texts are compared by length, which is at most their size.
    const bytes = values.reduce<number>((sum, value) => sum + (Object(value).length ?? 0), 0)
    if (bytes > resultBytesMax && device === undefined) throw new Finding('results exceed their budget')
  }

  /** The digest includes the stored outcomes and the captured changes. */
  #compare({ path, engine }: Replica, outcomes: readonly SqlOutcome[]): void {
    if (outcomes.length === 0) return
    if (path === 'other capture') {
      // Capturing is work, so a budget ends elsewhere.
      if (/timeout|forgotten/.test(inspect([outcomes, this.#outcomes.at(-1)], { depth: 6 })))
        this.#others = this.#others.filter((other) => other.path !== path)
      else if (contentOf(engine) !== contentOf(this.#warm))
        throw new Finding('capturing changes alters the pages')
      return
    }
    if (path !== 'unawaited')
      expectSame(
        `the path "${path}" has another outcome`,
        outcomes.map(timeless),
        this.#outcomes.slice(-outcomes.length),
      )
    if (digestOf(engine) !== digestOf(this.#warm)) throw new Finding(`the path "${path}" has another digest`)
  }

  #count(what: string, count: number): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + count
  }

  [Symbol.dispose](): void {
    this.#stock?.[Symbol.dispose]()
    this.#stock = undefined
  }
}

function timeless(outcome: SqlOutcome): unknown {
  return outcome.kind === 'done' ? outcome.result.map((result) => ({ ...result, time: 0 })) : outcome
}

function isUndone({ transaction, device }: SqlCommand, outcome: SqlOutcome): boolean {
  if (outcome.kind !== 'done') return true
  const errors = outcome.result.filter((result) => result.kind === 'error')
  if (errors.length === 0) return false
  if (errors.some(({ message }) => message.includes('nothing of the request was done'))) return true
  if (transaction && device === undefined) return true
  return errors.length === outcome.result.length && errors.every(({ details }) => !details?.keptChanges)
}

/** A hash of the database file. A commit that changes nothing may still advance the two counters in its header. */
function contentOf(engine: SqlEngine): string {
  const [snapshot, hash] = [engine.snapshotDatabase(NAMESPACE), createHash('sha1')]
  hash.update((snapshot.next() ?? new Uint8Array()).fill(0, 24, 28).fill(0, 92, 100))
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) hash.update(chunk)
  snapshot.release()
  return hash.digest('hex')
}
