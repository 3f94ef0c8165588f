import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createAuthorizer, type Permission, readCredentialsFile } from '../../../../src/api/access/index.ts'
import { PERMISSIONS } from '../../../../src/api/access/users.ts'

const USERS = JSON.stringify([
  { username: 'bob', password: 'secret', perms: ['query', 'execute'] },
  { username: 'admin', password: 'pässwörd:with:colons', perms: ['all'] },
  { username: '*', perms: ['status', 'ready'] },
])

const as = (username: string, password: string) => ({ username, password })

// Row 85 of the checklist.
describe('credentials file', () => {
  const authorizer = createAuthorizer(USERS)

  test('a user - has the permissions given, with its password only', () => {
    expect(authorizer.allows(as('bob', 'secret'), 'query')).toBe(true)
    expect(authorizer.allows(as('bob', 'secret'), 'execute')).toBe(true)
    expect(authorizer.allows(as('bob', 'secret'), 'backup')).toBe(false)
    for (const wrong of ['', 'Secret', 'secret ', 'secre', 'secrett'])
      expect(authorizer.allows(as('bob', wrong), 'query')).toBe(false)
  })

  test('all - is every permission', () => {
    const admin = as('admin', 'pässwörd:with:colons')
    expect(PERMISSIONS.filter((permission) => !authorizer.allows(admin, permission))).toEqual([])
  })

  test('* - stands for everybody, with wrong credentials or none', () => {
    for (const credentials of [
      undefined,
      as('', ''),
      as('bob', 'wrong'),
      as('nobody', 'x'),
      as('bob', 'secret'),
    ]) {
      expect(authorizer.allows(credentials, 'status')).toBe(true)
      expect(authorizer.allows(credentials, 'ready')).toBe(true)
    }
  })

  test.each([undefined, as('', ''), as('', 'secret'), as('nobody', 'secret'), as('*', '')])(
    'strangers - %j are refused',
    (credentials) => {
      expect(authorizer.allows(credentials, 'query')).toBe(false)
    },
  )

  test('a later entry - replaces the earlier one completely', () => {
    const replaced = createAuthorizer(
      JSON.stringify([
        { username: 'bob', password: 'old', perms: ['all'] },
        { username: 'bob', perms: ['query'] },
        { username: 'eve', password: 'old', perms: ['all'] },
        { username: 'eve', password: 'new' },
      ]),
    )
    expect(replaced.allows(as('bob', 'old'), 'query')).toBe(false)
    expect(replaced.allows(as('bob', ''), 'query')).toBe(true)
    expect(replaced.allows(as('bob', ''), 'execute')).toBe(false)
    expect(PERMISSIONS.some((permission) => replaced.allows(as('eve', 'new'), permission))).toBe(false)
  })

  test('an empty file - allows nobody anything', () => {
    const nobody = createAuthorizer('[]')
    expect(nobody.enabled).toBe(true)
    expect(PERMISSIONS.some((permission: Permission) => nobody.allows(undefined, permission))).toBe(false)
  })

  test('recognizes - checks a password, whatever it permits', () => {
    expect(authorizer.recognizes(as('bob', 'secret'))).toBe(true)
    expect(authorizer.recognizes(as('bob', 'wrong'))).toBe(false)
    expect(authorizer.recognizes(as('nobody', ''))).toBe(false)
  })

  test('accents - match in composed and decomposed form', () => {
    const users = (form: string) =>
      createAuthorizer(
        JSON.stringify([{ username: 'zoë', password: 'sécret', perms: ['query'] }]).normalize(form),
      )
    for (const form of ['NFC', 'NFD'])
      for (const sent of ['NFC', 'NFD'])
        expect(users(form).allows(as('zoë'.normalize(sent), 'sécret'.normalize(sent)), 'query')).toBe(true)
  })

  test('credentialsOf - what a node that joins as this user presents', () => {
    expect(authorizer.credentialsOf('bob')).toEqual(as('bob', 'secret'))
    expect(authorizer.credentialsOf('nobody')).toBeUndefined()
  })

  test.each([
    ['', /not JSON: it is empty/],
    [
      '[{"username":"bob",\n "password":"hunter2"',
      /not JSON: line 2, column 22: expected "," or "}", but it ends there$/,
    ],
    ['[{"username":"bob", "password":\'hunter2\'}]', /column 32: expected a text in straight double quotes/],
    ['[]\n[{"username":"bob"}]', /not JSON: there is more after its end/],
    [
      '[{"username":"bob","permissions":["all"]}]',
      /entry 1: unknown key "permissions"; did you mean "perms"\?/,
    ],
    ['[{"username":"bob","pasword":"hunter2"}]', /entry 1: unknown key "pasword"; did you mean "password"\?/],
    ['[{"user":"bob","password":"hunter2"}]', /entry 1: unknown key "user"; did you mean "username"\?/],
    ['{"username":"bob"}', /array/],
    ['["bob"]', /entry 1: it is not an object/],
    ['[{"password":"hunter2"}]', /entry 1: username/],
    ['[{"username":"a"},{"username":7}]', /entry 2: username/],
    ['[{"username":"a:b"}]', /entry 1: .*colon/],
    ['[{"username":"bob","password":7}]', /entry 1: the password of "bob"/],
    ['[{"username":"bob","password":"hunter2","perms":"all"}]', /entry 1: perms of "bob"/],
    ['[{"username":"bob","password":"hunter2","perms":["querry"]}]', /entry 1: "bob" .*"querry".*query/],
  ])('%s - is refused, and no password is shown', (text, reason) => {
    const refusal = (() => {
      try {
        return createAuthorizer(text)
      } catch (error) {
        return error
      }
    })()
    expect(refusal).toMatchObject({
      code: 'CREDENTIALS_FILE_INVALID',
      message: expect.stringMatching(reason),
    })
    expect(String(refusal)).not.toContain('hunter2')
  })
})

