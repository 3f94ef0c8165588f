/** Rules for topics, and subscriptions that follow an end user's newest token. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { checkRules } from '../../src/auth/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { PoorNetwork } from '../browser/poor-network.ts'
import { startSignedProvider } from '../signed-provider.ts'
import { rule } from '../unit/sql/rules-support.ts'

const namespace = 'default'
const DENIED = { code: 'NOT_AUTHORIZED' }
const MINE = "SELECT 'team/' || team FROM members WHERE person = caller()"
let cluster: TestCluster
let provider: Awaited<ReturnType<typeof startSignedProvider>>
let admin: ReturnType<TestCluster['client']>

beforeAll(async () => {
  provider = await startSignedProvider()
  cluster = await startCluster({
    nodes: 3,
    loginProviders: [
      { ...provider.settings('acme', namespace), claims: ['shop', 'name', 'sid'], rights: [] },
    ],
    syncIgnoredClaims: ['sid'],
  })
  admin = cluster.client({ namespace })
  await admin.logins().grant('acme:*', ['rows'])
  await admin
    .database()
    .transaction([
      'CREATE TABLE members (person TEXT, team INTEGER, posts, PRIMARY KEY (person, team))',
      "INSERT INTO members VALUES ('acme:ann', 1, 1), ('acme:bob', 1, 0), ('acme:cy', 1, 0), ('acme:eve', 2, 1)",
      'CREATE TABLE items (id TEXT PRIMARY KEY, shop INTEGER)',
      "INSERT INTO items VALUES ('one', 1), ('two', 2)",
      rule(
        'debros_topics',
        'read',
        `topic IN (${MINE}) OR topic = 'shop/' || claim('shop') OR topic = json(claim('name'))`,
      ),
      rule('debros_topics', 'insert', `new.topic IN (${MINE} AND posts)`),
      ...['read', 'insert'].map((action) => rule('items', action, "shop = claim('shop')")),
    ])
  for (const topic of ['team/1', 'team/2']) await admin.pubsub().keep(topic, { count: 100 })
  await cluster.converged()
  return async () => {
    await cluster.close()
    provider.stop()
  }
})

async function user(name: string, claims = {}) {
  const client = cluster.client({ namespace, accessToken: await provider.token(name, namespace, claims) })
  onTestFinished(() => client.disconnect())
  return client
}

function collect(feed) {
  const events = []
  const ended = (async () => {
    for await (const event of feed) events.push(event)
  })().catch((error) => error)
  const texts = () => events.flatMap(({ data }) => (data ? Buffer.from(data).toString() : []))
  return { events, ended, texts }
}

test('private topics - rules decide about messages, presence, history and lists, but never about retention', async () => {
  const [ann, bob, eve] = await Promise.all(
    ['ann', 'bob', 'eve'].map(async (name) => (await user(name)).pubsub()),
  )
  const heard = collect(await bob.subscribe('team/1', { member: { id: 'bob' } }))
  await Promise.all(['a', 'b', 'c'].map((text) => ann.publish('team/1', text)))
  await expect.poll(heard.texts).toEqual(['a', 'b', 'c'])
  expect(await ann.presence('team/1')).toMatchObject([{ id: 'bob' }])
  expect((await bob.history('team/1')).messages).toHaveLength(3)
  expect(await eve.topics({ kept: true })).toEqual(['team/2'])
  for (const call of ['subscribe', 'history', 'presence'])
    await expect(eve[call]('team/1')).rejects.toMatchObject(DENIED)
  for (const who of [bob, eve]) await expect(who.publish('team/1', 'x')).rejects.toMatchObject(DENIED)
  await expect(ann.keep('team/1', { count: 1_000 })).rejects.toMatchObject(DENIED)
})

test('private topics - the outbox needs both the rule for the rows and that for the topic', async () => {
  const eve = await user('eve', { shop: 3 })
  const post = (shop, topic) =>
    eve
      .database()
      .transaction([`INSERT INTO items VALUES ('posted', ${shop})`], { messages: [{ topic, data: 'm' }] })
  await expect(post(3, 'team/1')).rejects.toMatchObject(DENIED)
  await expect(post(4, 'team/2')).rejects.toMatchObject({ sqlCode: 'denied' })
  await post(3, 'team/2')
  expect((await eve.pubsub().history('team/2')).messages).toHaveLength(1)
})

test('private topics - a removed member gets nothing that is published a second later', {
  tags: 'ci',
}, async () => {
  const heard = collect(await (await user('cy')).pubsub().subscribe('team/1'))
  await admin.pubsub().publish('team/1', 'before')
  await expect.poll(heard.texts).toEqual(['before'])
  await admin.database().query("DELETE FROM members WHERE person = 'acme:cy'")
  await sleep(1_000)
  await admin.pubsub().publish('team/1', 'after')
  expect(await heard.ended).toMatchObject(DENIED)
  expect(heard.texts()).toEqual(['before'])
})

test('private topics - their rules are validated, checked, and follow a rename', async () => {
  const database = admin.database()
  await expect(database.transaction([rule('debros_topics', 'delete', '1')])).rejects.toThrow(
    'only have rules for read',
  )
  await expect(
    database.query("UPDATE debros_rules SET allow = 'typo' WHERE on_table = 'debros_topics'"),
  ).rejects.toThrow('no such column')
  await database.query('ALTER TABLE members RENAME posts TO may_post')
  await (await user('ann')).pubsub().publish('team/1', 'renamed')
  const [topics] = await checkRules(admin.services().database, { id: 'acme:ann' })
  expect(topics).toMatchObject({ table: 'debros_topics', may: ['read', 'insert'], problems: [] })
})

async function shopper(shop: number) {
  const directory = mkdtempSync(join(tmpdir(), 'claims-'))
  const client = await user('dan', { shop })
  const replica = await client.replica({ tables: ['items'], owner: 'dan', directory })
  onTestFinished(async () => {
    await replica.close()
    rmSync(directory, { recursive: true })
  })
  const renew = async (claims) =>
    client.renew({ accessToken: await provider.token('dan', namespace, claims) })
  return { client, replica, renew }
}

test('a new token - everything open follows its claims, and a routine renewal resets nothing', {
  tags: 'ci',
}, async () => {
  const { client, replica, renew } = await shopper(1)
  const topic = collect(await client.pubsub().subscribe('shop/1'))
  const feeds = [
    await client.database().live('SELECT id FROM items'),
    await client.database().changes({ tables: ['items'] }, { state: true }),
  ].map(collect)
  const seen = () =>
    feeds.map(({ events }) =>
      JSON.stringify(events)
        .match(/(?<="id":")\w+|reset/g)
        .join(),
    )
  await renew({ shop: 1 })
  await admin.database().query("INSERT INTO items VALUES ('renewed', 1)")
  await expect.poll(seen).toEqual(Array(2).fill('one,renewed'))
  await renew({ shop: 2 })
  await admin.database().query("INSERT INTO items VALUES ('leak', 1)")
  await expect.poll(seen).toEqual(Array(2).fill('one,renewed,reset,two'))
  await expect.poll(async () => (await replica.query('SELECT id FROM items')).values).toEqual([['two']])
  expect(await topic.ended).toMatchObject(DENIED)
})

test.each([
  [
    'is rejected if a claim that matters has changed',
    { shop: 6 },
    { kind: 'refused', code: 'WRITE_CONFLICT' },
  ],
  ['is applied if only a claim of other rules has', { shop: 5, name: 'Dan' }, { kind: 'done' }],
])('a new token - an offline write %s', async (_, claims, expected) => {
  const { client, replica, renew } = await shopper(5)
  await client.disconnect()
  const { outcome } = await replica.write("INSERT INTO items VALUES ('offline', claim('shop'))")
  await Promise.all([client.connect(), renew(claims)])
  expect(await outcome).toMatchObject(expected)
})

test('a new token - an offline write is applied if the operator ignores the claim', async () => {
  const { client, replica, renew } = await shopper(7)
  await renew({ shop: 7, sid: 'first' })
  await replica.synced()
  await client.disconnect()
  const { outcome } = await replica.write("INSERT INTO items VALUES ('by ' || typeof(claim('sid')), 7)")
  await Promise.all([client.connect(), renew({ shop: 7, sid: 'second' })])
  expect(await outcome).toMatchObject({ kind: 'done' })
})

test.each(['returns a token', 'throws'])(
  'an outage that outlasts the token - feeds resume if getAccessToken %s meanwhile',
  { tags: 'ci' },
  async (how) => {
    const network = await PoorNetwork.start([
      Number(/tcp\/(\d+)/.exec(cluster.nodes[0].node.multiaddrs[0])[1]),
    ])
    onTestFinished(() => network.close())
    let isFirst = true
    const getAccessToken = async () => {
      if (how === 'throws' && network.quality === 'off') throw new TypeError('fetch failed')
      return await provider.token('ann', namespace, {
        shop: 9,
        ...(isFirst && { exp: Date.now() / 1_000 + 2 }),
      })
    }
    const client = cluster.client({
      namespace,
      getAccessToken,
      timeoutMs: 1_000,
      bootstrapPeers: [`127.0.0.1:${network.ports[0]}`],
    })
    const { events } = collect(
      await client.database().live('SELECT id FROM items', [], { timeoutMs: 30_000 }),
    )
    network.quality = 'off'
    isFirst = false
    await sleep(3_500)
    network.quality = 'good'
    await admin.database().query('INSERT INTO items VALUES (?, 9)', [how])
    await expect.poll(() => JSON.stringify(events)).toContain(how)
    await client.disconnect()
  },
)

test('private topics - a member keeps her subscription when the right is withdrawn', {
  tags: 'ci',
}, async () => {
  await admin.logins().grant('acme:bob', ['rows', 'subscribe'])
  await cluster.converged()
  const heard = collect(await (await user('bob')).pubsub().subscribe('team/1'))
  await admin.logins().grant('acme:bob', ['rows'])
  await cluster.converged()
  await admin.pubsub().publish('team/1', 'still')
  await expect.poll(heard.texts).toEqual(['still'])
})

test('private topics - a rule that fails denies only that name, and a broken one says so', async () => {
  const ann = (await user('ann', { name: 'no JSON' })).pubsub()
  await expect(ann.history('team/2')).rejects.toThrow('the rules do not allow')
  await admin.database().query('CREATE TABLE kept AS SELECT * FROM members; DROP TABLE members')
  await expect(ann.history('team/1')).rejects.toThrow('is broken')
  await admin.database().query('CREATE TABLE members AS SELECT * FROM kept')
})

test('private topics - a node that is cut off admits nobody', { tags: 'ci' }, async () => {
  const position = ((await cluster.leader()) + 1) % 3
  const { identity, pubsub } = cluster.nodes[position].node
  const text = await provider.token('ann', namespace, { shop: 1 })
  const options = {
    principal: await identity.authenticate({ kind: 'token', text }, '127.0.0.1'),
    timeoutMs: 300,
  }
  const heard = collect(await pubsub.subscribe('shop/1', { ...options, timeoutMs: 10_000 }))
  cluster.isolate(position)
  await pubsub.publish('shop/1', Buffer.from('local'), { mustBeKept: false })
  await expect(pubsub.subscribe('shop/1', options)).rejects.toMatchObject({ outcome: 'not-applied' })
  expect(heard.texts()).toEqual([])
  cluster.heal()
  await cluster.converged()
})

test('a withdrawn grant - the user is told to ask for access', async () => {
  const ann = await user('ann')
  await admin.logins().grant('acme:*', [])
  await expect
    .poll(() =>
      ann
        .database()
        .query('SELECT 1')
        .catch(({ message }) => message),
    )
    .toMatch('you have no access to the namespace "default"')
})
