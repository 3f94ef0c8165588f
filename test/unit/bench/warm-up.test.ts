import { expect, test } from 'vitest'
import { isSteady } from '../../../bench/warm-up.ts'

const costing = (...costs: number[]) => costs.map((cpuMicroseconds) => ({ cpuMicroseconds, perSecond: 1 }))

test('warm-up - ends when the CPU time per request has stopped falling', () => {
  expect(isSteady(costing(100, 100, 100, 100, 100))).toBe(false)
  expect(isSteady(costing(900, 700, 500, 400, 300, 300))).toBe(false)
  expect(isSteady(costing(900, 700, 310, 300, 290, 305))).toBe(true)
})

test('warm-up - without CPU times, ends when the rate has stopped rising', () => {
  expect(isSteady([10, 10, 20, 20, 30, 30].map((perSecond) => ({ perSecond })))).toBe(false)
  expect(isSteady([10, 20, 30, 30, 30, 30].map((perSecond) => ({ perSecond })))).toBe(true)
})
