import { describe, expect, test } from 'vitest'
import { type ConfigEntry, ConfigError, SETTING_PATHS, settingAt } from '../../../../src/node/config/index.ts'
import { formatProblem } from '../../../../src/node/config/problems.ts'
import { resolveConfig } from '../../../../src/node/config/resolve.ts'
import type { ConfigInput } from '../../../../src/node/config/types.ts'

/** Resolves a YAML text. */
function yaml(text: string, rest: Omit<ConfigInput, 'file'> = {}) {
  return resolveConfig({ ...rest, file: { name: 'test.yaml', text } })
}

/** The problems of an invalid configuration, as they are printed. */
function problemsOf(input: ConfigInput): string[] {
  try {
    resolveConfig(input)
  } catch (error) {
    expect(error).toBeInstanceOf(ConfigError)
    const { problems, code, message } = error as ConfigError
    expect(code).toBe('CONFIG_INVALID')
    for (const problem of problems) expect(message).toContain(formatProblem(problem))
    return problems.map(formatProblem)
  }
  throw new Error('no problems were found')
}

const inFile = (text: string): ConfigInput => ({ file: { name: 'test.yaml', text } })

function entry(entries: readonly ConfigEntry[], path: string): ConfigEntry {
  return entries.find((candidate) => candidate.path === path)!
}

describe('defaults', () => {
  test('nothing given - a bootstrap node on the usual ports, with HTTP on loopback', () => {
    const { config, warnings } = resolveConfig({})
    expect(warnings).toEqual([])
    expect(config).toMatchObject({
      role: 'bootstrap',
      node: {
        nodeId: undefined,
        dataDir: './data',
        listenAddresses: ['/ip4/0.0.0.0/tcp/4001'],
        joinAddresses: [],
        joinAttempts: Number.POSITIVE_INFINITY,
        voter: true,
        stepdownOnShutdown: true,
        writeTimeoutMs: 10_000,
        raft: { heartbeatMs: 100, electionTimeoutMs: 1_000 },
      },
      raft: { host: '127.0.0.1', port: 7001, advertise: { host: '127.0.0.1', port: 7001 } },
      http: { host: '127.0.0.1', port: 5001, advertise: { host: '127.0.0.1', port: 5001 }, tls: undefined },
      clusterSecret: { value: undefined, file: undefined },
      gateway: undefined,
      logging: { level: 'info', file: undefined, format: 'console' },
    })
  })

  test('an empty file, and sections left empty - count as nothing', () => {
    for (const text of ['', '# nothing\n', 'node:\ndatabase:\n', 'node:\n  id:\n  data_dir: ~\n']) {
      expect(yaml(text).config).toEqual(resolveConfig({}).config)
    }
  })

  test('table - every default passes its own schema, and no name is used twice', () => {
    const spellings = SETTING_PATHS.flatMap((path) => [path, ...(settingAt(path).aliases ?? [])])
    expect(new Set(spellings).size).toBe(spellings.length)
    const flags = SETTING_PATHS.flatMap((path) => settingAt(path).flag ?? [])
    expect(new Set(flags).size).toBe(flags.length)
    const variables = SETTING_PATHS.flatMap((path) => settingAt(path).env ?? [])
    expect(new Set(variables).size).toBe(variables.length)
    for (const path of SETTING_PATHS) {
      const { fallback, schema } = settingAt(path)
      if (fallback !== undefined) expect(schema.safeParse(fallback).success, path).toBe(true)
    }
  })
})

describe('precedence', () => {
  const file = { name: 'test.yaml', text: 'database:\n  rqlite_port: 5100\n' }
  const env = { RQLITE_HTTP_PORT: '5200' }
  const flags = { 'rqlite-http-port': '5300' }

  test.each<[string, ConfigInput, number, string, string | undefined]>([
    ['default', {}, 5001, 'default', undefined],
    ['file', { file }, 5100, 'file', 'test.yaml'],
    ['environment', { file, env }, 5200, 'env', 'RQLITE_HTTP_PORT'],
    ['flag', { file, env, flags }, 5300, 'flag', '--rqlite-http-port'],
    [
      'flag equal to the default',
      { file, env, flags: { 'rqlite-http-port': '5001' } },
      5001,
      'flag',
      '--rqlite-http-port',
    ],
    ['blank environment', { file, env: { RQLITE_HTTP_PORT: '  ' } }, 5100, 'file', 'test.yaml'],
    [
      'blank environment, second name',
      { env: { RQLITE_HTTP_PORT: '', RQLITE_PORT: '5400' } },
      5400,
      'env',
      'RQLITE_PORT',
    ],
    [
      'first of two names',
      { env: { RQLITE_HTTP_PORT: '5200', RQLITE_PORT: '5400' } },
      5200,
      'env',
      'RQLITE_HTTP_PORT',
    ],
  ])('%s', (_, input, port, source, origin) => {
    const { config, entries } = resolveConfig(input)
    expect(config.http.port).toBe(port)
    expect(entry(entries, 'database.rqlite_port')).toEqual({
      path: 'database.rqlite_port',
      value: port,
      source,
      origin,
    })
  })

  test('every layer is checked, even if a stronger one wins', () => {
    expect(
      problemsOf({
        file: { name: 'test.yaml', text: 'database:\n  rqlite_port: none\n' },
        env: { RQLITE_HTTP_PORT: '0' },
        flags: { 'rqlite-http-port': '5001' },
      }),
    ).toEqual([
      'RQLITE_HTTP_PORT: must be a whole number from 1 to 65535',
      'database.rqlite_port: must be a whole number from 1 to 65535',
    ])
  })
})

