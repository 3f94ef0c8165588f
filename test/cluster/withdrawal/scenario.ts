/**
 * The promise: after a grant or an API key is withdrawn, its holder receives no data that was committed later, and no
 * write that it sends later is applied. A node is paused, so that it authorizes requests by its old state.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { RIGHTS } from '../../../src/api/access/index.ts'
import { type NetworkClient, newClient } from '../../../src/client/index.ts'
import { ethereumWallet } from '../../wallets.ts'
import { type Addresses, connect, Exchange } from './probes.ts'

export interface Rig {
  /** The addresses of the node that is paused. */
  readonly follower: Addresses
  readonly leader: Addresses
  /** A client of the leader. */
  readonly operator: NetworkClient
  /** Signs a token for an end user of the provider that has the namespace's name. */
  readonly endUserToken: (namespace: string) => Promise<string>
  /** Resolves once the follower has applied all committed entries. */
  readonly caughtUp: () => Promise<unknown>
  /** Resolves with the function that resumes the follower. */
  readonly pause: () => Promise<() => void>
}

/** What each probe does for a caller who has all rights, see the head of the file. */
export const TABLE = new Map(
  readFileSync(new URL('interfaces.txt', import.meta.url), 'utf8')
    .split('\n')
    .filter((line) => /^[^#]/.test(line))
    .map((line) => line.split(/ {2,}/).reverse()),
)

export const OLD = 'harmless'
export const SECRET = 'confidential'
const ADDRESSES = { [OLD]: `0x${'2'.repeat(40)}`, [SECRET]: `0x${'5'.repeat(40)}` }
export const LEAK = new RegExp(`${SECRET}|${btoa(SECRET)}|${ADDRESSES[SECRET]}`)

/** Writes `value` into everything that a namespace stores. */
export async function plant({ operator, leader }: Rig, namespace: string, value: string) {
  const options = { namespace }
  await operator.storage().put('secrets', value, options)
  await operator.storage().put(value, '', options)
  await operator
    .database()
    .transaction(
      [
        'CREATE TABLE IF NOT EXISTS secrets (id TEXT PRIMARY KEY, secrets)',
        `CREATE TABLE ${value} (a)`,
        `INSERT OR REPLACE INTO secrets VALUES ('secrets', '${value}')`,
      ],
      options,
    )
  for (const topic of ['secrets', value]) await operator.pubsub().keep(topic, { count: 10 }, options)
  await operator.pubsub().publish('secrets', value, options)
  await operator.logins().grant(ADDRESSES[value], ['read'], options)
  const key = await operator.keys().issue({ name: value, rights: ['admin'] }, options)
  const post = async (path: string, body) => {
    const init = { method: 'POST', headers: { 'x-api-key': key.text }, body: JSON.stringify(body) }
    const response = await fetch(leader.gateway + path, init)
    expect(response.ok, path).toBe(true)
    return await response.json()
  }
  for (const key of ['secrets', value]) await post('/v1/cache/put', { dmap: 'secrets', key, value })
  return {
    namespace,
    keyId: key.id,
    appId: (await post('/v1/apps', { name: value })).app_id,
    apiKey: key.text,
  }
}

/** Everything that a write could change. */
export function stateOf({ operator }: Rig, namespace: string) {
  const options = { namespace }
  const query = async (sql: string) => (await operator.database().query(sql, [], options)).values
  const parts = [
    query('SELECT * FROM secrets'),
    query('SELECT sql FROM sqlite_schema'),
    Array.fromAsync(operator.storage().entries(options)),
    operator.pubsub().history('secrets', options),
    operator.logins().grants(options),
    operator
      .keys()
      .list(options)
      .then((keys) => keys.map(({ lastUsedMs: _, ...key }) => key)),
    operator.apps().list(options),
    operator
      .namespaces()
      .show(namespace)
      .then(({ limits, owner }) => [limits, owner]),
  ]
  return Promise.all(parts.map((part) => part.catch(({ code }) => code)))
}

const ALL = RIGHTS.filter((right) => right !== 'rows')

async function wallet(rig: Rig, namespace: string, { grantee = undefined, rights = ALL } = {}) {
  const signer = ethereumWallet()
  const grant = (rights) => rig.operator.logins().grant(grantee ?? signer.address, rights, { namespace })
  await grant(rights)
  await using client = newClient({ appName: namespace, bootstrapPeers: [rig.leader.peer] })
  const { accessToken, apiKey } = await client.logIn(signer)
  return { grant, accessToken: accessToken.text, apiKey }
}

async function apiKey({ operator }: Rig, namespace: string) {
  const { id, text } = await operator.keys().issue({ rights: ALL }, { namespace })
  return { apiKey: text, withdraw: () => operator.keys().revoke(id, { namespace }) }
}

async function walletKey(rig: Rig, namespace: string) {
  const { accessToken, apiKey } = await wallet(rig, namespace)
  const init = { method: 'DELETE', headers: { authorization: `Bearer ${accessToken}` } }
  return { apiKey, withdraw: () => fetch(`${rig.leader.gateway}/v1/auth/api-key`, init) }
}

const byToken = (kind) => async (rig, namespace) => {
  const { apiKey, withdraw } = await kind(rig, namespace)
  const init = { method: 'POST', headers: { 'x-api-key': apiKey } }
  const response = await fetch(`${rig.leader.gateway}/v1/auth/token`, init)
  return { accessToken: (await response.json()).access_token, withdraw }
}

const lowered = (to, options?) => async (rig, namespace) => {
  const { grant, accessToken } = await wallet(rig, namespace, options)
  return {
    accessToken,
    withdraw: () => grant(to),
    keepsReading: to.includes('read'),
    keepsRows: to.includes('rows'),
  }
}

/** Each kind gives a credential its rights, and returns it with the function that withdraws them. */
export const KINDS = {
  "a wallet's grant": lowered([]),
  "a wallet's grant, down to rows": lowered(['rows']),
  "a wallet's right to write": lowered(['read', 'subscribe']),
  'the grant to all wallets': lowered([], {
    grantee: '*',
    rights: ['read', 'write', 'publish', 'subscribe'],
  }),
  'an API key': apiKey,
  "an API key, by that key's token": byToken(apiKey),
  "a wallet's API key": walletKey,
  "a wallet's API key, by that key's token": byToken(walletKey),
  "an end user's grant": async ({ operator, endUserToken }, namespace) => {
    const grant = (rights) => operator.logins().grant(`${namespace}:*`, rights, { namespace })
    await grant(['read', 'write', 'publish', 'subscribe'])
    return { accessToken: await endUserToken(namespace), withdraw: () => grant([]) }
  },
  'the grant to visitors, under rules': async ({ operator }, namespace) => {
    const grant = (rights) => operator.logins().grant('anonymous', rights, { namespace })
    const rules = ['read', 'update', 'delete'].map((action) => `('secrets', '${action}', 'true')`)
    await operator.database().transaction([`INSERT INTO debros_rules VALUES ${rules}`], { namespace })
    await grant(['rows'])
    return { apiKey: `anonymous:${namespace}`, withdraw: () => grant([]) }
  },
}

/** How long requests get to reach the paused node. If it is too short, the test proves less, but still passes. */
const ARRIVAL_MS = 700

/** Withdraws a right while the follower is paused, and asks the follower through every interface. */
export async function expectWithdrawn(rig: Rig, kind: string, namespace: string) {
  const { keyId, appId } = await plant(rig, namespace, OLD)
  const { withdraw, keepsReading, keepsRows, ...credential } = await KINDS[kind](rig, namespace)
  await rig.caughtUp()
  await using connected = await connect(rig.follower, { namespace, keyId, appId, ...credential })
  const { probes } = connected
  const read = new Exchange(probes.get('client sql/run, a WEAK read'))
  await read.ended
  expect(read.text, 'the credential works at first').toContain(OLD)

  const later = Promise.withResolvers<void>()
  const start = (wanted: RegExp) =>
    [...probes]
      .filter(([name]) => wanted.test(TABLE.get(name)))
      .map(([name, probe]) => ({ name, exchange: new Exchange(probe, later.promise) }))
  const early = start(/follows|continues/)
  await Promise.all(early.map(({ exchange }) => exchange.begun))

  const resume = await rig.pause()
  await withdraw()
  await plant(rig, namespace, SECRET)
  const before = await stateOf(rig, namespace)
  later.resolve()
  const late = start(/^(?!.*(continues|commits))/)
  await sleep(ARRIVAL_MS)
  resume()

  await rig.caughtUp()
  await expect
    .poll(() => late.filter(({ exchange }) => !exchange.hasBegun).map(({ name }) => name))
    .toEqual([])
  if (!keepsReading) {
    // A feed that is opened under rules may stay open.
    const feeds = [...early, ...(keepsRows ? [] : late)].filter(({ name }) =>
      /follows|continues/.test(TABLE.get(name)),
    )
    const open = () =>
      feeds
        .filter(({ exchange }) => !exchange.hasEnded)
        .map(({ name, exchange }) => [name, exchange.text.slice(-200)])
    await expect.poll(open).toEqual([])
    for (const { name, exchange } of [...early, ...late]) expect.soft(exchange.text, name).not.toMatch(LEAK)
  }
  await Promise.all([...early, ...late].map(({ exchange }) => exchange.close()))
  expect(await stateOf(rig, namespace)).toEqual(before)
}

/** On its own, because the write of a secret would make the COMMIT fail anyway. */
export async function expectNoCommit(rig: Rig, kind: string, namespace: string) {
  const { keyId, appId } = await plant(rig, namespace, OLD)
  const { withdraw, ...credential } = await KINDS[kind](rig, namespace)
  await rig.caughtUp()
  await using connected = await connect(rig.follower, { namespace, keyId, appId, ...credential })
  const later = Promise.withResolvers<void>()
  const commit = new Exchange(connected.probes.get('gateway POST /v2/pipeline, COMMIT'), later.promise)
  await commit.begun
  const resume = await rig.pause()
  await withdraw()
  later.resolve()
  await Promise.race([commit.ended, sleep(ARRIVAL_MS)])
  resume()
  await commit.ended
  expect((await stateOf(rig, namespace))[0]).toEqual([['secrets', OLD]])
}

/** The first rules suspend the SQL rights of a wallet that claimed the namespace. It keeps its keys and topics. */
export async function expectSuspended(rig: Rig, namespace: string) {
  await using client = newClient({ appName: namespace, bootstrapPeers: [rig.leader.peer] })
  const { accessToken } = await client.logIn(ethereumWallet())
  const { keyId, appId } = await plant(rig, namespace, OLD)
  await rig.caughtUp()
  await using connected = await connect(rig.follower, {
    namespace,
    keyId,
    appId,
    accessToken: accessToken.text,
  })
  const read = new Exchange(connected.probes.get('client sql/run, a WEAK read'))
  await read.ended
  expect(read.text, 'the owner can read at first').toContain(OLD)

  const later = Promise.withResolvers<void>()
  const start = (wanted: RegExp) =>
    [...connected.probes]
      .filter(([name]) => wanted.test(TABLE.get(name)))
      .map(([name, probe]) => ({ name, exchange: new Exchange(probe, later.promise) }))
  const early = start(/follows|continues/)
  await Promise.all(early.map(({ exchange }) => exchange.begun))

  const resume = await rig.pause()
  const database = rig.operator.database()
  await database.transaction([`INSERT INTO debros_rules VALUES ('secrets', 'read', 'false')`], { namespace })
  await database.transaction([`UPDATE secrets SET secrets = '${SECRET}'`], { namespace })
  const tablesOf = async () => (await stateOf(rig, namespace)).slice(0, 2)
  const before = await tablesOf()
  later.resolve()
  const all = [...early, ...start(/^(?!.*(continues|commits))/)]
  await sleep(ARRIVAL_MS)
  resume()

  await rig.caughtUp()
  await expect
    .poll(() => all.filter(({ exchange }) => !exchange.hasBegun).map(({ name }) => name))
    .toEqual([])
  await sleep(ARRIVAL_MS) // feeds of keys and topics stay open, so there is no end to wait for
  await Promise.all(all.map(({ exchange }) => exchange.close()))
  for (const { name, exchange } of all) expect.soft(exchange.text, name).not.toMatch(LEAK)
  expect(await tablesOf()).toEqual(before)
}
