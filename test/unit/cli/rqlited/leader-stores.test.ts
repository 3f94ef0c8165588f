import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { LeaderDiscovery, whereIs } from '../../../../src/cli/rqlited/leader-discovery.ts'
import { consulStore, etcdStore } from '../../../../src/cli/rqlited/leader-stores.ts'
import { need } from '../../../needs.ts'
import {
  findConsul,
  findEtcd,
  startConsul,
  startEtcd,
  startRefusing,
  startStandIn,
} from '../../../processes/leader-stores.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const [consul, etcd] = [findConsul(), findEtcd()]
const fixture = (name: string) => fileURLToPath(new URL(`../../../fixtures/tls/${name}`, import.meta.url))
const record = (id: string) => ({ id, api_addr: `http://${id}:4001`, addr: `${id}:4002` })

describe.each([
  ['consul-kv', () => startStandIn(), (address: string) => consulStore('k', { address })],
  [
    'consul-kv, with a real one',
    consul && (() => startConsul(consul)),
    (address: string) => consulStore('a key/of mine', { address, datacenter: 'dc1' }),
  ],
  ['etcd-kv', () => startStandIn(), (address: string) => etcdStore('k', { endpoints: [address] })],
  [
    'etcd-kv, with a real one',
    etcd && (() => startEtcd(etcd)),
    (address: string) => etcdStore('k', { endpoints: [address, `http://${address}/`] }),
  ],
] as const)('%s', (name, start, open) => {
  const tags = name.includes('real') ? ['release'] : []

  test('the first node claims the key, and the others find it there', { tags }, async () => {
    need(start !== undefined, 'Consul or etcd; CONSUL and ETCD name the programs')
    await using server = await start()
    const store = await open(server.address)
    expect(await store.read()).toBeUndefined()
    const mode = name.startsWith('consul') ? 'consul-kv' : 'etcd-kv'
    const nodeOf = (id: string) =>
      new LeaderDiscovery({ store, logger: silentLogger }, { mode, key: 'k', self: record(id) })
    const [a, b] = [nodeOf('a'), nodeOf('b')]
    const once = { attempts: 1, intervalMs: 0 }
    expect(await Promise.all([a.isFirst(once), b.isFirst(once)])).toContain(true)
    const [first, other] = (await store.read())?.id === 'a' ? [a, b] : [b, a]
    // Even after a restart before it has founded anything.
    expect([await first.isFirst(once), await other.isFirst(once)]).toEqual([true, false])
    expect(await first.lookUp()).toEqual([])
    expect(await other.lookUp()).toEqual([first === a ? 'a:4002' : 'b:4002'])
    await store.write(record('c'))
    expect(await first.lookUp()).toEqual(['c:4002'])
    expect(first.describe()).toMatchObject({ mode, key: 'k', leader: record('c') })
  })
})

test('credentials and places are sent as the APIs want them', async () => {
  await using server = await startStandIn()
  const { address, asked } = server
  const file = join(temporaryDirectory(), 'token')
  writeFileSync(file, 'secret\n')
  await (await consulStore('a b', { address, token_file: file, datacenter: 'dc1', namespace: 'n' })).read()
  await (await consulStore('k', { address, basic_auth: { username: 'u', password: 'p' } })).read()
  await (await etcdStore('k', { endpoints: [address], username: 'u', password: 'p' })).read()
  expect(asked).toEqual([
    'GET /v1/kv/rqlite/a%20b/leader?dc=dc1&ns=n secret',
    `GET /v1/kv/rqlite/k/leader Basic ${Buffer.from('u:p').toString('base64')}`,
    'POST /v3/auth/authenticate nobody',
    'POST /v3/kv/range a-token',
  ])
})

test('an endpoint of etcd that does not answer is skipped', async () => {
  await using refusing = await startRefusing()
  await using server = await startStandIn()
  const store = await etcdStore('k', { endpoints: [refusing.address, server.address] })
  expect(await store.claim(record('a'))).toBe(true)
})

