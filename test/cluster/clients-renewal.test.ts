/** What a light client keeps alive when the credential that it began with ends. */
import { expect, test } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import type { Feed } from '../../src/api/index.ts'
import type { ClientCredential, NetworkClient } from '../../src/client/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** Resolves once the feed has reported this text: as a change, or in the state that a live query sends again. */
async function reported<Item, Change>(feed: Feed<Item, Change>, wanted: string): Promise<void> {
  for (;;) {
    const events = await feed.read()
    if (events.length === 0) throw new Error('the feed has ended')
    if (JSON.stringify(events).includes(wanted)) return
  }
}

interface Kept {
  /** Begins something that lasts. Resolves with a function that shows whether it still works. */
  readonly begin: (client: NetworkClient, operator: NetworkClient) => Promise<() => Promise<unknown>>
}

/** Everything that lasts longer than a call. Each resolves only if nothing is missing. */
const LASTING: Readonly<Record<string, Kept>> = {
  'a topic with a handler': {
    begin: async (client, operator) => {
      const heard: unknown[] = []
      await client.pubsub().subscribe('news', (_topic, data) => void heard.push(text(data)), {
        onEvent: (event) => void heard.push(event),
        onError: (error) => void heard.push(error),
      })
      return async () => {
        await operator.pubsub().publish('news', 'first')
        await operator.pubsub().publish('news', 'second')
        // Nothing is lost, although the topic is not kept.
        await expect.poll(() => heard).toEqual(['first', 'second'])
      }
    },
  },
  'a kept topic': {
    begin: async (client, operator) => {
      await operator.pubsub().keep('orders', { count: 10 })
      const subscription = await client.pubsub().subscribe('orders', undefined, { from: 'start' })
      const events = subscription[Symbol.asyncIterator]()
      expect((await events.next()).value).toMatchObject({ type: 'live' })
      return async () => {
        await operator.pubsub().publish('orders', 'one')
        expect((await events.next()).value).toMatchObject({ type: 'message' })
      }
    },
  },
  keys: {
    begin: async (client, operator) => {
      const feed = await client.storage().watch('cart/')
      return async () => {
        await operator.storage().put('cart/anna', 'tea')
        await reported(feed, 'cart/anna')
      }
    },
  },
  rows: {
    begin: async (client, operator) => {
      const feed = await client.database().changes({ tables: ['orders'] })
      return async () => {
        await operator.database().query("INSERT INTO orders (item) VALUES ('tea')")
        await reported(feed, 'tea')
      }
    },
  },
  'a live query': {
    begin: async (client, operator) => {
      const feed = await client.database().live('SELECT * FROM orders')
      return async () => {
        await operator.database().query("INSERT INTO orders (item) VALUES ('coffee')")
        await reported(feed, 'coffee')
      }
    },
  },
  'a member of a topic': {
    begin: async (client, operator) => {
      const subscription = await client.pubsub().subscribe('room', () => {}, { member: { id: 'anna' } })
      return async () => {
        await expect.poll(() => operator.pubsub().presence('room')).toMatchObject([{ id: 'anna' }])
        await subscription.update('away')
        await expect.poll(() => operator.pubsub().presence('room')).toMatchObject([{ meta: 'away' }])
      }
    },
  },
  'a wait for a lock': {
    begin: async (client, operator) => {
      const held = await operator.locks().acquire('report')
      const waiting = client.locks().acquire('report')
      waiting.catch(() => {})
      return async () => {
        await held.release()
        expect((await waiting).signal.aborted).toBe(false)
      }
    },
  },
  'a held lock': {
    begin: async (client) => {
      const held = await client.locks().acquire('backup', { ttlMs: 6_000 })
      return async () => {
        const endMs = () => performance.now() + held.leftMs
        const before = endMs()
        await expect.poll(() => endMs() > before + 1_000 || held.signal.aborted).toBe(true)
        expect(held.signal.aborted).toBe(false)
      }
    },
  },
}

/** Credentials that end: a revoked key, and the access token of one. */
const CREDENTIALS = {
  'an API key': async (key: string) => ({ apiKey: key }),
  'an access token': async (key: string, client: NetworkClient): Promise<ClientCredential> => {
    await client.renew({ apiKey: key })
    return { accessToken: (await client.logins().issueToken()).text }
  },
}

