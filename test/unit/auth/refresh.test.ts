/** Refresh tokens that have ended give no more access. */
import { hash } from 'node:crypto'
import { expect, test } from 'vitest'
import { WalletLogin } from '../../../src/auth/login/wallet-login.ts'

const SIGNED = 'an access token is signed'
const INVALID = { code: 'REFRESH_TOKEN_INVALID' }

/** The database has one refresh token until another node has revoked it, which this one learns later. */
function nodeWithToken(expiresMs = Date.now() + 60_000) {
  const state = { isRevoked: false, isApplied: false, asked: [] as unknown[] }
  const components = {
    catchUp: {
      applied: async () => {
        await new Promise(setImmediate)
        state.isApplied = state.isRevoked
      },
    },
    system: {
      read: async ([{ named }]: [{ named: { tokenHash: unknown } }]) => {
        state.asked.push(named.tokenHash)
        return [{ kind: 'rows', values: state.isApplied ? [] : [['shop', '0x1', expiresMs]] }]
      },
    },
    secrets: { signingKey: () => Promise.reject(new Error(SIGNED)) },
  }
  return { state, login: new WalletLogin(components as never, { requireWalletGrant: false }) }
}

test('refresh tokens - one that was revoked through another node is refused at once', async () => {
  const { state, login } = nodeWithToken()
  await expect(login.refresh('token')).rejects.toThrow(SIGNED)
  state.isRevoked = true
  await expect(login.refresh('token')).rejects.toMatchObject(INVALID)
})

test('refresh tokens - the database only knows their hashes', async () => {
  const { state, login } = nodeWithToken()
  await expect(login.refresh('token')).rejects.toThrow(SIGNED)
  expect(state.asked).toEqual([hash('sha256', 'token', 'buffer')])
})

test('refresh tokens - one that has expired, or is for another namespace, is refused', async () => {
  await expect(nodeWithToken(Date.now()).login.refresh('token')).rejects.toMatchObject(INVALID)
  const { login } = nodeWithToken()
  await expect(login.refresh('token', { namespace: 'shop' })).rejects.toThrow(SIGNED)
  await expect(login.refresh('token', { namespace: 'other' })).rejects.toMatchObject(INVALID)
})
