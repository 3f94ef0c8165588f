/** `debros lock`: runs a command while holding a lock, so that it runs on one machine at a time. */
import { spawn } from 'node:child_process'
import { Option } from 'commander'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import type { NetworkLock } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { EXIT_FAILURE, EXIT_NO } from '../exit-codes.ts'
import { durationOption, timeoutMs } from '../option-values.ts'
import { SIGNAL_EXIT_CODES } from '../stop-signals.ts'
import {
  type FromGuard,
  GUARD_COMMAND,
  signalTo,
  systemMonotonicMs,
  type ToGuard,
  type Until,
} from './lock-guard.ts'

const TTL_MS = 15_000
const TTL_MS_MIN = 3_000
/**
 * If the lock cannot be renewed, the command gets SIGTERM when a quarter of the TTL is left, and SIGKILL when a
 * twentieth is left.
 */
const END_EARLY = 1 / 4
const KILL_EARLY = 1 / 20
/** How many times per TTL to tell the guard process (the command's watchdog) that the lock is still held. */
const REPORTS = 12
/** Each report restarts the guard's timers, which cannot span a TTL of months. */
const REPORT_MS_MAX = 60_000

const HELP = `
The command receives a fencing token in DEBROS_LOCK_TOKEN, a number that grows
with each holder. A resource that rejects tokens lower than the highest it has
seen is safe even if a machine pauses.

Exits with the command's exit code, or with 3 if the lock was not acquired in time.

Examples:
  $ debros lock nightly-report -- ./report.sh --all
  $ debros lock deploy --no-wait -- make deploy
`

interface LockOptions {
  readonly ttl: number
  readonly wait: number | boolean
}

export function addLockCommand(context: CommandContext): void {
  const lock = context.program
    .command('lock')
    .summary('run a command under a distributed lock')
    .description(
      'Acquires a lock and holds it while a command runs. If the lock cannot be renewed, the command is terminated before another client can acquire the lock.',
    )
    .argument('<name>', 'the name of the lock')
    .argument('<command...>', 'the command to run, after "--"')
    .addOption(
      new Option('--wait <duration>', 'give up after this time').argParser(timeoutMs).default(true, 'never'),
    )
    .option('--no-wait', 'fail immediately if the lock is held')
    .addOption(durationOption('--ttl <duration>', 'lock expiry if this machine fails', TTL_MS))
    .addHelpText('after', HELP)
    .hook('preAction', () => {
      if (lock.opts<LockOptions>().ttl < TTL_MS_MIN) lock.error('error: --ttl needs at least 3s')
    })
  // Keep waiting for the lock, even through a restart of the whole cluster.
  onCluster(lock, context, runLocked, { waitsForLeader: true })
}

async function runLocked(
  { client, options, io }: CommandCall<LockOptions>,
  name: string,
  command: readonly [string, ...string[]],
): Promise<number> {
  const { ttl: ttlMs, wait } = options
  const waitMs = wait === true ? undefined : wait === false ? 0 : wait
  using signals = new Signals()
  let lock: NetworkLock
  try {
    const { signal } = signals
    lock = await client.locks().acquire(name, { ttlMs, signal, waitMs })
  } catch (error) {
    if (signals.code !== undefined) return signals.code
    if (!hasErrorCode(error, 'LOCK_TAKEN')) throw error
    io.error(`debros: ${(error as DebrosError).message}`)
    return EXIT_NO
  }
  await using held = lock
  const env = { DEBROS_LOCK: name, DEBROS_LOCK_TOKEN: String(held.token) }
  const { code, isLate } = await runGuarded(held, ttlMs, { command, env }, signals)
  if (!held.signal.aborted && !isLate) return code
  const why = held.signal.aborted
    ? (held.signal.reason as DebrosError).message
    : `the lock "${name}" could not be renewed: no node responded in time`
  io.error(`debros: ${why}; the command was terminated`)
  return code === 0 ? EXIT_FAILURE : code
}

/** Handles termination signals: they cancel the wait for the lock, or are forwarded once the command is running. */
class Signals implements Disposable {
  readonly #abort = new AbortController()
  readonly #listeners = Object.entries(SIGNAL_EXIT_CODES).map(([name, code]) => {
    const listener = (): void => this.#received(name as NodeJS.Signals, code)
    process.on(name, listener)
    return [name, listener] as const
  })
  /** The exit code that corresponds to the first signal received. */
  code: number | undefined
  passOn: ((signal: NodeJS.Signals) => void) | undefined

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  #received(signal: NodeJS.Signals, code: number): void {
    this.code ??= code
    this.#abort.abort()
    this.passOn?.(signal)
  }

  [Symbol.dispose](): void {
    for (const [name, listener] of this.#listeners) process.off(name, listener)
  }
}

/**
 * Runs the command under a guard process. In the result, `isLate` means that the command was terminated because the
 * lock could not be renewed.
 */
async function runGuarded(
  lock: NetworkLock,
  ttlMs: number,
  start: Pick<ToGuard & { kind: 'start' }, 'command' | 'env'>,
  signals: Signals,
): Promise<{ readonly code: number; readonly isLate: boolean }> {
  const [script = ''] = process.argv.slice(1)
  const guard = spawn(process.execPath, [...process.execArgv, script, GUARD_COMMAND], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  })
  const { promise, resolve, reject } = Promise.withResolvers<{ code: number; isLate: boolean }>()
  /** The command's process or process group, as `process.kill` takes it. */
  let target: number | undefined
  guard.on('message', (message: FromGuard) => {
    if (message.kind === 'started') target = message.target
    else if (message.kind === 'ended') resolve(message)
    else reject(new DebrosError('COMMAND_NOT_STARTED', `the command could not be run: ${message.message}`))
  })
  guard.on('error', reject)
  guard.on('exit', () => {
    // The guard process has exited, so kill the command now. Without the guard, the command could outlive the lock if
    // this process were killed too.
    if (target !== undefined) signalTo(target, 'SIGKILL')
    resolve({ code: EXIT_FAILURE, isLate: false }) // no effect if the guard already reported an exit code
  })
  const tell = (message: ToGuard): void => {
    if (guard.connected) guard.send(message, () => {}) // the exit handler deals with a dead guard
  }
  const until = (): Until => {
    const untilMs = systemMonotonicMs() + lock.leftMs
    return { endMs: untilMs - ttlMs * END_EARLY, killMs: untilMs - ttlMs * KILL_EARLY }
  }
  tell({ kind: 'start', ...start, until: until() })
  const report = (): void => tell({ kind: 'held', until: until() })
  const reports = setInterval(report, Math.min(ttlMs / REPORTS, REPORT_MS_MAX))
  lock.signal.addEventListener('abort', report)
  signals.passOn = (signal) => {
    // On a terminal, do not forward SIGINT, because Ctrl-C has already sent it to the command.
    if (signal !== 'SIGINT' || process.stdin.isTTY !== true) tell({ kind: 'signal', signal })
  }
  try {
    return await promise
  } finally {
    clearInterval(reports)
    if (guard.connected) guard.disconnect()
  }
}
