/** The process that runs an app's server code. Its node starts it as `debros app-process`. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { inspect } from 'node:util'
import type { AppEnv, AppServer } from '../../client/index.ts'
import { APP_FILES, CALLER_HEADER, type FromApp, type StartApp, type ToApp } from './messages.ts'
import { startWatchdog } from './watchdog.ts'

/** Never resolves: the node ends the process. */
export function runAppProcess(): Promise<never> {
  const send = (message: FromApp): unknown => process.send?.(message)
  const respond = (work: Promise<unknown>): unknown =>
    work.then(
      () => send({ type: 'debros:done' }),
      (error: unknown) => send({ type: 'debros:done', error: inspect(error) }),
    )
  let app: ReturnType<typeof start>
  let lease: NodeJS.Timeout | undefined
  process.on('disconnect', () => process.exit())
  // A service manager signals all processes, but the node still needs this one for its last requests.
  process.on('SIGTERM', () => {})
  // One request's forgotten promise must not fail all others.
  process.on('unhandledRejection', printError)
  process.on('message', (message: ToApp) => {
    if (message.type === 'start') {
      app = start(message)
      respond(app)
    } else if (message.type === 'tick')
      respond(app.then(({ server, env }) => server.scheduled?.(message.event, env)))
    else {
      clearTimeout(lease)
      lease = setTimeout(() => process.kill(process.pid, 'SIGKILL'), message.leftMs)
    }
  })
  return new Promise(() => {})
}

async function start(init: StartApp): Promise<{ readonly server: AppServer; readonly env: AppEnv }> {
  const { directory, namespace, url, secrets, apiKey, peers } = init
  startWatchdog(init.memoryMiB)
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
  // Before the bundle loads, because this replaces the global Request and Response with faster ones.
  const listener = getRequestListener(
    (request, { incoming }) => {
      const header = incoming.headers[CALLER_HEADER]
      const caller = header && JSON.parse(Buffer.from(String(header), 'base64').toString())
      return server.fetch(request, caller ? { ...env, caller } : env)
    },
    {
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

function printError(error: unknown): void {
  process.stderr.write(`${inspect(error)}\n`)
}