describe('values as people write them', () => {
  type Config = ReturnType<typeof resolveConfig>['config']
  test.each<[string, (config: Config) => unknown, unknown]>([
    ['logging: {level: INFO}', (c) => c.logging.level, 'info'],
    ['logging: {level: "Warn", format: JSON}', (c) => [c.logging.level, c.logging.format], ['warn', 'json']],
    ['database: {rqlite_port: "5011"}', (c) => c.http.port, 5_011],
    ["rqlite_port: ' 5011 '", (c) => c.http.port, 5_011],
    ['database: {foreign_keys: "true"}', (c) => c.node.foreignKeys, true],
    ['database: {foreign_keys: yes}', (c) => c.node.foreignKeys, true],
    ['database: {foreign_keys: "Off"}', (c) => c.node.foreignKeys, false],
    ['database: {foreign_keys: 1}', (c) => c.node.foreignKeys, true],
    ['database: {write_timeout: 0}', (c) => c.node.writeTimeoutMs, 0],
    ['node: {id: 007}', (c) => c.node.nodeId, '007'],
    ['node: {id: 1e3}', (c) => c.node.nodeId, '1e3'],
    ['node: {id: true}', (c) => c.node.nodeId, 'true'],
    ['node: {id: "\'x\'"}', (c) => c.node.nodeId, "'x'"],
    ['cluster: {secret: 01234567890123456789}', (c) => c.clusterSecret.value, '01234567890123456789'],
    ['http: {rqlite_version: 8.10}', (c) => c.http.rqliteVersion, '8.10'],
    ['http: {body_limit: "1048576"}', (c) => c.http.limits.bodyBytesMax, 1_048_576],
    [
      'node: {listen_addresses: "/ip4/1.2.3.4/tcp/1, /ip4/1.2.3.4/tcp/2"}',
      (c) => c.node.listenAddresses,
      ['/ip4/1.2.3.4/tcp/1', '/ip4/1.2.3.4/tcp/2'],
    ],
    ['\uFEFFnode: {id: a}\r\n', (c) => c.node.nodeId, 'a'],
    ['# of an old Mac\rnode:\r  id: a\r', (c) => c.node.nodeId, 'a'],
  ])('%j - is understood', (text, of, expected) => {
    expect(of(yaml(text).config)).toEqual(expected)
  })

  test('characters that editors do not show - are named', () => {
    expect(problemsOf(inFile('node:\n  id: a\n\tkey_file: b\n'))).toContain(
      'test.yaml: line 3 is indented with a tab; YAML only allows spaces',
    )
    expect(problemsOf(inFile('node:\n  id:\u00a0a\n  type: node\n'))).toContain(
      'test.yaml: line 2 has a no-break space; use a plain one',
    )
  })

  test('a file without settings - is reported', () => {
    for (const text of ['', '# nothing yet\n', 'node:\n'])
      expect(yaml(text).warnings).toContain('test.yaml has no settings in it')
  })

  test('a value - is shown as it was understood', () => {
    const { entries } = yaml('logging: {level: INFO}\nrqlite_port: "5011"\ndatabase: {foreign_keys: "yes"}')
    const shown = ['logging.level', 'database.rqlite_port', 'database.foreign_keys']
    expect(shown.map((path) => entry(entries, path).value)).toEqual(['info', 5_011, true])
  })

  // Docker's --env-file keeps such quotes.
  test('quotes around a variable - are not part of its value, if it can have none', () => {
    const env = {
      RQLITE_PORT: '"5011"',
      LOG_LEVEL: "'Debug'",
      DEBROS_FOREIGN_KEYS: '"true"',
      DEBROS_READ_TIMEOUT: '"5s"',
      DEBROS_CLUSTER_SECRET: '"0123456789abcdef"',
    }
    const { config } = resolveConfig({ env })
    expect(config).toMatchObject({
      http: { port: 5_011 },
      logging: { level: 'debug' },
      node: { foreignKeys: true, reads: { readTimeoutMs: 5_000 } },
      clusterSecret: { value: '"0123456789abcdef"' },
    })
  })
})

