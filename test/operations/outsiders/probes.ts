/** Sends all requests of a listener as one outsider. Each yields its name, its status or error code, and the response. */
import { once } from 'node:events'
import { multiaddr } from '@multiformats/multiaddr'
import WebSocket from 'ws'
import { greetingOf, loginGreetingOf } from '../../../src/client/config.ts'
import { createDialer } from '../../../src/client/link/dialer.ts'
import { createTcpPeer } from '../../../src/client/link/tcp-peer.ts'
import { STORAGE_OPERATIONS } from '../../../src/server/client-protocol/storage-protocol.ts'
import { SOCKET_PATHS } from '../../../src/server/gateway/application.ts'
import { RpcCaller } from '../../../src/wire/rpc/index.ts'
import { clientRequests, SOCKET_MESSAGES } from './requests.ts'

export interface Outsider {
  readonly apiKey?: string
  readonly accessToken?: string
  readonly origin?: string
  /** The operator's namespace that the requests name, and the id of an API key there. */
  readonly namespace: string
  readonly keyId: string
}

const HRANA_DENIAL = /"error":\{[^}]*"code":"(?:NOT_AUTHORIZED|SQLITE_AUTH)/

type Results = AsyncGenerator<[name: string, result: string, response: string]>

function headersOf({ apiKey, accessToken, origin, namespace }: Outsider) {
  const credential = apiKey ?? accessToken
  return {
    'content-type': 'application/json',
    'x-namespace': namespace,
    ...(credential && { authorization: `Bearer ${credential}` }),
    ...(origin && { origin }),
  }
}

/** Reads a feed of the gateway until it is live. The console's feeds have no initial state. */
async function initialState({ headers, body }: Response): Promise<string> {
  if (!headers.get('content-type').includes('event-stream')) return String(await body.cancel())
  let text = ''
  for await (const chunk of body) {
    text += Buffer.from(chunk)
    if (text.includes('"type":"live"')) break
  }
  return text
}

export async function* overHttp(url: string, outsider: Outsider, requests): Results {
  for (const { name, method, path, body } of requests) {
    const response = await fetch(url + path, {
      method,
      body,
      headers: headersOf(outsider),
      redirect: 'manual',
    })
    const isEndless = response.ok && /(?:watch|changes|live|subscribe|console health)$/.test(name)
    const text = isEndless ? await initialState(response) : await response.text()
    yield [
      name,
      response.ok ? (HRANA_DENIAL.test(text) ? 'NOT_AUTHORIZED' : 'ok') : String(response.status),
      text,
    ]
  }
}

export async function* overSockets(url: string, outsider: Outsider): Results {
  for (const path of SOCKET_PATHS.keys()) {
    const messages = SOCKET_MESSAGES[path](outsider.apiKey ?? outsider.accessToken)
    const socket = new WebSocket(
      `${url}${path}${path === '/v1/pubsub/ws' ? '?topic=secrets' : ''}`,
      path === '/' ? 'hrana2' : [],
      { headers: headersOf(outsider) },
    )
    const status = await once(socket, 'open').then(
      () => undefined,
      ({ message }) => message.split(': ').at(-1),
    )
    const received = []
    if (status === undefined) {
      for (const message of messages) socket.send(JSON.stringify(message))
      await new Promise((resolve) =>
        socket
          .on('close', resolve)
          .on('message', (data) => received.push(data) >= messages.length && resolve()),
      )
      socket.terminate()
    }
    const text = received.join()
    yield [`gateway WebSocket ${path}`, status ?? /AUTH_[A-Z]+|NOT_AUTHORIZED/.exec(text)?.[0] ?? 'ok', text]
  }
}

export async function* overClientProtocol(address: string, outsider: Outsider): Results {
  const dialer = await createDialer()
  // Without a credential, announcing a login gets furthest.
  const request =
    (outsider.apiKey ?? outsider.accessToken) ? greetingOf('test', outsider) : loginGreetingOf('test')
  const caller = new RpcCaller({
    open: (init, signal) => dialer.open(address, init, signal),
    greeting: () => ({ method: 'hello', request }),
  })
  for (const call of clientRequests(outsider.namespace, outsider.keyId)) {
    const name = `client ${call.method}`
    const send = () => caller.call(call)
    // A node closes a connection that has not authenticated in time.
    yield await send()
      .catch((error) => (error.code === 'PEER_CALL_LOST' ? send() : Promise.reject(error)))
      .then(
        (bytes) => [name, 'ok', Buffer.from(bytes).toString()],
        ({ code, message }) => [name, code, message],
      )
  }
  caller.close()
  await dialer.stop()
}

export async function* overStorageProtocol(
  address: string,
  { namespace, apiKey, accessToken }: Outsider,
): Results {
  const [peer, signal] = [await createTcpPeer(), AbortSignal.timeout(60_000)]
  const connection = await peer.dial(multiaddr(address), signal)
  for (const type of STORAGE_OPERATIONS.keys()) {
    const stream = await connection.newStream('/network/storage/1.0.0', { signal })
    const chunks = Array.fromAsync(stream, (chunk) => chunk.subarray())
    stream.send(
      Buffer.from(JSON.stringify({ type, namespace, key: 'secrets', api_key: apiKey, token: accessToken })),
    )
    await stream.close()
    const text = Buffer.concat(await chunks).toString()
    yield [
      `storage ${type}`,
      /API key|right|namespace|may not/.test(JSON.parse(text).error) ? 'NOT_AUTHORIZED' : text,
      text,
    ]
  }
  await peer.stop()
}