describe('TLS', () => {
  const [ca, cert, key] = [fixture('ca.pem'), fixture('client.pem'), fixture('client.key.pem')]
  const base64 = (path: string) => readFileSync(path).toString('base64')

  test.each([
    ['files', { ca_file: ca, cert_file: cert, key_file: key }],
    ['texts', { ca_pem: base64(ca), cert_pem: base64(cert), key_pem: base64(key) }],
    ['a directory', { ca_path: 'of this test', cert_file: cert, key_file: key, address: 'localhost:8501' }],
  ])('both stores take certificates from %s', async (_, given) => {
    const directory = temporaryDirectory()
    copyFileSync(ca, join(directory, 'ca.pem'))
    const tls_config = { ...given, ...('ca_path' in given && { ca_path: directory }) }
    const [own, ownKey] = [readFileSync(fixture('server.pem')), readFileSync(fixture('server.key.pem'))]
    const asksForOne = { requestCert: true, rejectUnauthorized: true, ca: readFileSync(ca) }
    await using server = await startStandIn({ cert: own, key: ownKey, ...asksForOne })
    const { address } = server
    const inConsul = await consulStore('k', { address, scheme: 'https', tls_config })
    const inEtcd = await etcdStore('k', { endpoints: [address], tls_config })
    expect([await inConsul.claim(record('a')), await inEtcd.claim(record('a'))]).toEqual([true, true])
    const { ca_file, ca_pem, ca_path, ...rest } = tls_config as Record<string, string>
    await expect(
      (await consulStore('k', { address, scheme: 'https', tls_config: rest })).read(),
    ).rejects.toThrow(/certificate/)
  })

  test('etcd accepts everything in rqlite’s file', async () => {
    const [own, ownKey] = [readFileSync(fixture('server.pem')), readFileSync(fixture('server.key.pem'))]
    await using server = await startStandIn({ cert: own, key: ownKey })
    const endpoints = [server.address]
    const store = await etcdStore('k', { endpoints, TLS: { InsecureSkipVerify: true } })
    expect(await store.claim(record('a'))).toBe(true)
    await expect((await etcdStore('k', { endpoints, TLS: { ServerName: 'x' } })).read()).rejects.toThrow(
      /certificate/,
    )
    await expect(etcdStore('k', { TLS: { RootCAs: {} } })).rejects.toThrow(/RootCAs is not one of ServerName/)
  })
})

test.each([
  [consulStore, { adress: 'a' }, /^-disco-config cannot be used: adress is not one of address, scheme/],
  [consulStore, { tls_config: { ca: '/x' } }, /ca is not one of/],
  [consulStore, { address: 7 }, /address is not a string/],
  [etcdStore, { endpoints: 'a:1' }, /endpoints is not a list/],
] as const)('settings that cannot be used are refused', async (open, settings, why) => {
  await expect(open('k', settings)).rejects.toMatchObject({ code: 'RQLITED_REFUSED', message: why })
})

test('a store that does not answer is asked again, and then the start fails', async () => {
  await using refusing = await startRefusing()
  const store = await consulStore('k', { address: refusing.address })
  const discovery = new LeaderDiscovery(
    { store, logger: silentLogger },
    { mode: 'consul-kv', key: 'k', self: record('a') },
  )
  await expect(discovery.isFirst({ attempts: 2, intervalMs: 1 })).rejects.toThrow(/hang up|ECONNRESET/)
  expect(discovery.describe()).toMatchObject({ last_error: expect.stringMatching(/hang up|ECONNRESET/) })
})

test('a leader that only another machine can reach is not taken for this node, nor joined', async () => {
  await using server = await startStandIn()
  const store = await consulStore('k', { address: server.address })
  const self = { ...record('a'), ...whereIs('localhost:4002') }
  const discovery = new LeaderDiscovery(
    { store, logger: silentLogger },
    { mode: 'consul-kv', key: 'k', self },
  )
  const once = { attempts: 1, intervalMs: 0 }
  expect([await discovery.isFirst(once), await discovery.isFirst(once)]).toEqual([true, true])
  await store.write({ ...self, host: 'another-machine' })
  const refusal = { code: 'RQLITED_REFUSED', message: expect.stringMatching(/another-machine.*-raft-addr/) }
  await expect(discovery.isFirst(once)).rejects.toMatchObject(refusal)
  await expect(discovery.lookUp()).rejects.toMatchObject(refusal)
})

test('a node with data starts again after its machine has got another name', async () => {
  await using server = await startStandIn()
  const store = await consulStore('k', { address: server.address })
  const self = { ...record('a'), ...whereIs('localhost:4002') }
  await store.write({ ...self, host: 'its-former-name' })
  const init = { mode: 'consul-kv', key: 'k', self } as const
  const discovery = new LeaderDiscovery({ store, logger: silentLogger }, init)
  expect(await discovery.isFirst({ attempts: 1, intervalMs: 0, hasData: true })).toBe(true)
})
