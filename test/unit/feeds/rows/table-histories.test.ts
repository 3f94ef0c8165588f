import { expect, onTestFinished, test, vi } from 'vitest'
import { TableHistories } from '../../../../src/feeds/rows/table-histories.ts'
import { ROW_HISTORY_LIMITS } from '../../../../src/sql/index.ts'

const MINUTE_MS = 60_000

test.each([0, 4, 5, 6, 33])(
  'a history outlives a subscriber of %i minutes by 15 to 30 minutes',
  async (minutes) => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
    onTestFinished(() => vi.useRealTimers())
    let [isSubscribed, endsMs] = [true, 0]
    const propose = async () => {
      endsMs = performance.now() + ROW_HISTORY_LIMITS.keptMs
    }
    const histories = new TableHistories({
      feeds: { hasSubscribers: () => isSubscribed },
      consensus: { propose },
      router: { route: ({ local }, limits) => local(limits) },
      rpc: { handle: () => {} },
    })
    await histories.changes('n').prepare({})
    await vi.advanceTimersByTimeAsync(minutes * MINUTE_MS)
    isSubscribed = false
    const leftMs = performance.now()
    await vi.advanceTimersByTimeAsync(120 * MINUTE_MS)
    histories.stop()
    expect(endsMs - leftMs).toBeGreaterThanOrEqual(15 * MINUTE_MS)
    expect(endsMs - leftMs).toBeLessThanOrEqual(30 * MINUTE_MS)
  },
)
