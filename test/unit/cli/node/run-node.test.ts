import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import type { DebrosNode, NodeServices } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { type RunNodeComponents, runNode } from '../../../../src/cli/node/run-node.ts'
import { type FlagValues, readConfig } from '../../../../src/node/config/index.ts'
import type { NodeInit } from '../../../../src/node/index.ts'
import type { Server } from '../../../../src/node/lifecycle.ts'
import { FakeNode } from '../../server/rqlite/fake-node.ts'
import { freePorts, listen } from '../free-ports.ts'
import { recordingLogger } from '../recording-logger.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** A node with only the members that runNode uses. It starts and stops its server like the real one. */
class FakeDebrosNode {
  readonly services = new FakeNode()
  readonly id = 'n1'
  readonly peerId = '12D3KooWfake'
  readonly ended = Promise.withResolvers<void>()
  readonly stopped = this.ended.promise
  init: NodeInit | undefined
  #server: Server | undefined
  #open: NodeServices | undefined

  constructor() {
    this.stopped.catch(() => {}) // as of a real node, which may stop before anybody asks
  }

  get apiUrl(): string | undefined {
    return this.#server?.url
  }

  async start(init: NodeInit): Promise<DebrosNode> {
    this.init = init
    mkdirSync(String(init.dataDir), { recursive: true })
    this.#server = init.servers?.[0]?.(() => this.#open)
    await this.#server?.start()
    return this as unknown as DebrosNode // all members that runNode uses
  }

  open(): void {
    this.#open = this.services as unknown as NodeServices // all members that runNode uses
  }

