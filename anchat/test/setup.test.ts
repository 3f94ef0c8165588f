/** On a cluster that requires credentials, wallets log in. */
import { newClient } from 'debros/client'
import { expect, onTestFinished, test } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { Session } from '../src/core/session.ts'
import { newWallet } from '../src/core/wallet.ts'

test('the first wallet opens the chat to all others', async () => {
  const authorizer = createAuthorizer('[{"username": "ops", "password": "secret", "perms": ["all"]}]')
  const cluster = await startCluster({ nodes: 1, authorizer })
  onTestFinished(() => cluster.close())
  const bootstrapPeers = cluster.nodes[0]?.node.multiaddrs ?? []
  const heard: string[] = []
  const enter = async (nick: string): Promise<Session> => {
    const client = newClient({ appName: 'anchat', bootstrapPeers })
    const session = new Session({
      ...{ client, nick, wallet: newWallet() },
      onLine: ({ kind, text }) => void (kind === 'message' && heard.push(`${nick} heard ${text}`)),
    })
    await session.start()
    onTestFinished(async () => {
      await session.stop()
      await client.disconnect()
    })
    return session
  }
  const anna = await enter('anna')
  await anna.type('/create tea')
  const bert = await enter('bert')
  await bert.type('/join tea')
  await bert.type('hello')
  await expect.poll(() => heard.sort()).toEqual(['anna heard hello', 'bert heard hello'])
})