describe('environment', () => {
  // All names of a node's settings.
  test.each<[string, string, (config: ReturnType<typeof resolveConfig>['config']) => unknown, unknown]>([
    ['NODE_ID', 'n1', (c) => c.node.nodeId, 'n1'],
    [
      'NODE_LISTEN_ADDRESSES',
      '/ip4/1.2.3.4/tcp/1 /ip6/::1/tcp/2,/ip4/1.2.3.4/tcp/3',
      (c) => c.node.listenAddresses.length,
      3,
    ],
    ['DATA_DIR', '/srv/debros', (c) => c.node.dataDir, '/srv/debros'],
    ['RQLITE_RAFT_PORT', '7100', (c) => c.raft.port, 7_100],
    ['RQLITE_JOIN_ADDRESS', 'http://a:7001, b:7001', (c) => c.node.joinAddresses, ['a:7001', 'b:7001']],
    ['LOG_LEVEL', 'DEBUG', (c) => c.logging.level, 'debug'],
    ['LOG_FORMAT', 'json', (c) => c.logging.format, 'json'],
    ['LOG_OUTPUT_FILE', '/tmp/x.log', (c) => c.logging.file, '/tmp/x.log'],
    ['DEBROS_WRITE_QUEUE_CAPACITY', '7', (c) => c.node.writeQueue.capacity, 7],
    ['DEBROS_WRITE_QUEUE_BATCH_SIZE', '8', (c) => c.node.writeQueue.batchSize, 8],
    ['DEBROS_WRITE_QUEUE_TIMEOUT', '9s', (c) => c.node.writeQueue.timeoutMs, 9_000],
    ['DEBROS_WRITE_QUEUE_TX', 'on', (c) => c.node.writeQueue.transaction, true],
    ['DEBROS_READ_TIMEOUT', '5s', (c) => c.node.reads.readTimeoutMs, 5_000],
    ['DEBROS_READERS', '2', (c) => c.node.reads.readersMax, 2],
    ['DEBROS_FOREIGN_KEYS', 'yes', (c) => c.node.foreignKeys, true],
    ['DEBROS_FOREIGN_KEYS', 'OFF', (c) => c.node.foreignKeys, false],
    ['DEBROS_AUTO_BACKUP_FILE', '/etc/backup.json', (c) => c.outbound.autoBackupFile, '/etc/backup.json'],
    ['DEBROS_AUTO_RESTORE_FILE', '/etc/r.json', (c) => c.outbound.autoRestoreFile, '/etc/r.json'],
    ['DEBROS_CDC_CONFIG', 'http://sink/', (c) => c.outbound.changeCapture, 'http://sink/'],
    ['DEBROS_HTTP_BODY_LIMIT', '2MiB', (c) => c.http.limits.bodyBytesMax, 2 * 2 ** 20],
    ['DEBROS_HTTP_LOAD_LIMIT', '3g', (c) => c.http.limits.loadBytesMax, 3 * 2 ** 30],
    ['DEBROS_RAFT_ELECTION_TIMEOUT', '1m30s', (c) => c.node.raft.electionTimeoutMs, 90_000],
  ])('%s=%s', (name, value, of, expected) => {
    expect(of(resolveConfig({ env: { [name]: value } }).config)).toEqual(expected)
  })

  test('paths - ~ and variables are replaced', () => {
    const env = { HOME: '/home/fiona', ROOT: '/srv' }
    expect(
      yaml('node:\n  data_dir: ~/debros\n  key_file: $ROOT/$' + '{ROOT}/x~\n', { env }).config,
    ).toMatchObject({
      node: { dataDir: '/home/fiona/debros', keyFile: '/srv//srv/x~' },
    })
    expect(problemsOf({ ...inFile('node:\n  data_dir: $NOWHERE/x\n'), env })).toEqual([
      'node.data_dir: names the environment variable NOWHERE, which is not set',
    ])
  })
})

describe('file', () => {
  // The original network has flat names for the same settings.
  test('flat aliases - stand for the settings in their sections', () => {
    const { config, warnings } = yaml(`
data_dir: /srv/a
key_file: /srv/key
listen_addresses: [/ip4/0.0.0.0/tcp/4100]
rqlite_port: 5100
rqlite_raft_port: 7100
rqlite_join_address: [10.0.0.1:7001, 10.0.0.2:7001]
solana_wallet: ""
logging:
  output_file: /var/log/debros.log
discovery:
  raft_adv_address: 10.0.0.9
`)
    expect(config).toMatchObject({
      role: 'node',
      node: {
        dataDir: '/srv/a',
        keyFile: '/srv/key',
        listenAddresses: ['/ip4/0.0.0.0/tcp/4100'],
        joinAddresses: ['10.0.0.1:7001', '10.0.0.2:7001'],
      },
      http: { port: 5100 },
      raft: { port: 7100 },
      logging: { file: '/var/log/debros.log' },
    })
    expect(warnings).toEqual([])
  })

  test('two spellings with different values - are rejected', () => {
    expect(() => yaml('data_dir: /a\nnode:\n  data_dir: /b\n')).toThrow(
      'data_dir: means the same as node.data_dir, but has another value; keep one of them',
    )
  })

  test('two spellings with one value - give a warning', () => {
    const { config, warnings } = yaml(
      'data_dir: /b\nnode:\n  data_dir: /b\nlogging:\n  output_file: /y\n  file: /y\n',
    )
    expect([config.node.dataDir, config.logging.file]).toEqual(['/b', '/y'])
    expect(warnings).toEqual([
      'data_dir is ignored: node.data_dir means the same and is set too',
      'logging.output_file is ignored: logging.file means the same and is set too',
    ])
  })

  test.each([
    [
      'node:\n  listen_adresses: []\n',
      'node.listen_adresses: unknown key; did you mean "node.listen_addresses"?',
    ],
    ['node:\n  rqlite_port: 1\n', 'node.rqlite_port: unknown key; did you mean "database.rqlite_port"?'],
    ['databse:\n  rqlite_port: 1\n', 'databse: unknown key; did you mean "database"?'],
    ['raft:\n  heartbeet: 1s\n', 'raft.heartbeet: unknown key; did you mean "raft.heartbeat"?'],
    ['completely: different\n', 'completely: unknown key'],
    ['node: 5\n', 'node: must be a mapping of settings'],
    ['- a\n', 'test.yaml: must be a mapping of settings'],
    ['just text\n', 'test.yaml: must be a mapping of settings'],
    ['a: b: c\n', 'test.yaml: Nested mappings are not allowed in compact mappings at line 1, column 4'],
    ['node:\n  id: a\n  id: b\n', 'test.yaml: Map keys must be unique at line 3, column 3'],
  ])('%j is refused', (text, problem) => {
    expect(problemsOf(inFile(text))).toEqual([problem])
  })

  test('an alias bomb - is refused, not expanded', () => {
    const levels = Array.from(
      { length: 30 },
      (_, i) => `a${i + 1}: &a${i + 1} [${`*a${i}, `.repeat(9)}*a${i}]`,
    )
    expect(problemsOf(inFile(['a0: &a0 [x, x]', ...levels].join('\n')))).toEqual([
      'test.yaml: Excessive alias count indicates a resource exhaustion attack',
    ])
  })

  test('all problems - are reported together', () => {
    const problems = problemsOf({
      ...inFile(
        'node:\n  data_dir: ""\n  nonsense: 1\ndatabase:\n  rqlite_port: 7001\nraft:\n  heartbeat: 5\n',
      ),
      env: { LOG_LEVEL: 'loud' },
      flags: { 'http-host': 'a:1' },
    })
    expect(problems).toEqual([
      'node.nonsense: unknown key',
      'node.data_dir: must not be empty',
      '--http-host: must be a host name or an IP address, without port',
      'raft.heartbeat: must be a duration such as 300ms, 15s or 1h30m',
      'LOG_LEVEL: must be one of debug, info, warn, error',
      'database.rqlite_raft_port: port 7001 is also that of database.rqlite_port; give each its own',
    ])
  })
})

