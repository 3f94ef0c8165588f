/** A key ends everywhere at once: for new requests, for those of other members, and for what it has begun. */
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { KeyPrincipal } from '../../../src/api/access/index.ts'
import { holdTimeouts } from '../../clocks.ts'
import { nodeWithKey } from './node-with-key.ts'

const ADDRESS = '192.0.2.7'
const DATABASE = { kind: 'database', namespace: 'shop' } as const
const HOUR_MS = 3_600_000

async function admitted() {
  const node = await nodeWithKey()
  const principal = (await node.identity.authenticate(node.key, ADDRESS)) as KeyPrincipal
  node.follow(principal)
  await node.identity.checkForwarded(principal)
  expect(node.identity.decide(principal, 'read', DATABASE).allowed).toBe(true)
  return { ...node, principal }
}

async function expectEnded(
  { identity, key, principal }: Awaited<ReturnType<typeof admitted>>,
  message: string,
) {
  const ended = { code: 'AUTH_INVALID', message }
  await expect(identity.authenticate(key, ADDRESS)).rejects.toMatchObject(ended)
  await expect(identity.checkForwarded(principal)).rejects.toMatchObject(ended)
  expect(identity.decide(principal, 'read', DATABASE)).toEqual({ allowed: false, reason: message })
}

test('ended keys - a revoked key is refused, also if another member forwards the request, and its feeds end', async () => {
  const node = await admitted()
  node.around.change('revoked', 5)
  expect(node.ends).toMatchObject([{ code: 'AUTH_INVALID', message: 'the API key was revoked' }])
  await expectEnded(node, 'the API key was revoked')
})

test('ended keys - a new leader first applies the revocations of earlier leaders', async () => {
  const { identity, around, principal } = await admitted()
  around.inherit = () => around.change('revoked', 5)
  await expect(identity.checkForwarded(principal)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})

test('ended keys - a key expires even if the clock of this node is behind', async () => {
  const node = await admitted()
  node.around.change('expires', Date.now() + HOUR_MS)
  expect(node.ends).toEqual([])
  await node.identity.checkForwarded(node.principal)
  node.around.logTimeMs = Date.now() + 2 * HOUR_MS
  await expectEnded(node, 'the API key has expired')
})

test('ended keys - while the keys cannot be reloaded, authentication times out', async () => {
  const { identity, system, key, principal } = await admitted()
  const [expire, stuck] = [holdTimeouts(10_000), Promise.withResolvers<never[]>()]
  system.read = () => stuck.promise
  identity.reload()
  const calls = Promise.allSettled([identity.authenticate(key, ADDRESS), identity.checkForwarded(principal)])
  await setImmediate()
  expire()
  stuck.resolve([])
  const timedOut = { reason: { code: 'CALL_TIMEOUT', retryable: true } }
  expect(await calls).toMatchObject([timedOut, timedOut])
})

test('ended keys - a key that a snapshot no longer contains has ended', async () => {
  const { identity, system, key, ends, follow } = await nodeWithKey()
  const principal = await identity.authenticate(key, ADDRESS)
  follow(principal)
  system.read = async () => []
  identity.reload()
  await identity.settling()
  expect(() => identity.recheck({ principal, needs: [] })).toThrow(/API key/)
  expect(ends).toMatchObject([{ code: 'AUTH_INVALID' }])
})

test('ended keys - an unreadable table is read again, and no right is confirmed meanwhile', async () => {
  const { identity, system, key } = await nodeWithKey()
  const authorization = { principal: await identity.authenticate(key, ADDRESS), needs: [] }
  const read = vi.spyOn(system, 'read').mockResolvedValueOnce([{ kind: 'error', message: 'out of memory' }])
  identity.reload()
  expect(() => identity.recheck(authorization)).toThrow('snapshot')
  await identity.settling()
  identity.recheck(authorization)
  expect(read).toHaveBeenCalledTimes(2)
})
