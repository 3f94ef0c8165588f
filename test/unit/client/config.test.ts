import { afterEach, expect, test, vi } from 'vitest'
import {
  defaultBootstrapPeers,
  defaultClientConfig,
  defaultDatabaseEndpoints,
  mapAddrsToDatabaseEndpoints,
  newClient,
} from '../../../src/client/index.ts'

afterEach(() => vi.unstubAllEnvs())

test('client defaults - arguments win over the environment, and that over nodes on this machine', () => {
  const local = ['/ip4/127.0.0.1/tcp/4001', '/ip4/127.0.0.1/tcp/4002', '/ip4/127.0.0.1/tcp/4003']
  expect(newClient({ appName: 'a' }).config().bootstrapPeers).toEqual(local)
  expect(defaultDatabaseEndpoints()).toEqual(['http://localhost:5001'])

  vi.stubEnv('RQLITE_NODES', 'http://10.0.0.1:5001, http://[fd00::1]:5001,https://db.example:443/')
  expect(defaultBootstrapPeers()).toEqual([
    '/ip4/10.0.0.1/tcp/4001',
    '/ip6/fd00::1/tcp/4001',
    '/dns/db.example/tcp/443/https',
  ])
  // The commands accept both forms in this variable, too.
  vi.stubEnv('BOOTSTRAP_PEERS', '10.0.0.9:4001,[fd00::1]:4001')
  expect(defaultBootstrapPeers()).toEqual(['/ip4/10.0.0.9/tcp/4001', '/ip6/fd00::1/tcp/4001'])
  vi.stubEnv('BOOTSTRAP_PEERS', ' /ip4/10.0.0.9/tcp/4001 ,,')
  expect(defaultBootstrapPeers()).toEqual(['/ip4/10.0.0.9/tcp/4001'])
  expect(defaultDatabaseEndpoints()).toHaveLength(3)
  vi.stubEnv('RQLITE_NODES', '')
  expect(defaultDatabaseEndpoints()).toEqual(['http://10.0.0.9:5001'])

  const config = defaultClientConfig('a')
  expect(newClient(config).config()).toMatchObject({ bootstrapPeers: ['/ip4/10.0.0.9/tcp/4001'] })
  config.bootstrapPeers = ['/dns4/node/tcp/1']
  expect(newClient(config).config()).toMatchObject({ bootstrapPeers: ['/dns4/node/tcp/1'] })
})

test('an option without a value does not mean this machine, or its full access', () => {
  for (const name of ['url', 'bootstrapPeers', 'apiKey', 'credentials'])
    expect(() => newClient({ appName: 'a', [name]: undefined })).toThrow(
      expect.objectContaining({
        code: 'CLIENT_CONFIG_INVALID',
        message: expect.stringContaining(`${name} has no value`),
      }),
    )
  const peersOf = (config) => newClient({ appName: 'a', ...config }).config().bootstrapPeers
  const peers = ['/ip4/127.0.0.1/tcp/1']
  expect(peersOf({ url: undefined, bootstrapPeers: peers, apiKey: undefined, accessToken: 'a' })).toEqual(
    peers,
  )
  vi.stubEnv('BOOTSTRAP_PEERS', peers[0])
  expect(peersOf({ url: undefined })).toEqual(peers)
})

test('client defaults - never mean a cluster that was not named', () => {
  const invalid = expect.objectContaining({ code: 'CLIENT_CONFIG_INVALID' })
  vi.stubEnv('DEBROS_URL', 'http://127.0.0.1:1')
  expect(defaultBootstrapPeers).toThrow(invalid)
  vi.stubEnv('DEBROS_URL', '')
  vi.stubEnv('RQLITE_NODES', ':5002')
  expect(defaultBootstrapPeers).toThrow(invalid)
  vi.stubEnv('RQLITE_NODES', '')
  vi.stubEnv('BOOTSTRAP_PEERS', '127.0.0.1:4011')
  expect(defaultDatabaseEndpoints).toThrow(invalid)
  vi.stubEnv('RQLITE_PORT', '5011')
  expect(defaultDatabaseEndpoints()).toEqual(['http://127.0.0.1:5011'])
})

test('client defaults - HTTP endpoints of multiaddrs', () => {
  const addresses = ['/ip4/10.0.0.1/tcp/4001/p2p/x', '/ip4/10.0.0.1/tcp/7001', '/ip6/::1/tcp/1', '/unix/a']
  expect(mapAddrsToDatabaseEndpoints(addresses, 80)).toEqual(['http://10.0.0.1:80', 'http://[::1]:80'])
})

test.each([{ bootstrapPeers: ['10.0.0.1'] }, { bootstrapPeers: [] }, { appName: '' }, { timeoutMs: 0 }])(
  'client defaults - %o is refused at once',
  (config) => {
    expect(() => newClient({ appName: 'a', ...config })).toThrow(
      expect.objectContaining({ code: 'CLIENT_CONFIG_INVALID' }),
    )
  },
)

test('client addresses - are accepted as people write them, or refused by name', () => {
  const peersOf = (bootstrapPeers: unknown) =>
    newClient({ appName: 'a', bootstrapPeers: bootstrapPeers as string[] }).config().bootstrapPeers
  expect(peersOf(['node1.example:4001'])).toEqual(['/dns/node1.example/tcp/4001'])
  const code = 'CLIENT_CONFIG_INVALID'
  expect(() => peersOf(['http://node1:5001'])).toThrow(expect.objectContaining({ code }))
  expect(() => peersOf('/ip4/10.0.0.1/tcp/4001')).toThrow(expect.objectContaining({ code }))
})
