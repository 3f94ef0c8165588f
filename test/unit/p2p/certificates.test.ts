/** Checks which nodes may communicate, by their certificates. Each case makes a call, as joining does. */
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Stream } from '@libp2p/interface'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { CertificateGuardInit } from '../../../src/p2p/certificates/certificate-guard.ts'
import { type PeerHost, RpcService } from '../../../src/p2p/index.ts'
import { holdTimeouts } from '../../clocks.ts'
import { type Logged, recordingLogger } from '../cli/recording-logger.ts'
import { Cleanup, connect, linked, startHost, startNode, until } from './support.ts'

const file = (name: string): string => new URL(`../../fixtures/tls/nodes/${name}`, import.meta.url).pathname

const CERTIFICATES = '/debros/certificate/1.0.0'

/** All these certificates have the same key. */
function certificate(name = 'node.pem', rest: Partial<CertificateGuardInit> = {}): CertificateGuardInit {
  return { certFile: file(name), keyFile: file('node.key.pem'), caFile: file('ca.pem'), ...rest }
}

interface Caller {
  readonly host: PeerHost
  readonly rpc: RpcService
  readonly lines: Logged[]
}

async function start(cleanup: Cleanup, init?: CertificateGuardInit): Promise<Caller> {
  const logger = recordingLogger()
  const host = await startHost(cleanup, { logger, ...(init && { certificate: init }) })
  const rpc = new RpcService({ host, members: new Set(), logger })
  rpc.handle('hello', 'anyone', async () => Buffer.from('hello'))
  await rpc.start()
  cleanup.add(() => rpc.stop())
  return { host, rpc, lines: logger.lines }
}

async function call(from: Caller, to: Caller, address = to.host.nodeAddress): Promise<string> {
  const options = { timeoutMs: 20_000 }
  const { response } = await from.rpc.callAddress(address, 'hello', new Uint8Array(), options)
  return Buffer.from(response).toString()
}

/** Without the warning about the key file, which everybody may read here. */
function warnings({ lines }: Caller): string[] {
  return lines
    .filter(({ level, fields }) => level === 'warn' && !('keyFile' in fields))
    .map(({ message, fields }) => `${message}: ${'reason' in fields ? fields.reason : ''}`)
}

type Given = CertificateGuardInit | undefined

describe('trusted', () => {
  test.each<[string, Given, Given]>([
    ['the host in the certificate', certificate(), certificate()],
    ['an authority in between', certificate(), certificate('chained.pem')],
    [
      'one name for all nodes',
      certificate('named.pem', { verifyServerName: 'cluster.test' }),
      certificate('named.pem', { verifyServerName: 'cluster.test' }),
    ],
    ['one certificate that is its own authority', selfKnown(), selfKnown()],
    ['certificates on both sides', certificate(), certificate('node.pem', { verifyClient: true })],
    ['the right common name', certificate(), certificate('node.pem', { verifyCommonName: 'node' })],
    ['a caller with a certificate for servers only', certificate('server-only.pem'), certificate()],
    [
      'anything, without verification',
      certificate('self-signed.pem', { noVerify: true }),
      certificate('expired.pem', { noVerify: true }),
    ],
    ['none, without verification', certificate('node.pem', { noVerify: true }), undefined],
    ['none, without verification there', undefined, certificate('node.pem', { noVerify: true })],
  ])('%s', async (_, caller, called) => {
    await using cleanup = new Cleanup()
    const a = await start(cleanup, caller)
    const b = await start(cleanup, called)
    expect(await call(a, b)).toBe('hello')
    expect([...warnings(a), ...warnings(b)]).toEqual([])
  })
})

function selfKnown(): CertificateGuardInit {
  return certificate('self-signed.pem', { caFile: file('self-signed.pem'), verifyClient: true })
}

