/** Signs in with the providers of docs/recipes.md, which the test writes to social.ts. Nothing leaves this process. */
import assert from 'node:assert/strict'
import { LibsqlDialect } from '@libsql/kysely-libsql'
import { betterAuth } from 'better-auth'
import { getMigrations } from 'better-auth/db/migration'
import { jwt } from 'better-auth/plugins'
import { connection } from './connection.ts'
import { social } from './social.ts'

let person = { id: 0, email: '', verified: false }
const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
const PROVIDERS = {
  'github.com/login/oauth/access_token': () => ({ access_token: 'token' }),
  'api.github.com/user': () => ({ id: person.id, login: 'name' }),
  'api.github.com/user/emails': () => [{ ...person, primary: true }],
  'oauth2.googleapis.com/token': () => {
    const claims = {
      sub: String(person.id),
      name: 'name',
      email: person.email,
      email_verified: person.verified,
    }
    return { access_token: 'token', id_token: `${encoded({})}.${encoded(claims)}.` }
  },
}
const original = fetch
globalThis.fetch = async (input, init) => {
  const { hostname, pathname } = new URL(input.url ?? input)
  return hostname === '127.0.0.1'
    ? await original(input, init)
    : Response.json(PROVIDERS[hostname + pathname]())
}

const options = {
  baseURL: 'http://localhost',
  secret: crypto.randomUUID(),
  database: { dialect: new LibsqlDialect(connection), type: 'sqlite', transaction: true },
  ...social(new Proxy({}, { get: () => 'set' })),
  plugins: [
    jwt({
      jwt: { definePayload: ({ user }) => ({ email: user.email, email_verified: user.emailVerified }) },
    }),
  ],
}
await (await getMigrations(options)).runMigrations()
betterAuth({ ...options, ...social({}) })
const { api, handler, $context } = betterAuth(options)
const cookiesOf = (headers: Headers) => ({
  cookie: headers
    .getSetCookie()
    .map((one) => one.split(';')[0])
    .join('; '),
})

async function signIn(provider: string, who: typeof person) {
  person = who
  const begun = await api.signInSocial({ body: { provider, callbackURL: '/' }, returnHeaders: true })
  const { searchParams } = new URL(begun.response.url)
  assert.equal(searchParams.get('redirect_uri'), `http://localhost/api/auth/callback/${provider}`)
  const callback = `${searchParams.get('redirect_uri')}?code=code&state=${searchParams.get('state')}`
  const { headers } = await handler(new Request(callback, { headers: cookiesOf(begun.headers) }))
  const { token } = await api.getToken({ headers: new Headers(cookiesOf(headers)) })
  return JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString())
}

const ada = { id: 1, email: 'ada@example.org', verified: true }
const first = await signIn('github', ada)
assert.deepEqual([first.email, first.email_verified], [ada.email, true])
assert.equal((await signIn('google', ada)).sub, first.sub)
await assert.rejects(signIn('github', { ...ada, id: 2, verified: false }))
const bo = { id: 3, email: 'bo@example.org', verified: false }
for (const provider of ['github', 'google']) await assert.rejects(signIn(provider, bo))
// As the template does when a code is requested.
const { id } = await (await $context).internalAdapter.createUser({
  email: bo.email,
  name: '',
  emailVerified: false,
})
await assert.rejects(signIn('github', bo))
const owner = await signIn('github', { ...bo, id: 4, verified: true })
assert.deepEqual([owner.sub, owner.email_verified], [id, true])
