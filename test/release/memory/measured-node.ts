/** A single node with a gateway, started by `bin/debros`, whose memory can be measured. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { createCgroup } from './cgroup.ts'

export const ROOT = join(import.meta.dirname, '../../..')

export type MeasuredNode = Awaited<ReturnType<typeof startMeasuredNode>>

interface Options {
  /** The memory that the node believes it has. */
  limitBytes?: number
  /** Enforce the limit with a cgroup, if one can be made. */
  enforce?: boolean
  /** A stopped node. The new one takes its ports, and a copy of its data. */
  copyOf?: { directory: string; ports: number[] }
  root?: string
}

export async function startMeasuredNode({
  limitBytes = 0,
  enforce = false,
  copyOf,
  root = ROOT,
}: Options = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'debros-memory-'))
  const file = join(directory, 'probe.jsonl')
  if (copyOf) cpSync(join(copyOf.directory, 'data'), join(directory, 'data'), { recursive: true })
  const ports = copyOf?.ports ?? (await freePorts(4))
  const [http, raft, p2p, gateway] = ports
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
  const cgroup = enforce ? createCgroup(limitBytes) : undefined
  const pretendedBytes = cgroup ? 0 : limitBytes
  // In a cgroup, V8 limits each heap to half of the memory.
  const heapLimit = pretendedBytes > 0 ? `--max-old-space-size=${Math.floor(pretendedBytes / 2 ** 21)}` : ''
  const env = {
    ...process.env,
    NODE_OPTIONS: `--require "${join(import.meta.dirname, 'probe.cjs')}" ${heapLimit}`,
    PROBE_FILE: file,
    PROBE_LIMIT_BYTES: `${pretendedBytes || ''}`,
  }
  const [command, ...rest] = [...(cgroup?.prefix ?? []), join(root, 'bin/debros'), ...args]
  const child = spawn(command, rest, { env, stdio: ['ignore', 'ignore', 'inherit'] })
  const exited = once(child, 'exit')
  const kill = () => child.kill('SIGKILL')
  process.once('exit', kill)
  const dispose = async () => {
    kill()
    await exited
    process.off('exit', kill)
    cgroup?.remove()
    rmSync(directory, { recursive: true, force: true })
  }
  const until = async (holds: () => unknown) => {
    while (!(await holds())) {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error('the node has ended')
      await sleep(100)
    }
  }
  const url = `http://127.0.0.1:${http}`
  await until(async () => (await fetch(`${url}/readyz`).catch(() => undefined))?.ok).catch(async (error) => {
    await dispose()
    throw error
  })
  return {
    url,
    directory,
    ports,
    isInCgroup: cgroup !== undefined,
    /** Resolves with the signal or the exit code. */
    ended: exited.then(([code, signal]) => signal ?? code),
    /** Stops the node in order, and keeps its directory. */
    async stop() {
      child.kill('SIGTERM')
      await exited
    },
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
    [Symbol.asyncDispose]: dispose,
  }
}
