/**
 * Two nodes in different networks, which can only meet through a SOCKS5 proxy. Run this in a network namespace without
 * a route to the outside. It prints the results as JSON. The addresses are reserved for documentation, and the proxy
 * directs them to this machine.
 */
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { silentLogger } from '../../src/base/index.ts'
import { SocksProxy } from '../../src/base/proxy/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { openChangeEndpoint } from '../../src/feeds/cdc/change-endpoint.ts'
import { createNode } from '../../src/node/index.ts'

const sockets = new Set<Socket>()
const asked: string[] = []

/** Accepts names and IPv4 addresses, and connects to the same port on this machine. */
const proxy = createServer((socket) => {
  sockets.add(socket)
  socket.on('error', () => {})
  socket.once('data', () => {
    socket.write(Uint8Array.of(5, 0))
    socket.once('data', (request: Buffer) => {
      const isName = request[3] === 3
      const end = isName ? 5 + request[4]! : 8
      const host = isName ? request.toString('latin1', 5, end) : request.subarray(4, 8).join('.')
      const port = request.readUInt16BE(end)
      asked.push(`${host}:${port}`)
      const target = connect(port, '127.0.0.1', () => {
        socket.write(Uint8Array.of(5, 0, 0, 1, 127, 0, 0, 1, 0, 0))
        socket.pipe(target).pipe(socket)
      })
      sockets.add(target)
      target.on('error', () => socket.destroy())
      socket.on('close', () => target.destroy())
    })
  })
})

async function until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  for (let i = 0; i < 600; i++) {
    if (await holds()) return
    await sleep(50)
  }
  throw new Error(`waited in vain for ${what}`)
}

await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
const common = { clusterSecret: 'a secret of this test only', socksProxy: { address }, joinIntervalMs: 100 }
const start = (number: number, joinAddresses: readonly string[] = []) =>
  createNode({
    ...{ ...common, dataDir: new MemoryDataDir(), nodeId: `n${number}`, joinAddresses },
    ...{ raftAddress: `127.0.0.1:700${number}`, raftAdvertise: `192.0.2.${number}:700${number}` },
  })

const first = await start(1)
const second = await start(2, ['192.0.2.1:7001'])
await until(
  'both',
  async () => second.cluster.ready && (await first.cluster.nodes()).every((n) => n.reachable),
)
const create = { sql: 'CREATE TABLE t (a)', positional: [], named: {} }
await second.database.execute([create])
await second.cluster.sync()
const before = (await second.cluster.status()).proxy

// HTTP uses the proxy too, which also resolves the name.
const http = createHttpServer((_request, response) => response.end())
await new Promise<void>((resolve) => http.listen(8099, '127.0.0.1', resolve))
const endpoint = await openChangeEndpoint(
  { endpoint: 'http://changes.example.org:8099/' },
  new SocksProxy({ logger: silentLogger }, { host: '127.0.0.1', port: Number(address.split(':')[1]) }),
)
await endpoint.send(Buffer.from('{}'), AbortSignal.timeout(5_000))
endpoint.close()
http.close()

proxy.close()
for (const socket of sockets) socket.destroy()
await until('the state', async () => (await second.cluster.status()).proxy?.reachable === false)
const after = (await second.cluster.status()).proxy
const read = { sql: 'SELECT count(*) FROM t', positional: [], named: {} }
const local = await second.database.query([read], { level: 'none' })

console.log(JSON.stringify({ asked: [...new Set(asked)], before, after, local: local.results[0]?.kind }))
await Promise.all([first.kill(), second.kill()])
process.exit(0)
