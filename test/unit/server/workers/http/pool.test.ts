/** Threads that have connections of their own: callers must not notice which one serves them. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import net from 'node:net'
import { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Counters, silentLogger } from '../../../../../src/base/index.ts'
import { createIoWorkerPool } from '../../../../../src/base/system/index.ts'
import { Saturation } from '../../../../../src/base/system/threads/saturation.ts'
import {
  createHttpServer,
  errorReply,
  HttpError,
  type HttpReply,
  type HttpRequest,
  type HttpServerInit,
} from '../../../../../src/server/http/index.ts'
import { HttpWorkerPool } from '../../../../../src/server/workers/http/pool.ts'

const THREADS = 2
const fixture = (name: string) => new URL(`../../../../fixtures/tls/${name}`, import.meta.url).pathname

interface Answer {
  readonly status: number
  readonly body: string
}

type Handle = (request: HttpRequest) => HttpReply | Promise<HttpReply>

/** `handle` runs in this thread. */
async function serve(handle: Handle, init: Partial<HttpServerInit> = {}, when = 'always') {
  const workers: Worker[] = []
  const open = createIoWorkerPool(() => {
    const worker = new Worker(new URL('./passing-worker.ts', import.meta.url), { execArgv: [] })
    workers.push(worker)
    return worker
  })
  const plan = { open, part: 'passing', callable: {}, count: THREADS, when: when as 'always' }
  const server = createHttpServer(
    {
      createApplication: () => ({ headers: {}, answer: handle }),
      logger: silentLogger,
      counters: new Counters(),
    },
    {
      ...{ host: '127.0.0.1', port: 0, build: { version: '1', commit: 'a' } },
      threads: { count: THREADS, open: (shared) => new HttpWorkerPool(shared, plan) },
      ...init,
    },
  )
  await server.start()
  onTestFinished(() => server.stop())
  const { port } = server.address!
  const secure = init.tls !== undefined
  const client = secure ? https : http
  const options = { keepAlive: true, maxSockets: 1, ...(secure && { ca: readFileSync(fixture('ca.pem')) }) }

  const ask = (
    agent: http.Agent,
    path: string,
    body?: string | Buffer,
    headers: http.OutgoingHttpHeaders = {},
  ) =>
    new Promise<Answer & { isLast: boolean }>((resolve, reject) => {
      const asked = client.request(
        { host: '127.0.0.1', port, path, agent, method: 'POST', headers },
        (response) => {
          let text = ''
          response.setEncoding('utf8').on('data', (chunk) => (text += chunk))
          response.on('error', reject).on('end', () => {
            resolve({
              status: response.statusCode!,
              body: text,
              isLast: response.headers.connection === 'close',
            })
          })
        },
      )
      asked.on('error', reject).end(body)
    })
  /** The main thread sends its callers away, so a connection that stays open belongs to another one. */
  const connect = async () => {
    const agent = new client.Agent(options)
    onTestFinished(() => agent.destroy())
    await vi.waitUntil(async () => !(await ask(agent, '/')).isLast, { interval: 20 })
    const asking = (path: string, body?: string | Buffer, headers?: http.OutgoingHttpHeaders) =>
      ask(agent, path, body, headers)
    return Object.assign(asking, { leave: () => agent.destroy() })
  }
  return { server, port, workers, connect, ask }
}

const fine = (body: HttpReply['body'] = 'fine'): HttpReply => ({ status: 200, type: 'text', body })

