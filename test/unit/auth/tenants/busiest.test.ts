import { expect, test } from 'vitest'
import { UsageCounts } from '../../../../src/auth/tenants/usage.ts'

test('usage - the list is bounded and stable, finds a late noisy tenant, and no counter decreases', () => {
  const usage = new UsageCounts()
  const seen = new Map()
  const scrape = () => {
    const listed = usage.busiest()
    expect(listed).toHaveLength(21)
    for (const { namespace, writeTimeMs } of listed) {
      expect(writeTimeMs, namespace).toBeGreaterThanOrEqual(seen.get(namespace) ?? 0)
      seen.set(namespace, writeTimeMs)
    }
    return listed.map(({ namespace }) => namespace)
  }
  for (let i = 0; i < 100; i++) usage.add(`n${i}`, 'writeTimeMs', 100)
  const first = scrape()
  expect(seen.get('_other')).toBe(8_000)
  usage.add('n99', 'writeTimeMs', 50)
  expect(scrape()).toEqual(first)
  usage.add('n99', 'writeTimeMs', 1_000)
  expect(scrape()[0]).toBe('n99')
  usage.add('n99', 'writeTimeMs', 1)
  scrape()
  expect([seen.get('n99'), seen.get('_other')]).toEqual([1_151, 9_050])
})
