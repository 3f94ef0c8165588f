/** The process that runs an app's server code. Its node starts it as `debros app-process`. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import type { AppContext, AppEnv, AppServer, ScheduledEvent } from '../../client/index.ts'
import { APP_FILES, CALLER_HEADER, type FromApp, machineMs, type StartApp, type ToApp } from './messages.ts'
import { startWatchdog } from './watchdog.ts'

/** Counts running `waitUntil` work, and running handlers, which outlive their request if the caller leaves. */
let unfinished = 0
const FINISH_POLL_MS = 20
const AFTER_RESPONSE: AppContext = { waitUntil: (work) => void track(work).catch(printError) }

/** Runs the app's process. The promise never resolves, because the node kills the process. */
export function runAppProcess(): Promise<never> {
  const send = (message: FromApp): unknown => process.send?.(message)
  const respond = (work: Promise<unknown>): unknown =>
    work.then(
      () => send({ type: 'debros:done' }),
      (error: unknown) => send({ type: 'debros:done', error: inspect(error) }),
    )
  let app: ReturnType<typeof start>
  let watchdog: ReturnType<typeof startWatchdog>
  process.on('disconnect', () => process.exit())
  // Ignore SIGTERM: a service manager sends it to all processes, but the node needs this one to drain its requests.
  process.on('SIGTERM', () => {})
  // An unhandled rejection in one request must not fail all others.
  process.on('unhandledRejection', printError)
  process.on('message', (message: ToApp) => {
    if (message.type === 'start') {
      watchdog = startWatchdog(message.memoryMiB)
      app = start(message)
      respond(app)
    } else if (message.type === 'tick')
      respond(app.then(({ server, env }) => runTick(server, message.event, env)))
    else if (message.type === 'finish') respond(finishWork())
    else watchdog.postMessage(message.untilMs - machineMs())
  })
  return new Promise(() => {})
}

async function start(init: StartApp): Promise<{ readonly server: AppServer; readonly env: AppEnv }> {
  const { directory, namespace, url, secrets, apiKey, peers } = init
  const [{ newClient }, { getRequestListener }] = await Promise.all([
    import('../../client/index.ts'),
    import('@hono/node-server'),
  ])
  const env = {
    client: newClient({ appName: namespace, apiKey, bootstrapPeers: peers }),
    url,
    secrets,
    caller: undefined,
  }
  Object.assign(process.env, secrets)
  describeDecodedBodies()
  const listener = getRequestListener(
    (request, { incoming, outgoing }) => {
      if (request.method === 'TRACE') return new Response(null, { status: 405 }) // a Request cannot have this method
      const standard = standardRequest(request)
      outgoing.once('close', () => standard) // its signal only fires while it is reachable
      const header = incoming.headers[CALLER_HEADER]
      const caller = header && JSON.parse(Buffer.from(String(header), 'base64').toString())
      return track(server.fetch(standard, caller ? { ...env, caller } : env, AFTER_RESPONSE))
    },
    {
      // The library's own Response shares a `Headers` object instead of copying it, so one user's cookie would reach others.
      overrideGlobalObjects: false,
      errorHandler: (error) => {
        printError(error)
        return new Response('internal error\n', { status: 500 })
      },
    },
  )
  const loader = join(directory, APP_FILES.loader)
  const server: AppServer = (await createRequire(loader)(loader)).default
  for (const name of init.hasSchedules ? (['fetch', 'scheduled'] as const) : (['fetch'] as const))
    if (typeof server?.[name] !== 'function')
      throw new Error(`the server's default export has no function "${name}"`)
  await env.client.connect()
  // Idle connections stay open, so that the node never sends a request on one that is closing.
  const http = createServer({ keepAliveTimeout: 0, maxHeaderSize: 64 * 1024 }, listener)
  await once(http.listen({ path: join(directory, APP_FILES.socket), backlog: 4_096 }), 'listening')
  return { server, env }
}

function track<T>(work: T | Promise<T>): Promise<T> {
  unfinished++
  return Promise.resolve(work).finally(() => unfinished--)
}

async function finishWork(): Promise<void> {
  while (unfinished > 0) await sleep(FINISH_POLL_MS)
}

/** The library's requests only imitate the class, so `fetch(request)` and `new Request(request)` would reject them. */
function standardRequest(request: Request): Request {
  const { url, method, headers, signal } = request
  const body = method === 'GET' || method === 'HEAD' ? null : lazyBodyOf(request)
  const init = { method, headers, signal, body, duplex: 'half' } as const
  return new Request(url, init)
}

/** Reads nothing until the app does. The library cannot drain a body that was begun, and would reset the connection. */
function lazyBodyOf(request: Request): ReadableStream<Uint8Array> {
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    reader ??= request.body?.getReader()
    const chunk = (await reader?.read())?.value
    if (chunk === undefined) controller.close()
    else controller.enqueue(chunk)
  }
  return new ReadableStream({ pull, cancel: (reason) => reader?.cancel(reason) }, { highWaterMark: 0 })
}

async function runTick(server: AppServer, event: ScheduledEvent, env: AppEnv): Promise<void> {
  const pending: Promise<unknown>[] = []
  await server.scheduled?.(event, env, { waitUntil: (work) => void pending.push(work) })
  for (const work of pending) await work
}

/**
 * Patches `fetch` so that response headers match the decoded body. Node decompresses a body but keeps its original
 * headers, so clients could not read the response of `return fetch(url)`.
 */
function describeDecodedBodies(): void {
  const { fetch } = globalThis
  globalThis.fetch = async (...call) => {
    const response = await fetch(...call)
    if (!/^(?:gzip|deflate|br)$/i.test(response.headers.get('content-encoding') ?? '')) return response
    const value = new Headers(response.headers)
    for (const name of ['content-encoding', 'content-length']) value.delete(name)
    return Object.defineProperty(response, 'headers', { value })
  }
}

function printError(error: unknown): void {
  process.stderr.write(`${inspect(error)}\n`)
}
