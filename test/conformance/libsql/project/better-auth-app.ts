import assert from 'node:assert/strict'
import { LibsqlDialect } from '@libsql/kysely-libsql'
import { betterAuth } from 'better-auth'
import { getMigrations } from 'better-auth/db/migration'
import { connection } from './connection.ts'

const options = {
  baseURL: 'http://localhost',
  secret: crypto.randomUUID(),
  database: { dialect: new LibsqlDialect(connection), type: 'sqlite', transaction: true },
  emailAndPassword: { enabled: true },
  user: { deleteUser: { enabled: true } },
}
await (await getMigrations(options)).runMigrations()
assert.deepEqual((await getMigrations(options)).toBeCreated, [])

const { api } = betterAuth(options)
const ada = { name: 'Ada', email: 'ada@example.org', password: 'a long password' }
await api.signUpEmail({ body: ada })
await api.signUpEmail({ body: { ...ada, name: 'Bo', email: 'bo@example.org' } })
await assert.rejects(api.signUpEmail({ body: ada }), /already exists/)
await assert.rejects(api.signInEmail({ body: { ...ada, password: 'another password' } }), /Invalid/)

const signedIn = await api.signInEmail({ body: ada, returnHeaders: true })
const headers = new Headers({ cookie: signedIn.headers.get('set-cookie').split(';')[0] })
assert.equal((await api.getSession({ headers })).user.name, 'Ada')
await api.deleteUser({ headers, body: { password: ada.password } })
assert.equal(await api.getSession({ headers }), null)
