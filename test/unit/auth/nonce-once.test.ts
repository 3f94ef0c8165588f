/** Nonces: who sees a signed login on its way cannot use it again, not even at another node at the same time. */
import { generateKeyPair } from 'jose'
import { expect, test } from 'vitest'
import type { SystemStatement } from '../../../src/auth/system-database.ts'
import { WalletLogin } from '../../../src/auth/users/login.ts'
import { NEWEST_LEVEL, SQLITE_BUILD_LEVEL } from '../../../src/base/index.ts'
import { ethereumWallet } from '../../wallets.ts'

const SIGNING_KEY = { id: 'gw-1', sign: (await generateKeyPair('RS256')).privateKey }
const LOGGED_IN = { refreshToken: expect.any(String) }

function componentsOf(inForce = NEWEST_LEVEL) {
  const used = new Set<unknown>()
  return {
    featureLevel: { inForce },
    catchUp: { applied: async () => {} },
    secrets: {
      root: async () => 'secret',
      existingRoot: async () => 'secret',
      signingKey: async () => SIGNING_KEY,
    },
    // Neither node has heard of the other's login.
    system: { read: async () => [] },
    endUsers: { serves: () => true },
    identity: {
      walletKeyNumber: () => 1,
      decide: () => ({ allowed: false }),
      /** The log decides. It only returns the number of the login that has used the nonce. */
      write: async (statements: readonly SystemStatement[]) => {
        const named = statements
          .map((statement) => statement.named ?? {})
          .find(({ login }) => login !== undefined)
        const values = used.has(named?.nonce) ? [] : [[named?.login]]
        used.add(named?.nonce)
        return [{ kind: 'rows', values }]
      },
    },
    holdsData: async () => true,
  }
}

test('login - of two uses of one signature at the same time, only the first counts', async () => {
  const components = componentsOf()
  const nodes = [new WalletLogin(components as never), new WalletLogin(components as never)]
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = (await nodes[0]?.challenge({ wallet })) ?? { nonce: '' }
  const proof = { wallet, nonce, signature: sign(nonce) }
  const results = await Promise.allSettled(nodes.map((node) => node.verify(proof)))
  results.sort((a, b) => a.status.localeCompare(b.status)) // either may reach the log first
  expect(results).toMatchObject([{ value: LOGGED_IN }, { reason: { code: 'NONCE_INVALID' } }])
})

test('login - until an upgrade is final, members of the version before can finish it', async () => {
  const site = { domain: 'app.example.org', uri: 'https://app.example.org' }
  const { address: wallet, sign } = ethereumWallet()
  const begin = async (inForce: number) => {
    const login = new WalletLogin(componentsOf(inForce) as never)
    const { nonce, message = '' } = await login.challenge({ wallet, site })
    const proof = { wallet, nonce, signature: sign(message), site }
    await expect(login.verify(proof)).resolves.toMatchObject(LOGGED_IN)
    return nonce
  }
  expect(await begin(SQLITE_BUILD_LEVEL - 1)).toMatch(/^[0-9A-Za-z]{43}$/) // b52e9654 accepts nothing else
  expect((await begin(SQLITE_BUILD_LEVEL)).length).toBeGreaterThan(43)
})