  async stop(): Promise<void> {
    await this.#server?.stop()
    this.ended.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

async function prepare(flags: FlagValues = {}) {
  const port = await freePorts(2)
  const data = join(temporaryDirectory(), 'data')
  const node = new FakeDebrosNode()
  const stop = new AbortController()
  const logger = recordingLogger()
  const resolved = readConfig({
    flags: { data, 'rqlite-http-port': String(port), 'rqlite-raft-port': String(port + 1), ...flags },
  })
  const components: RunNodeComponents = {
    createNode: (init) => node.start(init),
    logger,
    build: { version: '1.2.3', commit: 'c', buildTime: '' },
    signal: stop.signal,
  }
  return { port, data, node, stop, logger, resolved, components, url: `http://127.0.0.1:${port}` }
}

describe('running a node', () => {
  test('from start to stop - HTTP answers before the node is open', async () => {
    const { node, stop, resolved, components, url, data, logger, port } = await prepare({
      id: 'n1',
      'foreign-keys': true,
    })
    const running = runNode(resolved, components)
    await vi.waitFor(async () =>
      expect(await (await fetch(`${url}/status?key=store`)).json()).toEqual({ open: false }),
    )
    node.open()
    await vi.waitFor(() =>
      expect(readFileSync(join(data, 'peer.info'), 'utf8')).toBe('/ip4/0.0.0.0/tcp/4001/p2p/12D3KooWfake\n'),
    )
    expect((await fetch(`${url}/status`)).status).toBe(200)
    expect(node.init).toMatchObject({
      dataDir: data,
      nodeId: 'n1',
      listenAddresses: ['/ip4/0.0.0.0/tcp/4001'],
      raftAddress: `127.0.0.1:${port + 1}`,
      raftAdvertise: `127.0.0.1:${port + 1}`,
      joinAddresses: [],
      voter: true,
      foreignKeys: true,
      raft: {
        tickMs: 20,
        heartbeatMs: 100,
        electionTimeoutMs: 1_000,
        snapshotEntries: 8_192,
        trailingEntries: 4_096,
        snapshotBytesPerSecond: 33_554_432,
      },
      version: '1.2.3',
    })
    stop.abort()
    expect(await running).toBe(0)
    await expect(fetch(url)).rejects.toThrow()
    expect(logger.lines.map(({ message }) => message)).toEqual(
      expect.arrayContaining(['starting', 'node is running', 'stopping', 'stopped']),
    )
  })

  test('without users - a forwarded caller needs the operator that the node writes down', async () => {
    const { node, stop, resolved, components, url, data } = await prepare()
    const running = runNode(resolved, components)
    await vi.waitUntil(() => existsSync(join(data, 'peer.info')))
    await node.init.onClusterSecret('a secret')
    const forwarded = { 'x-forwarded-for': '203.0.113.9' }
    const authorization = `Basic ${btoa(readFileSync(join(data, 'operator.user'), 'utf8').trim())}`
    const status = async (headers = {}) => (await fetch(`${url}/status`, { headers })).status
    expect([await status(), await status(forwarded)]).toEqual([200, 401])
    expect(await status({ ...forwarded, authorization })).toBe(200)
    await node.init.onClusterSecret('the next secret')
    expect(await status({ ...forwarded, authorization })).toBe(401)
    expect(node.init.authorizer).toBeUndefined()
    stop.abort()
    await running
    expect(existsSync(join(data, 'api.info'))).toBe(false)
  })

  test('outbound - the settings in the files reach the node; a wrong one ends the start', async () => {
    const { node, stop, resolved, components, data } = await prepare({ 'cdc-config': 'off' })
    const running = runNode(resolved, components)
    await vi.waitFor(() => expect(node.init).toBeDefined())
    expect(node.init).toMatchObject({ changeCapture: 'off' })
    expect(node.init?.autoBackup).toBeUndefined()
    stop.abort()
    await running
    const wrong = {
      ...resolved.config,
      outbound: { ...resolved.config.outbound, autoBackupFile: `${data}/none` },
    }
    await expect(runNode({ ...resolved, config: wrong }, components)).rejects.toMatchObject({
      code: 'SERVICE_CONFIG_INVALID',
    })
  })

  test('before the node has locked its data directory - nothing is written there', async () => {
    const { node, stop, resolved, components, data } = await prepare()
    // Another process may have it, and then the start fails here.
    const running = runNode(resolved, {
      ...components,
      createNode: async (init) => {
        expect(existsSync(data)).toBe(false)
        return await node.start(init)
      },
    })
    await vi.waitFor(() => expect(node.init).toBeDefined())
    expect(node.init?.clusterSecret).toBeUndefined()
    stop.abort()
    await running
  })

  test('warnings - of the configuration are logged', async () => {
    const { stop, resolved, components, logger } = await prepare({ 'http-adv-address': '10.0.0.5' })
    stop.abort()
    await runNode(resolved, components)
    expect(logger.lines.filter(({ level }) => level === 'warn').map(({ message }) => message)).toEqual(
      resolved.warnings,
    )
    expect(resolved.warnings).toHaveLength(1)
  })

  test('a node that stops by itself - is a failure, and says why', async () => {
    const { node, resolved, components, logger, url } = await prepare()
    const running = runNode(resolved, components)
    await vi.waitFor(() => expect(node.init).toBeDefined())
    node.ended.reject(new DebrosError('RAFT_LOG_DAMAGED', 'bad record'))
    expect(await running).toBe(1)
    expect(logger.lines).toContainEqual(
      expect.objectContaining({
        level: 'error',
        fields: expect.objectContaining({ error: expect.objectContaining({ code: 'RAFT_LOG_DAMAGED' }) }),
      }),
    )
    await expect(fetch(url)).rejects.toThrow()
  })

  test('a signal before or while it starts - ends the start', async () => {
    for (const early of [true, false]) {
      const { stop, resolved, components } = await prepare()
      const starting = Promise.withResolvers<void>()
      const createNode: RunNodeComponents['createNode'] = (_, { signal }) => {
        starting.resolve()
        return new Promise((_resolve, reject) => {
          if (signal.aborted) reject(signal.reason)
          signal.addEventListener('abort', () => reject(signal.reason))
        })
      }
      if (early) stop.abort()
      const running = runNode(resolved, { ...components, createNode })
      await starting.promise
      stop.abort()
      expect(await running).toBe(0)
    }
  })

  test('a failed start - is passed on', async () => {
    const { resolved, components, port } = await prepare()
    const taken = await listen(port)
    await expect(runNode(resolved, components)).rejects.toMatchObject({ code: 'HTTP_ADDRESS_IN_USE' })
    taken.close()
  })
})

describe('users', () => {
  const write = (text: string, mode: number) => {
    const file = join(temporaryDirectory(), 'auth.json')
    writeFileSync(file, text, { mode })
    return file
  }
  const USERS = '[{"username":"bob","password":"hunter2","perms":["status"]}]'

  test('a users file - is used by HTTP and by the node, and holds the user to join as', async () => {
    const authFile = write(USERS, 0o600)
    const { node, stop, logger, resolved, components, url } = await prepare({
      'auth-file': authFile,
      'join-as': 'bob',
    })
    const code = runNode(resolved, components)
    await vi.waitUntil(() => node.apiUrl !== undefined)
    expect((await fetch(`${url}/status`)).status).toBe(401)
    const authorization = `Basic ${btoa('bob:hunter2')}`
    expect((await fetch(`${url}/status`, { headers: { authorization } })).status).toBe(200)
    const bob = { username: 'bob', password: 'hunter2' }
    expect(node.init?.authorizer?.allows(bob, 'status')).toBe(true)
    expect(node.init?.joinCredentials).toEqual(bob)
    stop.abort()
    expect(await code).toBe(0)
    expect(JSON.stringify(logger.lines)).not.toContain('hunter2')
  })

  test('a file that others may read - causes a warning', async () => {
    const { stop, logger, resolved, components } = await prepare({ 'auth-file': write(USERS, 0o644) })
    stop.abort()
    await runNode(resolved, components)
    expect(logger.lines.filter(({ level }) => level === 'warn').map(({ message }) => message)).toEqual([
      expect.stringMatching(/may read the passwords/),
    ])
  })

  test('a broken file, or an unknown user to join as - prevents the start', async () => {
    const broken = await prepare({ 'auth-file': write('[{"username":"bob","perms":["fly"]}]', 0o600) })
    await expect(runNode(broken.resolved, broken.components)).rejects.toMatchObject({
      code: 'CREDENTIALS_FILE_INVALID',
    })
    const stranger = await prepare({ 'auth-file': write(USERS, 0o600), 'join-as': 'eve' })
    await expect(runNode(stranger.resolved, stranger.components)).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringMatching(/cluster.join_as: eve is not a user in/),
    })
    expect(stranger.node.init).toBeUndefined()
  })
})