describe('values', () => {
  test.each([
    [
      'node:\n  listen_addresses: []',
      'node.listen_addresses: must not be empty; for example /ip4/0.0.0.0/tcp/4001',
    ],
    [
      'node:\n  listen_addresses: {a: b}',
      'node.listen_addresses: must be a list; for example /ip4/0.0.0.0/tcp/4001',
    ],
    [
      'node:\n  listen_addresses: [[a]]',
      'node.listen_addresses: must be a list of strings; for example /ip4/0.0.0.0/tcp/4001',
    ],
    ['node:\n  listen_addresses: [5]', /"5" is not a multiaddr/],
    ['node:\n  listen_addresses: ["0.0.0.0:4001"]', /is not a multiaddr/],
    ['node:\n  listen_addresses: [/dns4/a/tcp/1]', /must begin with \/ip4/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/udp/1]', /must have a \/tcp/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/tcp/0]', /port of 1 to 65535/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/tcp/1/http]', /must end after its port or \/ws/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/tcp/1/ws/http]', /must end after its port or \/ws/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/tcp/1/tls/ws]', /put a TLS proxy before it/],
    ['node:\n  trusted_origins: ["*"]', /is not an origin/],
    ['node:\n  trusted_origins: [https://a.example/]', /is not an origin/],
    ['node:\n  listen_addresses: [/ip4/1.2.3.4/tcp/1, /ip4/1.2.3.4/tcp/1]', /is in the list twice/],
    ['node:\n  max_connections: 0', 'node.max_connections: must be a whole number of at least 1'],
    ['node:\n  type: leader', 'node.type: must be one of bootstrap, node'],
    ['node:\n  id: a b', /no blanks/],
    ['node:\n  solana_wallet: short', /base58/],
    ['node:\n  disable_anonrc: maybe', 'node.disable_anon_rc: must be true or false'],
    ['database:\n  rqlite_port: 65536', 'database.rqlite_port: must be a whole number from 1 to 65535'],
    ['database:\n  rqlite_port: 5001.5', 'database.rqlite_port: must be a whole number from 1 to 65535'],
    ['database:\n  rqlite_port: "port"', 'database.rqlite_port: must be a whole number from 1 to 65535'],
    [
      'database:\n  rqlite_join_address: nohost',
      'database.rqlite_join_address: "nohost" is not host:port; for example 10.0.0.1:7001',
    ],
    ['database:\n  rqlite_join_address: a:7001,b:99999', /"b:99999" is not host:port/],
    ['database:\n  rqlite_join_address: 5', /"5" is not host:port/],
    ['database:\n  max_database_size: -1', /must be a number of bytes/],
    ['database:\n  max_database_size: 5x', /must be a number of bytes/],
    ['database:\n  backup_interval: daily', /must be a duration/],
    ['database:\n  replication_factor: 0', /at least 1/],
    ['discovery:\n  discovery_interval: 0s', 'discovery.discovery_interval: is too short'],
    ['discovery:\n  http_adv_address: a b', 'discovery.http_adv_address: must be host or host:port'],
    ['discovery:\n  raft_adv_address: "a:0"', 'discovery.raft_adv_address: must be host or host:port'],
    ['discovery:\n  bootstrap_peers: [nowhere]', /not a multiaddr or host:port/],
    ['discovery:\n  node_namespace: a.b', /letters, digits/],
    ['raft:\n  heartbeat: 1ms', 'raft.heartbeat: is too short'],
    ['http:\n  allow_origin: app.example.org', /must be an origin/],
    ['http:\n  allow_origin: https://*.example.org', /must be an origin/],
    ['http:\n  rqlite_version: "a\\nb"', /visible ASCII/],
    [
      'cluster:\n  secret: short',
      'cluster.secret: must have at least 16 characters; make one with: openssl rand -hex 32',
    ],
    ['logging:\n  format: xml', 'logging.format: must be one of console, json'],
  ])('%j is refused', (text, problem) => {
    const problems = problemsOf(inFile(text))
    expect(problems).toHaveLength(1)
    expect(problems[0]).toMatch(problem)
  })

  test.each([
    ['host', '10.0.0.5', { host: '10.0.0.5', port: 7001 }],
    ['host and port', 'node.example.org:17001', { host: 'node.example.org', port: 17_001 }],
    ['IPv6', '2001:db8::1', { host: '2001:db8::1', port: 7001 }],
    ['IPv6 in brackets', '[2001:db8::1]', { host: '2001:db8::1', port: 7001 }],
    ['IPv6 and port', '[2001:db8::1]:17001', { host: '2001:db8::1', port: 17_001 }],
  ])('advertised address - %s', (_, text, expected) => {
    expect(yaml(`discovery:\n  raft_adv_address: "${text}"\n`).config.raft.advertise).toEqual(expected)
  })

  test('raft.host - all interfaces once a real address is advertised, unless it is set', () => {
    expect(yaml('discovery:\n  raft_adv_address: 10.0.0.5\n').config.raft.host).toBe('0.0.0.0')
    expect(yaml('discovery:\n  raft_adv_address: 10.0.0.5\nraft:\n  host: 10.0.0.5\n').config.raft.host).toBe(
      '10.0.0.5',
    )
  })
})

