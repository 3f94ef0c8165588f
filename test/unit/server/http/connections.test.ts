/** The bytes on a single connection: pipelining, unwanted bodies, odd request lines. */

import { once } from 'node:events'
import net from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createAuthorizer } from '../../../../src/api/access/index.ts'
import type { HttpLimits } from '../../../../src/server/http/types.ts'
import { ownMemory } from '../../../caller-memory.ts'
import { holdTimeouts } from '../../../clocks.ts'
import { rowsResult } from '../rqlite/fake-node.ts'
import { type Served, serve } from '../rqlite/serve.ts'
import { onOneThread } from './one-thread.ts'

const BODY = '["SELECT 1"]'
const AUTHORIZER = createAuthorizer('[{"username":"bob","password":"secret","perms":["execute"]}]')
const BOB = `Authorization: Basic ${btoa('bob:secret')}\r\n`

/** Sends the text, and returns everything received until the server closes the connection. */
async function exchange(port: number, text: string): Promise<string> {
  const socket = net.connect(port, '127.0.0.1')
  socket.write(text)
  let answer = ''
  for await (const chunk of socket.setEncoding('latin1')) answer += chunk
  return answer
}

/** Collects received data until it contains the text. */
async function until(socket: net.Socket, text: string): Promise<string> {
  let received = ''
  socket.setEncoding('latin1')
  while (!received.includes(text)) received += (await once(socket, 'data'))[0]
  return received
}

const count = (text: string, part: string): number => text.split(part).length - 1