describe('refused, with the reason on both sides', () => {
  const noCa = (name: string): CertificateGuardInit => ({
    certFile: file(name),
    keyFile: file('node.key.pem'),
  })

  test.each<[string, Given, Given, RegExp]>([
    ['signed by itself', certificate(), certificate('self-signed.pem'), /self-signed.*-node-ca-cert/],
    ['an authority that is not known', noCa('node.pem'), noCa('node.pem'), /authority is not known/],
    [
      'another authority',
      certificate('node.pem', { caFile: file('../ca.pem') }),
      certificate(),
      /authority is not known/,
    ],
    ['expired', certificate(), certificate('expired.pem'), /expired/],
    [
      'for another host',
      certificate(),
      certificate('named.pem'),
      /for DNS:cluster\.test, not for 127\.0\.0\.1/,
    ],
    [
      'for another name than that of all nodes',
      certificate('node.pem', { verifyServerName: 'cluster.test' }),
      certificate(),
      /not for cluster\.test/,
    ],
  ])('called: %s', async (_, caller, called, reason) => {
    await using cleanup = new Cleanup()
    const a = await start(cleanup, caller)
    const b = await start(cleanup, called)
    await expect(call(a, b)).rejects.toMatchObject({
      code: 'PEER_UNREACHABLE',
      outcome: 'not-applied',
      message: expect.stringMatching(new RegExp(`its certificate is not trusted.*${reason.source}`)),
    })
    expect(warnings(a)).toEqual([expect.stringMatching(/^the certificate of a peer is not trusted/)])
    await until(() => warnings(b).length > 0)
    expect(warnings(b)).toEqual([
      expect.stringMatching(new RegExp(`^a peer rejected the certificate of this node.*${reason.source}`)),
    ])
    await until(() => a.host.connection(b.host.peerId) === undefined)
    await until(() => b.host.connection(a.host.peerId) === undefined)
  })

  test.each<[string, Given, Partial<CertificateGuardInit>, RegExp]>([
    ['signed by itself', certificate('self-signed.pem'), { verifyClient: true }, /self-signed/],
    ['expired', certificate('expired.pem'), { verifyClient: true }, /expired/],
    ['expired, although nobody asks clients', certificate('expired.pem'), {}, /expired/],
    ['for servers only', certificate('server-only.pem'), { verifyClient: true }, /another purpose/],
    ['another common name', certificate('named.pem'), { verifyCommonName: 'node' }, /"named", not "node"/],
    [
      'also where nothing else is verified',
      certificate('expired.pem'),
      { verifyClient: true, noVerify: true },
      /expired/,
    ],
  ])('caller: %s', async (_, caller, demands, reason) => {
    await using cleanup = new Cleanup()
    const a = await start(cleanup, caller)
    const b = await start(cleanup, certificate('node.pem', demands))
    await expect(call(a, b)).rejects.toThrow(
      new RegExp(`does not trust the certificate of this node.*${reason.source}`),
    )
    expect(warnings(a)).toEqual([expect.stringMatching(/^a peer rejected the certificate/)])
    await until(() => warnings(b).length > 0)
    expect(warnings(b)).toEqual([expect.stringMatching(reason)])
  })

  test('none at all - the error names the missing flag, whoever calls', async () => {
    await using cleanup = new Cleanup()
    const without = await start(cleanup)
    const a = await start(cleanup, certificate())
    await expect(call(a, without)).rejects.toThrow(/there is none: start that node with -node-cert/)
    await expect(call(without, a)).rejects.toMatchObject({
      code: 'RPC_FORBIDDEN',
      message: expect.stringContaining('-node-cert'),
    })
    expect(warnings(a)).toContainEqual(
      expect.stringMatching(/^rejected a peer that presented no certificate/),
    )
  })
})

test('clients are verified - also by a node that verifies nothing else', async () => {
  await using cleanup = new Cleanup()
  const a = await start(cleanup)
  const b = await start(cleanup, certificate('node.pem', { noVerify: true, verifyClient: true }))
  await expect(call(a, b)).rejects.toMatchObject({ code: 'RPC_FORBIDDEN' })
  await until(() => warnings(b).length > 0)
  expect(warnings(b)).toEqual([expect.stringMatching(/^rejected a peer that presented no certificate/)])
})

test('another name of the same node - is checked, too', async () => {
  await using cleanup = new Cleanup()
  const a = await start(cleanup, certificate())
  const b = await start(cleanup, certificate())
  expect(await call(a, b)).toBe('hello')
  const address = b.host.nodeAddress.replace('127.0.0.1', 'elsewhere.test')
  const signal = AbortSignal.timeout(5_000)
  await expect(a.host.connect({ peerId: b.host.peerId, address }, { signal })).rejects.toThrow(
    /not for elsewhere\.test/,
  )
  expect(await call(a, b)).toBe('hello')
})

