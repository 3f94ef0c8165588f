/** `debros node --auto`, as `make run-node` starts it in several terminals. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ServerProcess } from '../processes/server.ts'
import { waitFor } from '../processes/wait.ts'
import { freePorts } from '../unit/cli/free-ports.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** One terminal. */
class AutoNode extends ServerProcess {
  readonly #ports: readonly number[]

  constructor(name: string, directory: string, ports: readonly number[]) {
    super(name, directory)
    this.#ports = ports
  }

  start(): void {
    this.output = ''
    const [http, raft, p2p] = this.#ports.map(String) as [string, string, string]
    const ports = ['--rqlite-http-port', http, '--rqlite-raft-port', raft, '--p2p-port', p2p]
    const args = [join(ROOT, 'dist/cli/main.js'), 'node', '--auto', join(ROOT, 'configs'), ...ports]
    this.launch(process.execPath, args, { cwd: this.dataDir })
  }

  async ready(): Promise<void> {
    await this.until('it is ready', async () => / ready leader=/.test(this.output))
  }

  /** Its subdirectory of `./data`. */
  get place(): string | undefined {
    return /starting .* data=\.\/data\/(\w+)/.exec(this.output)?.[1]
  }
}

test('debros node --auto - one founds, others join, and each returns in the same role', async () => {
  const directory = await temporaryDirectory('auto')
  // The second node takes the ports after those of the first.
  const firstPort = await freePorts(12)
  const ports = [0, 4, 8].map((offset) => firstPort + offset)
  const terminals = ['a', 'b'].map((name) => new AutoNode(name, directory, ports))
  onTestFinished(async () => {
    await Promise.all(terminals.map((one) => one.kill()))
    await removeDirectory(directory)
  })
  for (const one of terminals) one.start()
  await Promise.all(terminals.map((one) => one.ready()))
  const first = terminals.find(({ output }) => output.includes('bootstrapped a new cluster')) as AutoNode
  const second = terminals.find((one) => one !== first) as AutoNode
  expect(second.output).toContain('Joining the cluster on this machine')
  expect(second.output).toContain('node node2 started as a cluster member')
  const peersOf = (place: string) =>
    readFileSync(join(directory, 'data', place, 'peer.info'), 'utf8').split('/p2p/')[1]
  const identities = [peersOf('bootstrap'), peersOf('node')]

  // The cluster of two continues without the one that stops.
  expect(await second.stop()).toBe(0)
  const api = `http://127.0.0.1:${ports[0]}`
  await waitFor(
    'a write',
    async () => (await fetch(`${api}/db/execute`, { method: 'POST', body: '["CREATE TABLE t (v)"]' })).ok,
    {
      servers: terminals,
    },
  )
  // Killed, it leaves a majority of one.
  second.start()
  await second.ready()
  await Promise.all(terminals.map((one) => one.kill()))
  for (const one of terminals.toReversed()) {
    one.start()
    await one.until('it has its place', async () => one.place !== undefined)
  }
  await Promise.all(terminals.map((one) => one.ready()))
  expect(terminals.map(({ output }) => output).join()).not.toContain('bootstrapped a new cluster')
  expect([peersOf('bootstrap'), peersOf('node')]).toEqual(identities)
  expect(existsSync(join(directory, 'data/node3'))).toBe(false)
})