describe('relations', () => {
  const join = 'database:\n  rqlite_join_address: 10.0.0.1:7001\n'

  test('role - follows from the join address, and must agree with node.type', () => {
    expect(yaml(join).config.role).toBe('node')
    expect(yaml('node:\n  type: bootstrap\n').config.role).toBe('bootstrap')
    expect(problemsOf(inFile('node:\n  type: node\n'))[0]).toMatch(
      /^database.rqlite_join_address: is required/,
    )
    expect(problemsOf(inFile(`node:\n  type: bootstrap\n${join}`))[0]).toMatch(
      /must be empty when node.type is "bootstrap"/,
    )
    expect(problemsOf(inFile('raft:\n  non_voter: true\n'))[0]).toMatch(/^raft.non_voter: cannot be set/)
    expect(yaml(`${join}raft:\n  non_voter: true\n`).config.node.voter).toBe(false)
  })

  test('bootstrap peers - are used to join if the node should join and has no other address', () => {
    const peer = '/dns4/one.example.org/tcp/4001/p2p/12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf'
    const peers = `discovery: {bootstrap_peers: [${peer}]}\n`
    expect(yaml(peers).config).toMatchObject({ role: 'bootstrap', node: { bootstrapPeers: [peer] } })
    const joining = yaml(`node: {type: node}\n${peers}`).config
    expect(joining).toMatchObject({ role: 'node', node: { joinAddresses: ['one.example.org:4001'] } })
    expect(yaml(`${join}${peers}`).config.node.joinAddresses).toHaveLength(1)
  })

  test('bootstrap peers - may be host:port, as for commands', () => {
    const { node } = yaml('node: {type: node}\nbootstrap_peers: ["127.0.0.1:22001"]').config
    expect(node).toMatchObject({
      bootstrapPeers: ['/ip4/127.0.0.1/tcp/22001'],
      joinAddresses: ['127.0.0.1:22001'],
    })
  })

  test('solana_wallet - is an address of 32 bytes, or the one that stands for none', () => {
    const wallet = (text: string) => `node: {solana_wallet: "${text}"}`
    const address = 'vines1vzrYbzLMRdu58ou5XTby4qAqVRLmqo36NKPTg'
    expect(yaml(wallet(address)).config.node.solanaWallet).toBe(address)
    for (const none of ['', '1'.repeat(32)]) expect(yaml(wallet(none)).config.node.solanaWallet).toBe('')
    for (const wrong of [address.slice(1), `${address}1`, address.replace('v', '0'), '1'.repeat(33)]) {
      expect(problemsOf(inFile(wallet(wrong)))[0]).toMatch(/^node.solana_wallet: must be the address/)
    }
  })

  test('proxy - is used if requested, and never if it is disabled', () => {
    const proxyOf = (env, text = '') => yaml(text, { env }).config.node.socksProxy
    expect(proxyOf({ ANYONE_SOCKS5: 'a:1' })).toEqual({ address: 'a:1', optional: false })
    expect(proxyOf({ ANYONE_SOCKS5: 'a:1', ANYONE_DISABLE: '1' })).toBeUndefined()
    expect(proxyOf({}, 'node: {disable_anonrc: false}')).toEqual({
      address: '127.0.0.1:9050',
      optional: true,
    })
    expect(proxyOf({}, 'node: {disable_anonrc: true, socks_proxy: "a:1"}')).toBeUndefined()
    const gateway = { GATEWAY_ADDR: ':1', ANYONE_SOCKS5: 'a:1' }
    expect(yaml('', { env: gateway }).config.gateway?.socksProxy).toBe('a:1')
    expect(yaml('', { env: { ...gateway, ANYONE_DISABLE: '1' } }).config.gateway?.socksProxy).toBeUndefined()
  })

  test('join - a node may be in the list, but not alone', () => {
    const own = (addresses: string) =>
      `database:\n  rqlite_join_address: ${addresses}\ndiscovery:\n  raft_adv_address: 10.0.0.1\n`
    expect(yaml(own('10.0.0.1:7001,10.0.0.2:7001')).config.node.joinAddresses).toEqual(['10.0.0.2:7001'])
    expect(problemsOf(inFile(own('10.0.0.1:7001')))[0]).toMatch(/a node cannot join itself/)
  })

  test('bootstrap-expect - needs the addresses of all nodes, with or without this one, and a vote', () => {
    const flags = { 'bootstrap-expect': '3', 'rqlite-join-address': '127.0.0.1:7001,127.0.0.1:7002' }
    const { config } = resolveConfig({ flags })
    expect(config.node.bootstrapExpect).toBe(3)
    expect(config.node.joinAddresses).toEqual(['127.0.0.1:7002'])
    const alone = { 'bootstrap-expect': '1', 'rqlite-join-address': '127.0.0.1:7001' }
    expect(resolveConfig({ flags: alone }).config.node.joinAddresses).toEqual(['127.0.0.1:7001'])
    expect(problemsOf({ flags: { 'bootstrap-expect': '3' } })).toEqual([
      'database.rqlite_join_address: is required with cluster.bootstrap_expect; give the addresses of all nodes ' +
        'that bootstrap the cluster, including this one',
    ])
    expect(problemsOf({ flags: { ...flags, 'raft-non-voter': true } })).toEqual([
      'cluster.bootstrap_expect: is not for a read replica; leave cluster.bootstrap_expect out; a read replica ' +
        'joins after the voters bootstrap',
    ])
  })

  test('ports - each listener has its own', () => {
    expect(problemsOf({ flags: { 'p2p-port': '7001', 'rqlite-http-port': '7001' } })).toEqual([
      'database.rqlite_raft_port: port 7001 is also that of database.rqlite_port; give each its own',
      'node.listen_addresses: port 7001 is also that of database.rqlite_port; give each its own',
    ])
  })

  test('advertised - must be reachable', () => {
    expect(problemsOf({ flags: { 'adv-addr': '0.0.0.0' } }).map((problem) => problem.split(';')[0])).toEqual([
      'discovery.http_adv_address: 0.0.0.0 is not an address that others can reach',
      'discovery.raft_adv_address: 0.0.0.0 is not an address that others can reach',
    ])
  })

  test('timing - elections need a few missed heartbeats', () => {
    expect(problemsOf({ flags: { 'raft-heartbeat': '400ms' } })).toEqual([
      'raft.election_timeout: must be at least 3 times raft.heartbeat, here 1.2s; ten times is usual',
    ])
  })

  test('secret - itself or in a file, whichever is stronger, not both', () => {
    const secret = 'x'.repeat(16)
    const file = { name: 't', text: `cluster:\n  secret: ${secret}\n` }
    expect(resolveConfig({ file }).config.clusterSecret).toEqual({ value: secret, file: undefined })
    expect(resolveConfig({ file, env: { DEBROS_CLUSTER_SECRET_FILE: '/x' } }).config.clusterSecret).toEqual({
      value: undefined,
      file: '/x',
    })
    const env = { DEBROS_CLUSTER_SECRET: 'y'.repeat(16) }
    expect(resolveConfig({ file, env }).config.clusterSecret.value).toBe('y'.repeat(16))
    expect(resolveConfig({ env, flags: { 'cluster-secret-file': '/x' } }).config.clusterSecret.file).toBe(
      '/x',
    )
    expect(problemsOf(inFile(`cluster:\n  secret: ${secret}\n  secret_file: /x\n`))[0]).toMatch(
      /are both set/,
    )
  })

  test('outbound - restoring is for the first node, capturing for those that can lead', () => {
    expect(problemsOf({ flags: { 'auto-restore': '/r.json', 'rqlite-join-address': 'a:7001' } })).toEqual([
      expect.stringMatching(/auto_restore_file.*cannot be set on a node that joins a cluster/s),
    ])
    expect(
      problemsOf({
        flags: { 'cdc-config': 'stdout', 'rqlite-join-address': 'a:7001', 'raft-non-voter': true },
      }),
    ).toEqual([expect.stringMatching(/change_capture.*cannot be set on a node that never leads/s)])
  })

  test('change capture - the password in its URL is used, but not shown', () => {
    const { config, entries } = resolveConfig({ flags: { 'cdc-config': 'https://me:hush@sink/x' } })
    expect(config.outbound.changeCapture).toBe('https://me:hush@sink/x')
    expect(entry(entries, 'database.change_capture')).toMatchObject({ value: 'https://me:********@sink/x' })
  })

  test('secret - is never shown', () => {
    const env = { DEBROS_CLUSTER_SECRET: 'do-not-show-this-secret' }
    const resolved = resolveConfig({ env })
    expect(entry(resolved.entries, 'cluster.secret')).toMatchObject({
      value: '********',
      origin: 'DEBROS_CLUSTER_SECRET',
    })
    expect(JSON.stringify([resolved.entries, resolved.warnings])).not.toContain('do-not-show')
  })

  test('warnings - for addresses nobody can use', () => {
    expect(resolveConfig({ flags: { 'adv-addr': '10.0.0.5' } }).warnings).toEqual([])
    expect(resolveConfig({ flags: { 'http-adv-address': '10.0.0.5' } }).warnings).toEqual([
      'discovery.http_adv_address is 10.0.0.5, but the HTTP API listens on 127.0.0.1 only; set http.host to accept remote connections',
    ])
    expect(
      resolveConfig({ flags: { 'adv-addr': '10.0.0.5', 'http-host': '0.0.0.0', 'raft-host': '127.0.0.1' } })
        .warnings,
    ).toEqual([
      'discovery.raft_adv_address is 10.0.0.5, but the node-to-node listener is on 127.0.0.1 only; set raft.host',
      expect.stringMatching(/^passwords for the HTTP API on 0.0.0.0 are sent unencrypted/),
    ])
    expect(yaml(join).warnings).toEqual([])
    expect(yaml(`${join}discovery: {raft_adv_address: 127.0.0.1}\n`).warnings).toEqual([
      'this node joins 10.0.0.1:7001 but advertises 127.0.0.1, which other machines cannot reach; set --adv-addr',
    ])
  })
})

