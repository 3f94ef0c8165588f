/**
 * Each request behaves as if it had its own connection. Random scripts, sent as one request each, must have the same
 * results as on a connection of plain SQLite. Replicas must end up with the same bytes, whatever their batches are,
 * after restores, and with other instances of SQLite.
 */
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import initSqlJs, { type SqlJsStatic } from 'sql.js'
import { beforeAll, describe, expect, it } from 'vitest'
import { KEPT, NEWEST_LEVEL } from '../../src/base/index.ts'
import { type SqlApplyItem, type SqlCommand, SqlEngine, type SqlResult } from '../../src/sql/index.ts'
import type { SqliteBinary } from '../../src/sql/sqlite/sqlite-binary.ts'
import { runs } from '../runs.ts'
import { binary, restoreInto, resultsOf, snapshotOf, stmt } from '../unit/sql/support.ts'
import { ChangedCopy, eventsOf } from './changed-copy.ts'
import {
  data,
  type Request,
  reading,
  request,
  SCHEMA,
  scriptOf,
  setting,
  temporary,
  transaction,
} from './sql-script-generator.ts'
import { type Answer, LEFT_OPEN, SqliteSession, WHOLE } from './sqlite-session.ts'

function answerOf(result: SqlResult): Answer {
  switch (result.kind) {
    case 'rows':
      return { rows: result.values }
    case 'write':
      return { id: Number(result.lastInsertId), changes: result.rowsAffected }
    case 'empty':
      return { rows: [] }
    case 'error':
      return {
        error: / the whole request|no effect in a transaction/.test(result.message)
          ? WHOLE
          : result.message.replace(KEPT, ''),
      }
  }
}

/** The schema and all rows. */
function contentOf(rows: (sql: string) => readonly (readonly unknown[])[]): unknown {
  const objects = rows('SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY type, name')
  const tables = objects.filter(([type]) => type === 'table').map(([, name]) => name)
  return {
    objects,
    rows: tables.map((name) => [name, rows(`SELECT rowid, * FROM main."${name}"`)]),
    version: rows('PRAGMA user_version'),
  }
}

function commandOf({ script, ...options }: Request, seed: number): SqlCommand {
  const statements = script.map((string) => stmt(string.join('; ')))
  return { namespace: 'n', statements, timeMs: 0, seed, featureLevel: NEWEST_LEVEL, ...options }
}

const ALONE = { mode: 'execute', transaction: false, stepsMax: 0 } as const
const ENGINE_DECIDES = 'PRAGMA debros_foreign_keys = OFF'
const SET_UP: Request = { script: [ENGINE_DECIDES, ...SCHEMA].map((sql) => [sql]), ...ALONE }
/** Runs before and after each script, and must not notice it. */
const PLAIN: Request = { script: [["INSERT INTO log VALUES ('plain', 0)"]], ...ALONE }

const DEFERRED: Request = {
  ...ALONE,
  mode: 'request',
  script: [['PRAGMA defer_foreign_keys = ON'], ['ALTER TABLE u RENAME TO w'], ['PRAGMA defer_foreign_keys']],
}

function itemsOf(requests: readonly Request[]): SqlApplyItem[] {
  return requests.map((each, i) => ({ index: i + 1, command: commandOf(each, i), wantResults: true }))
}

/** Instances with so much memory in use that the engine runs every entry again in a new one, to be safe. */
const large: SqliteBinary = {
  instantiate: () => {
    const instance = binary.instantiate()
    instance.api._malloc(1024 * 1024 * 1024)
    return instance
  },
}

const sizes = fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 5 })

/** Applies requests in batches of these sizes. Some sizes also restart or restore the replica. */
function otherReplica(
  requests: readonly Request[],
  sizes: readonly number[],
  foreignKeys: boolean,
): SqlEngine {
  const items = itemsOf(requests)
  const start = (from: SqliteBinary = binary): SqlEngine => new SqlEngine({ binary: from }, { foreignKeys })
  let engine = start()
  for (let at = 0, batch = 0; at < items.length; batch++) {
    const size = sizes[batch % sizes.length] as number // there is one
    engine.apply(items.slice(at, at + size).map((item) => ({ ...item, wantResults: false })))
    at += size
    if (size === 2) engine.dropSessions()
    if (size < 3 || size > 4) continue
    const restored = start(size === 4 ? large : binary)
    restoreInto(restored, snapshotOf(engine))
    engine = restored
  }
  return engine
}

function rowsIn(engine: SqlEngine, sql: string): readonly (readonly unknown[])[] {
  const [result] = engine.query('n', [stmt(sql)])
  return result?.kind === 'rows' ? result.values : []
}

