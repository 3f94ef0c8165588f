/** Nonces, tokens and the statements of logins, with clocks that the test sets. */
import { exportJWK, generateKeyPair, jwtVerify, SignJWT } from 'jose'
import { expect, test } from 'vitest'
import { siteInNonce } from '../../../../src/auth/index.ts'
import {
  LOGINS_AT_ONCE,
  LOGINS_REGAINED_MS,
  NONCE_MS,
  REFRESH_TOKEN_MS,
  REFRESH_TOKENS_MAX,
  SIGNING_KEY_MS,
  SIGNING_KEY_OVERLAP_MS,
  USED_NONCE_KEPT_MS,
} from '../../../../src/auth/limits.ts'
import { LoginQuota } from '../../../../src/auth/login/wallet-login.ts'
import { issueKey } from '../../../../src/auth/statements.ts'
import {
  addSigningKey,
  keepSecret,
  logIn,
  READ_SECRETS,
} from '../../../../src/auth/users/login-statements.ts'
import { Secrets } from '../../../../src/auth/users/secrets.ts'
import { issueToken, readToken } from '../../../../src/auth/users/tokens.ts'
import { makeNonce, readNonce } from '../../../../src/auth/wallets/nonces.ts'
import { readWalletKey, writeWalletKey } from '../../../../src/auth/wallets/wallet-keys.ts'
import { compileSqlite, SqlEngine } from '../../../../src/sql/index.ts'

const binary = await compileSqlite()

function replica() {
  const engine = new SqlEngine({ binary })
  let index = 0
  const named = (statement) => ({ positional: [], named: {}, ...statement })
  return {
    run(statements, timeMs) {
      const command = {
        ...{ namespace: '_system', mode: 'execute', transaction: true, timeMs, seed: 1, featureLevel: 1 },
        statements: statements.map(named),
      } as const
      index += 1
      const [outcome] = engine.apply([{ index, command, wantResults: true }])
      if (outcome?.kind !== 'done') throw new Error('it was not applied')
      expect(outcome.result.filter(({ kind }) => kind === 'error')).toEqual([])
      return outcome.result.flatMap((result) => (result.kind === 'rows' ? result.values : []))
    },
    read(sql) {
      const [result] = engine.query('_system', [named({ sql })])
      if (result?.kind !== 'rows') throw new Error(JSON.stringify(result))
      return result.values
    },
  }
}

const login = (init) => {
  const values = { namespace: 'a', wallet: '0x1', subject: '0x1', owner: null, shared: null }
  return logIn({ ...values, nonce: 'n', expires: 10_000, login: 'l', tokenHash: new Uint8Array(32), ...init })
}

test('nonces - contain when, for whom and by whom they were issued', () => {
  const [binding, nowMs] = [{ namespace: 'a', wallet: '0x1' }, Date.parse('2026-01-01')]
  const nonce = makeNonce('secret', binding, nowMs)
  expect(nonce).toMatch(/^[0-9A-Za-z]{43}$/)
  expect(makeNonce('secret', binding, nowMs)).not.toBe(nonce)
  const times = { issuedMs: nowMs, expiresMs: nowMs + NONCE_MS }
  expect(readNonce('secret', nonce, binding)).toEqual(times)
  expect(readNonce('other', nonce, binding)).toBeUndefined()
  expect(readNonce('secret', nonce, { ...binding, wallet: '' })).toBeUndefined()
  expect(readNonce('secret', nonce, { ...binding, namespace: 'b' })).toBeUndefined()
  expect(readNonce('secret', `z${nonce.slice(1)}`, binding)).toBeUndefined()
  // Made by b52e9654.
  expect(readNonce('secret', 'V70MWDgrgXdM8Uenp2ogqj9Lk9Fa599bjTGGqGd4yLV', binding)).toEqual(times)
})

