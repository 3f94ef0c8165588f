/** A server with a fake node, on its own port. */
import { once } from 'node:events'
import http from 'node:http'
import { onTestFinished, vi } from 'vitest'
import { Counters, type Logger, silentLogger } from '../../../../src/base/index.ts'
import type { HttpServer } from '../../../../src/server/http/index.ts'
import { createRqliteServer, type RqliteServerInit } from '../../../../src/server/rqlite/index.ts'
import { openIoWorkers } from '../../../../src/server/spawn-worker.ts'
import { httpWorkers } from '../../../../src/server/workers/http/pool.ts'
import { FakeNode } from './fake-node.ts'

export interface Answered {
  readonly status: number
  readonly body: string
  readonly bytes: Buffer
  readonly headers: http.IncomingHttpHeaders
}

export interface AskOptions {
  readonly body?: string | Buffer
  readonly headers?: http.OutgoingHttpHeaders
}

export interface Served {
  readonly node: FakeNode
  readonly server: HttpServer
  readonly port: number
  readonly counters: Counters
  ask(method: string, url: string, options?: AskOptions): Promise<Answered>
  /** POST of a JSON body, as curl would send it without a Content-Type. */
  post(url: string, body: unknown): Promise<Answered>
}

/** `open: false`: the node is still starting. The server is stopped when the test ends. */
export async function serve(
  options: { open?: boolean; logger?: Logger } & Partial<RqliteServerInit> = {},
): Promise<Served> {
  const { open = true, logger = silentLogger, ...init } = options
  const node = new FakeNode()
  const counters = new Counters()
  // With `IO_WORKERS=2`, the same tests show that callers do not notice such threads.
  const threads = Number(process.env.IO_WORKERS ?? 0)
  const server = createRqliteServer(
    { node: () => (open ? node : undefined), logger, counters, workers: httpWorkers(openIoWorkers()) },
    {
      threads,
      host: '127.0.0.1',
      port: 0,
      advertise: '127.0.0.1:5001',
      build: { version: '1.2.3', commit: 'abc', buildTime: '2026-11-22T00:00:00Z' },
      ...init,
    },
  )
  await server.start()
  if (threads > 0 && init.tls === undefined) await untilShared(server)
  onTestFinished(() => server.stop())
  const port = server.address!.port
  const ask: Served['ask'] = (method, url, given = {}) => request(port, method, url, given)
  const post: Served['post'] = (url, body) => ask('POST', url, { body: JSON.stringify(body) })
  return { node, server, port, counters, ask, post }
}

/** The main thread sends its callers away once others listen. */
async function untilShared({ address }: HttpServer): Promise<void> {
  const agent = new http.Agent({ keepAlive: true })
  await vi.waitUntil(async () => {
    const asked = http.request({ ...address, path: '/', method: 'OPTIONS', agent }).end()
    const [response] = (await once(asked, 'response')) as [http.IncomingMessage]
    response.resume()
    return response.headers.connection === 'close'
  })
  agent.destroy()
}

/** Sends one request on its own connection. For a DELETE, sets the length of the body, as all clients do. */
export function request(
  port: number,
  method: string,
  path: string,
  { body, headers: given }: AskOptions,
): Promise<Answered> {
  const length =
    method === 'DELETE' && body !== undefined ? { 'content-length': Buffer.byteLength(body) } : {}
  const headers = { ...length, ...given }
  return new Promise((resolve, reject) => {
    const outgoing = http.request(
      { host: '127.0.0.1', port, method, path, agent: false, headers },
      (response) => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const bytes = Buffer.concat(chunks)
          const { statusCode: status = 0, headers } = response
          resolve({ status, body: bytes.toString('utf8'), bytes, headers })
        })
      },
    )
    outgoing.on('error', reject)
    outgoing.end(body)
  })
}
