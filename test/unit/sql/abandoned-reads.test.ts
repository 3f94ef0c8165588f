/** Reads that nobody waits for end, whatever their state. */
import { afterEach, describe, expect, it } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { createSqlMachine, type SqlMachine } from '../../../src/sql/index.ts'
import { flagReader, READ_FLAGS, ReadFlags } from '../../../src/sql/threads/reader-protocol.ts'
import { steppingClock } from '../../clocks.ts'
import { NAMESPACE, stmt, TestEngine, timeless } from './support.ts'

const ENDLESS = 'WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r) SELECT max(x) FROM r'
const ABORTED = { code: 'CALL_ABORTED', outcome: 'not-applied' }
const ONE = { kind: 'rows', columns: ['1'], types: ['integer'], values: [[1]] }

describe('engine', () => {
  it('ends a read that is abandoned in progress, and starts nothing after it', () => {
    const { engine } = new TestEngine()
    let asked = 0
    const isAbandoned = () => ++asked > 20
    const read = () =>
      engine.query(NAMESPACE, [stmt('SELECT 1'), stmt(ENDLESS), stmt(ENDLESS)], { isAbandoned })
    expect(read).toThrow(expect.objectContaining(ABORTED))
    expect(asked).toBeLessThan(30)
    expect(engine.query(NAMESPACE, [stmt('SELECT 1')]).map(timeless)).toEqual([ONE])
  })

  it('does not start a read that was abandoned before', () => {
    const { engine } = new TestEngine()
    let asked = 0
    const isAbandoned = () => ++asked > 0
    expect(() => engine.query(NAMESPACE, [stmt(ENDLESS)], { isAbandoned })).toThrow(
      expect.objectContaining(ABORTED),
    )
    expect(asked).toBe(1)
  })

  it('answers other reads as usual, and resets the flag for the next ones', () => {
    const { engine } = new TestEngine()
    let abandoned = false
    const results = engine.query(NAMESPACE, [stmt('SELECT 1')], { isAbandoned: () => abandoned })
    expect(results.map(timeless)).toEqual([ONE])
    abandoned = true
    expect(engine.query(NAMESPACE, [stmt('SELECT 1')]).map(timeless)).toEqual([ONE])
  })

  it('a deadline counts as well', () => {
    const { engine } = new TestEngine()
    steppingClock()
    const soon = Number(process.hrtime.bigint()) / 1e6 + 20
    const options = { isAbandoned: () => false, deadlineMs: soon }
    expect(engine.query(NAMESPACE, [stmt(ENDLESS)], options)).toEqual([
      { kind: 'error', message: 'query timeout', details: { reason: 'timeout', keptChanges: false } },
    ])
  })
})

describe('machine', () => {
  const machines: SqlMachine[] = []
  afterEach(async () => {
    await Promise.all(machines.splice(0).map((machine) => machine.stop()))
  })

  async function started(): Promise<SqlMachine> {
    const machine = createSqlMachine({ logger: silentLogger })
    machines.push(machine)
    await machine.start()
    return machine
  }

  it('continues with later reads after some were abandoned', async () => {
    const machine = await started()
    for (let round = 0; round < 3; round++) {
      const abort = new AbortController()
      const endless = Array.from({ length: 3 }, () =>
        machine.query(NAMESPACE, [stmt(ENDLESS)], { signal: abort.signal }),
      )
      const ends = Promise.allSettled(endless)
      const other = machine.query(NAMESPACE, [stmt('SELECT 1')], { signal: new AbortController().signal })
      // Abandoned while they wait for their turn, and while the first of them runs.
      if (round > 0) setTimeout(() => abort.abort(), 20)
      else queueMicrotask(() => abort.abort())
      expect((await other).map(timeless)).toEqual([ONE])
      for (const end of await ends) expect(end).toMatchObject({ status: 'rejected', reason: ABORTED })
    }
  })

  it('does not start abandoned reads', async () => {
    const machine = await started()
    const reading = machine.query(NAMESPACE, [stmt(ENDLESS)], { signal: AbortSignal.abort() })
    await expect(reading).rejects.toMatchObject(ABORTED)
  })
})

describe('flags', () => {
  it('are reset when they are taken, are taken once, and are reused', () => {
    const flags = new ReadFlags()
    const isRaised = flagReader(flags.memory)
    const all = Array.from({ length: READ_FLAGS }, () => flags.take())
    expect(new Set(all).size).toBe(READ_FLAGS)
    expect(flags.take()).toBeUndefined()
    flags.raise(3)
    expect([isRaised(3), isRaised(4)]).toEqual([true, false])
    flags.give(3)
    expect(flags.take()).toBe(3)
    expect(isRaised(3)).toBe(false)
  })
})
