/** Runs a shell session, from the welcome message to the exit message. */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { homeOf } from '../../node/config/index.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'
import type { Endpoint } from '../http/endpoint.ts'
import { type Io, paint, type Streams } from '../io.ts'
import { identifyServer } from '../sql/identify-server.ts'
import { useNamespace } from './commands-settings.ts'
import { Completion } from './completion.ts'
import { Interpreter } from './interpreter.ts'
import {
  CANCELED_NOTHING,
  type HistoryFile,
  type LineSource,
  pipeSource,
  terminalSource,
} from './line-source.ts'
import { createEndpoint, type ShellName, type ShellOptions } from './options.ts'
import { describeFailure, ShellOutput, ShellSession, writeText } from './session.ts'

const HISTORY_LINES = 100

const WELCOME: Readonly<Record<ShellName, string>> = {
  'debros shell': 'Welcome to the debros shell.',
  rqlite: 'Welcome to the rqlite CLI.',
}

/**
 * Runs the shell, and returns the exit code. A script returns 1 if any part of it failed (when started as `rqlite`,
 * only with `--bail`). A terminal session returns 0, because the user has already seen the errors.
 */
export async function runShell(
  name: ShellName,
  options: ShellOptions,
  io: Pick<Io, 'env' | 'colors'>,
  { input, output: stdout, error: stderr }: Streams,
  stop: AbortSignal,
): Promise<number> {
  const output = new ShellOutput(stdout)
  const actsAsRqlite = name === 'rqlite'
  const errors = actsAsRqlite ? stdout : stderr
  const say = (style: Parameters<typeof paint>[1], text: string): string => paint(io, style, text)
  const failCode = options.bail || !actsAsRqlite ? EXIT_FAILURE : EXIT_OK
  let endpoint: Endpoint
  try {
    endpoint = createEndpoint(options)
  } catch (error) {
    await writeText(errors, `${say('red', 'ERR!')} ${describeFailure(error)}\n`)
    return failCode
  }
  const interactive = input.isTTY === true && stdout.isTTY === true
  const session = new ShellSession({
    endpoint,
    output,
    errors,
    actsAsRqlite,
    interactive,
    bail: options.bail === true,
    paint: say,
    ...(interactive &&
      stderr.isTTY === true && { showProgress: (text: string) => void stderr.write(`\r\x1b[K${text}`) }),
  })
  const interrupt = (): void => void session.interrupt()
  stop.addEventListener('abort', interrupt)
  try {
    await session.attempt(() => connect(session, name, options.namespace))
    if (stop.aborted) return EXIT_FAILURE
    if (session.failed) return failCode
    const completion = new Completion(endpoint)
    const source = interactive
      ? await terminalSource({
          input,
          output: stdout,
          history: historyFile(name, io.env),
          complete: (line) => completion.complete(line),
          interrupt: () => session.interrupt(),
        })
      : pipeSource(input)
    await runRepl(session, source, stop, (line) => completion.entered(line))
    if (stop.aborted) return EXIT_FAILURE
    await output.close()
    if (session.greets) await output.say('bye~\n')
    return session.failed && (!interactive || options.bail) ? failCode : EXIT_OK
  } finally {
    stop.removeEventListener('abort', interrupt)
    await output.close()
    endpoint.close()
  }
}

/** Detects whether the server is debros or rqlite, and prints the welcome message. */
async function connect(session: ShellSession, name: ShellName, namespace: string | undefined): Promise<void> {
  const { endpoint, output, signal } = session
  const server = await identifyServer(endpoint, signal)
  session.isDebrosServer = server.isDebros
  if (namespace !== undefined) await useNamespace(session, namespace)
  if (!session.greets) return
  await output.say(
    `${WELCOME[name]}\nEnter ".help" for usage hints.\n` +
      `Connected to ${endpoint.scheme}://${endpoint.host} running ${server.description}\n`,
  )
}

async function runRepl(
  session: ShellSession,
  source: LineSource,
  stop: AbortSignal,
  entered: (line: string) => void,
): Promise<void> {
  const interpreter = new Interpreter(session)
  const close = (): void => void source.close()
  stop.addEventListener('abort', close)
  try {
    while (!session.ended && !stop.aborted) {
      const line = await nextLine(session, source, interpreter)
      if (line === undefined) break
      if (typeof line === 'symbol') {
        if (line === CANCELED_NOTHING && !interpreter.open)
          await session.confirm('(to exit, press Ctrl-D or enter .quit)')
        interpreter.clear()
      } else {
        entered(line)
        await interpreter.line(line)
      }
    }
    if (!stop.aborted) await interpreter.finish()
  } catch (error) {
    // A stop signal closes the input, which fails the pending read. That error is expected.
    if (!stop.aborted) throw error
  } finally {
    stop.removeEventListener('abort', close)
    await source.close()
  }
}

/** Reads the next line. Unreadable input ends the session, discarding any open statement or transaction. */
async function nextLine(session: ShellSession, source: LineSource, interpreter: Interpreter) {
  try {
    return await source.next(promptOf(session, interpreter))
  } catch (error) {
    if (!(error instanceof DebrosError)) throw error
    interpreter.clear()
    session.place = undefined
    await session.reportError(error.message)
    return undefined
  }
}

function promptOf({ endpoint }: ShellSession, { open, inTransaction }: Interpreter): string {
  const namespace = endpoint.namespace === DEFAULT_NAMESPACE ? '' : `/${endpoint.namespace}`
  const prompt = `${endpoint.host}${namespace}${inTransaction ? ' (transaction)' : ''}> `
  return open ? '...> '.padStart(prompt.length) : prompt
}

function historyFile(name: ShellName, env: Io['env']): HistoryFile {
  const file = name === 'rqlite' ? '.rqlite_history' : '.debros_history'
  const size = env.RQLITE_HISTFILESIZE ?? ''
  const home = homeOf(env)
  if (home === undefined) return { path: join(tmpdir(), file), size: 0 }
  return {
    path: join(home, file),
    size: /^-?\d{1,9}$/.test(size) ? Math.max(0, Number(size)) : HISTORY_LINES,
  }
}