describe('HTTPS and users', () => {
  const tls = { 'http-tls-cert-file': '/c.pem', 'http-tls-key-file': '/k.pem' }

  test('HTTPS - takes a certificate and its key', () => {
    expect(resolveConfig({ flags: tls }).config.http.tls).toEqual({
      certFile: '/c.pem',
      keyFile: '/k.pem',
      caFile: undefined,
      verifyClient: false,
      verifyCommonName: undefined,
    })
    const more = {
      'http-tls-ca-file': '/a.pem',
      'http-tls-verify-client': true,
      'http-tls-verify-common-name': 'me',
    }
    expect(resolveConfig({ flags: { ...tls, ...more } }).config.http.tls).toMatchObject({
      caFile: '/a.pem',
      verifyClient: true,
      verifyCommonName: 'me',
    })
    expect(problemsOf({ flags: { 'http-tls-cert-file': '/c.pem' } })).toEqual([
      expect.stringMatching(/^http.tls_key_file: is required with http.tls_cert_file/),
    ])
    expect(problemsOf({ flags: { 'http-tls-key-file': '/k.pem' } })).toEqual([
      expect.stringMatching(/^http.tls_cert_file: is required with http.tls_key_file/),
    ])
    expect(problemsOf({ flags: more })).toEqual([
      expect.stringMatching(/^http.tls_ca_file: has no effect without HTTPS/),
      expect.stringMatching(/^http.tls_verify_client: has no effect/),
      expect.stringMatching(/^http.tls_verify_common_name: has no effect/),
    ])
  })

  test('certificates between nodes - have the settings of rqlited, and need a certificate of this one', () => {
    const own = { 'cluster-tls-cert-file': '/c.pem', 'cluster-tls-key-file': '/k.pem' }
    const demands = {
      'cluster-tls-ca-file': '/a.pem',
      'cluster-tls-verify-client': true,
      'cluster-tls-verify-server-name': 'cluster.test',
      'cluster-tls-verify-common-name': 'node',
    }
    const flags = { ...own, ...demands, 'cluster-tls-no-verify': true }
    expect(resolveConfig({ flags }).config.node.certificate).toEqual({
      certFile: '/c.pem',
      keyFile: '/k.pem',
      caFile: '/a.pem',
      noVerify: true,
      verifyClient: true,
      verifyServerName: 'cluster.test',
      verifyCommonName: 'node',
    })
    expect(problemsOf({ flags: { 'cluster-tls-cert-file': '/c.pem' } })).toEqual([
      expect.stringMatching(/^cluster.tls_key_file: is required with cluster.tls_cert_file/),
    ])
    expect(problemsOf({ flags: demands })).toEqual(
      Object.keys(demands).map(() =>
        expect.stringMatching(/has no effect without a certificate of this node/),
      ),
    )
    expect(
      resolveConfig({ flags: { 'cluster-tls-no-verify': true } }).config.node.certificate,
    ).toBeUndefined()
  })

  test('joining as a user - needs the file that defines it', () => {
    const flags = { 'auth-file': '/auth.json', 'join-as': 'bob' }
    const { config } = resolveConfig({ flags })
    expect([config.authFile, config.joinAs]).toEqual(['/auth.json', 'bob'])
    expect(problemsOf({ flags: { 'join-as': 'bob' } })).toEqual([
      expect.stringMatching(/^cluster.join_as: needs a credentials file/),
    ])
  })

  test('warnings - for passwords sent in clear text beyond this machine', () => {
    const warnings = (flags: Record<string, string>) =>
      resolveConfig({ flags: { 'http-host': '0.0.0.0', ...flags } }).warnings
    expect(warnings({})).toEqual([expect.stringMatching(/are sent unencrypted/)])
    expect(warnings({ 'auth-file': '/a' })).toEqual([expect.stringMatching(/are sent unencrypted/)])
    expect(warnings({ 'auth-file': '/a', ...tls })).toEqual([])
  })
})

