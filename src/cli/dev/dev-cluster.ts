/** A cluster of several node processes on this machine, in one terminal. */
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Environment } from '../../base/system/index.ts'
import { createClusterSecret, SETTING_PATHS, settingAt } from '../../node/config/index.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'
import { HttpClient } from '../http/client.ts'
import type { Io } from '../io.ts'
import { untilAborted } from '../stop-signals.ts'
import { checkPorts, type DevClusterInit, type DevNode, httpUrl, planDevCluster } from './dev-plan.ts'
import { boxed, endedText, LineSplitter, linePrefix, readyText } from './dev-text.ts'

const POLL_INTERVAL_MS = 200
const POLL_TIMEOUT_MS = 1_000
/** After this long, a message says that the cluster is not ready yet. */
const SLOW_START_MS = 30_000
/** How long nodes may take to stop before they are killed. */
const STOP_TIMEOUT_MS = 20_000

interface DevClusterComponents {
  readonly io: Io
  /** The command that runs this program: interpreter and script. */
  readonly program: readonly [string, ...string[]]
  /** The command that runs this program, as shown to users. */
  readonly shownProgram: readonly string[]
  /** Aborted to stop the cluster. */
  readonly signal: AbortSignal
}

interface Member {
  readonly node: DevNode
  readonly child: ChildProcess
  readonly ended: Promise<void>
  isRunning: boolean
}

/**
 * Starts the nodes, waits until they are ready, prints example commands, and stops the nodes at the end. The exit code
 * is a failure if all nodes exited on their own. Throws `PORT_IN_USE` if a port is taken.
 */
export class DevCluster {
  readonly #io: Io
  readonly #components: DevClusterComponents
  readonly #init: DevClusterInit
  #members: Member[] = []
  #isStopping = false

  constructor(components: DevClusterComponents, init: DevClusterInit) {
    this.#components = components
    this.#io = components.io
    this.#init = init
  }

