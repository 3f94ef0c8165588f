/** The process that runs an app's server code. Its node starts it as `debros app-process`. */

import { createRequire, Module } from 'node:module'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import type { AppServer, ScheduledEvent } from '../../client/index.ts'
import { patchBuiltins } from './builtins.ts'
import { useDatabaseSocket, useReadsSocket } from './database/index.ts'
import { deferSigterm, exitWithChildren, printError } from './lifetime.ts'
import { AppServers } from './listen.ts'
import { APP_FILES, type FromApp, type StartApp, type ToApp } from './messages.ts'
import { NodeServer } from './node-server.ts'
import { type SocketHandler, serveSocket } from './socket.ts'
import { startWatchdog } from './watchdog.ts'

const SERVER_VARIABLES = {
  HOST: '127.0.0.1',
  HOSTNAME: 'localhost', // with an IP address, Next.js takes its own rewrites for external ones
  PROTOCOL_HEADER: 'x-forwarded-proto', // SvelteKit assumes HTTPS otherwise
  // Angular 21 otherwise answers with an empty page, which renders only in the browser.
  NG_TRUST_PROXY_HEADERS: 'x-forwarded-for,x-forwarded-host,x-forwarded-port,x-forwarded-proto',
}

/**
 * Replaces this process's own flags, which would deny a child even its script. Node copies them into a child's
 * NODE_OPTIONS unless that has the word `--permission`. As the name of a condition, it means nothing to any Node.
 */
const FOR_CHILDREN = '--conditions="no --permission flags"'

interface RunningApp extends Partial<SocketHandler> {
  run?(): void
  tick?(event: ScheduledEvent): Promise<void>
  finish(): Promise<void>
}

/** Runs the app's process. The promise never resolves, because the node kills the process. */
export function runAppProcess(): Promise<never> {
  const send = (message: FromApp): unknown => process.send?.(message)
  const respond = (work: Promise<unknown>): unknown =>
    work.then(
      () => send({ type: 'debros:done' }),
      (error: unknown) => send({ type: 'debros:done', error: inspect(error) }),
    )
  const terminate = deferSigterm()
  let app: Promise<RunningApp>
  process.on('disconnect', exitWithChildren)
  // An unhandled rejection in one request must not fail all others.
  process.on('unhandledRejection', printError)
  process.on('message', (message: ToApp) => {
    if (message.type === 'start') {
      startWatchdog(message.memoryMiB, { mayBlock: message.isScript === true })
      app = start(message, terminate)
      respond(app)
    } else if (message.type === 'tick') respond(app.then((running) => running.tick?.(message.event)))
    else if (message.type === 'reads') void useReadsSocket()
    else if (message.type === 'run') void app.then((running) => running.run?.())
    else {
      process.once('exit', () => send({ type: 'debros:done' })) // how most servers end after SIGTERM
      respond(app.then((running) => running.finish()))
    }
  })
  return new Promise(() => {})
}

async function start(init: StartApp, terminate: () => Promise<void>): Promise<RunningApp> {
  const servers = await AppServers.intercept(init.port)
  // For any other host, Angular responds with 400, or stops rendering on the server.
  const NG_ALLOWED_HOSTS = [init.url, ...(init.aliases ?? [])].map((url) => new URL(url).hostname).join()
  const own = { PORT: String(servers.port), NG_ALLOWED_HOSTS }
  Object.assign(process.env, SERVER_VARIABLES, own, init.variables, init.secrets)
  process.env.NODE_OPTIONS = `${init.secrets.NODE_OPTIONS ?? ''} ${FOR_CHILDREN}`.trim()
  await patchBuiltins(join(init.directory, APP_FILES.loader))
  process.setSourceMapsEnabled(true)
  await useDatabaseSocket(init)
  if (init.isScript) {
    // The socket shows that the folder is in use, see `app-folders.ts`.
    createServer((socket) => socket.destroy())
      .listen(join(init.directory, APP_FILES.socket))
      .unref()
    return { run: () => runScript(init), finish: terminate }
  }
  const exported = await load(init)
  if (init.hasSchedules && typeof exported?.scheduled !== 'function')
    throw new Error(
      'the module exports no function "scheduled"; a Node server needs a "scheduler" in debros.json',
    )
  let app: RunningApp & SocketHandler
  if (exported && (!init.servesRequests || (typeof exported.fetch === 'function' && !servers.usesPort)))
    app = await (await import('./fetch-module.ts')).startModule(exported, init)
  else if (await servers.untilListening()) app = new NodeServer(servers, terminate)
  else throw new Error('the server does not call listen(), and its default export has no function "fetch"')
  await serveSocket(join(init.directory, APP_FILES.socket), app)
  return app
}

/** As `node FILE` would: the process ends once it is idle, and an unhandled rejection fails it. */
function runScript(init: StartApp): void {
  process.off('unhandledRejection', printError)
  process.channel?.unref()
  runMain(init)
}

/** Many programs only start if `require.main === module`, or its equivalent. */
function runMain({ entry, args = [] }: StartApp): void {
  process.argv.splice(1, Infinity, entry, ...args)
  Module.runMain(entry)
}

/** Runs the entry, and returns its handlers: those of its default export, or a `scheduled` by that name. */
async function load(init: StartApp): Promise<AppServer | undefined> {
  const { directory, entry, args } = init
  if (args !== undefined) runMain(init)
  const loader = join(directory, APP_FILES.loader)
  const { default: main, scheduled } = await createRequire(loader)(loader)(pathToFileURL(entry).href)
  if (typeof scheduled !== 'function' || typeof main?.scheduled === 'function') return main
  return { fetch: main?.fetch?.bind(main), scheduled }
}
