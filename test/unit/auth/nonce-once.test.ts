/** Nonces: who sees a signed login on its way cannot use it again, not even at another node at the same time. */
import { generateKeyPair } from 'jose'
import { expect, test } from 'vitest'
import { WalletLogin } from '../../../src/auth/login/wallet-login.ts'
import type { SystemStatement } from '../../../src/auth/system-database.ts'
import { ethereumWallet } from '../../wallets.ts'

const SIGNING_KEY = { id: 'gw-1', sign: (await generateKeyPair('RS256')).privateKey }
const LOGGED_IN = { refreshToken: expect.any(String) }

function componentsOf() {
  const used = new Set<unknown>()
  return {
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
  const nodes = [1, 2].map(() => new WalletLogin(components as never, { openToWallets: true }))
  const { address: wallet, sign } = ethereumWallet()
  const { nonce } = (await nodes[0]?.challenge({ wallet })) ?? { nonce: '' }
  const proof = { wallet, nonce, signature: sign(nonce) }
  const results = await Promise.allSettled(nodes.map((node) => node.verify(proof)))
  results.sort((a, b) => a.status.localeCompare(b.status)) // either may reach the log first
  expect(results).toMatchObject([{ value: LOGGED_IN }, { reason: { code: 'NONCE_INVALID' } }])
})
