/**
 * An entry has one result. Replicas apply the same failing statements warm, cold, after a snapshot, in shared transactions,
 * and with each way of counting a budget forced. Their bytes, results and captured changes must be equal, and equal plain
 * SQLite's.
 */

import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import initSqlJs from 'sql.js'
import { describe, expect, it } from 'vitest'
import { KEPT, NEWEST_LEVEL } from '../../src/base/index.ts'
import { batchRequest } from '../../src/sql/batches/plan.ts'
import { type SqlApplyItem, SqlEngine, type SqlResult } from '../../src/sql/index.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { compileByLevel } from '../../src/sql/sqlite/sqlite-binary.ts'
import { FORCED_PATHS } from '../fuzz/oracles/replica.ts'
import { runs } from '../runs.ts'
import { restoreInto, resultsOf, snapshotOf, stmt, tag } from '../unit/sql/support.ts'
import { ChangedCopy, eventsOf } from './changed-copy.ts'
import {
  ampleLimits,
  type FailingRequest,
  FULL_TEXT,
  failingRequest,
  SCHEMA,
  TABLES,
  tightLimits,
} from './failing-statements.ts'
import { type Answer, SqliteSession, WHOLE } from './sqlite-session.ts'

const binaryFor = compileByLevel()

interface Setting {
  readonly level: number
  readonly foreignKeys: boolean
  readonly hasFullText: boolean
}

const setting = (level: number) =>
  fc.record({ level: fc.constant(level), foreignKeys: fc.boolean(), hasFullText: fc.boolean() })

function engineOf({ level, foreignKeys }: Setting, binary = binaryFor(level)): SqlEngine {
  const engine = new SqlEngine({ binary }, { foreignKeys })
  engine.useFeatureLevel(level)
  engine.configureChanges({ serviceId: '', rowIdsOnly: false, tableFilter: '^(?!words)' }, 0)
  return engine
}

function setUp({ hasFullText, level }: Setting): FailingRequest {
  const engineDecides = level >= 9 ? ['PRAGMA debros_foreign_keys = OFF'] : []
  const script = [...engineDecides, ...SCHEMA, ...(hasFullText ? [FULL_TEXT] : [])].map((sql) => [sql])
  return { script, mode: 'execute', transaction: false, limits: { stepsMax: 0 } }
}

type Entry = FailingRequest & { readonly as?: 'batch' | 'restricted' | undefined }

function itemOf({ script, limits, as, ...rest }: Entry, i: number, featureLevel: number): SqlApplyItem {
  const steps = script.flat().map((sql) => stmt(sql))
  const body =
    as === 'batch'
      ? { ...batchRequest({ steps, state: NEW_SESSION }), mode: 'request' as const, transaction: false }
      : { statements: script.map((text) => stmt(text.join('; '))) }
  const caller = as === 'restricted' ? { id: 'anna' } : undefined
  const command = { namespace: 'n', timeMs: 0, seed: i, featureLevel, caller, ...limits, ...rest, ...body }
  return { index: i + 1, command, request: tag(`${i}`, 0, 0), wantResults: true }
}

/** With the details of errors. */
function outcomeOf(engine: SqlEngine, item: SqlApplyItem) {
  const outcome = engine.apply([item])[0]!
  if (outcome.kind !== 'done') return outcome
  return { ...outcome, result: outcome.result.map((each) => ('time' in each ? { ...each, time: 0 } : each)) }
}

/** Returns the warm replica, after comparing the others with it. Snapshots include results and captured changes. */
function applyEverywhere(
  given: Setting,
  items: readonly SqlApplyItem[],
  see: (outcome: ReturnType<typeof outcomeOf>, i: number, warm: SqlEngine) => void = () => {},
): SqlEngine {
  const binary = binaryFor(given.level)
  const [warm, cold, restored, batched] = [0, 1, 2, 3].map(() => engineOf(given))
  // Older levels have another result on these paths, so their replicas have to agree on the path instead.
  const forced =
    given.level < 6 ? [] : Object.values(FORCED_PATHS).map((force) => engineOf(given, force(binary)))
  for (const [i, item] of items.entries()) {
    warm.query('n', [stmt('SELECT * FROM source, temp.sqlite_schema'), stmt('PRAGMA integrity_check')])
    warm.classify('n', 'statements' in item.command ? item.command.statements : [])
    cold.dropSessions()
    restoreInto(restored, snapshotOf(restored))
    const outcome = outcomeOf(warm, item)
    for (const other of [cold, restored, ...forced]) expect(outcomeOf(other, item)).toEqual(outcome)
    see(outcome, i, warm)
  }
  batched.apply(items.map((item) => ({ ...item, wantResults: false })))
  const state = snapshotOf(warm)
  for (const other of [cold, restored, batched, ...forced]) expect(snapshotOf(other).equals(state)).toBe(true)
  return warm
}

