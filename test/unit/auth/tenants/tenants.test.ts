import { afterEach, expect, test, vi } from 'vitest'
import { ANONYMOUS, NODE } from '../../../../src/api/access/index.ts'
import { Tenants } from '../../../../src/auth/tenants/tenants.ts'
import { UsageCounts } from '../../../../src/auth/tenants/usage.ts'

afterEach(() => vi.restoreAllMocks())

/** Namespaces whose names begin with `w` are claimed by a wallet. */
function setUp(isInForce = true) {
  const clock = { nowMs: 0 }
  vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs)
  const claim = { rights: [], isByLogin: true, version: 1 }
  const tenants = new Tenants(
    { claimIn: (name) => (name.startsWith('w') ? claim : undefined), publicCaller: () => undefined },
    () => isInForce,
  )
  const store = (namespace: string, name: string, amount: number | string, version = 1) => {
    const columns = ['namespace', 'limit_name', 'amount', 'version']
    tenants.learn([
      { kind: 'rows', columns, types: [], values: [[namespace, name, amount, version]], time: 0 },
    ])
  }
  /** How many of 20 requests are admitted. */
  const admitted = (...request: Parameters<Tenants['admit']>) =>
    Array.from({ length: 20 }).filter(() => {
      try {
        tenants.admit(...request)
        return true
      } catch (error) {
        expect(error).toMatchObject({ code: 'LIMIT_EXCEEDED', retryable: true, outcome: 'not-applied' })
        return false
      }
    }).length
  return { tenants, clock, store, admitted }
}

test('tenants - trusted callers have no defaults, unless a wallet has claimed the namespace', () => {
  const { tenants } = setUp()
  expect(tenants.of(ANONYMOUS, 'shop').limits).toEqual({})
  expect(tenants.of(ANONYMOUS, 'shop', true).limits).toMatchObject({ callerWriteTimeMs: 100 })
  expect(tenants.of(ANONYMOUS, 'w1')).toMatchObject({ share: '_wallets', limits: { writeTimeMs: 100 } })
  expect(tenants.of(ANONYMOUS, 'w1').limits.callerWriteTimeMs).toBeUndefined()
  expect(setUp(false).tenants.of(ANONYMOUS, 'w1', true).limits).toEqual({})
})

test("tenants - a request that names the wallets' share does not limit other namespaces", () => {
  const { tenants } = setUp()
  tenants.of(ANONYMOUS, '_wallets')
  expect(tenants.of(ANONYMOUS, 'shop').limits).toEqual({})
})

test('tenants - the results of a retried request do not bring back an older limit', () => {
  const { tenants, store } = setUp()
  store('shop', 'storedBytes', 5, 2)
  store('shop', 'storedBytes', 9, 1)
  expect(tenants.of(NODE, 'shop').limits).toEqual({ storedBytes: 5 })
  store('shop', 'storedBytes', 'removed', 3)
  expect(tenants.of(NODE, 'shop').limits).toEqual({})
})

test("request rates - a caller's rejected requests leave the namespace's rate to the others", () => {
  const { tenants, clock, store, admitted } = setUp()
  store('shop', 'requestsPerSecond', 10)
  store('shop', 'callerRequestsPerSecond', 4)
  expect(['anna', 'ben', 'cleo'].map((id) => admitted(NODE, 'shop', { id }))).toEqual([4, 4, 2])
  expect([admitted(ANONYMOUS, 'shop'), admitted(NODE, 'shop'), admitted(ANONYMOUS, 'other')]).toEqual([
    0, 20, 20,
  ])
  expect(tenants.usage.of('shop')).toMatchObject({ requests: 30, rejections: 70 })
  clock.nowMs += 500
  expect(admitted(ANONYMOUS, 'shop')).toBe(5)
})

test('request rates - claimed namespaces have one rate together', () => {
  const { tenants, store, admitted } = setUp()
  store('_wallets', 'requestsPerSecond', 6)
  store('w1', 'requestsPerSecond', 4)
  expect(['w1', 'w2', 'w3', 'shop'].map((name) => admitted(ANONYMOUS, name))).toEqual([4, 2, 0, 20])
  expect(() => tenants.admit(ANONYMOUS, 'w3')).toThrow(/operator .*"debros namespace limit _wallets --rate /)
})

test('tenants - a claimed namespace from before the upgrade has only the common limits that the operator sets', () => {
  const { tenants, store } = setUp()
  store('w1', 'storedBytes', 'exempt')
  store('_wallets', 'requestsPerSecond', 6)
  expect(tenants.of(NODE, 'w1').shareLimits).toEqual({ requestsPerSecond: 6 })
  expect(tenants.of(NODE, 'w2').shareLimits).toEqual({ requestsPerSecond: 6, storedBytes: 4 * 2 ** 30 })
})

test('usage - invented namespaces are evicted before busy ones', () => {
  const usage = new UsageCounts()
  usage.add('shop', 'requests', 2)
  for (let i = 0; i < 20_000; i++) usage.add(`invented${i}`, 'requests')
  expect([usage.of('shop').requests, usage.of('invented0').requests]).toEqual([2, 0])
})