test.each([
  { domain: 'app.example', uri: 'https://app.example' },
  { domain: 'localhost:3000', uri: 'http://localhost:3000' },
  { domain: '[::1]:80', uri: 'http://[::1]:80' },
  { domain: 'a.example', uri: 'https://a.example/log in?a.example=$&' },
  { domain: 'a.example', uri: 'app:login' },
])('nonces - contain the site $domain, which nobody can change', (site) => {
  const [binding, nowMs] = [{ namespace: 'a', wallet: '0x1' }, Date.parse('2026-01-01')]
  const nonce = makeNonce('secret', { ...binding, site }, nowMs)
  expect(nonce).toMatch(/^[0-9A-Za-z]{44,}$/)
  expect(readNonce('secret', nonce, binding)).toMatchObject({ site, issuedMs: nowMs })
  expect(siteInNonce(nonce)).toEqual(site)
  const other = makeNonce('secret', { ...binding, site: { domain: 'b', uri: 'http://b' } }, nowMs)
  expect(readNonce('secret', nonce.slice(0, 43) + other.slice(43), binding)).toBeUndefined()
  expect(readNonce('secret', nonce.slice(0, 43), binding)).toBeUndefined()
})

test('wallet keys - one text for each wallet, namespace and number', () => {
  const solana = 'So11111111111111111111111111111111111111112'
  for (const wallet of [`0x${'ab'.repeat(20)}`, solana]) {
    const key = { wallet, namespace: 'a-b_c', keyNumber: 12 }
    const text = writeWalletKey('secret', key)
    expect(writeWalletKey('secret', key)).toBe(text)
    expect(readWalletKey('secret', text)).toEqual(key)
    expect(readWalletKey('other', text)).toBeUndefined()
    expect(readWalletKey('secret', text.replace('12x', '13x'))).toBeUndefined()
    expect(readWalletKey('secret', text.replace(':a-b_c', ':a'))).toBeUndefined()
  }
})

test('login statements - a nonce works once and in time, and is forgotten later', () => {
  const { run, read } = replica()
  // The database is older than the login feature.
  const key = { id: 'k', hash: new Uint8Array(32), namespace: 'b', name: '', rights: 'read', patterns: null }
  run(issueKey({ ...key, lifetime: null, max: 10, caller: null }), 1)
  run(keepSecret({ name: 'root', value: 'first' }), 2)
  expect(run(keepSecret({ name: 'root', value: 'second' }), 3)).toEqual([])
  expect(read(READ_SECRETS)).toEqual([['root', 'first', 2]])

  expect(run(login({ login: 'one' }), 9_999)).toEqual([['one']])
  expect(run(login({ login: 'two', owner: 'wallet:0x2' }), 9_999)).toEqual([])
  expect(run(login({ nonce: 'late', login: 'three', owner: 'wallet:0x2' }), 10_000)).toEqual([])
  expect(read('SELECT count(*) FROM refresh_tokens')).toEqual([[1]])
  expect(read('SELECT * FROM owners')).toEqual([])
  const laterMs = 10_001 + USED_NONCE_KEPT_MS
  run(login({ nonce: 'next', expires: laterMs + 1, tokenHash: Uint8Array.of(1) }), laterMs)
  expect(read('SELECT nonce FROM used_nonces')).toEqual([['next']])
})

test('login statements - a wallet has a limited number of refresh tokens, for a limited time', () => {
  const { run, read } = replica()
  run(keepSecret({ name: 'root', value: 'first' }), 1)
  const add = (i, timeMs) =>
    run(login({ nonce: `${i}`, expires: timeMs + 1, tokenHash: Uint8Array.of(i) }), timeMs)
  for (let i = 0; i <= REFRESH_TOKENS_MAX; i++) add(i, i + 1)
  const hashes = read('SELECT token_hash FROM refresh_tokens').map(([hash]) => hash[0])
  expect(hashes).toHaveLength(REFRESH_TOKENS_MAX)
  expect(hashes).not.toContain(0)
  add(200, REFRESH_TOKEN_MS + 1_000)
  expect(read('SELECT count(*) FROM refresh_tokens')).toEqual([[1]])
})

test('login statements - signing keys follow each other with overlap, however many nodes make one', () => {
  const { run, read } = replica()
  const names = () => read(READ_SECRETS).map(([name]) => name)
  run(keepSecret({ name: 'root', value: 'r' }), 1)
  const add = (name, timeMs) => run(addSigningKey({ name, value: 'v' }), timeMs)
  expect(add('gw-1', 1_000)).toEqual([['gw-1']])
  expect(add('gw-2', 1_001)).toEqual([])
  const nextMs = 1_001 + SIGNING_KEY_MS
  add('gw-3', nextMs)
  add('gw-4', nextMs + 1)
  expect(names()).toEqual(['root', 'gw-1', 'gw-3'])
  add('gw-5', nextMs + SIGNING_KEY_OVERLAP_MS + 1)
  expect(names()).toEqual(['root', 'gw-3'])
})