test.each(
  Object.keys(CREDENTIALS).flatMap((kind) => Object.keys(LASTING).map((what) => [what, kind] as const)),
)('client renewal - %s outlives %s that the client has renewed', async (what, kind) => {
  const appName = `${namespace}-renewed-${Object.keys(LASTING).indexOf(what)}-${Object.keys(CREDENTIALS).indexOf(kind as never)}`
  const operator = cluster.client({ appName })
  await operator.database().createTable('CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)')
  const [old, fresh] = [await operator.keys().issue(), await operator.keys().issue()]
  const credential = async (key: string) =>
    await CREDENTIALS[kind as keyof typeof CREDENTIALS](key, cluster.client({ appName, apiKey: key }))
  const client = cluster.client({ appName, ...(await credential(old.text)) })
  const stillWorks = await (LASTING[what] as Kept).begin(client, operator)
  await client.renew(await credential(fresh.text))
  const witness = cluster.client({ appName, apiKey: old.text })
  const waiting = witness.storage().changed('never', undefined)
  waiting.catch(() => {}) // it may fail before the revocation is acknowledged
  await witness.connect()
  await operator.keys().revoke(old.id)
  // By now, everything that only had the old key has ended.
  await expect(waiting).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await stillWorks()
})

test.each([
  ['that the client has not renewed', undefined, 'AUTH_INVALID'],
  ['whose successor lacks the right', ['write'] as const, 'NOT_AUTHORIZED'],
])('client renewal - with a key %s, everything ends with the reason', async (_what, rights, code) => {
  const appName = `${namespace}-ended-${rights === undefined ? 'key' : 'right'}`
  const operator = cluster.client({ appName })
  const [old, fresh] = [
    await operator.keys().issue(),
    await operator.keys().issue({ rights: rights ?? ['read'] }),
  ]
  const client = cluster.client({ appName, apiKey: old.text })
  const errors: unknown[] = []
  await client.pubsub().subscribe('news', () => {}, { onError: (error) => void errors.push(error) })
  const feeds = [await client.storage().watch(''), await client.database().changes()]
  if (rights !== undefined) await client.renew({ apiKey: fresh.text })
  await operator.keys().revoke(old.id)
  const atEnd = async (feed: Feed<unknown, unknown>): Promise<void> => {
    while ((await feed.read()).length > 0);
  }
  for (const feed of feeds) await expect(atEnd(feed)).rejects.toMatchObject({ code })
  await expect.poll(() => errors).toMatchObject([{ code }])
})

test.each([
  ['refused and refused', [false, false]],
  ['refused and accepted', [false, true]],
  ['accepted and refused', [true, false]],
])('client renewal - after two at once, %s, the client has a valid credential', async (what, valid) => {
  const appName = `${namespace}-${what.replaceAll(' ', '-')}`
  const operator = cluster.client({ appName })
  const issue = async (): Promise<string> => (await operator.keys().issue()).text
  const client = cluster.client({ appName, apiKey: await issue() })
  await client.connect()
  const keys = await Promise.all(valid.map((isValid) => (isValid ? issue() : 'ak_wrong')))
  const outcomes = await Promise.allSettled(keys.map((apiKey) => client.renew({ apiKey })))
  expect(outcomes.map(({ status }) => status === 'fulfilled')).toEqual(valid)
  await client.storage().put('tea', 'green')
})

test('client renewal - of two at once, the later one counts, even if the node checks it faster', async () => {
  const appName = `${namespace}-overtaken`
  const operator = cluster.client({ appName })
  const [first, second] = [await operator.keys().issue(), await operator.keys().issue()]
  const witness = cluster.client({ appName, apiKey: first.text })
  const { text: accessToken } = await witness.logins().issueToken()
  const client = cluster.client({ appName })
  await client.connect()
  await Promise.all([client.renew({ accessToken }), client.renew({ apiKey: second.text })])
  const waiting = witness.storage().changed('never', undefined)
  waiting.catch(() => {}) // it may fail before the revocation is acknowledged
  await operator.keys().revoke(first.id)
  await expect(waiting).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await client.storage().put('tea', 'green')
})

test('client renewal - other callers without a credential gain nothing by it', async () => {
  const user = { username: 'ops', password: 'secret' }
  const authorizer = createAuthorizer(
    JSON.stringify([
      { username: '*', perms: ['query'] },
      { ...user, perms: ['all'] },
    ]),
  )
  await using guarded = await startCluster({ nodes: 1, authorizer })
  const [client, stranger] = [guarded.client(), guarded.client()]
  await client.connect()
  await client.storage().watch('')
  await client.renew({ credentials: user })
  await client.storage().put('mine', 'tea')
  await expect(stranger.storage().put('theirs', 'tea')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
})
