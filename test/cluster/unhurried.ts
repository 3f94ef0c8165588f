/** Lifts short time limits of nodes and clients in this process until the test ends, so that a stall changes no result. */
import { onTestFinished, vi } from 'vitest'
import { Allowance } from '../../src/api/access/rate-limits.ts'
import { CatchUp } from '../../src/auth/freshness.ts'
import { Tenants } from '../../src/auth/tenants/tenants.ts'
import { LeaseQueues } from '../../src/cluster/log/lease-queues.ts'
import { WriteLease } from '../../src/cluster/log/write-leases.ts'
import { RpcCaller } from '../../src/wire/rpc/index.ts'

const timeoutMs = 60_000

/** Calls the method with other arguments. */
function adjust(prototype: object, name: string, change): void {
  const original = prototype[name]
  const spy = vi.spyOn(prototype, name).mockImplementation(function (this: object, ...values) {
    return original.apply(this, change(...values))
  })
  onTestFinished(() => spy.mockRestore())
}

/** Otherwise, a node that needs half a second to catch up reports outdated sizes and limits. */
export function waitForCatchUp(): void {
  adjust(CatchUp.prototype, 'applied', (limits, ...rest) => [{ ...limits, timeoutMs }, ...rest])
}

/** A client's timeout ends its retries, but no attempt to connect. */
export function waitForGreetings(): void {
  adjust(RpcCaller.prototype, 'call', (call) => [call.method === 'hello' ? { ...call, timeoutMs } : call])
}

/** By default, reads of restricted callers and in the namespaces of wallets end after a second. */
export function liftDefaultReadTime(): void {
  const { of } = Tenants.prototype
  const spy = vi.spyOn(Tenants.prototype, 'of').mockImplementation(function (this: Tenants, ...request) {
    const tenant = of.apply(this, request)
    const [limits, defaults] = [{ ...tenant.limits }, this.defaultsOf(tenant.namespace)]
    for (const name of ['readTimeMs', 'callerReadTimeMs'])
      if (limits[name] !== undefined && limits[name] === defaults[name]) limits[name] = timeoutMs
    return { ...tenant, limits }
  })
  onTestFinished(() => spy.mockRestore())
}

/** Request rates allow their burst, and nothing after it. */
export function stopRefills(): void {
  adjust(Allowance.prototype, 'left', (caller, rate) => [caller, rate && { ...rate, perSecond: 0 }])
}

/** Only a commit ends a write lease. */
export function keepLeases(): void {
  const { release } = WriteLease.prototype
  const spies = [
    vi.spyOn(LeaseQueues.prototype, 'renew').mockImplementation(LeaseQueues.prototype.isHolder),
    vi.spyOn(WriteLease.prototype, 'release').mockImplementation(function (this: WriteLease, isCommitted) {
      if (isCommitted) release.call(this, isCommitted)
    }),
  ]
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
  })
}