type Rows = (sql: string) => readonly (readonly unknown[])[]

const rowsIn =
  (engine: SqlEngine): Rows =>
  (sql) => {
    const [result] = engine.query('n', [stmt(sql)])
    return result?.kind === 'rows' ? result.values : []
  }

function contentOf(rows: Rows): unknown {
  return ['sqlite_schema', ...Object.keys(TABLES)].map((name) =>
    rows(name === 'sqlite_schema' ? 'SELECT sql FROM sqlite_schema' : `SELECT rowid, * FROM ${name}`),
  )
}

/** The captured changes alone must lead to the stored rows. */
function expectCaptured(engine: SqlEngine): void {
  const copy = new ChangedCopy()
  const { messages } = engine.changes(0, { bytesMax: 2 ** 30, messagesMax: 1_000 })
  for (const event of eventsOf(messages)) copy.apply(event)
  for (const [name, columns] of Object.entries(TABLES)) {
    const stored = rowsIn(engine)(`SELECT ${columns} FROM ${name}`).map((row) => JSON.stringify(row))
    expect(copy.rowsOf(name, columns), name).toEqual(stored.sort())
  }
}

function answerOf(result: SqlResult): Answer {
  if (result.kind === 'write') return { id: Number(result.lastInsertId), changes: result.rowsAffected }
  if (result.kind !== 'error') return { rows: result.kind === 'rows' ? result.values : [] }
  return { error: result.details?.reason === 'refused' ? WHOLE : result.message.replace(KEPT, '') }
}

const some = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 1, maxLength: 8, size: 'max' })
const limits = fc.oneof(ampleLimits, tightLimits)

/** Plain SQLite has another result for these. The first two would show what a connection has done before. */
const special = fc
  .tuple(
    fc.constantFrom(
      'PRAGMA database_list',
      'VACUUM; SELECT nope',
      'EXPLAIN UPDATE stock SET qty = 1',
      'ALTER TABLE stock ALTER COLUMN qty TO qty INTEGER UNIQUE',
    ),
    limits,
  )
  .map(([sql, limits]): Entry => ({ script: [[sql]], mode: 'request', transaction: false, limits }))

const RULES: Entry = {
  script: [
    [
      `INSERT INTO debros_rules (on_table, action, allow)
        SELECT t.column1, a.column1, iif(t.column1 = 'stock', 'qty < 4', '1')
        FROM (VALUES ('stock'), ('log'), ('item'), ('late'), ('alarm')) t,
          (VALUES ('read'), ('insert'), ('update'), ('delete')) a`,
    ],
  ],
  mode: 'execute',
  transaction: false,
  limits: { stepsMax: 0 },
}

function anyEntry(level: number): fc.Arbitrary<Entry> {
  const as = fc.constantFrom<Entry['as']>(undefined, undefined, ...(level < 5 ? [] : ['batch', 'restricted']))
  const entry = fc.tuple(failingRequest(limits), as).map(([request, as]) => ({ ...request, as }))
  return fc
    .oneof({ weight: 9, arbitrary: entry }, special)
    .map((one) => (level < 5 ? { ...one, limits: { stepsMax: one.limits.stepsMax } } : one))
}

describe('failing statements', () => {
  it('have the results, rows and captured changes of plain SQLite on every replica', async () => {
    const sqlJs = await initSqlJs({ useOldExtensionFunctions: false } as object)
    const property = fc.asyncProperty(
      setting(NEWEST_LEVEL),
      some(failingRequest(ampleLimits)),
      async (given, random) => {
        await turn() // releases the engines of the previous run
        using model = new SqliteSession(new sqlJs.Database(), given.foreignKeys)
        const requests = [setUp(given), ...random]
        const items = requests.map((request, i) => itemOf(request, i, given.level))
        const engine = applyEverywhere(given, items, (outcome, i) =>
          expect(resultsOf(outcome).map(answerOf)).toEqual(model.run(requests[i])),
        )
        expect(contentOf(rowsIn(engine))).toEqual(contentOf((sql) => model.rows(sql)))
        expectCaptured(engine)
      },
    )
    await fc.assert(property, { numRuns: runs(40) })
  })

  // The fuzzer does this for the newest level.
  it.each([3, 4, 5, 6])(
    'have one result at feature level %i, however warm a replica is',
    { tags: 'ci' },
    async (level) => {
      const property = fc.asyncProperty(setting(level), some(anyEntry(level)), async (given, random) => {
        await turn()
        const entries = [setUp(given), ...(level < 5 ? [] : [RULES]), ...random]
        applyEverywhere(
          given,
          entries.map((entry, i) => itemOf(entry, i, level)),
        )
      })
      await fc.assert(property, { numRuns: runs(8) })
    },
  )
})
