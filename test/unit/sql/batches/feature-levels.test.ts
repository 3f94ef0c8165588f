/** A batch keeps the encoding of the feature level at which it was made. */

import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BATCH_LEVEL, FAILURES_LEVEL } from '../../../../src/base/index.ts'
import { batchOutcomeOf } from '../../../../src/sql/batches/outcome.ts'
import { batchRequest, commitRequest } from '../../../../src/sql/batches/plan.ts'
import { Recording } from '../../../../src/sql/batches/recording.ts'
import { ResultEncoder } from '../../../../src/sql/engine/result-codec.ts'
import { SqlEngine, SqlEntryDecoder } from '../../../../src/sql/index.ts'
import { BlockFile } from '../../../../src/sql/pages/block-file.ts'
import { NEW_SESSION } from '../../../../src/sql/portable/index.ts'
import { SessionFactory } from '../../../../src/sql/session/session.ts'
import { NOTHING_STICKY } from '../../../../src/sql/sqlite/connection.ts'
import { compileByLevel } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../../../../src/sql/text/analysis-cache.ts'
import { resultsOf, snapshotOf, statementsOf } from '../support.ts'
import { atLevel5 } from './level-5.ts'
import { atomically, BatchEngine, batchOf, brief, WITH_KEYS } from './support.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const binary = compileByLevel()

test('the entries of 0.2.0 leave the databases and remembered results that they left there', () => {
  const released = JSON.parse(readFileSync(join(ROOT, 'test/fixtures/batches-0.2.0.json'), 'utf8'))
  const engine = new SqlEngine({ binary: binary(BATCH_LEVEL) }, {})
  engine.useFeatureLevel(BATCH_LEVEL)
  for (const [at, entry] of released.entries.entries()) {
    const decoded = new SqlEntryDecoder().decode(Buffer.from(entry, 'base64'))
    engine.apply([{ index: at + 1, wantResults: true, ...decoded }])
  }
  expect(hash('sha256', snapshotOf(engine))).toBe(released.snapshot)
  const digesting = engine.digest()
  let digest = digesting.step()
  while (digest === undefined) digest = digesting.step()
  expect(digest).toBe(released.digest)
  const [plan, description] = released.description
  const described = statementsOf(['SELECT v, ?, :b FROM t'])
  expect(engine.query('default', described, { batch: plan })).toEqual(description)
})

test('at level 6, an outcome is remembered with the same bytes by every version', () => {
  const db = new BatchEngine()
  const batch = batchOf(atomically("SELECT 1 AS a, 2.0 AS b, 'c' AS c", 'SELEC'), WITH_KEYS)
  const [outcome] = db.engine.apply([db.item(batchRequest(batch))])
  const bytes = new ResultEncoder().encode(resultsOf(outcome), Infinity)
  expect(Buffer.from(bytes).toString('base64')).toMatchInlineSnapshot(
    `"AgVaCgISAAonEiUKAwoBYQoDCgFiCgMKAWMSFAoCCAIKCREAAAAAAAAAQAoDGgFjChEKD1NRTF9QQVJTRV9FUlJPUgoACgISABISIhAKDGZvcmVpZ25fa2V5cxABBBpuZWFyICJTRUxFQyI6IHN5bnRheCBlcnJvcgEGc3ludGF4AA=="`,
  )
})

test.each([BATCH_LEVEL, FAILURES_LEVEL])(
  'a transaction of level %i with errors commits at a later one',
  (level) => {
    const session = new SessionFactory(binary(level), false).open(new BlockFile(), NOTHING_STICKY)
    session.vfs.begin(0, 'write')
    const analyses = Object.assign(new AnalysisCache(), { featureLevel: level })
    const isLegacy = level === BATCH_LEVEL
    const recording = new Recording(session, { state: NEW_SESSION, seed: 1, salt: '', analyses, isLegacy })
    const failing = ['INSERT INTO t VALUES (2), (1)', 'INSERT OR FAIL INTO t VALUES (3), (1)', 'SELEC']
    const steps = ['BEGIN', 'CREATE TABLE t (a UNIQUE)', 'INSERT INTO t VALUES (1)', ...failing, 'COMMIT']
    for (const step of statementsOf(steps)) recording.run(step, 0)
    const commit = isLegacy ? atLevel5(commitRequest(recording.replay)) : commitRequest(recording.replay)
    const db = new BatchEngine()
    const [outcome] = db.engine.apply([db.item(commit)])
    expect(brief(batchOutcomeOf(resultsOf(outcome), batchOf(['COMMIT'])))).toEqual([0])
    expect(db.rows('SELECT a FROM t')).toEqual([[1], [3]])
  },
)

test('a batch that is retried after the level was raised gets its first outcome', () => {
  const db = new BatchEngine()
  const steps = ['CREATE TABLE t (a)', 'INSERT INTO t VALUES (1) RETURNING a', 'SELEC']
  const first = db.batch(steps, { id: 'same', featureLevel: BATCH_LEVEL })
  expect(brief(first)).toEqual([0, [[1]], 'SQL_PARSE_ERROR'])
  expect(db.batch(steps, { id: 'same' })).toEqual(first)
})
