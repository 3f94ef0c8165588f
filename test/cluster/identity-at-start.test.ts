/** Owners have their rights as soon as their node answers. */
import { expect, test } from 'vitest'
import type { Credential } from '../../src/api/index.ts'
import { createAuthorizer, createNode, MemoryDataDir, type NodeOptions } from '../../src/index.ts'
import { ethereumWallet } from '../wallets.ts'

const OWNER = { username: 'owner', password: 'right' }
const authorizer = createAuthorizer(JSON.stringify([{ ...OWNER, perms: ['query', 'execute'] }]))
const ADDRESS = '127.0.0.1'

test.each([
  ['a snapshot', true],
  ['the log', false],
])('identity - after a restart with %s, owners are never refused', { tags: 'ci' }, async (_, isSnapshot) => {
  const options: NodeOptions = { dataDir: new MemoryDataDir(), authorizer, requireWalletGrant: false }
  const first = await createNode(options)
  await first.identity.claim({ namespace: 'of-a-user', credentials: OWNER })
  const { address: wallet, sign } = ethereumWallet()
  const login = { namespace: 'of-a-wallet' }
  const { nonce } = await first.login.challenge({ wallet }, login)
  const { accessToken } = await first.login.verify({ wallet, nonce, signature: sign(nonce) }, login)
  if (isSnapshot) await first.cluster.snapshot({ trailingEntries: 0 })
  await first.stop()

  await using node = await createNode(options)
  const decided = async (credential: Credential, namespace: string) => {
    const principal = await node.identity.authenticate(credential, ADDRESS)
    return node.identity.decide(principal, 'admin', { kind: 'namespace', namespace })
  }
  const user = decided({ kind: 'user', ...OWNER }, 'of-a-user')
  const owner = decided({ kind: 'token', text: accessToken.text }, 'of-a-wallet')
  expect(await Promise.all([user, owner])).toEqual([{ allowed: true }, { allowed: true }])
})
