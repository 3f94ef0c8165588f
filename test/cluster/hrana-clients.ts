/** Minimal clients of libSQL's protocol, over HTTP and a WebSocket. */
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'

export const CLOSE = { type: 'close' }
export const AUTOCOMMIT = { type: 'get_autocommit' }
export const execute = (sql, rest = {}) => ({ type: 'execute', stmt: { sql, ...rest } })
export const integer = (value) => ({ type: 'integer', value: String(value) })

/** A result in short: the error's code, the first value, or the state of autocommit. */
export function brief({ error, response }) {
  return error?.code ?? response.is_autocommit ?? response.result?.rows?.[0]?.[0].value ?? 'ok'
}

export function httpStream(gateway, key) {
  const stream = {
    gateway,
    baton: null,
    post: (path, body, headers = {}) =>
      stream.gateway.ask('POST', path, {
        headers: { authorization: `Bearer ${key.text}`, ...headers },
        body,
      }),
    async send(...all) {
      const requests = all.map((one) => (typeof one === 'string' ? execute(one) : one))
      const { status, json } = await stream.post('/v2/pipeline', { baton: stream.baton, requests })
      expect(status, json.message).toBe(200)
      stream.baton = json.baton
      return json.results
    },
    run: async (...all) => (await stream.send(...all)).map(brief),
  }
  return stream
}

export async function openSocket({ url, agent }, jwt, protocols = ['hrana2', 'hrana3-protobuf', 'hrana3']) {
  const socket = new WebSocket(url.replace('http', 'ws'), protocols, { agent })
  onTestFinished(() => socket.terminate())
  const waiting = new Map()
  const closed = new Promise((resolve) => socket.on('close', resolve))
  const hello = new Promise((resolve) => waiting.set(undefined, resolve))
  socket.on('message', (data) => {
    const message = JSON.parse(String(data))
    waiting.get(message.request_id)(message)
  })
  await once(socket, 'open')
  socket.send(JSON.stringify({ type: 'hello', jwt }))
  const send = (request) =>
    new Promise((resolve) => {
      const id = waiting.size
      waiting.set(id, resolve)
      socket.send(JSON.stringify({ type: 'request', request_id: id, request }))
    })
  const stream = (id) => {
    void send({ type: 'open_stream', stream_id: id })
    return (one) => send({ ...(typeof one === 'string' ? execute(one) : one), stream_id: id }).then(brief)
  }
  return { socket, closed, hello, send, stream }
}