describe('shorthand flags', () => {
  test('--adv-addr - is the host of both advertised addresses, unless one has its own', () => {
    const { config, entries } = resolveConfig({
      flags: { 'adv-addr': '10.0.0.5', 'http-adv-address': 'api.example.org:80', 'http-host': '0.0.0.0' },
    })
    expect(config.raft.advertise).toEqual({ host: '10.0.0.5', port: 7001 })
    expect(config.http.advertise).toEqual({ host: 'api.example.org', port: 80 })
    expect(entry(entries, 'discovery.raft_adv_address').origin).toBe('--adv-addr')
    expect(problemsOf({ flags: { 'adv-addr': 'a:1' } })).toEqual([
      '--adv-addr: must be a host name or an IP address, without port',
    ])
  })

  test('--p2p-port - changes the port of the only listen address', () => {
    const { config, entries } = yaml('node:\n  listen_addresses: [/ip4/10.0.0.5/tcp/4001]\n', {
      flags: { 'p2p-port': '4002' },
    })
    expect(config.node.listenAddresses).toEqual(['/ip4/10.0.0.5/tcp/4002'])
    expect(entry(entries, 'node.listen_addresses')).toMatchObject({ source: 'flag', origin: '--p2p-port' })
    expect(
      problemsOf({
        ...inFile('listen_addresses: [/ip4/1.1.1.1/tcp/1, /ip4/1.1.1.1/tcp/2]'),
        flags: { 'p2p-port': '4' },
      })[0],
    ).toMatch(/^--p2p-port: is ambiguous/)
    expect(problemsOf({ flags: { 'p2p-port': '4', 'listen-address': ['/ip4/1.1.1.1/tcp/5'] } })[0]).toMatch(
      /is ambiguous/,
    )
    expect(problemsOf({ flags: { 'p2p-port': 'x' } })).toEqual([
      '--p2p-port: must be a whole number from 1 to 65535',
    ])
  })

  test('switches and lists - as the command line gives them', () => {
    const { config } = resolveConfig({
      flags: {
        'foreign-keys': true,
        'raft-non-voter': 'false',
        'listen-address': ['/ip4/1.1.1.1/tcp/1,/ip4/1.1.1.1/tcp/2', '/ip4/1.1.1.1/tcp/3'],
      },
      env: { DEBROS_RAFT_NON_VOTER: '1' },
    })
    expect(config.node.foreignKeys).toBe(true)
    expect(config.node.voter).toBe(true)
    expect(config.node.listenAddresses).toHaveLength(3)
  })
})

