/** Runs a module that exports `fetch` or `scheduled`, as Cloudflare Workers do. */
import type { RequestListener } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { getRequestListener } from '@hono/node-server'
import {
  type AppContext,
  type AppEnv,
  type AppServer,
  newClient,
  type ScheduledEvent,
} from '../../client/index.ts'
import { printError } from './lifetime.ts'
import { CALLER_HEADER, type StartApp } from './messages.ts'

/** Counts running `waitUntil` work, and running handlers, which outlive their request if the caller leaves. */
let unfinished = 0
const FINISH_POLL_MS = 20
const AFTER_RESPONSE: AppContext = { waitUntil: (work) => void track(work).catch(printError) }

interface FetchModule {
  readonly onRequest: RequestListener
  tick(event: ScheduledEvent): Promise<void>
  finish(): Promise<void>
}

export async function startModule(server: AppServer, init: StartApp): Promise<FetchModule> {
  const { namespace, url, secrets, apiKey, peers, database } = init
  const target = database?.hasSocket ? { url: database.url } : { bootstrapPeers: peers }
  const client = newClient({ appName: namespace, apiKey, ...target })
  const env = { client, url, secrets, caller: undefined }
  await client.connect()
  return {
    onRequest: listenerOf(server, env),
    tick: (event) => runTick(server, event, env),
    finish: finishWork,
  }
}

function listenerOf(server: AppServer, env: AppEnv): RequestListener {
  return getRequestListener(
    (request, { incoming, outgoing }) => {
      if (request.method === 'TRACE') return new Response(null, { status: 405 }) // a Request cannot have this method
      const standard = standardRequest(request, incoming.rawHeaders)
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
}

function track<T>(work: T | Promise<T>): Promise<T> {
  unfinished++
  return Promise.resolve(work).finally(() => unfinished--)
}

async function finishWork(): Promise<void> {
  while (unfinished > 0) await sleep(FINISH_POLL_MS)
}

/** The library's requests only imitate the class, so `fetch(request)` and `new Request(request)` would reject them. */
function standardRequest(request: Request, rawHeaders: readonly string[]): Request {
  const { url, method, signal } = request
  const body = method === 'GET' || method === 'HEAD' ? null : lazyBodyOf(request)
  const init = body === null ? { method, signal } : ({ method, signal, body, duplex: 'half' } as const)
  const standard = new Request(url, init)
  // The constructor would copy and validate each header several times.
  for (let at = 0; at < rawHeaders.length; at += 2)
    standard.headers.append(rawHeaders[at]!, rawHeaders[at + 1]!)
  return standard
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
  const drain = async (): Promise<void> => {
    while (reader && !(await reader.read()).done);
  }
  const cancel = (): void => void drain().catch(() => {}) // the visitor has left
  return new ReadableStream({ pull, cancel }, { highWaterMark: 0 })
}

async function runTick(server: AppServer, event: ScheduledEvent, env: AppEnv): Promise<void> {
  const pending: Promise<unknown>[] = []
  await server.scheduled?.(event, env, { waitUntil: (work) => void pending.push(work) })
  for (const work of pending) await work
}