describe('sql scripts', () => {
  let sqlJs: SqlJsStatic
  beforeAll(async () => {
    // Uses SQLite's own functions instead of the replacements by sql.js.
    sqlJs = await initSqlJs({ useOldExtensionFunctions: false } as object)
  })

  it('have the same results as on a connection of SQLite', { tags: 'ci' }, async () => {
    const scripts = fc.array(request, { minLength: 1, maxLength: 4 })
    await fc.assert(
      fc.asyncProperty(scripts, fc.boolean(), sizes, async (scripts, foreignKeys, sizes) => {
        await turn() // releases the engines of the previous run
        using model = new SqliteSession(new sqlJs.Database(), foreignKeys)
        const requests = [SET_UP, ...scripts.flatMap((script) => [PLAIN, script, PLAIN])]
        const items = itemsOf(requests)
        const engine = new SqlEngine({ binary }, { foreignKeys })
        for (const [i, item] of items.entries()) {
          const answers = resultsOf(engine.apply([item])[0]).map(answerOf)
          expect(answers, JSON.stringify(requests[i])).toEqual(model.run(requests[i] as Request))
        }
        expect(contentOf((sql) => rowsIn(engine, sql))).toEqual(contentOf((sql) => model.rows(sql)))
        expect(snapshotOf(otherReplica(requests, sizes, foreignKeys)).equals(snapshotOf(engine))).toBe(true)
      }),
      { numRuns: runs(50), examples: [[[DEFERRED], false, [1]]] },
    )
  })

  it('leave the same state on every replica when a limit ends them', async () => {
    const limited = request.chain((each) =>
      fc.constantFrom(50, 300, 1_000, 5_000).map((stepsMax) => ({ ...each, stepsMax })),
    )
    await fc.assert(
      fc.asyncProperty(fc.array(limited, { minLength: 1, maxLength: 6 }), sizes, async (scripts, sizes) => {
        await turn()
        const requests = [SET_UP, ...scripts]
        const engine = new SqlEngine({ binary })
        for (const item of itemsOf(requests)) engine.apply([item])
        expect(snapshotOf(otherReplica(requests, sizes, false)).equals(snapshotOf(engine))).toBe(true)
      }),
      { numRuns: runs(30) },
    )
  })

  it('count the same changes on every replica when a commit fails', () => {
    const items = itemsOf([SET_UP, { ...ALONE, script: [['DELETE FROM p']], stepsMax: 400_000_000 }])
    const counts = [binary, large].map((from) => {
      const engine = new SqlEngine({ binary: from }, { foreignKeys: true })
      engine.apply(items)
      return rowsIn(engine, 'SELECT total_changes()')
    })
    expect(counts[1]).toEqual(counts[0])
  })

  it('have the same results as reads', async () => {
    const script = scriptOf(fc.oneof({ weight: 3, arbitrary: reading }, transaction, setting))
    using model = new SqliteSession(new sqlJs.Database(), false)
    const engine = new SqlEngine({ binary })
    engine.apply(itemsOf([SET_UP, PLAIN]))
    for (const each of [SET_UP, PLAIN]) model.run(each)
    fc.assert(
      fc.property(script, (script) => {
        const { statements } = commandOf({ script, ...ALONE }, 0)
        const expected = model.run({ script, mode: 'request', transaction: false })
        const answers = engine.query('n', statements).map(answerOf)
        for (const [i, answer] of answers.entries()) {
          const other = expected[i] as Answer
          if ('error' in other && other.error.endsWith(LEFT_OPEN)) continue // reads have nothing to roll back
          if ('id' in other) expect(answer).toEqual({ rows: [] })
          else expect(answer).toEqual(other)
        }
      }),
      { numRuns: runs(200) },
    )
  })

  it('have only lasting changes captured', async () => {
    const statement = fc.oneof({ weight: 5, arbitrary: data }, transaction, temporary, setting)
    const scripts = fc.array(fc.tuple(scriptOf(statement), fc.boolean()), { minLength: 1, maxLength: 6 })
    await fc.assert(
      fc.asyncProperty(scripts, async (scripts) => {
        await turn()
        const requests = scripts.map(([script, transaction]): Request => ({ ...ALONE, script, transaction }))
        const items = itemsOf([SET_UP, ...requests])
        const [engine, plain] = [new SqlEngine({ binary }), new SqlEngine({ binary })]
        engine.configureChanges({ serviceId: '', rowIdsOnly: false, tableFilter: '' }, 0)
        const copy = new ChangedCopy()
        for (const item of items) {
          const answers = resultsOf(engine.apply([item])[0]).map(answerOf)
          expect(answers).toEqual(resultsOf(plain.apply([item])[0]).map(answerOf))
          const { messages } = engine.changes(item.index - 1, { bytesMax: 1e9, messagesMax: 1 })
          for (const event of eventsOf(messages)) copy.apply(event)
          for (const [table, columns] of Object.entries(COLUMNS)) {
            const rows = rowsIn(engine, `SELECT ${columns.join()} FROM main.${table}`)
            const sorted = rows.map((row) => JSON.stringify(row)).sort()
            expect(copy.rowsOf(table, columns), JSON.stringify(item.command)).toEqual(sorted)
          }
        }
      }),
      { numRuns: runs(40) },
    )
  })
})

const COLUMNS = { p: ['id', 'n', 's'], c: ['id', 'p'], d: ['id', 'p'], log: ['what', 'n'] }
