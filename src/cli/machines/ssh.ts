/**
 * A root shell on a machine, through the system's `ssh`. One session runs all scripts, so a lock that its shell holds
 * lasts until the last script has ended, even if this process is killed.
 *
 * Scripts are constants. Values travel quoted on standard input, so they are never shell code, and no secret shows up in
 * a list of processes.
 */
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, createWriteStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { type DebrosError, errorMessage } from '../../base/index.ts'
import type { Environment } from '../../base/system/index.ts'
import { shellQuoted } from '../shell-quoting.ts'
import { stepFailed } from './errors.ts'

export interface SshInit {
  /** Replaces `~/.ssh/config`. */
  readonly configFile: string | undefined
  /** Whether `ssh` may ask for a passphrase, or about an unknown host key. */
  readonly isInteractive: boolean
  readonly env: Environment
}

/** The last overrides the user's configuration, because `ssh` rejects a second command. */
const OPTIONS = ['ConnectTimeout=10', 'ServerAliveInterval=5', 'ServerAliveCountMax=6', 'RemoteCommand=none']
const PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** Runs its arguments as root. */
const AS_ROOT = `[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`

/** The arguments of `ssh` that run a script as root. */
export function sshArguments(
  init: SshInit,
  destination: string,
  script: string,
  ...args: string[]
): string[] {
  const options = [...OPTIONS, ...(init.isInteractive ? [] : ['BatchMode=yes'])]
  // Encoded, because a login shell such as tcsh or fish reads quoted text differently.
  const code = Buffer.from(`set -- ${args.map(shellQuoted).join(' ')}\n${script}`).toString('base64')
  const command = [
    'sh',
    '-c',
    AS_ROOT,
    'sh',
    'sh',
    '-c',
    `export ${PATH}; eval "$(echo ${code} | base64 -d)"`,
  ]
  return [
    ...configArguments(init),
    ...options.flatMap((option) => ['-o', option]),
    ...['--', destination, command.map(shellQuoted).join(' ')],
  ]
}

function configArguments({ configFile }: SshInit): string[] {
  return configFile === undefined ? [] : ['-F', configFile]
}

/** The host that `ssh` would connect to, which may differ from an alias in its configuration. */
export async function sshHostOf(init: SshInit, destination: string): Promise<string> {
  const args = [...configArguments(init), '-G', '--', destination]
  const { stdout } = await promisify(execFile)('ssh', args, { env: init.env }).catch((error: unknown) => {
    throw stepFailed(`cannot run ssh for ${destination}: ${errorMessage(error)}`)
  })
  return /^hostname (\S+)/m.exec(stdout)?.[1] ?? destination
}

interface RunOptions {
  /** `$1` and so on. */
  readonly args?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

export interface Finished {
  readonly code: number
  /** Standard output and error. */
  readonly output: string
}

export class SshSession implements Disposable {
  readonly destination: string
  readonly #init: SshInit
  readonly #child: ChildProcessWithoutNullStreams
  /** Ends each script's output, followed by its exit code. */
  readonly #mark = randomBytes(12).toString('hex')
  readonly #ended: Promise<unknown>
  #output = ''
  #errors = ''
  #onOutput = (): void => {}

