import { afterEach, describe, expect, test, vi } from 'vitest'
import {
  ALLOW_ALL,
  decide,
  givenCredentials,
  principalOf,
  RIGHTS,
} from '../../../../../src/api/access/index.ts'
import { DebrosError } from '../../../../../src/base/index.ts'
import { CallerCache } from '../../../../../src/server/workers/bridge/caller-cache.ts'
import { bridgeTo } from '../../../../../src/server/workers/bridge/index.ts'
import { link } from '../../../base/link.ts'

const KEY = {
  kind: 'key',
  id: 'ak_1',
  namespace: 'shop',
  rights: ['read'],
  patterns: undefined,
  expiresMs: undefined,
}
const TEXT = { kind: 'key', text: 'secret' }
const invalid = () => Promise.reject(new DebrosError('AUTH_INVALID', 'no'))

afterEach(() => vi.useRealTimers())

function serve(principal = KEY) {
  vi.useFakeTimers({ toFake: ['Date', 'performance'] })
  const identity = {
    revision: new Int32Array(1),
    authenticate: vi.fn(async () => principal),
    decide: vi.fn((...asked) =>
      decide(...asked, { authorizer: ALLOW_ALL, owner: undefined, nowMs: Date.now() }),
    ),
  }
  return { identity, callers: new CallerCache(link(bridgeTo({ identity })).remote, identity.revision) }
}

describe('callers in an I/O worker', () => {
  test('are asked about once, for each credential and address', async () => {
    const { identity, callers } = serve()
    await Promise.all([1, 2, 3].map(() => callers.authenticate(TEXT, '10.0.0.1')))
    expect(identity.authenticate).toHaveBeenCalledTimes(1)
    await callers.authenticate(TEXT, '10.0.0.2')
    await callers.authenticate({ ...TEXT, kind: 'token' }, '10.0.0.1')
    expect(identity.authenticate).toHaveBeenCalledTimes(3)
  })

  test.each([
    ['the revision changes', undefined, ({ revision }) => revision[0]++],
    ['a second has passed', undefined, () => vi.advanceTimersByTime(1_000)],
    ['the credential expires', 100, () => vi.advanceTimersByTime(100)],
  ])('are asked about again when %s', async (_, lifetimeMs, change) => {
    const key = { ...KEY }
    const { identity, callers } = serve(key)
    key.expiresMs = lifetimeMs && Date.now() + lifetimeMs
    const principal = await callers.authenticate(TEXT, '')
    const mayRead = async () =>
      (await callers.deciderFor(principal, 'shop')).decide(principal, 'read', { kind: 'database' }).allowed
    identity.decide.mockReturnValue({ allowed: true })
    expect(await mayRead()).toBe(true)
    identity.authenticate.mockImplementation(invalid)
    identity.decide.mockReturnValue({ allowed: false, reason: 'ended' })
    expect(await mayRead()).toBe(true)
    change(identity)
    expect(await mayRead()).toBe(false)
    await expect(callers.authenticate(TEXT, '')).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  })

  test('are each refused by the main thread, which counts wrong passwords', async () => {
    const { identity, callers } = serve()
    identity.authenticate.mockImplementation(invalid)
    await Promise.allSettled([1, 2, 3].map(() => callers.authenticate(TEXT, '')))
    await callers.authenticate(TEXT, '').catch(() => {})
    expect(identity.authenticate).toHaveBeenCalledTimes(4)
  })

  test("keep a user's password for a program's own authorizer", async () => {
    const credentials = { username: 'anna', password: 'hers' }
    const { identity, callers } = serve(principalOf(credentials))
    await callers.deciderFor(await callers.authenticate({ kind: 'user', ...credentials }, ''), 'shop')
    expect(givenCredentials(identity.decide.mock.calls[0][0])).toEqual(credentials)
  })

  test.each([undefined, {}, { keys: ['carts/*', 'one'] }, { tables: ['*'], topics: ['news'] }])(
    'get the decisions of the main thread, with the patterns %j',
    async (patterns) => {
      const principal = { ...KEY, rights: ['read', 'publish'], patterns }
      const { identity, callers } = serve(principal)
      const names = ['carts/1', 'carts', 'one', 'news', '']
      const parts = names.flatMap((name) => [
        { kind: 'key', key: Buffer.from(name) },
        { kind: 'keys', prefix: Buffer.from(name) },
        { kind: 'topic', topic: name },
      ])
      for (const namespace of ['shop', 'other']) {
        const decider = await callers.deciderFor(principal, namespace)
        for (const part of [{ kind: 'namespace' }, { kind: 'database' }, ...parts]) {
          for (const right of RIGHTS) {
            const asked = [principal, right, { ...part, namespace }]
            expect(decider.decide(...asked)).toEqual(identity.decide(...asked))
          }
        }
      }
    },
  )
})