const PEER = '/ip4/1.2.3.4/tcp/1/p2p/12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf'

describe('settings of other programs', () => {
  test('each has its effect', () => {
    const { config, warnings } = yaml(`
node:
  id: n1
  type: node
  listen_addresses: [/ip4/0.0.0.0/tcp/4009]
  data_dir: ./d
  key_file: ./k
  solana_wallet: vines1vzrYbzLMRdu58ou5XTby4qAqVRLmqo36NKPTg
  max_connections: 100
  disable_anon_rc: true
database:
  data_dir: ./d/db
  replication_factor: 3
  shard_count: 1
  max_database_size: 0
  backup_interval: 24h
  rqlite_port: 5009
  rqlite_raft_port: 7009
  rqlite_join_address: http://10.0.0.1:7001
discovery:
  bootstrap_peers: [${PEER}]
  discovery_interval: 5s
  bootstrap_port: 4001
  http_adv_address: 127.0.0.2
  raft_adv_address: 127.0.0.3:1
  node_namespace: default
security: {enable_tls: true, private_key_file: k, certificate_file: c, auth_enabled: true}
http: {auth_file: users.json}
logging: {level: debug, file: log, format: json}
`)
    expect(warnings).toEqual([expect.stringMatching(/advertises 127.0.0.3/)])
    expect(config).toMatchObject({
      role: 'node',
      node: {
        ...{ nodeId: 'n1', dataDir: './d', keyFile: './k', maxConnections: 100 },
        solanaWallet: 'vines1vzrYbzLMRdu58ou5XTby4qAqVRLmqo36NKPTg',
        listenAddresses: ['/ip4/0.0.0.0/tcp/4009'],
        joinAddresses: ['10.0.0.1:7001'],
        ...{ bootstrapPeers: [PEER], discoveryIntervalMs: 5_000 },
      },
      copies: 3,
      outbound: { backupIntervalMs: 86_400_000 },
      http: { port: 5009, advertise: { host: '127.0.0.2' }, tls: { certFile: 'c', keyFile: 'k' } },
      raft: { port: 7009, advertise: { host: '127.0.0.3', port: 1 } },
      logging: { level: 'debug', file: 'log', format: 'json' },
    })
  })

  test.each([
    ['database: {shard_count: 16}', 'database.shard_count has no effect; leave it out'],
    ['database: {max_database_size: 1073741824}', 'database.max_database_size has no effect; leave it out'],
    [
      '{data_dir: /srv/node, database: {data_dir: /srv/db}}',
      'database.data_dir has no effect; all data is in node.data_dir',
    ],
    ['discovery: {bootstrap_port: 4002}', 'discovery.bootstrap_port has no effect; give the port'],
    ['discovery: {node_namespace: other}', 'discovery.node_namespace has no effect; leave it out'],
    ['security: {private_key_file: k}', 'section security has no effect; to serve HTTPS'],
    [
      'database: {backup_interval: 1h, auto_backup_file: b.json}',
      'database.backup_interval has no effect; the interval in database.auto_backup_file applies',
    ],
  ])('%s - starts a node, with a warning that says what to use instead', (text, warning) => {
    expect(yaml(text).warnings).toEqual([expect.stringContaining(warning)])
  })

  test('database.data_dir without node.data_dir - is rejected, because the data would be elsewhere', () => {
    expect(problemsOf({ env: { DB_DATA_DIR: '/volume' } })).toEqual([
      expect.stringMatching(
        /^database.data_dir \(DB_DATA_DIR\): .*set node.data_dir.*its data is in .\/data/,
      ),
    ])
    expect(resolveConfig({ env: { DB_DATA_DIR: '/volume/db', DATA_DIR: '/volume' } }).warnings).toEqual([])
  })

  test('a variable without an effect - is named', () => {
    const { warnings } = resolveConfig({ env: { SHARD_COUNT: '8' } })
    expect(warnings[0]).toMatch(/^database.shard_count \(SHARD_COUNT\) has no effect/)
  })

  test.each([
    ['security: {enable_tls: true, private_key_file: k}', 'security.certificate_file: is required'],
    ['security: {auth_enabled: true}', 'security.auth_enabled: needs a credentials file; set http.auth_file'],
  ])('%s - is refused, because it would leave the node open', (text, problem) => {
    const problems = problemsOf(inFile(text))
    expect(problems).toHaveLength(1)
    expect(problems[0]).toContain(problem)
  })
})
