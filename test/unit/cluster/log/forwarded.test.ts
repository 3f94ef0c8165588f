import { expect, test } from 'vitest'
import {
  ANONYMOUS,
  createAuthorizer,
  isSamePrincipal,
  NODE,
  type Principal,
  principalOf,
} from '../../../../src/api/access/index.ts'
import {
  type PrincipalFields,
  principalFromWire,
  principalToWire,
} from '../../../../src/cluster/codec/principal-codec.ts'
import { checkCaller, principalIn } from '../../../../src/cluster/log/forwarded.ts'
import { RemoveRequest } from '../../../../src/wire/index.ts'

const authorizer = createAuthorizer(
  JSON.stringify([
    { username: 'reader', password: 'right', perms: ['query'] },
    { username: 'both', password: 'right', perms: ['query', 'execute'] },
  ]),
)

/** The leader's decision when another node forwards the caller. */
function verdict(caller: PrincipalFields): string {
  const received = RemoveRequest.decode(RemoveRequest.encode({ id: 'n', timeoutMs: 1, ...caller }))
  try {
    checkCaller(authorizer, received, ['query', 'execute'], 'Request')
    return 'allowed'
  } catch (error) {
    expect(error).toMatchObject({ code: 'NOT_AUTHORIZED', message: 'remote Request not authorized' })
    return 'refused'
  }
}

const user = (username: string, password = 'right') => principalOf({ username, password })

const verdicts = (principal: Principal) => verdict(principalToWire(principal))
const ALLOWED = 'allowed'
const REFUSED = 'refused'

test('caller - needs every permission, and the correct password', () => {
  expect(verdicts(user('both'))).toEqual(ALLOWED)
  for (const other of [user('reader'), user('both', 'wrong'), user('both', ''), user('nobody')]) {
    expect(verdicts(other)).toEqual(REFUSED)
  }
})

test('caller - one without credentials is anonymous, not the node itself', () => {
  expect(verdicts(ANONYMOUS)).toEqual(REFUSED)
  expect(verdicts(NODE)).toEqual(ALLOWED)
})

test('caller - a name and password, as 0.5.0 sends them during its replay, are checked', () => {
  expect(verdict({ username: 'both', password: 'right' })).toBe(ALLOWED)
  expect(verdict({ username: 'both', password: 'wrong' })).toBe(REFUSED)
  expect(verdict({ username: '', password: '' })).toBe(REFUSED)
})

test('the password - is never sent', () => {
  const fields = principalToWire(user('both'))
  expect(Object.keys(fields)).toEqual(['principal'])
  expect(Buffer.from(fields.principal as Uint8Array).includes('right')).toBe(false)
  expect(isSamePrincipal(principalFromWire(fields), user('both'))).toBe(true)
})

test('caller - incomplete credentials do not count as none', () => {
  expect(verdict({ username: 'both' })).toBe('refused')
  expect(verdict({ password: 'right' })).toBe('refused')
})

test('a person - arrives with the claims of the login', () => {
  const person: Principal = {
    ...{ kind: 'person', name: 'keycloak:7', namespace: 'shop', expiresMs: 2 ** 41 },
    providerRights: [],
    claims: { email: 'zoë@example.org', age: 7.5, email_verified: true },
  }
  const received = principalFromWire(principalToWire(person))
  expect(received).toEqual(person)
  expect(isSamePrincipal(received, person)).toBe(true)
  expect(isSamePrincipal({ ...person, claims: {} }, person)).toBe(false)
})

test('a kind of principal that only later versions know - has no permissions', () => {
  const unknown = Uint8Array.of((15 << 3) | 2, 1, 0)
  expect(principalFromWire({ principal: unknown })).toBe(ANONYMOUS)
  expect(() => principalFromWire({ principal: Uint8Array.of(255) })).toThrow('not a principal')
})

test('a call - is made by the caller it names, or else by the node', () => {
  const credentials = { username: 'both', password: 'right' }
  expect(principalIn({ credentials })).toEqual(principalOf(credentials))
  expect(principalIn({ credentials: { username: '', password: '' } })).toBe(ANONYMOUS)
  expect(principalIn({ credentials, principal: ANONYMOUS })).toBe(ANONYMOUS)
  expect(principalIn({})).toBe(NODE)
})