  /** Runs `work` once the cluster is ready. The cluster then stops when that ends, and has its exit code. */
  async run(work?: (signal: AbortSignal) => Promise<number>): Promise<number> {
    const { signal } = this.#components
    const { dataDir } = this.#init
    const secretFile = join(dataDir, 'cluster.secret')
    const requireAuth = this.#io.env.GATEWAY_REQUIRE_AUTH?.trim()
    const nodes = planDevCluster({ ...this.#init, requireAuth }, secretFile, existsSync)
    await checkPorts(nodes, this.#init.app && '"devPort" in debros.json')
    await createClusterSecret(secretFile)

    this.#io.out('starting the cluster')
    const width = Math.max(...nodes.map(({ name }) => name.length))
    this.#members = nodes.map((node, i) => this.#start(node, linePrefix(this.#io, node.name, i, width)))
    const allEnded = new AbortController()
    void Promise.all(this.#members.map(({ ended }) => ended)).then(() => allEnded.abort())
    const over = AbortSignal.any([signal, allEnded.signal])
    try {
      await this.#announce(over)
      const code = await (work === undefined || over.aborted ? untilAborted(over) : work(over))
      if (signal.aborted || !allEnded.signal.aborted) return code ?? EXIT_OK
      this.#io.error('every node has ended')
      return EXIT_FAILURE
    } finally {
      if (!allEnded.signal.aborted) await this.#stop()
    }
  }

  /** Kills all nodes without waiting for them to exit. */
  kill(): void {
    for (const { child, isRunning } of this.#members) if (isRunning) child.kill('SIGKILL')
  }

  #start(node: DevNode, prefix: string): Member {
    const [command, ...scriptArgs] = this.#components.program
    const child = spawn(command, [...scriptArgs, ...node.args], {
      // Use a separate process group, so that Ctrl-C only reaches this process, which then stops the nodes in order.
      // The IPC channel lets a node detect that this process has exited, even if it was killed.
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: { LOG_LEVEL: this.#init.verbose ? 'info' : 'warn', ...childEnvironment(this.#io) },
    })
    const ended = Promise.withResolvers<void>()
    const member: Member = { node, child, ended: ended.promise, isRunning: true }
    for (const stream of [child.stdout, child.stderr]) {
      const lines = new LineSplitter((line) => this.#io.out(prefix + line))
      stream
        ?.setEncoding('utf8')
        .on('data', (chunk: string) => lines.push(chunk))
        .on('end', () => lines.end())
    }
    const end = (how: string) => {
      if (!member.isRunning) return
      member.isRunning = false
      if (!this.#isStopping) {
        for (const line of endedText(node, how, this.#components.shownProgram)) this.#io.out(prefix + line)
      }
      ended.resolve()
    }
    child.once('error', (error) => end(error.message))
    // Wait for `close` rather than `exit`, because `close` fires only after the child's last output.
    child.once('close', (code, signal) => end(signal ? `killed by ${signal}` : `exit code ${code}`))
    return member
  }

  /** Waits until all running nodes are ready, then reports that once. */
  async #announce(signal: AbortSignal): Promise<void> {
    const slowStart = AbortSignal.timeout(SLOW_START_MS)
    let toldToWait = false
    while (!signal.aborted) {
      const running = this.#members.filter(({ isRunning }) => isRunning)
      const ready = await Promise.all(running.map(({ node }) => isReady(node)))
      if (signal.aborted) return
      if (running.length > 0 && ready.every(Boolean)) {
        const shown = running.map(({ node, child }) => ({ node, pid: child.pid }))
        const { app, dataDir, httpPort } = this.#init
        const forApp = `The cluster is ready. Its console is at http://127.0.0.1:${httpPort}/console, for the user in ${dataDir}/node1/operator.user`
        this.#io.out(app ? forApp : boxed(readyText(shown, dataDir, this.#components.shownProgram)))
        return
      }
      if (slowStart.aborted && !toldToWait) {
        toldToWait = true
        const waiting = running.filter((_, i) => !ready[i]).map(({ node }) => node.name)
        this.#io.out(`still waiting for ${waiting.join(', ')}; --verbose shows their logs`)
      }
      await sleep(POLL_INTERVAL_MS)
    }
  }

  async #stop(): Promise<void> {
    this.#isStopping = true
    this.#io.out('stopping the cluster')
    for (const { child, isRunning } of this.#members) if (isRunning) child.kill('SIGTERM')
    const late = setTimeout(() => this.kill(), STOP_TIMEOUT_MS)
    await Promise.all(this.#members.map(({ ended }) => ended))
    clearTimeout(late)
  }
}

async function isReady(node: DevNode): Promise<boolean> {
  try {
    const response = await new HttpClient().fetch(`${httpUrl(node)}/readyz`, {
      signal: AbortSignal.timeout(POLL_TIMEOUT_MS),
    })
    return response.ok
  } catch {
    return false
  }
}

/** The environment variables that the nodes inherit: settings that can have the same value on every node. */
const COMMON_SETTINGS: ReadonlySet<string> = new Set([
  ...['LOG_LEVEL', 'LOG_FORMAT', 'DEBROS_LOGIN_PROVIDERS', 'GATEWAY_API_KEYS', 'GATEWAY_NAMESPACE'],
  ...['GATEWAY_ALLOWED_ORIGINS', 'GATEWAY_TRUSTED_PROXIES', 'GATEWAY_WS_FORMAT', 'GATEWAY_SOCKS_PROXY'],
  ...['ANYONE_SOCKS5', 'ANYONE_DISABLE'],
])

/**
 * The environment for a node process. Settings not in {@link COMMON_SETTINGS} are removed, because they are specific to
 * a single node.
 */
function childEnvironment({ env, colors }: Io): Environment {
  const dropped = new Set(
    SETTING_PATHS.flatMap((path) => settingAt(path).env ?? []).filter((name) => !COMMON_SETTINGS.has(name)),
  )
  const rest = Object.entries(env).filter(([name]) => !dropped.has(name))
  return { ...Object.fromEntries(rest), ...(colors && { FORCE_COLOR: '1' }) }
}
