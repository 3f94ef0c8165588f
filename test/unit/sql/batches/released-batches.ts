/**
 * Writes `test/fixtures/batches-0.2.0.json`: batches at feature level 5, and the bytes that they leave. It needs the
 * compiled `src` of version 0.2.0, because today's code only replays such batches:
 *
 *    node test/unit/sql/batches/released-batches.ts ../0.2.0/dist/build-… > test/fixtures/batches-0.2.0.json
 */
import { createHash } from 'node:crypto'

const MODULES = [
  'index',
  'batches/plan',
  'drafts/draft-session',
  'pages/block-file',
  'session/session',
  'sqlite/sqlite-binary',
  'text/analysis-cache',
]

const LEVEL = 5
const TIME_MS = Date.UTC(2030, 0, 2)
const STATE = { lastInsertId: 2n ** 60n, changes: 3n, totalChanges: 4n, settings: { foreign_keys: 1 } }
const ENDLESS = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n'
const SCHEMA = 'CREATE TABLE t (id INTEGER PRIMARY KEY, v VarChar(9) UNIQUE)'

const step = (sql, rest = {}) => ({ sql, positional: [], named: {}, ...rest })
const base64 = (bytes) => Buffer.from(bytes).toString('base64')

/** `load`: imports a module of `src/sql`. */
async function recordBatches(load) {
  const sql = Object.assign({}, ...(await Promise.all(MODULES.map(load))))
  const binary = sql.compileByLevel()(LEVEL)
  const engine = new sql.SqlEngine({ binary }, {})
  engine.useFeatureLevel(LEVEL)
  const entries = []
  const apply = (request, limits = {}) => {
    const index = entries.length + 1
    const head = { namespace: 'default', mode: 'request', transaction: false, timeMs: TIME_MS, seed: index }
    const entry = sql.encodeSqlEntry({
      request: { id: `${index}`.padEnd(16, '.'), since: 0, timeMs: TIME_MS },
      command: { ...head, featureLevel: LEVEL, ...request, ...limits },
    })
    entries.push(base64(entry))
    return engine.apply([{ index, wantResults: true, ...new sql.SqlEntryDecoder().decode(entry) }])[0].result
  }
  const batch = (steps, limits?) => apply(sql.batchRequest({ steps, state: STATE }, LEVEL), limits)
  const commit = (...texts) => {
    const analyses = Object.assign(new sql.AnalysisCache(), { featureLevel: LEVEL })
    const components = { sessions: new sql.SessionFactory(binary, false), analyses, now: () => TIME_MS }
    const replay = { state: STATE, seed: 7, salt: 'sält', steps: [] }
    const draft = new sql.DraftSession(components, new sql.BlockFile(), {
      limits: {},
      replay,
      sizes: sql.DEFAULT_SQL_LIMITS,
    })
    return draft.run(['BEGIN', ...texts, 'COMMIT'].map((text) => step(text))).commit
  }

  const duplicate = "INSERT INTO t (v) VALUES ('a'), ('a')"
  const transaction = commit(
    SCHEMA,
    "INSERT INTO t (v) VALUES ('b') RETURNING random(), 1.0",
    duplicate,
    'SELEC',
  )
  const failed = { type: 'error', step: 1 }
  const conds = [failed, { type: 'not', cond: { type: 'is_autocommit' } }, { type: 'and', conds: [] }]
  apply(transaction)
  apply(transaction) // a conflict
  batch([
    step('SELECT ?, ?, ?, ?, ?, ?, v FROM t', {
      positional: [-1, 1.5, { real: 2 }, 2n ** 62n, null, Uint8Array.of(1)],
    }),
  ])
  batch([
    step('PRAGMA recursive_triggers = 1'),
    step(duplicate.replace('INSERT', 'INSERT OR FAIL')),
    step('SELECT * FROM t', { condition: { type: 'or', conds }, wantsRows: false }),
    step('SELECT 1', { condition: { type: 'ok', step: 1 } }),
  ])
  batch([step('DELETE FROM t WHERE id = 1'), step('BEGIN'), step('SELECT * FROM missing')])
  batch([step("INSERT INTO t (v) VALUES ('c')"), step(ENDLESS), step('SELECT 1')], { stepsMax: 10_000 })
  batch([step('INSERT INTO t (v) VALUES (zeroblob(1e5))')], { databaseBytesMax: 0 })

  const { statements, batch: plan } = sql.describeRequest('SELECT v, ?, :b FROM t', LEVEL)
  const description = [plan, engine.query('default', statements, { batch: plan })]
  // It has the databases and the remembered results.
  const [snapshot, hash] = [engine.snapshot(), createHash('sha256')]
  for (let chunk = snapshot.next(); chunk !== undefined; chunk = snapshot.next()) hash.update(chunk)
  const digesting = engine.digest()
  let digest = digesting.step()
  while (digest === undefined) digest = digesting.step()
  return { entries, description, snapshot: hash.digest('hex'), digest }
}

if (import.meta.main) {
  const recorded = await recordBatches((name) => import(`${process.argv[2]}/sql/${name}.js`))
  console.log(JSON.stringify(recorded, null, 2))
}
