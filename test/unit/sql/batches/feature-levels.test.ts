/** A batch keeps the encoding of the feature level at which it was made. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BATCH_LEVEL, FAILURES_LEVEL } from '../../../../src/base/index.ts'
import { batchOutcomeOf } from '../../../../src/sql/batches/outcome.ts'
import { DraftSession } from '../../../../src/sql/drafts/draft-session.ts'
import { ResultEncoder } from '../../../../src/sql/engine/result-codec.ts'
import { DEFAULT_SQL_LIMITS } from '../../../../src/sql/index.ts'
import { BlockFile } from '../../../../src/sql/pages/block-file.ts'
import { NEW_SESSION } from '../../../../src/sql/portable/index.ts'
import { SessionFactory } from '../../../../src/sql/session/session.ts'
import { compileByLevel } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../../../../src/sql/text/analysis-cache.ts'
import { resultsOf, statementsOf } from '../support.ts'
import { recordBatches } from './released-batches.ts'
import { atomically, BatchEngine, batchOf, batchRequest, brief, WITH_KEYS } from './support.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const binary = compileByLevel()

test('at level 5, entries, digests of steps and remembered results have the bytes of 0.2.0', async () => {
  const released = JSON.parse(readFileSync(join(ROOT, 'test/fixtures/batches-0.2.0.json'), 'utf8'))
  expect(await recordBatches((name) => import(join(ROOT, `src/sql/${name}.ts`)))).toEqual(released)
})

test('at level 6, an outcome is remembered with the same bytes by every version', () => {
  const db = new BatchEngine()
  const batch = batchOf(atomically("SELECT 1 AS a, 2.0 AS b, 'c' AS c", 'SELEC'), WITH_KEYS)
  const [outcome] = db.engine.apply([db.item(batchRequest(batch, FAILURES_LEVEL))])
  const bytes = new ResultEncoder().encode(resultsOf(outcome), Infinity)
  expect(Buffer.from(bytes).toString('base64')).toMatchInlineSnapshot(
    `"AgVaCgISAAonEiUKAwoBYQoDCgFiCgMKAWMSFAoCCAIKCREAAAAAAAAAQAoDGgFjChEKD1NRTF9QQVJTRV9FUlJPUgoACgISABISIhAKDGZvcmVpZ25fa2V5cxABBBpuZWFyICJTRUxFQyI6IHN5bnRheCBlcnJvcgEGc3ludGF4AA=="`,
  )
})

test.each([BATCH_LEVEL, FAILURES_LEVEL])('a draft of level %i with errors commits at level 6', (level) => {
  const analyses = Object.assign(new AnalysisCache(), { featureLevel: level })
  const draft = new DraftSession(
    { sessions: new SessionFactory(binary(level), false), analyses, now: () => 0 },
    new BlockFile(),
    { limits: {}, replay: { state: NEW_SESSION, seed: 1, salt: '', steps: [] }, sizes: DEFAULT_SQL_LIMITS },
  )
  const failing = ['INSERT INTO t VALUES (2), (1)', 'INSERT OR FAIL INTO t VALUES (3), (1)', 'SELEC']
  const { commit } = draft.run(
    statementsOf(['BEGIN', 'CREATE TABLE t (a UNIQUE)', 'INSERT INTO t VALUES (1)', ...failing, 'COMMIT']),
  )
  expect(commit.batch).toBeTypeOf(level === BATCH_LEVEL ? 'string' : 'object')
  const db = new BatchEngine()
  const [outcome] = db.engine.apply([db.item(commit)])
  expect(brief(batchOutcomeOf(resultsOf(outcome), batchOf(['COMMIT'])))).toEqual([0])
  expect(db.rows('SELECT a FROM t')).toEqual([[1], [3]])
})

test('a batch that is retried after the level was raised gets its first outcome', () => {
  const db = new BatchEngine()
  const steps = ['CREATE TABLE t (a)', 'INSERT INTO t VALUES (1) RETURNING a', 'SELEC']
  const first = db.batch(steps, { id: 'same', featureLevel: BATCH_LEVEL })
  expect(brief(first)).toEqual([0, [[1]], 'SQL_PARSE_ERROR'])
  expect(db.batch(steps, { id: 'same' })).toEqual(first)
})