test('tokens - expired ones, those for others and those with claims missing are refused', async () => {
  const { publicKey, privateKey } = await generateKeyPair('RS256', { extractable: true })
  const nowMs = Date.parse('2026-01-01')
  const secrets = {
    signingKey: async () => ({ id: 'gw-1', sign: privateKey }),
    verifier: async (id) => (id === 'gw-1' ? { verify: publicKey } : undefined),
  } as unknown as Secrets
  const { text } = await issueToken(secrets, { subject: '0x1', namespace: 'a' }, nowMs)
  const read = (token, atMs = nowMs) => readToken(secrets, token, atMs)
  const refused = { code: 'AUTH_INVALID' }
  expect(await read(text)).toMatchObject({ subject: '0x1', namespace: 'a' })
  // Clocks may be a minute off.
  const [minute, quarter] = [60_000, 900_000]
  await read(text, nowMs - minute)
  await read(text, nowMs + quarter + minute - 6_000)
  await expect(read(text, nowMs - minute - 6_000)).rejects.toMatchObject(refused)
  await expect(read(text, nowMs + quarter + minute)).rejects.toMatchObject({ message: /has expired/ })

  // Others have no tolerance. Some also refuse tokens that were issued in the future.
  const behind = { currentDate: new Date(nowMs - 4_000), maxTokenAge: '1h' }
  await jwtVerify(text, publicKey, behind)

  const seconds = nowMs / 1_000
  const good = { iss: 'debros-gateway', aud: 'gateway', sub: '0x1', namespace: 'a' }
  const times = { iat: seconds, nbf: seconds, exp: seconds + 900 }
  const sign = (claims, header = {}) =>
    new SignJWT(claims).setProtectedHeader({ alg: 'RS256', kid: 'gw-1', ...header }).sign(privateKey)
  await read(await sign({ ...good, ...times }))
  const bad = [
    ...[{ iss: 'other' }, { aud: 'other' }, { sub: undefined }, { namespace: undefined }, { exp: undefined }],
    ...[{ namespace: 'a::b' }, { namespace: 5 }, { iat: seconds + 100 }, { nbf: seconds + 100 }],
    // A token that would be valid for a year.
    { iat: seconds - 2_000, exp: seconds + 31_536_000 },
  ]
  for (const claims of bad) {
    await expect(read(await sign({ ...good, ...times, ...claims }))).rejects.toMatchObject(refused)
  }
  await expect(read(await sign({ ...good, ...times }, { kid: 'gw-2' }))).rejects.toMatchObject(refused)
})

test('secrets - a new signing key is published before it signs', async () => {
  const { privateKey } = await generateKeyPair('RS256', { extractable: true })
  const value = JSON.stringify(await exportJWK(privateKey))
  const hour = 3_600_000
  const keysOf = async (...agesMs) => {
    const values = [['root', 'r', 1], ...agesMs.map((ageMs, i) => [`gw-${i}`, value, Date.now() - ageMs])]
    const system = {
      read: async () => [{ kind: 'rows', columns: ['secret_name', 'value', 'created'], values }],
      write: () => expect.unreachable(),
    }
    const catchUp = { appliedForAll: async () => {} }
    const secrets = new Secrets({ system, catchUp } as unknown as ConstructorParameters<typeof Secrets>[0])
    return [(await secrets.signingKey()).id, (await secrets.publicKeys()).length]
  }
  expect(await keysOf(0)).toEqual(['gw-0', 1])
  expect(await keysOf(50 * hour, hour / 2)).toEqual(['gw-0', 2])
  expect(await keysOf(50 * hour, 2 * hour)).toEqual(['gw-1', 2])
})

test('login quota - an address regains its logins, and this machine has no limit', () => {
  let nowMs = 0
  const quota = new LoginQuota(() => nowMs)
  const refused = expect.objectContaining({ code: 'AUTH_THROTTLED', retryable: true })
  for (let i = 0; i < LOGINS_AT_ONCE; i++) quota.take('2001:db8::1')
  expect(() => quota.take('2001:db8::2')).toThrow(refused)
  quota.take('2001:db8:1::1')
  nowMs += LOGINS_REGAINED_MS
  quota.take('2001:db8::2')
  expect(() => quota.take('2001:db8::2')).toThrow(refused)
  for (let i = 0; i <= LOGINS_AT_ONCE; i++) quota.take('127.0.0.1')
})
