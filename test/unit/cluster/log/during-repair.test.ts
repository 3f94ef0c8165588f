import { describe, expect, it } from 'vitest'
import { DebrosError } from '../../../../src/base/index.ts'
import { retryDuringRepair } from '../../../../src/cluster/log/read-readiness.ts'

const damaged = (retryable: boolean, code = 'KV_DAMAGED') =>
  new DebrosError(code, 'it is damaged', { retryable })

describe('a read while the store is repaired', () => {
  it.each(['KV_DAMAGED', 'SQL_DATABASE_DAMAGED'])(
    'is repeated until it succeeds, within the remaining time: %s',
    async (code) => {
      const times: number[] = []
      const read = async ({ timeoutMs }: { timeoutMs: number }) => {
        times.push(timeoutMs)
        if (times.length < 4) throw damaged(true, code)
        return 'value'
      }
      expect(await retryDuringRepair(read, { timeoutMs: 10_000 })).toBe('value')
      expect(times).toHaveLength(4)
      expect(times).toEqual(times.toSorted((a, b) => b - a))
      expect(times[0]).toBeGreaterThan(times[3] ?? 0)
    },
  )

  it('is repeated for as long as the caller waits, however many attempts that takes', async () => {
    let attempts = 0
    const read = async () => {
      if (++attempts <= 14) throw damaged(true)
      return 'value'
    }
    expect(await retryDuringRepair(read, { timeoutMs: 60_000 })).toBe('value')
  })

  it('ends with its time, and says what is wrong', async () => {
    const read = () => Promise.reject(damaged(true))
    await expect(retryDuringRepair(read, { timeoutMs: 30 })).rejects.toMatchObject({ code: 'KV_DAMAGED' })
  })

  it.each([
    ['that cannot be repaired', damaged(false)],
    ['of another kind', new DebrosError('KV_CURSOR_INVALID', 'no cursor', { retryable: true })],
  ])('an error %s - is final', async (_, error) => {
    let reads = 0
    const read = () => {
      reads++
      return Promise.reject(error)
    }
    await expect(retryDuringRepair(read, { timeoutMs: 10_000 })).rejects.toBe(error)
    expect(reads).toBe(1)
  })

  it('a caller that gives up - stops waiting', async () => {
    const caller = new AbortController()
    const reading = retryDuringRepair(() => Promise.reject(damaged(true)), {
      timeoutMs: 60_000,
      signal: caller.signal,
    })
    caller.abort(new Error('enough'))
    await expect(reading).rejects.toMatchObject({ code: 'CALL_ABORTED', outcome: 'not-applied' })
  })
})
