/** Starts a gateway in this process, on a node or on other services, and sends requests to it. */
import { onTestFinished } from 'vitest'
import { Counters, silentLogger } from '../../src/base/index.ts'
import type { DebrosNode } from '../../src/index.ts'
import {
  createGatewayServer,
  type GatewayInit,
  type GatewayServices,
} from '../../src/server/gateway/index.ts'
import { servicesOfNode } from '../../src/server/gateway/server.ts'
import { openIoWorkers } from '../../src/server/spawn-worker.ts'
import { httpWorkers } from '../../src/server/workers/http/pool.ts'
import { forServers } from './for-servers.ts'

export interface Answer {
  readonly status: number
  readonly headers: Headers
  readonly bytes: Buffer
  /** Undefined if the body is not JSON. */
  readonly json: ReturnType<typeof JSON.parse>
}

export interface Asked {
  readonly headers?: Record<string, string>
  /** An object is sent as JSON. */
  readonly body?: object | string | Uint8Array
}

/** Those of `fields` that the route takes. Any other would be rejected before a right is checked. */
export function takenBy(route, fields: Record<string, unknown>) {
  const pick = (names: object) => Object.fromEntries(Object.entries(fields).filter(([name]) => name in names))
  const body = route.ignoresUnknown ? fields : pick(route.body?.schema.shape ?? {})
  return { query: new URLSearchParams(pick(route.query ?? {})), body }
}

export interface Gateway {
  readonly url: string
  readonly counters: Counters
  ask(method: string, path: string, asked?: Asked): Promise<Answer>
  stop(): Promise<void>
}

export async function startGateway(
  node: () => DebrosNode,
  {
    ioWorkers = openIoWorkers(),
    ...init
  }: Partial<GatewayInit> & { ioWorkers?: ReturnType<typeof openIoWorkers> } = {},
  services?: GatewayServices,
): Promise<Gateway> {
  const counters = new Counters()
  const server = createGatewayServer(
    {
      services: () => services ?? servicesOfNode(forServers(node())),
      logger: silentLogger,
      counters,
      workers: httpWorkers(ioWorkers),
    },
    // Most tests of routes send no credential.
    // With `IO_WORKERS=2`, the same tests show that callers do not notice such threads.
    {
      host: '127.0.0.1',
      port: 0,
      requireAuth: 'local',
      threads: Number(process.env.IO_WORKERS ?? 0),
      ...init,
    },
  )
  await server.start()
  onTestFinished(() => server.stop())
  const url = server.url ?? ''
  return {
    ...{ url, counters, stop: () => server.stop() },
    async ask(method, path, { headers = {}, body } = {}) {
      const isPlain = typeof body === 'string' || body instanceof Uint8Array
      const response = await fetch(url + path, {
        ...{ method, headers },
        ...(body !== undefined && { body: isPlain ? (body as string) : JSON.stringify(body) }),
      })
      const bytes = Buffer.concat(await Array.fromAsync(answerOf(response)))
      const isJson = response.headers.get('content-type')?.startsWith('application/json')
      return {
        ...{ status: response.status, headers: response.headers, bytes },
        json: isJson ? JSON.parse(bytes.toString()) : undefined,
      }
    },
  }
}

/**
 * Returns the body. Events never end, so this stops at the first event that says that the feed is live or has ended.
 */
async function* answerOf({ body, headers }: Response): AsyncGenerator<Uint8Array> {
  const isFeed = headers.get('content-type')?.startsWith('text/event-stream')
  for await (const chunk of body ?? []) {
    yield chunk
    if (isFeed && /"type":"(?:live|ended)"/.test(Buffer.from(chunk).toString())) return
  }
}