describe('a restart', () => {
  /** Starts and stops a node. */
  async function runOnce(flags: FlagValues) {
    const { stop, resolved, components } = await prepare(flags)
    return await runNode(resolved, { ...components, started: () => stop.abort() })
  }
  const FILES = {
    'auth-file': [{ username: 'bob', password: 'hunter2' }],
    'auto-backup': { version: 1, type: 'file', interval: '1h', sub: { dir: '/backups', name: 'db' } },
  }

  test.each([
    ['auth-file', 'http.auth_file'],
    ['auto-backup', 'database.auto_backup_file'],
    ['archive-keep', 'database.archive_keep'],
  ])('with a forgotten --%s - fails, until the setting is dropped', async (flag, setting) => {
    const data = temporaryDirectory()
    const file = join(temporaryDirectory(), 'file.json')
    writeFileSync(file, JSON.stringify(FILES[flag] ?? {}))
    await runOnce({ data, [flag]: flag in FILES ? file : '2000h' })
    await expect(runOnce({ data })).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringMatching(`${setting}: was set .*--${flag}.*--drop-settings ${setting}`),
    })
    expect(await runOnce({ data, 'drop-settings': [setting] })).toBe(0)
    expect(await runOnce({ data })).toBe(0)
  })

  test('with the default spelt out - drops the setting', async () => {
    const data = temporaryDirectory()
    for (const keep of ['2000h', '168h', undefined])
      expect(await runOnce({ data, 'archive-keep': keep })).toBe(0)
  })
})

test('a certificate for other nodes - as configured', async () => {
  const { node, stop, resolved, components } = await prepare({
    'cluster-tls-cert-file': '/c.pem',
    'cluster-tls-key-file': '/k.pem',
    'cluster-tls-verify-server-name': 'cluster.test',
  })
  const code = runNode(resolved, components)
  await vi.waitUntil(() => node.init !== undefined)
  expect(node.init?.certificate).toEqual({
    certFile: '/c.pem',
    keyFile: '/k.pem',
    noVerify: false,
    verifyClient: false,
    verifyServerName: 'cluster.test',
  })
  stop.abort()
  expect(await code).toBe(0)
})

test('HTTPS - as configured', async () => {
  const fixture = (name: string) => new URL(`../../../fixtures/tls/${name}`, import.meta.url).pathname
  const { node, stop, resolved, components, port } = await prepare({
    'http-tls-cert-file': fixture('server.pem'),
    'http-tls-key-file': fixture('server.key.pem'),
  })
  const code = runNode(resolved, components)
  await vi.waitUntil(() => node.apiUrl !== undefined)
  expect(node.apiUrl).toBe(`https://127.0.0.1:${port}`)
  stop.abort()
  expect(await code).toBe(0)
})