  private constructor(init: SshInit, destination: string) {
    this.destination = destination
    this.#init = init
    this.#child = spawn('ssh', ['-T', ...sshArguments(init, destination, 'cd /; exec sh')], { env: init.env })
    const { stdin, stdout, stderr } = this.#child
    stdin.on('error', () => {}) // `#ended` reports it
    stdout.setEncoding('utf8').on('data', (text) => {
      this.#output += text
      this.#onOutput()
    })
    stderr.setEncoding('utf8').on('data', (text) => (this.#errors += text))
    this.#ended = once(this.#child, 'close').catch((error: unknown) => (this.#errors += errorMessage(error)))
  }

  /** Rejects with the reason, and a remedy if there is one. */
  static async open(init: SshInit, destination: string): Promise<SshSession> {
    const session = new SshSession(init, destination)
    await session.#send('true')
    return session
  }

  /** Runs a script that stops at its first error. */
  async try(script: string, { args = [], env = {} }: RunOptions = {}): Promise<Finished> {
    const exports = Object.entries(env).map(([name, value]) => `export ${shellQuoted(`${name}=${value}`)}\n`)
    // Collecting the output keeps a script from dying of SIGPIPE halfway if the session ends.
    const body = `set -e -- ${args.map(shellQuoted).join(' ')}\n${exports.join('')}${script}`
    return await this.#send(
      `out=$(exec 2>&1 </dev/null; eval ${shellQuoted(body)}); code=$?; printf %s "$out"; (exit $code)`,
    )
  }

  /** Like {@link try}, but rejects if the script fails. `what` completes "could not …". */
  async run(what: string, script: string, options?: RunOptions): Promise<string> {
    const { code, output } = await this.try(script, options)
    if (code !== 0) throw stepFailed(`could not ${what} on ${this.destination}:\n${output}`)
    return output
  }

  /** Takes a lock until the session ends. Returns false if another session has it. */
  async lock(path: string): Promise<boolean> {
    return (await this.#send(`command exec 9>${shellQuoted(path)} && flock -w 5 9`)).code === 0
  }

  async upload(file: string, path: string): Promise<void> {
    const { size } = await stat(file)
    const target = shellQuoted(path)
    // The shell must have read the whole command before the data arrives. `cat` drains it if the disk is full.
    const receive = `head -c ${size} | { cat 2>&1 >${target} || cat >/dev/null; }; [ "$(wc -c <${target})" -eq ${size} ]`
    await this.#send(`echo "${this.#mark} 0"; ${receive}`)
    await pipeline(createReadStream(file), this.#child.stdin, { end: false }).catch(() => {})
    const { code, output } = await this.#receive()
    if (code !== 0) throw stepFailed(`could not upload the executable to ${this.destination}: ${output}`)
  }

  async download(path: string, file: string): Promise<void> {
    const args = ['-T', ...sshArguments(this.#init, this.destination, 'cat "$1"', path)]
    const child = spawn('ssh', args, { env: this.#init.env, stdio: ['ignore', 'pipe', 'inherit'] })
    const [[code]] = await Promise.all([
      once(child, 'close'),
      pipeline(child.stdout, createWriteStream(file)),
    ])
    if (code !== 0) throw stepFailed(`could not copy ${path} from ${this.destination}`)
  }

  async #send(command: string): Promise<Finished> {
    this.#child.stdin.write(`{ ${command}; echo "${this.#mark} $?"; }\n`)
    return await this.#receive()
  }

  async #receive(): Promise<Finished> {
    const end = new RegExp(`${this.#mark} (\\d+)\n`)
    for (let isOpen = true; ; ) {
      const found = end.exec(this.#output)
      if (found !== null) {
        const output = this.#output.slice(0, found.index)
        this.#output = this.#output.slice(found.index + found[0].length)
        return { code: Number(found[1]), output }
      }
      if (!isOpen) throw this.#lost()
      const more = new Promise<boolean>((resolve) => (this.#onOutput = () => resolve(true)))
      isOpen = await Promise.race([more, this.#ended.then(() => false)])
    }
  }

  #lost(): DebrosError {
    const { destination } = this
    const errors = this.#errors.trim()
    if (errors.includes('REMOTE HOST IDENTIFICATION HAS CHANGED')) {
      const [, host = 'HOST'] = /[Hh]ost key for (\S+) has changed/.exec(errors) ?? []
      const [, file] = /Offending \S+ key in (.+):\d+/.exec(errors) ?? []
      const forget = `ssh-keygen ${file ? `-f ${shellQuoted(file)} ` : ''}-R ${shellQuoted(host)}`
      return stepFailed(
        `the host key of ${destination} has changed. If you have rebuilt that machine, run: ${forget}`,
      )
    }
    if (errors.includes('Host key verification failed'))
      return stepFailed(
        `the host key of ${destination} is unknown. Check and accept it once with: ssh ${destination}`,
      )
    const remedy = /^sudo: |sudo: not found/m.test(errors)
      ? '. Log in as root, or allow sudo without a password'
      : ''
    return stepFailed(
      `ssh ${destination}: ${errors.split('\n').at(-1) || 'the connection was closed'}${remedy}`,
    )
  }

  [Symbol.dispose](): void {
    this.#child.stdin.end()
  }
}