test("a node in the middle - cannot pass on another node's proof", async () => {
  await using cleanup = new Cleanup()
  const a = await start(cleanup, certificate())
  const b = await start(cleanup, certificate('node.pem', { verifyClient: true }))
  const middle = await startHost(cleanup)
  let bytesPassed = 0
  const pass = (from: Stream, to: Stream): void => {
    from.addEventListener('message', ({ data }) => {
      bytesPassed += data.byteLength
      to.send(data)
    })
    from.addEventListener('close', () => void to.close())
  }
  const between = async (fromA: Stream): Promise<void> => {
    const connection = await middle.libp2p.dial(b.host.libp2p.getMultiaddrs())
    const toB = await connection.newStream(CERTIFICATES)
    pass(fromA, toB)
    pass(toB, fromA)
  }
  await middle.handle(CERTIFICATES, between, { streamsMax: 1 })

  await expect(call(a, { ...b, host: middle })).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  await until(() => warnings(b).length > 0)
  expect(warnings(b)).toEqual([expect.stringMatching(/proven for a connection between other nodes/)])
  // The handshake has started, and was refused because of the names in the certificate.
  expect(bytesPassed).toBeGreaterThan(200)
})

test('a node that ends the exchange - is not waited for', async () => {
  await using cleanup = new Cleanup()
  const a = await start(cleanup, certificate())
  const b = await start(cleanup)
  holdTimeouts(5_000) // for the proof: a node that waited for it would hang
  const endings = ['close', 'abort'] as const
  for (const ending of endings) {
    await b.host.handle(CERTIFICATES, (stream) => void stream[ending](new Error('no')), { streamsMax: 1 })
    await expect(call(a, b)).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  }
})

test('a stranger that proves nothing - has one attempt per connection, and a limited time', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const b = await start(cleanup, certificate())
  const stranger = await startHost(cleanup)
  const connection = await stranger.libp2p.dial(b.host.libp2p.getMultiaddrs())
  const stream = await connection.newStream(CERTIFICATES)
  stream.send(Buffer.from('GET / HTTP/1.1\r\n\r\n'))
  await until(() => connection.status !== 'open')
  await until(() => b.host.connection(stranger.peerId) === undefined)

  const again = await stranger.libp2p.dial(b.host.libp2p.getMultiaddrs())
  const silent = await again.newStream(CERTIFICATES)
  const second = await again.newStream(CERTIFICATES)
  await until(() => second.status !== 'open')
  expect(silent.status).toBe('open')
  await until(() => again.status !== 'open')
})

test('members - replicate over connections that either side has dialed', async () => {
  await using cleanup = new Cleanup()
  const demands = certificate('node.pem', { verifyClient: true })
  const nodes = [
    await startNode(cleanup, 'a', { certificate: demands }),
    await startNode(cleanup, 'b', { certificate: demands }),
    await startNode(cleanup, 'c', { certificate: demands }),
  ]
  connect(...nodes)
  await linked(...nodes)
  const open = (): string[] =>
    nodes.flatMap(({ host }) =>
      host.libp2p.getConnections().flatMap(({ streams }) => streams.map(({ protocol }) => protocol)),
    )
  await until(() => !open().includes(CERTIFICATES))
})

test('changed files - apply to new connections, and leave open ones alone', async () => {
  await using cleanup = new Cleanup()
  const directory = await mkdtemp(join(tmpdir(), 'debros-certificates-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const certFile = join(directory, 'node.pem')
  await copyFile(file('expired.pem'), certFile)
  const a = await start(cleanup, certificate())
  const b = await start(cleanup, { ...certificate(), certFile, pollMs: 10 })
  await expect(call(a, b)).rejects.toThrow(/expired/)
  await copyFile(file('node.pem'), certFile)
  await until(() => b.lines.some(({ message }) => message === 'reloaded the TLS certificate'))
  expect(await call(a, b)).toBe('hello')
  await copyFile(file('self-signed.pem'), certFile)
  await until(() => b.lines.filter(({ message }) => message === 'reloaded the TLS certificate').length === 2)
  expect(await call(a, b)).toBe('hello')
})

test('files that cannot be used - are named', async () => {
  await using cleanup = new Cleanup()
  const wrong = { ...certificate(), keyFile: file('ca.pem') }
  await expect(start(cleanup, wrong)).rejects.toMatchObject({
    code: 'P2P_CERTIFICATE_INVALID',
    message: expect.stringContaining('ca.pem is not the key of'),
  })
})