async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-credentials-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  return directory
}

describe('reading it', () => {
  test('a private file - gives no warning', async () => {
    const file = join(await temporaryDirectory(), 'auth.json')
    await writeFile(file, USERS, { mode: 0o600 })
    const { authorizer, warnings } = await readCredentialsFile(file)
    expect(authorizer.allows(as('bob', 'secret'), 'query')).toBe(true)
    expect(warnings).toEqual([])
  })

  test.each(['', ',"password":""'])('a user without a password - is rejected: %j', async (password) => {
    const file = join(await temporaryDirectory(), 'auth.json')
    await writeFile(file, `[{"username":"*"},{"username":"bob"${password},"perms":["all"]}]`)
    await expect(readCredentialsFile(file)).rejects.toMatchObject({
      code: 'CREDENTIALS_FILE_INVALID',
      message: expect.stringContaining('"bob" has no password'),
    })
  })

  test("a file that others may read, and rqlite's empty passwords - cause warnings", async () => {
    const file = join(await temporaryDirectory(), 'auth.json')
    await writeFile(file, '[{"username":"bob","perms":["query"]},{"username":"*"}]')
    await chmod(file, 0o640)
    const { warnings } = await readCredentialsFile(file, { allowEmptyPasswords: true })
    expect(warnings).toEqual([expect.stringContaining('"bob"'), expect.stringContaining('chmod 600')])
  })

  test("a file saved by Windows, with keys in Go's spelling - is read; unknown keys are reported", async () => {
    const file = join(await temporaryDirectory(), 'auth.json')
    const text = '\uFEFF[{"Username":"zoë","PASSWORD":"sécret","Perms":["query"],"name":"Zoë","team":1}]'
    for (const encoding of ['utf8', 'utf16le'] as const) {
      await writeFile(file, Buffer.from(text, encoding), { mode: 0o600 })
      const { authorizer, warnings } = await readCredentialsFile(file)
      expect(authorizer.allows(as('zoë', 'sécret'), 'query')).toBe(true)
      expect(warnings).toEqual([expect.stringContaining('"name"'), expect.stringContaining('"team"')])
    }
  })

  test('a file that is not UTF-8 - is refused, not read with other passwords', async () => {
    const file = join(await temporaryDirectory(), 'auth.json')
    await writeFile(file, '[{"username":"bob","password":"sécret","perms":["query"]}]', 'latin1')
    await expect(readCredentialsFile(file)).rejects.toMatchObject({
      code: 'CREDENTIALS_FILE_UNREADABLE',
      message: 'the credentials file cannot be read: it is not UTF-8: byte 0xe9 at offset 32, in line 1',
    })
  })

  test('no file - has its own error', async () => {
    await expect(readCredentialsFile('/nowhere/auth.json')).rejects.toMatchObject({
      code: 'CREDENTIALS_FILE_UNREADABLE',
    })
  })
})
