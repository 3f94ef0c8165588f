/** Plans, outcomes and descriptions of batches survive their codecs, on the way through the log and between nodes. */

import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  decodeBatchResponse,
  encodeBatchResponse,
  parameterFromWire,
  sqlResultFromWire,
  sqlResultToWire,
} from '../../src/api/index.ts'
import { batchOutcomeOf, descriptionOf, packDescription, packOutcome } from '../../src/sql/batches/outcome.ts'
import { batchRequest, commitRequest, planOf, SESSION_SETTINGS } from '../../src/sql/batches/plan.ts'
import { decodeResults, ResultEncoder } from '../../src/sql/engine/result-codec.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { BatchRow, SqlResult } from '../../src/wire/index.ts'
import { AppliedSteps } from '../../src/wire/steps/index.ts'
import { runs } from '../runs.ts'
import { atLevel5 } from '../unit/sql/batches/level-5.ts'

const STATEMENT = { sql: 'SELECT 1', positional: [], named: {} }
const OPTIONS = { numRuns: runs(200) }

const optional = (arbitrary) => fc.option(arbitrary, { nil: undefined })
const kind = (name, fields = {}) => fc.record({ kind: fc.constant(name), ...fields })
const text = fc.string({ unit: 'grapheme' })
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
const encoding = fc.constantFrom(atLevel5, (request) => request)
const state = fc.record({
  lastInsertId: int64,
  changes: int64,
  totalChanges: int64,
  settings: fc.dictionary(fc.constantFrom(...SESSION_SETTINGS.keys()), fc.constantFrom(0, 1)),
})
const { condition } = fc.letrec((tie) => ({
  condition: fc.oneof(
    { maxDepth: 4 },
    fc.record({ type: fc.constantFrom('ok', 'error'), step: fc.maxSafeInteger() }),
    fc.constant({ type: 'is_autocommit' }),
    fc.record({ type: fc.constant('not'), cond: tie('condition') }),
    fc.record({ type: fc.constantFrom('and', 'or'), conds: fc.array(tie('condition'), { maxLength: 3 }) }),
  ),
}))
const value = fc.oneof(
  fc.constantFrom(null, { real: -0 }),
  fc.maxSafeInteger(),
  fc.double({ noNaN: true }).filter((real) => !Number.isSafeInteger(real)),
  fc.record({ real: fc.integer() }),
  int64.filter((integer) => !Number.isSafeInteger(Number(integer))),
  text,
  fc.uint8Array({ maxLength: 200 }),
)
const columns = fc.array(fc.record({ name: text, declaredType: optional(text) }), { maxLength: 3 })
const error = kind('error', {
  code: fc.constantFrom('SQLITE_CONSTRAINT', 'SQL_TIMEOUT'),
  message: text,
  details: fc.record({
    extendedCode: optional(fc.integer({ min: 1, max: 9000 })),
    reason: optional(fc.constantFrom('timeout', 'syntax')),
    keptChanges: fc.boolean(),
  }),
})
const done = columns.chain((all) =>
  kind('done', {
    columns: fc.constant(all),
    values: fc.array(fc.tuple(...all.map(() => value)), { maxLength: all.length }),
    rowsAffected: fc.maxSafeNat(),
    lastInsertId: optional(int64),
  }),
)
const results = fc.array(fc.oneof(kind('skipped'), error, done), { maxLength: 5 })

function rememberedAndForwarded(packed) {
  const remembered = decodeResults(new ResultEncoder().encode(packed, Infinity))
  return remembered.map((one) => sqlResultFromWire(SqlResult.decode(SqlResult.encode(sqlResultToWire(one)))))
}

describe('batches', () => {
  it('keep their conditions and their state', () => {
    const steps = fc.array(fc.record({ condition: optional(condition), wantsRows: fc.boolean() }))
    const property = fc.property(steps, state, encoding, (steps, state, encoded) => {
      const { batch } = encoded(
        batchRequest({ steps: steps.map((step) => ({ ...STATEMENT, ...step })), state }),
      )
      const plan = planOf(batch)
      expect(plan.state).toEqual(state)
      expect(steps.map((_, i) => ({ wantsRows: true, ...plan.steps?.[i] }))).toEqual(steps)
    })
    fc.assert(property, OPTIONS)
  })

  it('keep the records of a transaction', () => {
    const replay = fc.record({
      seed: fc.nat(2 ** 32 - 1),
      salt: text,
      records: fc.array(fc.tuple(fc.maxSafeNat(), text)),
    })
    const property = fc.property(replay, state, encoding, (replay, state, encoded) => {
      const steps = replay.records.map((record) => ({ ...STATEMENT, record }))
      expect(planOf(encoded(commitRequest({ ...replay, state, steps })).batch).replay).toEqual(replay)
    })
    fc.assert(property, OPTIONS)
  })

  it('keep their outcome, up to the client', () => {
    const property = fc.property(results, state, fc.boolean(), error, (results, state, isOpen, later) => {
      const outcome = { results, state, openAt: isOpen ? results.length : undefined }
      const packed = packOutcome(outcome, [...results.filter(({ kind }) => kind === 'error'), later], 0)
      expect(batchOutcomeOf(rememberedAndForwarded(packed), { steps: [], state: NEW_SESSION })).toEqual(
        outcome,
      )
      expect(decodeBatchResponse(encodeBatchResponse({ results, state }))).toEqual({ results, state })
    })
    fc.assert(property, OPTIONS)
  })

  it('have rows that the generated codec reads', () => {
    const property = fc.property(done, (result) => {
      const [{ outcome }] = packOutcome({ results: [result], state: NEW_SESSION }, [], 0)
      const { packedRows } = AppliedSteps.decode(outcome).results[0].done
      expect(BatchRow.decode(packedRows).values.map(parameterFromWire)).toEqual(result.values.flat())
    })
    fc.assert(property, OPTIONS)
  })

  it('keep a description', () => {
    const parameters = fc.array(optional(text.map((name) => `:${name}`)))
    const description = kind('description', {
      parameters,
      columns,
      isExplain: fc.boolean(),
      isReadOnly: fc.boolean(),
    })
    const property = fc.property(fc.oneof(description, error), (found) => {
      expect(descriptionOf(rememberedAndForwarded(packDescription(found)))).toEqual(found)
    })
    fc.assert(property, OPTIONS)
  })
})
