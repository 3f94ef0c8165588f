import { describe, expect, test } from 'vitest'
import type { NamespaceLimits, SqlRequest } from '../../../../src/api/index.ts'
import { TimeLimits } from '../../../../src/services/sql/time-limits.ts'
import type { SqlResult } from '../../../../src/sql/index.ts'

const WRITE = { namespace: 'n', mode: 'execute', stepsMax: 0 } as const
const RESTRICTED = { ...WRITE, caller: { id: 'anna', claims: {} } }
const HOUR = 3_600_000 * 40_000
const ENDED: SqlResult = { kind: 'error', message: 'execute timeout' }
const EXPLAINED =
  "execute timeout: a write may take 400000000 of SQLite's instructions unless it asks for more with db_timeout (see database.write_timeout)"

function timeLimits(limits: NamespaceLimits = {}, { share = 'n', writeTimeoutMs = 10_000 } = {}) {
  const tenants = {
    of: (_, namespace, caller) => ({ namespace, share, isRestricted: caller !== false, limits }),
    exceeded: (_, name) => new Error(name),
  }
  return new TimeLimits({ identity: { tenants } }, writeTimeoutMs)
}

describe('a trusted caller in a namespace without limits', () => {
  test('a write without a limit - gets the default, and learns which it was', () => {
    for (const mode of ['execute', 'request'] as const) {
      expect(timeLimits().ofWrite({ ...WRITE, mode })).toEqual({ stepsMax: 400_000_000 })
      expect(timeLimits().explained({ ...WRITE, mode }, [ENDED])).toEqual([{ ...ENDED, message: EXPLAINED }])
    }
  })

  test('a write with its own limit - keeps it', () => {
    for (const stepsMax of [7, HOUR]) {
      expect(timeLimits().ofWrite({ ...WRITE, stepsMax })).toEqual({ stepsMax })
      expect(timeLimits().explained({ ...WRITE, stepsMax }, [ENDED])).toEqual([ENDED])
    }
  })

  test('reads and other results - are unchanged', () => {
    const results: SqlResult[] = [
      { kind: 'error', message: 'no such table: execute timeout' },
      { kind: 'error', message: 'execute timeout', details: { extendedCode: 1811, keptChanges: false } },
      { kind: 'empty', time: 0 },
    ]
    expect(timeLimits().explained(WRITE, results)).toEqual(results)
    expect(timeLimits().explained({ ...WRITE, mode: 'query' }, [ENDED])).toEqual([ENDED])
  })

  test('0 - means no limit', () => {
    expect(timeLimits({}, { writeTimeoutMs: 0 }).ofWrite(WRITE)).toEqual({ stepsMax: 0 })
    expect(timeLimits({}, { writeTimeoutMs: 0 }).explained(WRITE, [ENDED])).toEqual([ENDED])
  })
})

describe('limits', () => {
  test("restricted callers and wallets - cannot lift the operator's timeout", () => {
    const capped = { stepsMax: 400_000_000, countsWork: true }
    expect(timeLimits().ofWrite({ ...RESTRICTED, stepsMax: HOUR })).toEqual(capped)
    expect(timeLimits({}, { share: '_wallets' }).ofWrite({ ...WRITE, stepsMax: HOUR })).toEqual(capped)
  })

  test.each<[NamespaceLimits, SqlRequest['stepsMax'], number, string]>([
    [{ writeTimeMs: 50, callerWriteTimeMs: 100 }, HOUR, 2_000_000, 'execute timeout: writeTimeMs'],
    [{ writeTimeMs: 500, callerWriteTimeMs: 100 }, 0, 4_000_000, 'execute timeout: callerWriteTimeMs'],
    [{ callerWriteTimeMs: 100 }, 7, 7, 'execute timeout'],
  ])('the lowest counts, and is named - %o, %d', (limits, own, stepsMax, message) => {
    const request = { ...RESTRICTED, stepsMax: own }
    expect(timeLimits(limits).ofWrite(request)).toEqual({ stepsMax, countsWork: true })
    expect(timeLimits(limits).explained(request, [ENDED])).toEqual([{ ...ENDED, message }])
  })

  test('a limit for values alone - needs the meter, even without a timeout', () => {
    expect(timeLimits({ valueBytes: 9 }, { writeTimeoutMs: 0 }).ofWrite(WRITE)).toEqual({
      stepsMax: Number.MAX_SAFE_INTEGER,
      countsWork: true,
      valueBytesMax: 9,
    })
  })
})
