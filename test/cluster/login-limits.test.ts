/** Every wait of a login ends with the caller's timeout or signal. In each test, one step never finishes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { Identity } from '../../src/auth/identity.ts'
import { RuledNamespaces } from '../../src/auth/ruled-namespaces.ts'
import { SystemDatabase } from '../../src/auth/system-database.ts'
import { Secrets } from '../../src/auth/users/secrets.ts'
import { RemoteLogin } from '../../src/client/services/network-auth.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet } from '../wallets.ts'

const wallet = ethereumWallet()
const never = () => new Promise<never>(() => {})
const node = () => cluster.nodes[0]!.node
let cluster: TestCluster
let refreshToken: string

beforeAll(async () => {
  cluster = await startCluster({ requireWalletGrant: false, nodes: 1 })
  refreshToken = (await node().login.verify(await proof())).refreshToken
  return () => cluster.close()
})

async function proof() {
  const { nonce } = await node().login.challenge({ wallet: wallet.address })
  return { wallet: wallet.address, nonce, signature: wallet.sign(nonce) }
}

const STEPS = {
  grants: () => vi.spyOn(Identity.prototype, 'loaded', 'get'),
  key: () => vi.spyOn(Identity.prototype, 'find'),
  rules: () => vi.spyOn(RuledNamespaces.prototype, 'ask'),
  'stored logins': () => vi.spyOn(SystemDatabase.prototype, 'read'),
  secret: () => vi.spyOn(Secrets.prototype, 'root'),
  'stored secret': () => vi.spyOn(Secrets.prototype, 'existingRoot'),
  'signing key': () => vi.spyOn(Secrets.prototype, 'signingKey'),
}

const principal = { kind: 'wallet', wallet: wallet.address, namespace: 'default' }
const CALLS = {
  challenge: (options) => node().login.challenge({}, options),
  verify: (options, signed) => node().login.verify(signed, options),
  refresh: (options) => node().login.refresh(refreshToken, options),
  logout: (options) => node().login.logout('unknown', options),
  issueToken: (options) => node().login.issueToken({ ...options, principal }),
  grant: (options) => node().login.grant(wallet.address, ['read'], options),
  grants: (options) => node().login.grants(options),
  'list of keys': (options) => node().identity.list(options),
  'list of namespaces': (options) => node().namespaces.list(options),
  revoke: (options) => node().identity.revoke('ak_unknown', options),
  rotate: (options) => node().identity.rotate('ak_unknown', options),
}

describe.each([
  ['challenge', 'secret'],
  ['verify', 'stored secret'],
  ['verify', 'grants'],
  ['verify', 'rules'],
  ['verify', 'signing key'],
  ['refresh', 'stored logins'],
  ['refresh', 'signing key'],
  ['logout', 'stored secret'],
  ['issueToken', 'signing key'],
  ['grant', 'secret'],
  ['grants', 'grants'],
  ['list of keys', 'grants'],
  ['list of namespaces', 'grants'],
  ['revoke', 'key'],
  ['rotate', 'key'],
] as const)('login limits - %s, waiting for the %s,', (call, step) => {
  test('times out', async () => {
    const signed = await proof()
    using _ = STEPS[step]().mockImplementation(never)
    const ended = { code: 'CALL_TIMEOUT', outcome: 'not-applied' }
    await expect(CALLS[call]({ timeoutMs: 30 }, signed)).rejects.toMatchObject(ended)
  })

  test('is aborted, and can be retried', async () => {
    const [signed, caller] = [await proof(), new AbortController()]
    using stuck = STEPS[step]().mockImplementation(() => {
      caller.abort()
      return never()
    })
    const ended = { code: 'CALL_ABORTED', outcome: 'not-applied' }
    await expect(CALLS[call]({ signal: caller.signal }, signed)).rejects.toMatchObject(ended)
    stuck.mockRestore()
    if (call === 'verify') await expect(CALLS.verify({}, signed)).resolves.toBeDefined()
  })
})

test('login limits - the steps of a login share one timeout', async () => {
  const signed = await proof()
  using _slow = vi.spyOn(RuledNamespaces.prototype, 'ask').mockImplementationOnce(() => sleep(20, false))
  using write = vi.spyOn(Identity.prototype, 'write')
  await node().login.verify(signed, { timeoutMs: 60_000 })
  expect(write.mock.calls[0]![1].timeoutMs).toBeLessThan(60_000)
})

test('login limits - logIn times out while the wallet signs', async () => {
  using _ = vi.spyOn(RemoteLogin.prototype, 'challenge').mockResolvedValue({ nonce: 'immediately' })
  const sign = vi.fn(never)
  const login = cluster.client().logIn({ address: wallet.address, sign }, { timeoutMs: 50 })
  await expect(login).rejects.toMatchObject({ code: 'CALL_TIMEOUT', outcome: 'not-applied' })
  expect(sign).toHaveBeenCalledOnce()
})

test('login limits - logIn is aborted while the wallet signs', async () => {
  const [caller, reason] = [new AbortController(), new Error('the dialog was closed')]
  const sign = () => {
    setImmediate(() => caller.abort(reason))
    return never()
  }
  const login = cluster.client().logIn({ address: wallet.address, sign }, { signal: caller.signal })
  await expect(login).rejects.toBe(reason)
})

test("login limits - the client's default timeout does not hurry the user", async () => {
  using _ = vi.spyOn(RemoteLogin.prototype, 'challenge').mockResolvedValue({ nonce: 'immediately' })
  using _verify = vi.spyOn(RemoteLogin.prototype, 'verify').mockRejectedValue(new Error('it was signed'))
  const login = cluster.client({ timeoutMs: 1 }).logIn({ address: wallet.address, sign: () => sleep(20, '') })
  await expect(login).rejects.toThrow('it was signed')
})

test('login limits - an aborted signal ends the wait for an access token', async () => {
  const reason = new Error('gone')
  const client = cluster.client({ getAccessToken: never })
  await expect(client.connect({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason)
})

test('login limits - a call without a time limit waits for its access token', async () => {
  const { text } = await node().login.refresh(refreshToken)
  const getAccessToken = () => new Promise<string>((resolve) => setTimeout(resolve, 20, text))
  await cluster.client({ getAccessToken }).connect({ timeoutMs: Infinity })
})

test.each(['logOut', 'disconnect'] as const)('%s ends a login that waits for the wallet', async (method) => {
  const client = cluster.client()
  const sign = vi.fn(never)
  const login = client.logIn({ address: wallet.address, sign })
  const rejected = expect(login).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
  await expect.poll(() => sign).toHaveBeenCalled()
  await client[method]()
  await rejected
})
