/** Wallets that log in on a whole cluster, with every step through a different node. */
import { createLocalJWKSet, decodeJwt, decodeProtectedHeader, jwtVerify, SignJWT, UnsecuredJWT } from 'jose'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import type { Logger } from '../../src/base/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet, solanaWallet } from '../wallets.ts'

const FAR = '192.0.2.7'
const SITE = { domain: 'localhost:6001', uri: 'http://localhost:6001/' }
let three: TestCluster
const node = (position: number) => (three.nodes[position] as TestCluster['nodes'][number]).node
const login = (position: number) => node(position).login
const withToken = async (text: string, position = 0) => ({
  principal: await node(position).identity.authenticate({ kind: 'token', text }, FAR),
})
const withKey = async (text = '', position = 0) => ({
  principal: await node(position).identity.authenticate({ kind: 'key', text }, FAR),
})
const may = (principal, right, namespace, position = 0) =>
  node(position).identity.decide(principal, right, { kind: 'database', namespace }).allowed

async function logIn(wallet, options = {}) {
  const { nonce } = await login(0).challenge({ wallet: wallet.address }, options)
  return await login(1).verify({ wallet: wallet.address, nonce, signature: wallet.sign(nonce) }, options)
}

/** Other nodes learn of it within a second. */
const ended = (authenticate) =>
  vi.waitFor(() => expect(authenticate()).rejects.toMatchObject({ code: 'AUTH_INVALID' }))

const logged: string[] = []
const note = (...entry) => {
  logged.push(JSON.stringify(entry, (_, value) => (value instanceof Error ? `${value.stack}` : value)))
}
const logger: Logger = {
  ...{ debug: note, info: note, warn: note, error: note },
  child: () => logger,
}

beforeAll(async () => {
  three = await startCluster({ openToWallets: true, nodes: 3, logger })
  await three.leader()
})
afterAll(() => three.close())

test("login - a new cluster's first nonces are valid everywhere, even if all nodes make them at once", {
  tags: 'ci',
}, async () => {
  const wallet = ethereumWallet()
  const challenges = await Promise.all([0, 1, 2].map((position) => login(position).challenge()))
  const logins = challenges.map(({ nonce }, position) =>
    login((position + 1) % 3).verify({ wallet: wallet.address, nonce, signature: wallet.sign(nonce) }),
  )
  for (const { accessToken } of await Promise.all(logins)) await withToken(accessToken.text)
  expect(await login(0).tokenKeys()).toHaveLength(1)
})

test('login - a nonce from one node logs in on another, and its tokens work on the third', {
  tags: 'ci',
}, async () => {
  const wallet = ethereumWallet()
  const namespace = 'shop'
  const { nonce, expiresMs, issuedMs } = await login(0).challenge({ wallet: wallet.address }, { namespace })
  expect(nonce).toMatch(/^[0-9A-Za-z]{43}$/)
  expect(expiresMs - issuedMs).toBe(300_000)
  // The address is the same in upper and lower case.
  const subject = wallet.address.toUpperCase().replace('0X', '0x')
  const proof = { wallet: subject, nonce, signature: wallet.sign(nonce) }
  const done = await login(1).verify(proof, { namespace })
  expect(done).toMatchObject({ wallet: wallet.address, publicKey: wallet.publicKey })
  const { text } = done.accessToken
  expect(decodeProtectedHeader(text)).toEqual({
    ...{ alg: 'RS256', typ: 'JWT', kid: expect.stringMatching(/^gw-\d+$/) },
  })
  const claims = decodeJwt(text)
  expect(claims).toMatchObject({ iss: 'debros-gateway', aud: 'gateway', sub: subject, namespace })
  expect((claims.exp ?? 0) - (claims.iat ?? 0)).toBe(900)
  const keys = await login(2).tokenKeys()
  expect(Object.keys(keys[0] ?? {}).sort()).toEqual(['alg', 'e', 'kid', 'kty', 'n', 'use'])
  await jwtVerify(text, createLocalJWKSet({ keys: keys.map((key) => ({ ...key })) }))

  const { principal } = await withToken(text, 2)
  expect(principal).toMatchObject({ kind: 'wallet', wallet: wallet.address, namespace })
  expect([may(principal, 'admin', namespace, 2), may(principal, 'read', 'default', 2)]).toEqual([true, false])
  const follower = ((await three.leader()) + 1) % 3
  await node(follower).storage.put(Buffer.from('k'), Buffer.from('v'), { principal, namespace })
  const refreshed = await login(2).refresh(done.refreshToken)
  expect(refreshed).toMatchObject({ subject, namespace })
  await withToken(refreshed.text)
})

