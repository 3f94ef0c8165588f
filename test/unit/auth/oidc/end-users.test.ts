/** Tokens of login providers, signed here. For a real provider, see test/cluster/people.test.ts. */
import { createHmac } from 'node:crypto'
import { CompactSign, exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose'
import { expect, onTestFinished, test } from 'vitest'
import { EndUsers } from '../../../../src/auth/oidc/end-users.ts'
import { resolveProviders } from '../../../../src/auth/oidc/login-provider.ts'
import type { Logger } from '../../../../src/base/index.ts'

const ISSUER = 'https://login.example.org/realms/app/'
const KEYS = 'https://login.example.org/keys'
const NOW_MS = 1_800_000_000_000
const NOW = NOW_MS / 1_000

interface Web {
  /** Documents by URL. What is missing is not reachable. */
  readonly documents: Record<string, object>
  readonly asked: string[]
  nowMs: number
  /** Runs what is done from time to time. */
  tick: () => void
}

async function keyPair(kid: string, alg = 'ES256') {
  const { privateKey, publicKey } = await generateKeyPair(alg, { extractable: true })
  return { kid, alg, privateKey, jwk: { ...(await exportJWK(publicKey)), kid, alg, use: 'sig' } }
}
type Key = Awaited<ReturnType<typeof keyPair>>

const FIRST = await keyPair('first')
const SETTINGS = { name: 'acme', issuer: ISSUER, audience: 'notes', namespace: 'shop' }

/** `settings` are those of one provider, or of several. */
function peopleOf(settings: object | object[] = {}) {
  const web: Web = {
    documents: {
      'https://login.example.org/realms/app/.well-known/openid-configuration': {
        issuer: ISSUER,
        jwks_uri: KEYS,
      },
      [KEYS]: { keys: [FIRST.jwk] },
    },
    ...{ asked: [], nowMs: 0, tick: () => {} },
  }
  const logged: string[] = []
  const note = (fields: object, message: string) => void logged.push(`${message} ${JSON.stringify(fields)}`)
  const logger = { warn: note, info: note } as unknown as Logger
  const fetch = async (url: string) => {
    web.asked.push(url)
    const document = web.documents[url]
    if (document === undefined) throw new Error('connect ECONNREFUSED 10.0.0.7')
    return document as Record<string, unknown>
  }
  const clock = {
    now: () => web.nowMs,
    every: (_: number, run: () => void) => {
      web.tick = run
      return { cancel: () => {} }
    },
  }
  const list = [settings].flat().map((one) => ({ ...SETTINGS, ...one }))
  const endUsers = new EndUsers({ fetch, logger, clock }, resolveProviders(list))
  onTestFinished(() => endUsers.stop())
  return { endUsers, web, logged, identify: (token: string) => endUsers.identify(token, NOW_MS) }
}

const CLAIMS = { iss: ISSUER, aud: 'notes', sub: '7', exp: NOW + 60, iat: NOW }

function token(claims: object = {}, { header = {}, key = FIRST }: { header?: object; key?: Key } = {}) {
  const { alg, kid, privateKey } = key
  return new SignJWT({ ...CLAIMS, ...claims }).setProtectedHeader({ alg, kid, ...header }).sign(privateKey)
}

const refused = (why: string) =>
  expect.objectContaining({ code: 'AUTH_INVALID', message: expect.stringContaining(why) })

test('a token - names a person of the provider, with the claims that the settings list', async () => {
  const { identify } = peopleOf({
    claims: ['email', 'age', 'realm.roles', 'https://x.org/a', 'missing', 'groups'],
  })
  const said = {
    email: 'a@b.org',
    age: 7,
    realm: { roles: ['x'] },
    'https://x.org/a': true,
    groups: null,
    other: 1,
  }
  expect(await identify(await token(said))).toEqual({
    ...{ kind: 'person', name: 'acme:7', namespace: 'shop', expiresMs: NOW_MS + 120_000 },
    claims: { email: 'a@b.org', age: 7, 'realm.roles': '["x"]', 'https://x.org/a': true },
  })
})

test.each([
  [NOW + 0.123_45, NOW_MS + 60_123],
  [1e300, Number.MAX_SAFE_INTEGER],
])('a token that ends at %d - ends at a whole number of milliseconds', async (exp, expiresMs) => {
  expect(await peopleOf().identify(await token({ exp }))).toMatchObject({ expiresMs })
})

test.each(['JWT', 'jwt', 'application/jwt', 'Application/JWT', 'at+JWT', 'application/at+jwt'])(
  'a token of the type %s - is a login',
  async (typ) => {
    expect(await peopleOf().identify(await token({}, { header: { typ } }))).toMatchObject({ name: 'acme:7' })
  },
)

test.each([{ typ: 'Bearer' }, { token_use: 'id' }, { tokenName: 'access_token' }, { events: ['concert'] }])(
  'a token with the claim %j - is a login',
  async (claims) => {
    expect(await peopleOf().identify(await token(claims))).toMatchObject({ name: 'acme:7' })
  },
)

const LOGOUT = { sid: '1', jti: '2', events: { 'http://schemas.openid.net/event/backchannel-logout': {} } }

test.each<[string, object, object?]>([
  ['has expired', { exp: NOW - 61 }],
  ['names no end', { exp: undefined }],
  ['is not valid yet', { nbf: NOW + 61 }],
  ['is for another app', { aud: 'other' }],
  ['is for other apps', { aud: ['other', 'another'] }],
  ['is for nobody', { aud: undefined }],
  ['names no person', { sub: undefined }],
  ['names an empty person', { sub: '' }],
  ['names a person by a number', { sub: 7 }],
  ['names a person at great length', { sub: '7'.repeat(256) }],
  ['says how a person has logged out', {}, { typ: 'logout+jwt' }],
  ['has a number as its type', {}, { typ: 5 }],
  ['is for null', { aud: null }],
  ["is one of Keycloak's logout tokens", { typ: 'Logout' }],
  ['is a logout token without a type', LOGOUT],
  ['is a logout token of the generic type', LOGOUT, { typ: 'JWT' }],
  ['is a logout token that claims to be an access token', LOGOUT, { typ: 'at+jwt' }],
  [
    'reports a security event',
    { events: { 'https://example.org/account-disabled': { reason: 'hijacking' } } },
  ],
  ['has the type of security events', {}, { typ: 'application/secevent+jwt' }],
  ['has another top-level media type', {}, { typ: 'text/jwt' }],
  ['has the prefix of its type twice', {}, { typ: 'application/application/jwt' }],
  ['is a refresh token by "typ"', { typ: 'refresh' }],
  ['is a refresh token by "type"', { type: 'refresh' }],
  ['is a refresh token by "tokenType"', { tokenType: 'refresh-token' }],
  ['is a refresh token by "token_use"', { token_use: 'refresh' }],
  ['is a refresh token by "token_type"', { token_type: 'RefreshToken' }],
  ['is a refresh token by "tokenName"', { tokenName: 'refresh_token' }],
  ['has an extension that must be understood', {}, { crit: ['x'], x: 1 }],
])('a token that %s - is refused', async (_, claims, header = {}) => {
  const { identify } = peopleOf()
  const signed = await token(claims, { header }).catch(() => undefined)
  const text = signed ?? `${[{ alg: 'ES256', kid: 'first', ...header }, CLAIMS].map(encoded).join('.')}.AAAA`
  await expect(identify(text)).rejects.toEqual(refused(''))
})

const encoded = (part: object) => Buffer.from(JSON.stringify(part)).toString('base64url')

test('a token - is refused if a stranger signed it, whatever it says of its key', async () => {
  const { identify, web } = peopleOf()
  const stranger = await keyPair('first')
  const elsewhere = { jku: 'https://10.0.0.1/keys', jwk: stranger.jwk, x5u: 'https://10.0.0.1/x' }
  await expect(identify(await token({}, { key: stranger, header: elsewhere }))).rejects.toEqual(refused(''))
  // The published key as a shared secret, and no signature at all.
  const head = `${encoded({ alg: 'HS256', kid: 'first' })}.${encoded(CLAIMS)}`
  const forged = createHmac('sha256', JSON.stringify(FIRST.jwk)).update(head).digest('base64url')
  await expect(identify(`${head}.${forged}`)).rejects.toEqual(refused(''))
  await expect(identify(new UnsecuredJWT(CLAIMS).encode())).rejects.toEqual(refused(''))
  expect(web.asked.every((url) => url.startsWith('https://login.example.org/'))).toBe(true)
})

test('a token of another issuer - is nobody, and causes no request', async () => {
  const { identify, web } = peopleOf()
  for (const iss of ['https://10.0.0.1/', ISSUER.slice(0, -1), ISSUER.toUpperCase(), undefined]) {
    expect(await identify(await token({ iss }))).toBeUndefined()
  }
  for (const text of ['a.b.c', `${'a'.repeat(20_000)}.b.c`]) expect(await identify(text)).toBeUndefined()
  expect(web.asked).toEqual([])
})

test('several providers - the same subject is another person at each; an app has its own namespace', async () => {
  const other = { name: 'other', issuer: 'https://other.example.org', jwks_uri: KEYS }
  const chat = { name: 'chat', audience: ['chat', 'chat-mobile'], namespace: 'chat' }
  const { identify } = peopleOf([{}, chat, other])
  const of = async (claims: object) => {
    const { name, namespace } = (await identify(await token(claims))) ?? {}
    return [name, namespace]
  }
  expect(await of({})).toEqual(['acme:7', 'shop'])
  expect(await of({ iss: other.issuer })).toEqual(['other:7', 'shop'])
  expect(await of({ aud: ['x', 'chat-mobile'] })).toEqual(['chat:7', 'chat'])
})

test('azp - is required if the settings name it, alone or with the audience', async () => {
  const { identify } = peopleOf({ audience: undefined, azp: 'https://app.example.org' })
  const [right, wrong] = [
    { azp: 'https://app.example.org', aud: undefined },
    { azp: 'https://evil.example.org' },
  ]
  expect(await identify(await token(right))).toMatchObject({ name: 'acme:7' })
  await expect(identify(await token(wrong))).rejects.toEqual(refused('another app'))
  await expect(identify(await token())).rejects.toEqual(refused('another app'))
})

test('required claims - must have the value, or contain it', async () => {
  const { identify } = peopleOf({ require: { email_verified: true, groups: 'staff' } })
  const right = { email_verified: true, groups: ['staff', 'x'] }
  expect(await identify(await token(right))).toMatchObject({ name: 'acme:7' })
  for (const wrong of [{ email_verified: 'false' }, { groups: ['x'] }, { groups: undefined }]) {
    await expect(identify(await token({ ...right, ...wrong }))).rejects.toEqual(
      refused('this app needs a login with'),
    )
  }
})

test('Cognito - access tokens name the client instead of an audience', async () => {
  const access = { aud: undefined, token_use: 'access', client_id: 'notes' }
  for (const settings of [{}, { audience: undefined, azp: 'notes' }]) {
    const { identify } = peopleOf(settings)
    expect(await identify(await token(access))).toMatchObject({ name: 'acme:7' })
    await expect(identify(await token({ ...access, client_id: 'x' }))).rejects.toEqual(refused('another app'))
  }
  // The client is no substitute for an audience that is wrong.
  for (const wrong of [{ aud: 'other' }, { token_use: undefined }]) {
    await expect(peopleOf().identify(await token({ ...access, ...wrong }))).rejects.toEqual(
      refused('another app'),
    )
  }
})

test('Google - is the only issuer that may leave out its scheme', async () => {
  const { identify } = peopleOf([
    {},
    { name: 'google', issuer: 'https://accounts.google.com', jwks_uri: KEYS },
  ])
  for (const iss of ['accounts.google.com', 'https://accounts.google.com'])
    expect(await identify(await token({ iss }))).toMatchObject({ name: 'google:7' })
  expect(await identify(await token({ iss: ISSUER.replace('https://', '') }))).toBeUndefined()
})

const ENTRA = 'https://entra.example.org/{tenantid}/v2.0'
const [ONE, TWO] = ['aaaabbbb-0000-cccc-1111-dddd2222eeee', 'bbbbcccc-1111-dddd-2222-eeee3333ffff']
const ofTenant = (tid: string) => ({ iss: ENTRA.replace('{tenantid}', tid), tid })

function entra(tenants: unknown, keys = [{ ...FIRST.jwk, issuer: ENTRA }]) {
  const { identify, web } = peopleOf({ issuer: ENTRA, tenants })
  const discovery = 'https://entra.example.org/common/v2.0/.well-known/openid-configuration'
  web.documents[discovery] = { issuer: ENTRA, jwks_uri: KEYS }
  web.documents[KEYS] = { keys }
  return identify
}

test('Entra - admits the listed tenants, and keeps their subjects apart', async () => {
  const [listed, any] = [entra([ONE.toUpperCase()]), entra('any')]
  expect(await listed(await token(ofTenant(ONE)))).toMatchObject({ name: `acme:${ONE}:7` })
  await expect(listed(await token(ofTenant(TWO)))).rejects.toEqual(refused(`the tenant ${TWO}`))
  expect(await any(await token(ofTenant(TWO)))).toMatchObject({ name: `acme:${TWO}:7` })
  for (const wrong of [
    { ...ofTenant(TWO), tid: ONE },
    ofTenant('common'),
    ofTenant('{tenantid}'),
    { iss: ENTRA },
  ])
    expect(await any(await token(wrong))).toBeUndefined()
})

test("Entra - a tenant's own key signs for no other tenant", async () => {
  const identify = entra('any', [{ ...FIRST.jwk, issuer: ofTenant(ONE).iss }])
  expect(await identify(await token(ofTenant(ONE)))).toMatchObject({ name: `acme:${ONE}:7` })
  for (const header of [{}, { kid: undefined }])
    await expect(identify(await token(ofTenant(TWO), { header }))).rejects.toEqual(refused('another tenant'))
})

test.each([
  { issuer: ENTRA },
  { issuer: ENTRA, tenants: [] },
  { issuer: ENTRA, tenants: ['common'] },
  { issuer: 'https://{tenantid}.example.org', tenants: 'any' },
  { tenants: [ONE] },
])('Entra - the settings %j are refused', (settings) => {
  expect(() => peopleOf(settings)).toThrow(expect.objectContaining({ code: 'SERVICE_CONFIG_INVALID' }))
})

test.each([true, 'true'])(
  'email_verified - is a boolean, also as text, if %j is required',
  async (wanted) => {
    const { identify } = peopleOf({ require: { email_verified: wanted }, claims: ['email_verified'] })
    for (const email_verified of [true, 'true'])
      expect((await identify(await token({ email_verified })))?.claims).toEqual({ email_verified: true })
    for (const email_verified of [false, 'false', 1])
      await expect(identify(await token({ email_verified }))).rejects.toEqual(refused('email_verified'))
  },
)

test('claims - leave out what the token calls unverified', async () => {
  const claims = ['email', 'phone_number', 'https://x.org/email']
  const given = { email: 'ann@x', phone_number: '+1', 'https://x.org/email': 'ann@y' }
  const seen = async (flags, settings = {}) =>
    Object.keys(
      (await peopleOf({ claims, ...settings }).identify(await token({ ...given, ...flags })))?.claims,
    )
  expect(await seen({})).toEqual(claims)
  expect(await seen({ email_verified: 'true', phone_number_verified: true })).toEqual(claims)
  for (const flags of [{ email_verified: false }, { email_verified: 'false' }, { emailVerified: 0 }])
    expect(await seen(flags)).toEqual(claims.slice(1))
  expect(await seen({ phone_number_verified: false, 'https://x.org/email_verified': false })).toEqual([
    'email',
  ])
  expect(await seen({ email_verified: false }, { allow_unverified: true })).toEqual(claims)
  await expect(seen({ email_verified: false }, { require: { email: 'ann@x' } })).rejects.toEqual(
    refused('email'),
  )
})

test('claims - names with dots lead into objects, as those of Auth0 and Keycloak do', async () => {
  const claims = ['https://x.org/app.role', 'resource_access.app.example.org.roles', 'https://x.org/app.no']
  const said = {
    'https://x.org/app': { role: 'clerk' },
    resource_access: { 'app.example.org': { roles: ['a'] } },
  }
  const { identify } = peopleOf({ claims, require: { 'https://x.org/app.role': 'clerk' } })
  expect((await identify(await token(said)))?.claims).toEqual({ [claims[0]]: 'clerk', [claims[1]]: '["a"]' })
})

test('a large token - is accepted up to a limit, which the error names', async () => {
  const { identify } = peopleOf()
  expect(await identify(await token({ x: 'x'.repeat(100_000) }))).toMatchObject({ name: 'acme:7' })
  await expect(identify(await token({ x: 'x'.repeat(200_000) }))).rejects.toEqual(refused('more than 163840'))
})

test('jwks_uri - may have a query', async () => {
  const jwks_uri = `${KEYS}?appid=notes`
  const { identify, web } = peopleOf({ jwks_uri })
  web.documents[jwks_uri] = { keys: [FIRST.jwk] }
  expect(await identify(await token())).toMatchObject({ name: 'acme:7' })
})

test('a token with a value of any type anywhere - is accepted or refused, and causes no other error', async () => {
  const { identify } = peopleOf()
  for (const value of [null, 5, true, {}, [null], { toString: 1 }]) {
    const signed = async (header: object, claims: object) =>
      await new CompactSign(Buffer.from(JSON.stringify({ ...CLAIMS, ...claims })))
        .setProtectedHeader({ alg: 'ES256', kid: 'first', ...header })
        .sign(FIRST.privateKey)
    const names = ['iss', 'aud', 'sub', 'exp', 'nbf', 'iat', 'azp', 'tid', 'typ', 'client_id']
    const texts = [
      ...['typ', 'kid'].map((name) => signed({ [name]: value }, {})),
      ...names.map((name) => signed({}, { [name]: value })),
    ]
    for (const text of texts) await identify(await text).catch((error) => expect(error).toEqual(refused('')))
  }
})

test('claims - too much of them is refused, because every write carries them', async () => {
  const { identify } = peopleOf({ claims: ['groups'] })
  await expect(identify(await token({ groups: ['x'.repeat(2_048)] }))).rejects.toEqual(
    refused('the claims groups'),
  )
})

test('new keys - are known as soon as a token names them, and removed ones are forgotten', async () => {
  const { identify, web } = peopleOf()
  await identify(await token())
  const second = await keyPair('second', 'RS256')
  web.documents[KEYS] = { keys: [second.jwk] }
  expect(await identify(await token({}, { key: second }))).toMatchObject({ name: 'acme:7' })
  await expect(identify(await token())).rejects.toEqual(refused('does not publish'))
})

test('invented keys - cause only a few requests', async () => {
  const { identify, web } = peopleOf()
  await identify(await token())
  const before = web.asked.length
  const stranger = await keyPair('x')
  const errors = new Set<string>()
  for (let i = 0; i < 200; i++) {
    const invented = await token({}, { key: { ...stranger, kid: `invented-${i}` } })
    web.nowMs += 1
    await identify(invented).catch(({ code }) => errors.add(code))
  }
  expect(errors).toEqual(new Set(['AUTH_INVALID', 'LOGIN_PROVIDER_UNREACHABLE']))
  expect(web.asked.length - before).toBeLessThanOrEqual(20) // two documents each
  expect(await identify(await token())).toMatchObject({ name: 'acme:7' })
  web.nowMs += 10_000
  const second = await keyPair('second')
  web.documents[KEYS] = { keys: [second.jwk] }
  expect(await identify(await token({}, { key: second }))).toMatchObject({ name: 'acme:7' })
})

test('a provider that is down - known keys stay valid, and others get an error that says to try again', async () => {
  const { identify, web, logged, endUsers } = peopleOf()
  endUsers.start()
  await identify(await token())
  const documents = { ...web.documents }
  delete web.documents[KEYS]
  for (let hour = 0; hour < 48; hour++) {
    web.nowMs += 3_600_000
    web.tick()
    expect(await identify(await token())).toMatchObject({ name: 'acme:7' })
  }
  const second = await keyPair('second')
  const later = await token({}, { key: second })
  const failure = await identify(later).catch((error: unknown) => error)
  expect(failure).toMatchObject({ code: 'LOGIN_PROVIDER_UNREACHABLE', retryable: true })
  expect(String(failure)).not.toContain('10.0.0.7')
  expect(endUsers.unreachable).toEqual(['acme'])
  Object.assign(web.documents, documents, { [KEYS]: { keys: [second.jwk] } })
  expect(await identify(later)).toMatchObject({ name: 'acme:7' })
  expect(endUsers.unreachable).toEqual([])
  expect(logged).toHaveLength(2)
})

test.each([
  ['another issuer', { issuer: 'https://login.example.org/realms/app', jwks_uri: KEYS }, 'exactly'],
  ['no keys', { issuer: ISSUER }, 'no jwks_uri'],
  ['keys without HTTPS', { issuer: ISSUER, jwks_uri: 'http://login.example.org/keys' }, 'HTTPS'],
])('a discovery document with %s - is not used', async (_, document, why) => {
  const { identify, web, logged } = peopleOf()
  web.documents['https://login.example.org/realms/app/.well-known/openid-configuration'] = document
  await expect(identify(await token())).rejects.toMatchObject({ code: 'LOGIN_PROVIDER_UNREACHABLE' })
  expect(logged.join()).toContain(why)
})

test('keys over plain HTTP - cause a warning, except on this machine', () => {
  const warned = (settings: object) => {
    const { endUsers, logged } = peopleOf(settings)
    endUsers.start()
    return logged.filter((line) => line.includes('plain HTTP')).length
  }
  expect(warned({ issuer: 'http://login.example.org' })).toBe(1)
  expect(warned({ issuer: 'http://localhost:8080', jwks_uri: 'http://keycloak:8080/keys' })).toBe(1)
  expect([warned({}), warned({ issuer: 'http://localhost:8080' })]).toEqual([0, 0])
})

test.each<[object | object[], string]>([
  [{ audience: undefined }, 'entry 1: needs "audience"'],
  [{ audiance: 'x' }, '"audiance"; did you mean "audience"?'],
  [{ name: 'wallet' }, 'entry 1: name is taken by other callers'],
  [{ name: 'a:b' }, 'entry 1: name must be'],
  [{ issuer: 'login.example.org' }, 'entry 1: issuer must be an http or https URL'],
  [{ namespace: '../x' }, 'entry 1: namespace is not a namespace'],
  [{ rights: ['admin'] }, 'entry 1: rights must not have "admin"'],
  [{ rights: ['reed'] }, 'entry 1: rights.0 may have'],
  [{ claims: Array.from({ length: 17 }, (_, i) => `${i}`) }, 'entry 1: claims may have 16'],
  [[{}, {}], 'two of them are called "acme"'],
])('settings %j - are refused: %s', (settings, why) => {
  const list = [settings].flat().map((one) => ({ ...SETTINGS, ...one }))
  expect(() => resolveProviders(list)).toThrow(
    expect.objectContaining({ code: 'SERVICE_CONFIG_INVALID', message: expect.stringContaining(why) }),
  )
})