describe('pipelining', () => {
  test('many requests at once - are answered in order', async () => {
    const { port, node } = await serve()
    node.answer = ({ statements }) => node.response([rowsResult([statements[0]!.sql], [''], [[1]])])
    const request = (i: number, more = '') => `GET /db/query?q=q${i}q HTTP/1.1\r\nHost: x\r\n${more}\r\n`
    const requests = Array.from({ length: 500 }, (_, i) => request(i))
    const answer = await exchange(port, requests.join('') + request(500, 'Connection: close\r\n'))
    expect(answer.match(/q\d+q/g)).toEqual(Array.from({ length: 501 }, (_, i) => `q${i}q`))
  })

  test('a write - runs after the requests before it, and before those after it', async () => {
    const { port, node } = await serve()
    const events: string[] = []
    node.answer = async ({ statements }) => {
      events.push(`<${statements[0]!.sql}`)
      await exchange(port, 'GET / HTTP/1.0\r\n\r\n') // gives the others a chance to overtake it
      events.push('>')
      return node.response([])
    }
    const read = (sql: string, more = '') => `GET /db/query?q=${sql} HTTP/1.1\r\nHost: x\r\n${more}\r\n`
    const write = (sql: string) =>
      `POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n["${sql}"]`
    await exchange(port, read('a') + write('b') + write('c') + read('d') + read('e', 'Connection: close\r\n'))
    expect(events.join('')).toBe('<a><b><c><d><e>')
  })

  onOneThread('more than can be served at a time - are refused, on one connection or many', async () => {
    const { port, node } = await serve({ limits: { requestsInFlightMax: 10 } })
    const { promise, resolve } = Promise.withResolvers<void>()
    node.answer = async () => {
      await promise
      return node.response([])
    }
    const request = 'GET /db/query?q=x HTTP/1.1\r\nHost: x\r\n'
    const answering = exchange(
      port,
      [...Array(500).fill(request), `${request}Connection: close\r\n`, ''].join('\r\n'),
    )
    while (node.calls.length < 10) await setImmediate()
    const other = await exchange(port, `${request}Connection: close\r\n\r\n`)
    expect(other).toMatch(/^HTTP\/1.1 503 .*\r\nretry-after: 1\r\n.*too many requests are being served/s)
    resolve()
    const answer = await answering
    expect(node.calls.length).toBeLessThan(500)
    expect(count(answer, 'HTTP/1.1 200')).toBe(node.calls.length)
    expect(count(answer, 'HTTP/1.1 503')).toBe(501 - node.calls.length)
  })

  onOneThread('a refusal - spares the requests behind it, and its small body is skipped', async () => {
    const { port } = await serve({ authorizer: AUTHORIZER })
    const refused = `POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: ${BODY.length}\r\n\r\n${BODY}`
    const good = `POST /db/execute HTTP/1.1\r\nHost: x\r\nConnection: close\r\n${BOB}Content-Length: ${BODY.length}\r\n\r\n${BODY}`
    const answer = await exchange(port, refused + good)
    expect(answer).toMatch(/^HTTP\/1.1 401 .*HTTP\/1.1 200 OK/s)
  })

  test('a caller that disconnects - has all its requests ended, and makes room', async () => {
    const { ask, port, node } = await serve({ limits: { requestsInFlightMax: 4 } })
    const { promise, resolve } = Promise.withResolvers<void>()
    node.answer = async () => {
      await promise
      return node.response([])
    }
    const socket = net.connect(port, '127.0.0.1')
    socket.write('GET /db/query?q=x HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(4))
    await vi.waitFor(() => expect(node.calls.length).toBe(4))
    socket.destroy()
    await vi.waitFor(() =>
      expect(node.calls.map(({ options }) => options.signal!.aborted)).not.toContain(false),
    )
    resolve()
    const gauge = 'debros_http_requests_in_flight'
    await vi.waitFor(async () => expect((await ask('GET', '/metrics')).body).toContain(`\n${gauge} 1\n`))
  })
})

describe('garbage behind a request', () => {
  const WRITE = `POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: ${BODY.length}\r\n\r\n${BODY}`

  test('does not affect the answer to that request', async () => {
    const { port, node } = await serve()
    const { promise, resolve } = Promise.withResolvers<void>()
    node.answer = async () => {
      await promise
      return node.response([])
    }
    onTestFinished(() => resolve())
    expect(await exchange(port, `${WRITE}GARBAGE\r\n\r\n`)).toBe('')
    expect(await exchange(port, `${WRITE}POST /db/execute HTTP/1.1\r\nContent-Length: x\r\n\r\n`)).toBe('')
  })

  onOneThread('is refused once that is answered; so is a broken body', async () => {
    const { port } = await serve()
    const socket = net.connect(port, '127.0.0.1')
    socket.write(WRITE)
    await until(socket, '{"results":[]}')
    socket.write('GARBAGE\r\n\r\n')
    expect(await until(socket, 'bad request')).toMatch(/^HTTP\/1.1 400 /)
    const chunked = 'POST /db/execute HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n'
    expect(await exchange(port, `${chunked}x\r\n`)).toMatch(/^HTTP\/1.1 400 /)
  })
})

describe('answers that wait for earlier ones', () => {
  const SLOW = 'GET /db/query?q=slow HTTP/1.1\r\nHost: x\r\n\r\n'
  const NEXT = 'GET /db/query?q=next HTTP/1.1\r\nHost: x\r\n\r\n'
  const BACKUP = 'GET /db/backup HTTP/1.1\r\nHost: x\r\n\r\n'

  /**
   * Serves one request that is answered when the test decides, and others that are answered at once, with texts of
   * these lengths.
   */
  async function serveSlowly(textLength: { slow: number; next: number }, limits: Partial<HttpLimits> = {}) {
    const served = await serve({ limits })
    const { promise, resolve: answerFirst } = Promise.withResolvers<void>()
    served.node.answer = async ({ statements }) => {
      const isSlow = statements[0]!.sql === 'slow'
      if (isSlow) await promise
      const text = 'x'.repeat(isSlow ? textLength.slow : textLength.next)
      return served.node.response([rowsResult(['v'], ['text'], [[text]])])
    }
    const socket = net.connect(served.port, '127.0.0.1').pause()
    onTestFinished(() => void socket.destroy())
    return { ...served, socket, answerFirst }
  }

  const served = async (ask: Served['ask']) => (await ask('GET', '/metrics')).body

  test.each([
    ['many', 60_000, 500],
    ['large', 40_000_000, 1],
  ])('%s, and nobody reads them - are given up', async (_, next, requests) => {
    const { ask, node, socket, answerFirst } = await serveSlowly({ slow: 0, next }, { sendTimeoutMs: 50 })
    socket.write(SLOW + NEXT.repeat(requests))
    await vi.waitFor(() => expect(node.calls.length).toBeGreaterThan(1 + requests / 2))
    await setImmediate() // the others are answered
    answerFirst()
    await vi.waitFor(async () => expect(await served(ask)).toContain('requests_in_flight 1\n'))
  })

  test('while none is ready - the caller is not hurried', async () => {
    const expire = holdTimeouts(54_321)
    const { node, socket, answerFirst } = await serveSlowly(
      { slow: 9, next: 20_000_000 },
      { sendTimeoutMs: 54_321 },
    )
    socket.write(NEXT + SLOW)
    await vi.waitFor(() => expect(node.calls.length).toBe(2))
    // The first part is read. Long after the time limit, the caller reads again.
    let received = 0
    socket.on('data', ({ length }) => {
      received += length
    })
    socket.resume()
    await vi.waitFor(() => expect(received).toBeGreaterThan(20_000_000))
    await setImmediate()
    expire()
    const before = received
    answerFirst()
    await vi.waitFor(() => expect(received).toBeGreaterThan(before))
  })

  test('while the first is not ready - the next does not count as stalled', { tags: 'ci' }, async () => {
    const memory = ownMemory(1_000_000)
    const { node, socket, answerFirst } = await serveSlowly({ slow: 9, next: 200_000 })
    socket.write(SLOW + NEXT)
    await vi.waitFor(() => expect(node.calls.length).toBe(2))
    await expect.poll(() => memory.usedBytes).toBeGreaterThan(0)
    const other = memory.open({ use: 'results' })
    other.resize(2_000_000)
    await sleep(1_000) // longer than a full node lets a caller stall
    other.release()
    let received = 0
    socket.on('data', ({ length }) => (received += length)).resume()
    answerFirst()
    await vi.waitFor(() => expect(received).toBeGreaterThan(200_000))
    expect(memory.counts.givenWay).toBe(0)
  })

  // Some versions of Node end writes that wait on a closed connection, others do not.
  test('a caller that disconnects - ends the reads for its answer', async () => {
    const { node, socket } = await serveSlowly({ slow: 0, next: 0 })
    const seen = { begun: false, ended: false }
    node.backup = async () => ({
      servedBy: '',
      leftOut: [],
      chunks: (async function* () {
        try {
          for (;;) yield Buffer.alloc(seen.begun ? 64 * 1024 : 1)
        } finally {
          seen.ended = true
        }
      })(),
    })
    socket.write(SLOW + BACKUP)
    await vi.waitFor(() => expect(node.backups.length).toBe(1))
    socket.destroy()
    await vi.waitFor(() => expect(seen.ended).toBe(true))
  })

  test('a caller that disconnects - frees its share of the memory for answers', async () => {
    const memory = ownMemory(200_000)
    const { ask, node, socket, answerFirst } = await serveSlowly({ slow: 200_000, next: 200_000 })
    socket.write(SLOW + SLOW)
    await vi.waitFor(() => expect(node.calls.length).toBe(2))
    socket.destroy()
    await vi.waitFor(() => expect(node.calls[1]!.options.signal!.aborted).toBe(true))
    answerFirst()
    await setImmediate()
    const both = await Promise.all([ask('GET', '/db/query?q=a'), ask('GET', '/db/query?q=b')])
    expect((await ask('GET', '/metrics')).body).toContain('requests_in_flight 1\n')
    expect(both.map(({ status }) => status)).toContain(200)
    await expect.poll(() => memory.usedBytes).toBe(0)
  })
})

test.each(['1.0', '1.1'])(
  'an interrupted answer - is recognizably incomplete in HTTP/%s',
  async (version) => {
    const { port, node } = await serve()
    node.backup = async () => ({
      servedBy: '',
      leftOut: [],
      chunks: (async function* () {
        yield Buffer.from('SQLite format 3')
        await sleep(20)
        throw new Error('the disk is gone')
      })(),
    })
    const answer = exchange(port, `GET /db/backup HTTP/${version}\r\nHost: x\r\n\r\n`)
    if (version === '1.0') await expect(answer).rejects.toMatchObject({ code: 'ECONNRESET' })
    else expect(await answer).toMatch(/SQLite format 3\r\n$/) // the last chunk is missing
  },
)

describe('unwanted bodies', () => {
  test('a large one - is answered at once, and ends the connection', async () => {
    const { port } = await serve({ authorizer: AUTHORIZER, limits: { lingerMs: 50 } })
    const head = 'POST /db/execute HTTP/1.1\r\nHost: x\r\nContent-Length: 300000\r\n\r\n'
    // Most of the body never arrives, and nobody waits for it.
    const answer = await exchange(port, `${head}${'a'.repeat(1_000)}`)
    expect(answer).toMatch(/^HTTP\/1.1 401 /)
    expect(answer).toMatch(/\r\nconnection: close\r\n/i)
  })

  test('one of unknown length - the same', async () => {
    const { port } = await serve({ limits: { lingerMs: 50 } })
    const head = 'POST /nowhere HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabcde\r\n'
    const answer = await exchange(port, head)
    expect(answer).toMatch(/^HTTP\/1.1 404 .*connection: close/is)
  })

  test('one announced with Expect - is not sent in vain', async () => {
    const { port } = await serve({ authorizer: AUTHORIZER, limits: { lingerMs: 50 } })
    const head = 'POST /db/execute HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 12\r\n'
    const answer = await exchange(port, `${head}\r\n`)
    expect(answer).toMatch(/^HTTP\/1.1 401 .*connection: close/is)
    expect(answer).not.toContain('100 Continue')
  })

  test('one announced with Expect and wanted - is requested', async () => {
    const { port, node } = await serve({ authorizer: AUTHORIZER })
    const socket = net.connect(port, '127.0.0.1')
    socket.write(
      `POST /db/execute HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nConnection: close\r\n${BOB}Content-Length: ${BODY.length}\r\n\r\n`,
    )
    expect(await until(socket, '\r\n\r\n')).toBe('HTTP/1.1 100 Continue\r\n\r\n')
    expect(node.calls).toEqual([])
    socket.write(BODY)
    expect(await until(socket, '{"results":[]}')).toMatch(/^HTTP\/1.1 200 OK/)
    expect(node.calls).toHaveLength(1)
    socket.destroy()
  })
})

describe('request lines', () => {
  test('Latin-1 - is refused, not replaced', async () => {
    const { port, node } = await serve()
    const answer = await exchange(port, get('/db/query?q=SELECT+"%E4"'))
    expect(answer).toMatch(/^HTTP\/1.1 400 .*the query of the URL is not UTF-8\n$/s)
    expect(node.calls).toEqual([])
  })

  const get = (target: string, rest = 'Host: x\r\n', version = '1.1') =>
    `GET ${target} HTTP/${version}\r\n${rest}Connection: close\r\n\r\n`

  test.each([
    ['the whole URL', get('http://node.example:5001/readyz')],
    ['the whole URL without a path', get('http://node.example')],
    ['HTTP/1.0 without a host', get('/readyz', '', '1.0')],
  ])('%s - is served', async (_, text) => {
    const { port } = await serve()
    expect(await exchange(port, text)).toMatch(/^HTTP\/1.1 200 OK/)
  })

  test.each<[string, string, RegExp]>([
    ['no host', get('/readyz', ''), /^HTTP\/1.1 400 .*missing required Host header\n$/s],
    [
      'two lengths',
      get('/readyz', 'Host: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n'),
      /^HTTP\/1.1 400 /,
    ],
    [
      'a length and chunks',
      get('/readyz', 'Host: x\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n'),
      /^HTTP\/1.1 400 /,
    ],
    [
      'a blank in the URL',
      get('/db/query?q=SELECT 1'),
      /^HTTP\/1.1 400 .*bad request: Expected HTTP\/.*\n$/s,
    ],
    ['HTTP/2 by prior knowledge', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', /^HTTP\/1.1 400 /],
    ['parameters in a whole URL', get('http://x/readyz?timeout=1'), /timeout is not a valid duration\n$/],
  ])('%s - is refused, with the version', async (_, text, expected) => {
    const { port } = await serve()
    const answer = await exchange(port, text)
    expect(answer).toMatch(expected)
    expect(count(answer.toLowerCase(), 'x-rqlite-version: 10')).toBe(1)
  })
})
