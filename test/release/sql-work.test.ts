/** A unit of the budget takes about the same CPU time whatever a statement does. It needs a quiet machine. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { SQL_STEPS_PER_MILLISECOND } from '../../src/sql/index.ts'
import { COSTLY_CALLS, database, endless, VALUES, WORKLOADS } from '../property/sql-workloads.ts'
import type { Statement } from '../unit/sql/support.ts'

/** No statement may take more than this many times the CPU time that plain instructions take for the same budget. */
const FACTOR = 10
const LIMITS = { countsWork: true, valueBytesMax: 16 * 2 ** 20, transaction: true }

/** Other processes and threads do not count. */
function cpuMs(run: () => void): number {
  const usage = () => process.threadCpuUsage?.() ?? process.cpuUsage()
  const before = usage()
  run()
  const after = usage()
  return (after.user + after.system - before.user - before.system) / 1000
}

describe('CPU time per unit', () => {
  const db = database()
  const plainMs = () => cpuMs(() => db.apply([endless('i')], { ...LIMITS, stepsMax: 2e6 })) / 2e6

  /**
   * Garbage collection and compiling WebAssembly only ever add time, so a slow run is repeated. A busy machine slows down
   * plain instructions, too, so those are measured next to it.
   */
  function expectBounded(statements: readonly Statement[], stepsMax: number) {
    let results = []
    let factor = Infinity
    for (let tries = 0; tries < 5 && factor > FACTOR; tries++) {
      const tookMs = cpuMs(() => (results = db.apply(statements, { ...LIMITS, stepsMax })))
      const unitMs = Math.max(tries === 0 ? 0 : plainMs(), 1 / SQL_STEPS_PER_MILLISECOND / 2)
      factor = tookMs / stepsMax / unitMs
    }
    expect(factor, JSON.stringify(statements[0]).slice(0, 200)).toBeLessThanOrEqual(FACTOR)
    return results
  }

  test.each(Object.entries(WORKLOADS))('%s', (_, workload) => {
    expect(expectBounded([workload].flat(), 2_000_000).at(-1)).toEqual({
      kind: 'error',
      message: 'execute timeout',
    })
  })

  const call = (name, type, values) => {
    const expression = `"${name}"(${values.map((value) => `"${value}"`)})`
    return type === 's' ? endless(expression) : endless('*').replace('count(*)', expression)
  }

  test('every built-in function, with large arguments', () => {
    const value = fc.constantFrom(...Object.keys(VALUES))
    for (const [name, type, wanted] of db.rows(
      'SELECT DISTINCT name, type, narg FROM pragma_function_list',
    )) {
      const values = fc.array(
        value,
        wanted < 0 ? { minLength: 1, maxLength: 3 } : { minLength: wanted, maxLength: wanted },
      )
      const property = fc.property(values, (given) => void expectBounded([call(name, type, given)], 200_000))
      fc.assert(property, { numRuns: wanted === 0 ? 1 : 4, endOnFailure: true })
    }
  })

  test.each([...COSTLY_CALLS, ['replace', 'text', 'others', 'text'], ['strftime', 'format', 'size']])(
    '%s(%s, %s), whose work exceeds the size of its arguments',
    (name, ...values) => {
      expectBounded([call(name, 's', values)], 200_000)
    },
  )
})
