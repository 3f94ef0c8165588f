/** However deeply a statement nests, it gets an ordinary error long before a worker's stack of 4 MB is used up. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { describe, expect, it, onTestFinished } from 'vitest'
import { sqliteCode } from '../../../src/sql/shipped-sqlite.ts'

const TOO_DEEP = 'expressions, queries, views and triggers are nested too deeply'
const TALL = '+1'.repeat(900)

const times = (count: number, text: (i: number) => string) => Array.from({ length: count }, (_, i) => text(i))
const nest = (count: number, around: (inner: string) => string, core = 'SELECT 1') =>
  times(count, () => '').reduce(around, core)
const chain = (count: number, text: (previous: string, next: string) => string) =>
  times(count, (i) => text(`c${i}`, `c${i + 1}`))
const ctes = (expression: string) =>
  `WITH ${chain(80, (a, b) => `${b} AS (SELECT ${expression} AS a FROM ${a})`)} INSERT INTO c0 SELECT * FROM c80`
const subqueries = (count: number, tall: string) =>
  nest(count, (inner) => `SELECT (SELECT 1 FROM (${inner}))${tall}`)

/** The error of the last request, or 'done'. The database must still work afterwards. */
async function outcomeOf(requests: string[]): Promise<string> {
  const worker = new Worker(new URL('./nesting-worker.ts', import.meta.url), {
    workerData: {
      code: sqliteCode(),
      requests: ['CREATE TABLE c0 (a)', ...requests, 'INSERT INTO c0 VALUES (1)'],
    },
    resourceLimits: { stackSizeMb: 2.5 },
  })
  onTestFinished(() => worker.terminate().then(() => {}))
  const [outcomes] = await once(worker, 'message')
  expect(outcomes.toSpliced(-2, 1).filter((outcome) => outcome !== 'done')).toEqual([])
  return outcomes.at(-2)
}

describe('nesting', { tags: 'ci' }, () => {
  it.each(
    Object.entries({
      'generated columns': [
        `CREATE TABLE t (c0, ${chain(80, (a, b) => `${b} AS (${nest(400, (x) => `abs(${x})`, a)})`)})`,
      ],
      'flattened CTEs': [ctes(`a${TALL}`)],
      'flattened CTEs, nested to the right': [ctes(nest(600, (x) => `1+(${x})`, 'a'))],
      'compound queries': [
        nest(40, (inner) => `SELECT * FROM (${inner} LIMIT 1)${' UNION SELECT 1'.repeat(490)}`),
      ],
      subqueries: [subqueries(100, TALL)],
      'subqueries in a view': [`CREATE VIEW v AS ${subqueries(100, TALL)}`],
      views: [
        chain(100, (a, b) => `CREATE VIEW ${b} AS SELECT (SELECT a FROM ${a})${TALL} AS a`).join(';'),
        'SELECT * FROM c100',
      ],
      'plain views': [
        chain(1_100, (a, b) => `CREATE VIEW ${b} AS SELECT a FROM ${a}`).join(';'),
        'SELECT * FROM c1100',
      ],
      'views, of which some are resolved already': [
        chain(1_100, (a, b) => `CREATE VIEW ${b} AS SELECT a FROM ${a}`).join(';'),
        'SELECT * FROM c550',
        'SELECT * FROM c250',
        'INSERT INTO c0 SELECT * FROM c1100',
      ],
      'full-text tables with external content': [
        chain(100, (a, b) => `CREATE VIRTUAL TABLE ${b} USING fts4 (a, content=${a})`).join(';'),
        'SELECT * FROM c100',
      ],
    }),
  )('of %s is limited', async (_name, requests) => {
    expect(await outcomeOf(requests)).toBe(TOO_DEEP)
  })

  it('in one view does not keep the tables from being listed', async () => {
    const views = chain(12, (a, b) => `CREATE VIEW ${b} AS SELECT (SELECT a FROM ${a})${TALL} AS a`)
    expect(await outcomeOf([views.join(';'), 'PRAGMA table_list', 'SELECT * FROM pragma_table_list'])).toBe(
      'done',
    )
  })

  it('of a rule is limited', async () => {
    const views = chain(12, (a, b) => `CREATE VIEW ${b} AS SELECT (SELECT a FROM ${a})${TALL} AS a`)
    const rule = "INSERT INTO debros_rules (on_table, action, allow) VALUES ('c0', 'read', 'a IN c12')"
    expect(await outcomeOf([views.join(';'), rule])).toContain(
      `the rule for read on c0 is wrong: ${TOO_DEEP}`,
    )
  })

  it("of one kind can reach SQLite's own limit", async () => {
    const triggers = chain(990, (a, b) =>
      [
        `CREATE TABLE ${b} (a)`,
        `CREATE TRIGGER on_${a} AFTER UPDATE ON ${a} BEGIN
          INSERT INTO ${b} (rowid) VALUES (1) ON CONFLICT DO UPDATE SET a = 1; END`,
      ].join(';'),
    )
    const requests = [`SELECT 1${'+1'.repeat(998)}`, `SELECT 1${' UNION SELECT 1'.repeat(499)}`]
    expect(await outcomeOf([...requests, triggers.join(';'), 'UPDATE c0 SET a = 1'])).toBe('done')
  })

  it("of an R*Tree's nodes is limited", async () => {
    const nodes = 'WITH RECURSIVE n (i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n WHERE i < 50000)'
    const requests = [
      'CREATE VIRTUAL TABLE r USING rtree (id, a, b); INSERT INTO r VALUES (1, 1, 1)',
      `${nodes} INSERT INTO r_node SELECT i, data FROM n, r_node WHERE nodeno = 1`,
      'INSERT INTO r_parent SELECT nodeno, nodeno - 1 FROM r_node WHERE nodeno > 1',
      'UPDATE r_rowid SET nodeno = 50000',
      'DELETE FROM r WHERE id = 1',
    ]
    expect(await outcomeOf(requests)).toBe('database disk image is malformed')
  })
})
