/** Commands act on the cluster and the namespace that the user means, or on none. */
import { once } from 'node:events'
import { mkdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { runGateway } from '../../src/cli/gateway/run-gateway.ts'
import { newClient } from '../../src/client/index.ts'
import { RemoteNetwork } from '../../src/client/services/network-info.ts'
import { databaseVariables } from '../../src/deploy/format/database-variables.ts'
import { createAuthorizer, createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { readGatewayConfig, SETTING_PATHS, settingAt } from '../../src/node/config/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { ethereumWallet } from '../wallets.ts'

// Stands in for the default ports, where a developer's cluster can listen.
const here = vi.hoisted(() => ({ apis: [], peers: [] }))
vi.mock('../../src/cli/connect/operator.ts', async (original) => ({
  ...(await original()),
  ownCluster: () => ({ user: '', ...here }),
}))

const CLIENT = Object.getPrototypeOf(newClient({ appName: 'a' }))

let local: DebrosNode
let named: DebrosNode
const debros = (line, env = {}, input = '') => debrosWith(input, line.split(' '), env)
const placeIn = async (node, namespace = 'default') =>
  (await node.database.query('SELECT x FROM place', [], { namespace })).values.flat()

beforeAll(async () => {
  const start = () => createNode({ dataDir: new MemoryDataDir(), http: { port: 0 }, gateway: {} })
  ;[local, named] = await Promise.all([start(), start()])
})

afterAll(() => Promise.all([local, named].map((node) => node[Symbol.asyncDispose]())))

beforeEach(async () => {
  Object.assign(here, { apis: [local.apiUrl], peers: [local.multiaddrs[0]] })
  for (const [node, namespace, x] of [
    [local, 'default', 'local'],
    [local, 'shop', 'shop'],
    [named, 'default', 'named'],
  ])
    await node.database.transaction(['DROP TABLE IF EXISTS place', `CREATE TABLE place AS SELECT '${x}' x`], {
      namespace,
    })
  const before = process.cwd()
  process.chdir(temporaryDirectory())
  writeFileSync('new.sql', "CREATE TABLE place AS SELECT 'restored' x;")
  onTestFinished(() => {
    process.chdir(before)
    vi.unstubAllEnvs().restoreAllMocks()
  })
})

const NAMES = {
  BOOTSTRAP_PEERS: () => ({ BOOTSTRAP_PEERS: named.multiaddrs[0] }),
  DEBROS_URL: async () => ({
    DEBROS_URL: named.gatewayUrl,
    DEBROS_API_KEY: (await named.identity.issue({}, { namespace: 'default' })).text,
  }),
  RQLITE_NODES: () => {
    vi.stubEnv('RQLITE_NODES', named.apiUrl)
    return { RQLITE_NODES: named.apiUrl }
  },
}

test.each(Object.keys(NAMES))('%s names the cluster for every command', async (name) => {
  const env = await NAMES[name]()
  expect((await debros('query SELECT*FROM`place`', env)).out).toContain('named')
  expect((await debros('shell', env, 'SELECT * FROM place;')).out).toContain('named')
  expect((await debros('restore new.sql --replace', env)).code).toBe(0)
  expect([await placeIn(local), await placeIn(named)]).toEqual([['local'], ['restored']])
})

test.each([
  [{ BOOTSTRAP_PEERS: '127.0.0.1:1' }, 1, 'that BOOTSTRAP_PEERS names'],
  [{ DEBROS_URL: 'http://127.0.0.1:1' }, 1, 'that DEBROS_URL names'],
  [{ RQLITE_NODES: '127.0.0.1:1' }, 1, 'cannot reach 127.0.0.1:1'],
  [{ RQLITE_HOST: '127.0.0.1:1' }, 2, 'only for the shell'],
])('a restore does not fall back to this machine from %o', async (env, code, advice) => {
  expect(await debros('restore new.sql --replace', env)).toMatchObject({
    code,
    error: expect.stringContaining(advice),
  })
  expect(await placeIn(local)).toEqual(['local'])
})

test('an advertised or local API is used only if it has the id of the named cluster', async () => {
  const advertised = [{ id: named.id, apiUrl: local.apiUrl }]
  vi.spyOn(RemoteNetwork.prototype, 'getPeers').mockResolvedValue(advertised)
  const restore = () => debros('restore new.sql --replace', NAMES.BOOTSTRAP_PEERS())
  expect(await restore()).toMatchObject({ code: 1, error: expect.stringContaining('(another cluster)') })
  here.apis.push(named.apiUrl)
  expect((await restore()).code).toBe(0)
  expect([await placeIn(local), await placeIn(named)]).toEqual([['local'], ['restored']])
})

test('an API gets the password only after it has told the id of the named cluster', async () => {
  const passwords = []
  let told = {}
  await using listener = createServer(({ headers }, response) => {
    passwords.push(headers.authorization)
    response.writeHead(401, told).end()
  }).listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const apiUrl = `http://127.0.0.1:${listener.address().port}`
  const env = { ...NAMES.BOOTSTRAP_PEERS(), DEBROS_USER: 'ann:secret' }
  vi.spyOn(RemoteNetwork.prototype, 'getPeers').mockResolvedValue([{ id: named.id, apiUrl }])
  for (const more of [{}, { RQLITE_NODES: apiUrl }])
    expect((await debros('backup a.db', { ...env, ...more })).error).toMatch(
      /does not tell its cluster.*--api/s,
    )
  told = { 'x-debros-cluster-id': (await local.cluster.status()).clusterId }
  expect((await debros('backup a.db', env)).error).toContain(`${apiUrl} (another cluster)`)
  expect(passwords).toEqual([undefined, undefined, undefined])
})

test('an API that demands a password is found without one', async () => {
  const authorizer = createAuthorizer('[{ "username": "ann", "password": "secret", "perms": ["all"] }]')
  await using node = await createNode({ dataDir: new MemoryDataDir(), http: { port: 0 }, authorizer })
  const env = { BOOTSTRAP_PEERS: node.multiaddrs[0], DEBROS_USER: 'ann:secret' }
  expect((await debros('backup a.db', env)).code).toBe(0)
  const proxied = await fetch(`${named.apiUrl}/status`, { headers: { 'x-forwarded-for': '10.0.0.1' } })
  const { clusterId } = await named.cluster.status()
  expect([proxied.status, proxied.headers.get('x-debros-cluster-id')]).toEqual([401, clusterId])
})

test.each([
  ['DEBROS_ULR', 'did you mean DEBROS_URL?'],
  ['debros_url', 'did you mean DEBROS_URL?'],
  ['DEBROS_APIKEY', 'did you mean DEBROS_API_KEY?'],
  ['DEBROS_USR', 'did you mean DEBROS_USER?'],
  ['DEBROS_NAMSPACE', 'did you mean --namespace?'],
  ['DEBROS_NAMESPACE', 'did you mean --namespace?'],
])('commands stop at the variable %s', async (name, advice) => {
  const error = expect.stringContaining(advice)
  for (const line of ['restore new.sql --replace', 'storage put a b', 'shell', 'network-cli query SELECT(1)'])
    expect(await debros(line, { [name]: 'a' })).toMatchObject({ code: line.startsWith('net') ? 1 : 2, error })
  expect(await placeIn(local)).toEqual(['local'])
})

test('other variables stop no command, nor do those that something overrides', async () => {
  const known = [
    ...SETTING_PATHS.flatMap((path) => settingAt(path).env ?? []),
    'DEBROS_SSL',
    'DEBROS_LOCK',
    'DEBROS_DEPLOY_DIR',
  ]
  const ofApps = databaseVariables({ url: 'a', namespace: 'a', apiKey: 'a' })
  const env = Object.fromEntries(known.flatMap((name) => (name.startsWith('DEBROS_') ? [[name, 'a']] : [])))
  for (const [line, variables] of [
    ['query SELECT(1)', { ...env, ...ofApps, DEBROS_ULR: '' }],
    ['query SELECT(1)', { ...(await NAMES.DEBROS_URL()), DEBROS_URL2: 'a' }],
    [`query SELECT(1) --peers ${named.multiaddrs[0]}`, { DEBROS_URL2: 'a' }],
    ['query SELECT(1) --namespace shop', { DEBROS_NAMESPACE: 'shop' }],
    ['version', { DEBROS_ULR: 'a' }],
  ])
    expect(await debros(line, variables)).toMatchObject({ code: 0 })
})

test('a standalone gateway does not serve this machine while DEBROS_URL names a cluster', async () => {
  vi.stubEnv('DEBROS_URL', named.gatewayUrl)
  const { gateway } = readGatewayConfig({ flags: { 'gateway-addr': '127.0.0.1:0' } })
  vi.spyOn(CLIENT, 'connect').mockRejectedValue(new Error('not dialed'))
  const components = { logger: silentLogger, build: { version: 'test' }, signal: AbortSignal.abort() }
  await expect(runGateway(gateway, components)).rejects.toMatchObject({
    code: 'CLIENT_CONFIG_INVALID',
    message: expect.stringContaining('set BOOTSTRAP_PEERS'),
  })
})

test("an API key chooses the namespace for the HTTP API too, if it is this cluster's", async () => {
  const keyOf = async (node) => ({
    DEBROS_API_KEY: (await node.identity.issue({}, { namespace: 'shop' })).text,
  })
  const env = await keyOf(local)
  expect((await debros('shell', env, 'SELECT * FROM place;')).out).toMatch(/\| shop/)
  expect(await debros('restore new.sql --replace', env)).toMatchObject({
    code: 2,
    error: expect.stringContaining('--namespace shop'),
  })
  expect(await debros('backup a.db', await keyOf(named))).toMatchObject({
    code: 1,
    error: expect.stringContaining('cannot use DEBROS_API_KEY'),
  })
})

test('doctor --config examines the node of that file, whatever a variable names', async () => {
  writeFileSync('node.yaml', 'node:\n  data_dir: here\n')
  const tried = []
  vi.spyOn(CLIENT, 'connect').mockImplementation(async function () {
    tried.push(...this.config().bootstrapPeers)
    throw new Error('not dialed')
  })
  for (const name of Object.keys(NAMES))
    await debros('doctor --config node.yaml', await NAMES[name]()).catch(() => {})
  expect(tried).toHaveLength(3 * new Set(tried).size)
})

test('errors say what to do if another node has the port of stopped ones, and about VACUUM', async () => {
  expect((await debros('exec VACUUM')).error).toContain('"debros shell"')
  expect((await debros('shell', {}, 'VACUUM;')).code).toBe(0)
  Object.assign(here, { apis: [], peers: [local.multiaddrs[0].replace(local.peerId, named.peerId)] })
  expect((await debros('query SELECT(1)')).error).toContain('"debros dev"')
})

test('under cluster exec, a broken debros.json stops only the commands that need its namespace', async () => {
  vi.stubEnv('DEBROS_EXEC_PREFIX', 'debros cluster exec --').stubEnv('DEBROS_EXEC_NAMESPACE', '?')
  expect((await debros('query SELECT(1)')).error).toContain('debros.json names no namespace')
  expect((await debros('query SELECT(1) --namespace shop')).code).toBe(0)
})

test("a project's subfolder belongs to the project", async () => {
  writeFileSync('debros.json', '{ "namespace": "shop" }')
  mkdirSync('scripts/old', { recursive: true })
  process.chdir('scripts/old')
  await debros('exec DELETE/**/FROM`place`')
  expect([await placeIn(local), await placeIn(local, 'shop')]).toEqual([['local'], []])
})

test('the usual ports do not stand in for the stopped nodes whose data is here', async () => {
  Object.assign(here, { apis: [], peers: ['/ip4/127.0.0.1/tcp/1'] })
  expect((await debros('status')).error).toContain('the cluster whose data is here')
})

test("in a project's folder, commands use its namespace, and say so", async () => {
  writeFileSync('debros.json', '{ "namespace": "shop" }')
  const said = { code: 0, error: expect.stringContaining('Using the namespace shop of debros.json') }
  expect(await debros("exec INSERT/**/INTO`place`VALUES('more')")).toMatchObject(said)
  expect(await placeIn(local, 'shop')).toEqual(['shop', 'more'])
  expect((await debros('shell', {}, 'SELECT * FROM place;')).out).toContain('more')
  expect(await debros('backup shop.db')).toMatchObject(said)
  expect((await debros('restore shop.db --replace --namespace copy')).code).toBe(0)
  expect(await placeIn(local, 'copy')).toEqual(['shop', 'more'])

  expect((await debros('network-cli query SELECT*FROM`place`')).out).toContain('local')
  const { text } = await local.identity.issue({}, { namespace: 'default' })
  expect((await debros('query SELECT*FROM`place`', { DEBROS_API_KEY: text })).out).toContain('local')
  expect((await debros('backup --all all.tar')).out).toMatch(/Backed up \d+ namespaces/)
  expect((await debros('peers')).error).toBe('')

  for (const line of [
    'restore new.sql --replace',
    'restore --at 1 --yes',
    'import postgres://127.0.0.1:1/a --replace',
  ])
    expect(await debros(line)).toMatchObject({ code: 2, error: expect.stringContaining('--namespace shop') })
  writeFileSync('debros.json', '{ "namespace": "shop"')
  expect((await debros('backup shop.db')).code).toBe(2)
})

test('a suggested command names the cluster that a variable has led to', async () => {
  await debros('backup named.db', NAMES.BOOTSTRAP_PEERS())
  expect((await debros('restore named.db', NAMES.BOOTSTRAP_PEERS())).error).toContain(
    `debros backup FILE --api ${named.apiUrl}`,
  )
})

test("nobody gets access to a namespace that a stranger's wallet has claimed, until that owner is confirmed", async () => {
  await using node = await createNode({ dataDir: new MemoryDataDir(), requireWalletGrant: false })
  await using stranger = newClient({ appName: 'shop', bootstrapPeers: [node.multiaddrs[0]] })
  await stranger.logIn(ethereumWallet())
  const inShop = (line) => debros(`${line} --namespace shop --peers ${node.multiaddrs[0]}`)
  const claimed = { code: 1, out: '', error: expect.stringContaining('has claimed') }
  expect(await inShop('grant acme:* rows')).toMatchObject(claimed)
  const refused = await inShop('key issue')
  expect(refused).toMatchObject(claimed)
  expect((await inShop(/"debros (grant \S+ admin)/.exec(refused.error)[1])).code).toBe(0)
  expect((await inShop('key issue')).code).toBe(0)
})

test('only their owner can read the files with data that commands write', async () => {
  writeFileSync('old.db', '', { mode: 0o644 })
  await debros('backup old.db')
  await debros('backup --sql new.sql.gz')
  await debros('shell', {}, '.backup a\n.dump b\n.sysdump c\n.output d\n')
  for (const file of ['old.db', 'new.sql.gz', 'a', 'b', 'c', 'd'])
    expect([file, statSync(file).mode & 0o777]).toEqual([file, 0o600])
})