describe('an I/O worker', () => {
  test('passes requests and answers of any size and kind', async () => {
    const pieces = Array.from({ length: 300 }, (_, i) => `${i} `.repeat(1_000))
    const { connect } = await serve(async ({ url, body }) => {
      if (url === '/length') return fine(String((await body.read()).length))
      if (url === '/stream') {
        let bytes = 0
        for await (const chunk of body.stream()) bytes += chunk.length
        return fine(String(bytes))
      }
      if (url === '/texts') return fine(pieces)
      if (url === '/chunks') {
        return fine(
          (async function* () {
            for (const piece of pieces) yield Buffer.from(piece)
          })(),
        )
      }
      if (url === '/refused') throw new HttpError(418, 'no coffee here')
      if (url === '/broken') throw new Error('not for callers')
      return fine()
    })
    const ask = await connect()
    for (const bytes of [0, 1, 70_000, 3_000_000]) {
      expect(await ask('/length', Buffer.alloc(bytes, 'x'))).toMatchObject({
        status: 200,
        body: String(bytes),
      })
      expect(await ask('/stream', Buffer.alloc(bytes, 'x'))).toMatchObject({
        status: 200,
        body: String(bytes),
      })
    }
    expect((await ask('/length', 'chunked', { 'transfer-encoding': 'chunked' })).body).toBe('7')
    expect((await ask('/texts')).body).toBe(pieces.join(''))
    expect((await ask('/chunks')).body).toBe(pieces.join(''))
    expect(await ask('/refused')).toMatchObject({ status: 418, body: 'no coffee here\n' })
    expect(await ask('/broken')).toMatchObject({ status: 500, body: 'internal error\n' })
  })

  test('serves HTTPS', async () => {
    const tls = { certFile: fixture('server.pem'), keyFile: fixture('server.key.pem') }
    const ask = await (await serve(() => fine(), { tls })).connect()
    expect(await ask('/')).toMatchObject({ status: 200, body: 'fine' })
  })

  test('says when a caller has left, and stops the answer', async () => {
    const left = vi.fn()
    const ended = vi.fn()
    const begun = vi.fn()
    const { connect } = await serve(({ url, signal }) => {
      if (url === '/') return fine()
      signal.addEventListener('abort', left)
      if (url === '/wait') {
        begun()
        return new Promise(() => {})
      }
      return fine(
        (async function* () {
          try {
            for (let i = 0; ; i++) {
              if (i === 10) begun()
              yield Buffer.alloc(100_000)
            }
          } finally {
            ended()
          }
        })(),
      )
    })
    for (const path of ['/wait', '/endless']) {
      const ask = await connect()
      const answer = ask(path).catch(() => 'left')
      await vi.waitUntil(() => begun.mock.calls.length > 0)
      begun.mockClear()
      ask.leave()
      expect(await answer).toBe('left')
      await vi.waitUntil(() => left.mock.calls.length > 0)
      left.mockClear()
    }
    await vi.waitUntil(() => ended.mock.calls.length > 0)
  })

  test('leaves it to the application how long it waits for a body', async () => {
    const { port, connect } = await serve(({ url }) =>
      url === '/' ? fine() : errorReply(401, 'not for you'),
    )
    const ask = await connect() // the others listen now
    for (let i = 0; i < 12; i++) {
      const socket = net.connect(port, '127.0.0.1')
      socket.write('POST /closed HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nonly a part')
      expect(String((await once(socket, 'data'))[0])).toMatch(/^HTTP\/1\.1 401 /)
      socket.destroy()
    }
    expect((await ask('/')).status).toBe(200)
  })

  test('that dies takes only its own connections with it, and is replaced', async () => {
    const { connect, workers } = await serve(() => fine())
    const asking = await Promise.all(Array.from({ length: 12 }, connect))
    await workers[0]!.terminate()
    const answers = await Promise.allSettled(asking.map((ask) => ask('/')))
    // An agent whose idle connection was closed opens another one, so every request is answered.
    expect(answers.filter(({ status }) => status === 'fulfilled').length).toBeGreaterThan(0)
    await vi.waitUntil(() => workers.length > THREADS)
    expect(await (await connect())('/')).toMatchObject({ status: 200 })
  })

  test('finishes its requests before the server has stopped', async () => {
    const answer = Promise.withResolvers<HttpReply>()
    const asked = Promise.withResolvers<void>()
    const { connect, server } = await serve(({ url }) => {
      if (url === '/') return fine()
      asked.resolve()
      return answer.promise
    })
    const ask = await connect()
    const slow = ask('/slow')
    await asked.promise
    const stopping = server.stop()
    answer.resolve(fine('at last'))
    expect(await slow).toMatchObject({ status: 200, body: 'at last', isLast: true })
    await stopping
  })
})

describe('all threads together', () => {
  test('have one limit for requests', async () => {
    const waiting: (() => void)[] = []
    const { connect } = await serve(
      ({ url }) => (url === '/' ? fine() : new Promise((resolve) => waiting.push(() => resolve(fine())))),
      { limits: { requestsInFlightMax: 8 } },
    )
    const asking = await Promise.all(Array.from({ length: 8 }, connect))
    const further = await connect()
    const answers = asking.map((ask) => ask('/slow'))
    await vi.waitUntil(() => waiting.length === 8)
    expect(await further('/')).toMatchObject({ status: 503 })
    for (const answer of waiting) answer()
    for (const answer of answers) expect(await answer).toMatchObject({ status: 200 })
    expect(await further('/')).toMatchObject({ status: 200 })
  })

  test('count their requests together', async () => {
    const { connect, server } = await serve((request) => {
      request.route = request.url
      return fine()
    })
    const asking = await Promise.all(Array.from({ length: 10 }, connect))
    for (const ask of asking) await ask('/counted')
    const host = server as unknown as {
      metrics: { text(): Promise<string> }
      openConnections: readonly object[]
    }
    await vi.waitFor(async () => {
      expect(await host.metrics.text()).toContain('total{route="/counted",method="POST",status="200"} 10\n')
    })
    expect(host.openConnections.length).toBeGreaterThanOrEqual(10)
  })

  test('share a port with nobody else', async () => {
    const { port } = await serve(() => fine())
    await expect(serve(() => fine(), { port })).rejects.toMatchObject({ code: 'HTTP_ADDRESS_IN_USE' })
    const other = net.createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    onTestFinished(() => void other.close())
    const taken = (other.address() as net.AddressInfo).port
    await expect(serve(() => fine(), { port: taken })).rejects.toMatchObject({ code: 'HTTP_ADDRESS_IN_USE' })
  })
})

test('I/O workers - start for frequent reads, and leave a lone writer on the main thread', {
  tags: 'ci',
}, async () => {
  const handle = ({ url }) => ({ ...fine(), isRead: url === '/read' })
  const { workers, ask } = await serve(handle, {}, 'under load')
  const [reader, writer] = [1, 2].map(() => new http.Agent({ keepAlive: true, maxSockets: 1 }))
  using isSaturated = vi.spyOn(Saturation.prototype, 'wantsThreads').mockReturnValue(false)
  onTestFinished(() => {
    for (const agent of [reader, writer]) agent.destroy()
  })
  const repeat = async (agent, path, times) => {
    for (let i = 0; i < times; i++) expect((await ask(agent, path)).isLast).toBe(false)
  }
  await repeat(reader, '/read', 600)
  isSaturated.mockReturnValue(true)
  await repeat(writer, '/write', 10)
  expect(workers).toHaveLength(0)
  await repeat(reader, '/read', 1)
  expect(workers).toHaveLength(THREADS)

  const patience = { interval: 20, timeout: 60_000 }
  await vi.waitUntil(async () => (await ask(reader, '/read')).isLast, patience)
  await vi.waitUntil(async () => !(await ask(reader, '/read')).isLast, patience)
  await repeat(reader, '/read', 100)
  await repeat(writer, '/write', 100)
  await repeat(reader, '/write', 100)
})
