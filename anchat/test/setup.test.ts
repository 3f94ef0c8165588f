/** On a cluster that requires credentials, so that wallets sign in and the rules apply. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { newClient } from 'debros/client'
import { expect, onTestFinished, test } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { Session } from '../src/core/session.ts'
import { walletFromFile } from '../src/core/wallet.ts'
import { setUp } from '../src/setup.ts'
// Written by that release, with the wallets 1 to 3: a private room of two, and a direct message to the third.
import released from './keys-0.3.0.json' with { type: 'json' }

const WAIT = { timeout: 60_000 }

async function start(options = {}) {
  const authorizer = createAuthorizer('[{"username": "ops", "password": "secret", "perms": ["all"]}]')
  const cluster = await startCluster({ nodes: 1, authorizer, ...options })
  onTestFinished(() => cluster.close())
  const connect = (config = {}) => {
    const client = newClient({
      appName: 'anchat',
      bootstrapPeers: cluster.nodes[0]?.node.multiaddrs,
      ...config,
    })
    onTestFinished(() => client.disconnect())
    return client
  }
  const person = (number: number) => {
    const seed = new Uint8Array(32).fill(number)
    const wallet = walletFromFile(JSON.stringify([...seed, ...ed25519.getPublicKey(seed)]))
    const [client, heard] = [connect(), [] as string[]]
    const session = new Session({
      client,
      wallet,
      display: 'screen',
      onLine: ({ kind, text }) => void (/message|error/.test(kind) && heard.push(text)),
    })
    onTestFinished(() => session.stop())
    return { client, session, heard }
  }
  return { person, operator: connect({ credentials: { username: 'ops', password: 'secret' } }) }
}

test('setup keeps the rooms of 0.3.0, and ends the rights that its first wallet gave out', {
  tags: 'ci',
}, async () => {
  const { person, operator } = await start({ requireWalletGrant: false }) // as 0.3.0 had it
  const [anna, bert, carl] = [person(1), person(2), person(3)]
  await expect(anna.session.start()).rejects.toThrow('anchat --setup')
  await anna.client.logins().grant('*', ['read', 'write', 'publish', 'subscribe'])
  for (const [key, value] of Object.entries(released))
    await anna.client.storage().put(key, Buffer.from(value, 'base64'))

  await anna.client
    .database()
    .query(
      'CREATE TABLE messages (room TEXT, number INTEGER, record BLOB, PRIMARY KEY (room, number)) STRICT',
    )
  await expect(setUp(operator)).rejects.toThrow('Drop these, and retry: messages')
  expect(await operator.logins().grants()).toEqual(new Map([['*', expect.arrayContaining(['write'])]]))
  await operator.database().query('DROP TABLE messages')
  expect((await Promise.all([setUp(operator), setUp(operator)])).sort()).toEqual([false, true])

  for (const { session } of [anna, bert, carl]) await session.start()
  expect(await anna.session.type('third')).toBe('done')
  await expect.poll(() => bert.heard, WAIT).toEqual(['first', 'second', 'third'])
  await expect.poll(() => carl.heard, WAIT).toEqual(['psst'])
  for (const { client } of [anna, bert]) {
    await expect(client.database().query('DELETE FROM messages')).rejects.toMatchObject({ sqlCode: 'denied' })
    await expect(client.storage().delete('heads/den')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  }
})

test('wallets join open rooms by themselves, and private ones by invitation', { tags: 'ci' }, async () => {
  const { person, operator } = await start()
  await setUp(operator)
  const [anna, bert] = [person(1), person(2)]
  for (const { session } of [anna, bert]) await session.start()
  for (const text of ['/create tea', '/private den']) await anna.session.type(text)
  for (const text of ['/join den', '/create den', '/join tea', 'hello']) await bert.session.type(text)
  expect(bert.heard).toEqual([
    '"den" is by invitation, and you have none',
    'there is a room "den" already',
    'hello',
  ])
  await anna.session.type(`/invite ${bert.session.address}`)
  await bert.session.type('/join den')
  await Promise.all([anna, bert].map(({ session }) => session.type('both')))
  await expect.poll(() => anna.heard.toSorted(), WAIT).toEqual(['both', 'both', 'hello'])
})

test('a chat of 0.3.0 that was closed stays closed', { tags: 'ci' }, async () => {
  const { person, operator } = await start()
  await operator.storage().put('heads/den', '1/0')
  await setUp(operator)
  await expect(person(1).session.start()).rejects.toMatchObject({ code: 'NOT_SET_UP' })
})
