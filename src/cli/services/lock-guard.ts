/**
 * The guard process between `debros lock` and its command. If `debros lock` is killed or paused and stops renewing the
 * lock, the guard terminates the command before the lock expires. If the guard is killed, `debros lock` terminates the
 * command.
 *
 * The command can outlive the lock only if both the guard and `debros lock` stop, for example when the whole machine is
 * suspended. The fencing token covers that case.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import { timerMs } from '../../base/index.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'

/** The hidden `debros` command that runs the guard. */
export const GUARD_COMMAND = 'lock-guard'

export type ToGuard =
  | {
      readonly kind: 'start'
      readonly command: readonly [string, ...string[]]
      readonly env: Readonly<Record<string, string>>
      readonly until: Until
    }
  | { readonly kind: 'held'; readonly until: Until }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals }

/**
 * The deadlines for stopping the command. They use the system's monotonic clock (`systemMonotonicMs`), which `debros
 * lock` and its guard process share.
 */
export interface Until {
  /** When to send SIGTERM to the command. */
  readonly endMs: number
  /** When to send SIGKILL. The lock is guaranteed to be held until then. */
  readonly killMs: number
}

export type FromGuard =
  | { readonly kind: 'started'; readonly target: number }
  /** The command has exited. `isLate` means that it was terminated because the lock could not be renewed. */
  | { readonly kind: 'ended'; readonly code: number; readonly isLate: boolean }
  | { readonly kind: 'failed'; readonly message: string }

export function systemMonotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/** Sends a signal to the command and the processes it has started. */
export function signalTo(target: number, signal: NodeJS.Signals): void {
  try {
    process.kill(target, signal)
  } catch {
    // The process has already exited.
  }
}

export async function runGuard(): Promise<number> {
  if (process.send === undefined) return EXIT_FAILURE
  // Ignore stop signals: Ctrl-C reaches all processes of a terminal, but the guard must outlive the command.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {})
  const guard = new Guard()
  process.on('message', (message: ToGuard) => guard.receive(message))
  process.on('disconnect', () => guard.abandoned())
  return await guard.ended.promise
}

class Guard {
  readonly ended = Promise.withResolvers<number>()
  #child: ChildProcess | undefined
  #target = 0
  #until: Until = { endMs: 0, killMs: 0 }
  #timers: NodeJS.Timeout[] = []
  #isLate = false

  receive(message: ToGuard): void {
    if (message.kind === 'start') this.#start(message)
    else if (message.kind === 'held') this.#setUntil(message.until)
    else this.#signal(message.signal)
  }

  /** Called when `debros lock` has disconnected, and so no longer renews the lock. */
  abandoned(): void {
    if (this.#child === undefined) this.ended.resolve(EXIT_OK)
    else this.#setUntil({ endMs: 0, killMs: this.#until.killMs })
  }

  #start({ command: [file, ...args], env, until }: Extract<ToGuard, { kind: 'start' }>): void {
    // At a terminal, the command must stay in the foreground process group. Otherwise it gets its own group, so that
    // its child processes can be killed with it.
    const isGroup = process.stdin.isTTY !== true
    const child = spawn(file, args, { stdio: 'inherit', detached: isGroup, env: { ...process.env, ...env } })
    child.on('error', (error) => this.#finish({ kind: 'failed', message: error.message }))
    child.on('exit', (code, signal) => {
      // 128 plus the signal number, as in shells.
      const status = code ?? 128 + constants.signals[signal ?? 'SIGKILL']
      this.#finish({ kind: 'ended', code: status, isLate: this.#isLate })
    })
    if (child.pid === undefined) return
    this.#child = child
    this.#target = isGroup ? -child.pid : child.pid
    send({ kind: 'started', target: this.#target })
    this.#setUntil(until)
  }

  #setUntil(until: Until): void {
    this.#until = until
    for (const timer of this.#timers) clearTimeout(timer)
    const at = (ms: number, signal: NodeJS.Signals): NodeJS.Timeout => {
      const end = (): void => {
        this.#isLate = true
        this.#signal(signal)
      }
      return setTimeout(end, timerMs(ms - systemMonotonicMs()))
    }
    this.#timers = [at(until.endMs, 'SIGTERM'), at(until.killMs, 'SIGKILL')]
  }

  #signal(signal: NodeJS.Signals): void {
    if (this.#child !== undefined) signalTo(this.#target, signal)
  }

  #finish(message: FromGuard): void {
    // Kill any processes left in the command's group, which would otherwise keep running without the lock.
    if (this.#target < 0) this.#signal('SIGKILL')
    this.#child = undefined
    for (const timer of this.#timers) clearTimeout(timer)
    send(message)
    this.ended.resolve(EXIT_OK)
  }
}

function send(message: FromGuard): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => {}) // the other side may be gone
}
