/** A single node with a gateway, started by `bin/debros`, whose memory can be measured. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../src/testing/free-ports.ts'

export const ROOT = join(import.meta.dirname, '../../..')

export type MeasuredNode = Awaited<ReturnType<typeof startMeasuredNode>>

/** `limitBytes`: the memory that the node believes it has. Nothing enforces it. */
export async function startMeasuredNode({ limitBytes = 0, root = ROOT } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'debros-memory-'))
  const file = join(directory, 'probe.jsonl')
  const [http, raft, p2p, gateway] = await freePorts(4)
  const args = [
    ...['node', '--data', join(directory, 'data'), '--log-level', 'warn', '--raft-host', '127.0.0.1'],
    ...['--rqlite-http-port', `${http}`, '--rqlite-raft-port', `${raft}`],
    ...[
      '--listen-address',
      `/ip4/127.0.0.1/tcp/${p2p}`,
      '--gateway-require-auth=local',
      '--gateway-addr',
      `127.0.0.1:${gateway}`,
    ],
  ]
  // In a cgroup, V8 limits each heap to half of the memory.
  const heapLimit = limitBytes > 0 ? `--max-old-space-size=${Math.floor(limitBytes / 2 ** 21)}` : ''
  const env = {
    ...process.env,
    NODE_OPTIONS: `--require "${join(import.meta.dirname, 'probe.cjs')}" ${heapLimit}`,
    PROBE_FILE: file,
    PROBE_LIMIT_BYTES: `${limitBytes || ''}`,
  }
  const child = spawn(join(root, 'bin/debros'), args, { env, stdio: ['ignore', 'ignore', 'inherit'] })
  const exited = once(child, 'exit')
  process.once('exit', () => child.kill('SIGKILL'))
  const until = async (holds: () => unknown) => {
    while (!(await holds())) {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error('the node has ended')
      await sleep(100)
    }
  }
  const url = `http://127.0.0.1:${http}`
  await until(async () => (await fetch(`${url}/readyz`).catch(() => undefined))?.ok)
  return {
    url,
    directory,
    pid: child.pid as number,
    clientAddress: `127.0.0.1:${p2p}`,
    gatewayAddress: `127.0.0.1:${gateway}`,
    /** What each thread holds after a forced collection, in bytes. */
    async collect(): Promise<{ thread: string; heapUsed: number; external: number }[]> {
      writeFileSync(file, '')
      child.kill('SIGUSR2')
      await until(() => ['"main-', '"sql-'].every((name) => readFileSync(file, 'utf8').includes(name)))
      // Other threads come and go, so their number is unknown.
      await sleep(1_000)
      return readFileSync(file, 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line))
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
      rmSync(directory, { recursive: true, force: true })
    },
  }
}