test('login - a nonce works once, however many try at the same time', async () => {
  const wallet = ethereumWallet()
  const { nonce } = await login(0).challenge({ wallet: wallet.address })
  const proof = { wallet: wallet.address, nonce, signature: wallet.sign(nonce) }
  const wrong = { ...proof, signature: ethereumWallet().sign(nonce) }
  await expect(login(0).verify(wrong)).rejects.toMatchObject({ code: 'SIGNATURE_MISMATCH' })
  const tries = await Promise.allSettled([0, 1, 2, 0, 1, 2].map((position) => login(position).verify(proof)))
  expect(tries.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
  for (const one of tries) {
    if (one.status === 'rejected') expect(one.reason).toMatchObject({ code: 'NONCE_INVALID' })
  }
  await expect(login(2).verify(proof)).rejects.toMatchObject({ code: 'NONCE_INVALID' })
})

test('login - a nonce works only for its wallet and namespace, and a made-up one for nobody', async () => {
  const [wallet, other] = [ethereumWallet(), ethereumWallet()]
  const { nonce } = await login(0).challenge({ wallet: wallet.address }, { namespace: 'a' })
  const refused = { code: 'NONCE_INVALID' }
  const by = (one, text = nonce) => ({ wallet: one.address, nonce: text, signature: one.sign(text) })
  await expect(login(0).verify(by(other), { namespace: 'a' })).rejects.toMatchObject(refused)
  await expect(login(0).verify(by(wallet), { namespace: 'b' })).rejects.toMatchObject(refused)
  const madeUp = `${nonce.slice(0, -1)}${nonce.endsWith('a') ? 'b' : 'a'}`
  for (const text of [madeUp, '', 'a'.repeat(43), `${nonce}a`]) {
    await expect(login(0).verify(by(wallet, text), { namespace: 'a' })).rejects.toMatchObject(refused)
  }
  await expect(login(0).challenge({}, { namespace: 'a::b' })).rejects.toMatchObject({
    code: 'NAMESPACE_INVALID',
  })
  expect((await login(0).verify(by(wallet), { namespace: 'a' })).wallet).toBe(wallet.address)
})

test.each([
  ['Ethereum', ethereumWallet()],
  ['Solana', solanaWallet()],
])('login - %s wallets may sign the message, even one that they wrote themselves', async (_, wallet) => {
  const { address } = wallet
  const first = await login(0).challenge({ wallet: address, site: SITE })
  const proof = { wallet: address, nonce: first.nonce, signature: wallet.sign(first.message) }
  expect((await login(1).verify({ ...proof, site: SITE })).apiKey).toBeUndefined()
  // The wallet was not known when the nonce was issued.
  const { nonce } = await login(0).challenge()
  const message = first.message?.replace(first.nonce, nonce).replace('Log in.', 'Hello.') ?? ''
  const own = { wallet: address, nonce, message, signature: wallet.sign(message) }
  await expect(login(1).verify({ ...own, nonce: first.nonce })).rejects.toMatchObject({
    code: 'NONCE_INVALID',
  })
  await login(1).verify(own)
})

test('login - the first wallet owns a namespace, and decides what others may do', async () => {
  const [owner, guest, admin] = [ethereumWallet(), ethereumWallet(), solanaWallet()]
  const namespace = 'chat'
  const first = await withToken((await logIn(owner, { namespace })).accessToken.text)
  const late = await logIn(guest, { namespace })
  expect(late.apiKey).toBeUndefined()
  const { principal } = await withToken(late.accessToken.text)
  expect(may(principal, 'read', namespace)).toBe(false)
  const options = { namespace, principal }
  await expect(login(0).grant('*', ['read'], options)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })

  await login(0).grant('*', ['read', 'publish'], { namespace, ...first })
  await login(0).grant(admin.address, ['admin'], { namespace, ...first })
  expect(['read', 'publish', 'write'].map((right) => may(principal, right, namespace))).toEqual([
    ...[true, true, false],
  ])
  const { apiKey } = await logIn(admin, { namespace })
  await login(0).grant('*', ['read', 'publish', 'subscribe'], { namespace, ...first })
  const subscription = await node(0).pubsub.subscribe('room', { namespace, principal })
  const owners = await node(0).pubsub.subscribe('room', { namespace, ...first })
  await login(1).grant(guest.address, [], { namespace, ...(await withKey(apiKey, 1)) })
  // Its subscriptions end as well, and those of others do not.
  await expect(Array.fromAsync(subscription)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  await node(0).pubsub.publish('room', Buffer.from('hi'), { namespace })
  expect(await owners.read()).toHaveLength(1)
  await owners.close()
  expect(may(principal, 'read', namespace)).toBe(false)
  expect([...(await login(1).grants({ namespace, ...first })).keys()].sort()).toEqual(
    ['*', admin.address, guest.address].sort(),
  )
  await expect(login(0).grant('*', ['admin'], { namespace })).rejects.toMatchObject({ code: 'GRANT_INVALID' })
})

test('login - nobody can take over a namespace that is in use or shared', async () => {
  await node(0).identity.issue({}, { namespace: 'keys' })
  await node(0).storage.put(Buffer.from('k'), Buffer.from('v'), { namespace: 'data' })
  await node(0).database.execute(['CREATE TABLE t (a)'], { namespace: 'tables' })
  for (const namespace of ['keys', 'data', 'tables', 'default']) {
    const { principal } = await withToken((await logIn(ethereumWallet(), { namespace })).accessToken.text)
    expect(may(principal, 'read', namespace)).toBe(false)
  }
  for (const options of [{ shared: true }, {}]) {
    const { apiKey } = await logIn(ethereumWallet(), { namespace: 'lobby', ...options })
    const { principal } = await withKey(apiKey)
    expect([may(principal, 'write', 'lobby'), may(principal, 'admin', 'lobby')]).toEqual([true, false])
    const claim = node(0).identity.claim({ principal, namespace: 'lobby' })
    await expect(claim).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  }
})

test('login - a wallet gets the same API key until it revokes it, which closes connections at once', async () => {
  const wallet = solanaWallet()
  const namespace = 'mine'
  const { apiKey = '' } = await logIn(wallet, { namespace })
  expect((await logIn(wallet, { namespace })).apiKey).toBe(apiKey)
  expect(apiKey).toMatch(/^ak_[A-Za-z0-9_]+:mine$/)
  const { principal } = await withKey(apiKey, 2)
  const closed = new Promise((resolve) => node(2).identity.watch(principal, resolve))
  await login(0).revokeWalletKey({ principal })
  expect(await closed).toMatchObject({ code: 'AUTH_INVALID' })
  expect(may(principal, 'read', namespace, 2)).toBe(false)
  await ended(() => withKey(apiKey, 1))
  await expect(withKey(apiKey.replace('mine', 'shop'))).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  const next = (await logIn(wallet, { namespace })).apiKey
  expect(next).not.toBe(apiKey)
  await withKey(next, 2)
})

test('login - logging out ends one refresh token, or all of the wallet in the namespace', async () => {
  const wallet = ethereumWallet()
  const [a, b, c] = [await logIn(wallet), await logIn(wallet), await logIn(wallet, { namespace: 'own' })]
  const refused = { code: 'REFRESH_TOKEN_INVALID' }
  await expect(login(0).refresh(a.refreshToken, { namespace: 'own' })).rejects.toMatchObject(refused)
  await login(0).logout(a.refreshToken)
  await expect(login(1).refresh(a.refreshToken)).rejects.toMatchObject(refused)
  await login(1).refresh(b.refreshToken)
  await login(0).logoutAll(await withToken(a.accessToken.text))
  await expect(login(1).refresh(b.refreshToken)).rejects.toMatchObject(refused)
  await login(1).refresh(c.refreshToken)
  await expect(login(1).refresh('made up')).rejects.toMatchObject(refused)
})

test('login - an API key gets an access token, which ends with the key', async () => {
  const { identity } = node(0)
  const { text, id } = await identity.issue({ rights: ['read'] }, { namespace: 'shop' })
  const token = await login(1).issueToken(await withKey(text, 1))
  expect(token).toMatchObject({ subject: id, namespace: 'shop' })
  const { principal } = await withToken(token.text, 2)
  expect([may(principal, 'read', 'shop', 2), may(principal, 'write', 'shop', 2)]).toEqual([true, false])
  await identity.revoke(id)
  await ended(() => withToken(token.text, 2))
})

test('login - tokens that this cluster did not sign, or that are not valid now, are refused', async () => {
  const { accessToken } = await logIn(ethereumWallet())
  const [head = '', body = '', signature = ''] = accessToken.text.split('.')
  const claims = decodeJwt(accessToken.text)
  const { kid = '', ...header } = decodeProtectedHeader(accessToken.text)
  const { n = '' } = (await login(0).tokenKeys())[0] ?? {}
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const hmac = (secret) =>
    new SignJWT(claims).setProtectedHeader({ alg: 'HS256', typ: 'JWT', kid }).sign(Buffer.from(secret))
  const bad = [
    new UnsecuredJWT(claims).encode(),
    `${encode({ ...header, alg: 'none', kid })}.${body}.`,
    await hmac(n),
    await hmac(Buffer.from(n, 'base64url')),
    `${encode({ ...header, kid: 'gw-1' })}.${body}.${signature}`,
    `${encode({ ...header, kid: 'root' })}.${body}.${signature}`,
    `${encode(header)}.${body}.${signature}`,
    `${head}.${encode({ ...claims, namespace: 'shop' })}.${signature}`,
    `${head}.${body}.${signature.slice(0, -8)}AAAAAAAA`,
    ...['..', 'a.b.c', `${head}.${body}.`, 'x'.repeat(100_000)],
  ]
  for (const text of bad) await expect(withToken(text)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await withToken(accessToken.text)
})

test('login - tokens outlive the node that issued them, and no log contains a secret', async () => {
  const leader = await three.leader()
  const other = (leader + 1) % 3
  const wallet = ethereumWallet()
  const { nonce } = await login(leader).challenge({ wallet: wallet.address }, { namespace: 'kept' })
  const signature = wallet.sign(nonce)
  const proof = { wallet: wallet.address, nonce, signature }
  const { accessToken, refreshToken, apiKey = '' } = await login(leader).verify(proof, { namespace: 'kept' })
  await three.kill(leader)
  await three.leader()
  await withToken(accessToken.text, other)
  await expect(login(other).verify(proof, { namespace: 'kept' })).rejects.toMatchObject({
    code: 'NONCE_INVALID',
  })
  await three.restart(leader)
  await three.converged()
  await withKey(apiKey, leader)
  const refreshed = await login(leader).refresh(refreshToken)

  const all = logged.join('\n')
  expect(all).toContain('leader')
  const code = apiKey.split('_').at(-1) ?? ''
  for (const secret of [accessToken.text, refreshed.text, refreshToken, signature.slice(2), code]) {
    expect(all).not.toContain(secret)
  }
  // A private key in any of the usual forms.
  expect(all).not.toMatch(/PRIVATE KEY|"dp"|"qi"/)
})
