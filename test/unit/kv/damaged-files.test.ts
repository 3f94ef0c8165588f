/** Whatever part of a LevelDB table file is damaged, no wrong value is read, and no snapshot is incomplete. */
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { createKvMachine, levelDatabase } from '../../../src/kv/index.ts'
import { put, run } from '../../conformance/kv.ts'
import { runs } from '../../runs.ts'
import { type Findings, writeStore } from './damaged-store.ts'

/** Checks of tables wait for this. */
const checks = vi.hoisted(() => ({ allowed: Promise.resolve() }))
vi.mock('../../../src/kv/leveldb/table-file.ts', async (load) => {
  const real = await load()
  return { ...real, checkTableFile: (...call) => checks.allowed.then(() => real.checkTableFile(...call)) }
})

const READER = join(import.meta.dirname, 'damaged-store.ts')

/** Reads stores in a separate process, which may crash. Then another one reads the next store. */
class Reader {
  #child: ChildProcess | undefined

  /** Undefined if the process ended. */
  async read(dir: string, snapshot: string): Promise<Findings | undefined> {
    this.#child ??= fork(READER, { execArgv: [], stdio: 'ignore' })
    const child = this.#child
    const over = new AbortController()
    const { signal } = over
    try {
      const answer = once(child, 'message', { signal }).then(([findings]) => findings as Findings)
      const end = once(child, 'exit', { signal }).then(() => undefined)
      child.send({ dir, snapshot })
      const findings = await Promise.race([answer, end])
      if (findings === undefined) this.#child = undefined
      Promise.allSettled([answer, end])
      return findings
    } finally {
      over.abort()
    }
  }

  stop(): void {
    this.#child?.kill()
  }
}

async function writtenStore(): Promise<{
  readonly dir: string
  readonly store: string
  readonly table: string
}> {
  const dir = await mkdtemp(join(tmpdir(), 'debros-kv-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const store = join(dir, 'store')
  return { dir, store, table: await writeStore(store) }
}

it('a table file with any part damaged - never gives a wrong value, and is noticed once everything is read', async () => {
  const { dir, store, table } = await writtenStore()
  const reader = new Reader()
  onTestFinished(() => reader.stop())
  const whole = await readFile(table)
  const damaged = join(dir, 'damaged')
  const seen = { refused: 0, builtAnew: 0, ended: 0 }
  const check = async (what: string, change: (bytes: Buffer) => void): Promise<void> => {
    const bytes = Buffer.from(whole)
    change(bytes)
    await rm(damaged, { recursive: true, force: true })
    await cp(store, damaged, { recursive: true })
    await writeFile(join(damaged, basename(table)), bytes)
    const findings = await reader.read(damaged, `${store}.snapshot`)
    if (findings === undefined) {
      // The next process may use the store while it checks it. If it ends in the same way, the one after that does not.
      const next = await reader.read(damaged, `${store}.snapshot`)
      if (next?.isEmpty === false) expect(next, what).toMatchObject({ wrong: 0, snapshot: 'refused' })
      expect(await reader.read(damaged, `${store}.snapshot`), what).toMatchObject({ isEmpty: true })
      seen.ended++
      return
    }
    const { isEmpty, wrong, list, snapshot } = findings
    expect({ wrong, list }, what).toEqual({ wrong: 0, list: expect.not.stringMatching('wrong') })
    if (!isEmpty) expect(snapshot, what).toBe('refused')
    seen[isEmpty ? 'builtAnew' : 'refused']++
  }

  for (let at = 0; at < whole.length; at += runs(11, 47)) {
    const mask = [0x01, 0x80, 0xff, 0x10][at % 4] ?? 1
    await check(`byte ${at} changed by ${mask}`, (bytes) => {
      bytes[at] = (bytes[at] ?? 0) ^ mask
    })
  }
  for (let at = 0; at < whole.length; at += runs(50, 200)) {
    await check(`zeros from ${at}`, (bytes) => bytes.fill(0, at, Math.min(at + 50, bytes.length)))
  }
  expect(seen.refused).toBeGreaterThan(runs(100, 15))
  expect(seen.ended).toBeLessThan(20)
})

it('a store that a process left when it crashed - is checked while it is used, and next time before', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'debros-kv-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const started = async () => {
    const components = { database: levelDatabase(dir), logger: silentLogger, bootId: async () => 'boot' }
    const machine = createKvMachine(components, { location: dir })
    await machine.start()
    return machine
  }
  let machine = await started()
  // Each value has a block of its own, so a start does not read it.
  await run(
    machine,
    ['a', 'b', 'c'].map((key) => put(key, randomBytes(50_000).toString('hex'))),
  )
  await machine.stop()
  await (await started()).stop() // writes a table
  const table = join(dir, (await readdir(dir)).find((name) => name.endsWith('.ldb')) ?? 'none')
  const bytes = await readFile(table)
  const middle = bytes.length >> 1
  bytes[middle] = (bytes[middle] ?? 0) ^ 1
  await writeFile(table, bytes)
  await writeFile(join(dir, 'open'), '')

  // A check that overtook the start would make it discard the store immediately.
  const { promise, resolve } = Promise.withResolvers<void>()
  checks.allowed = promise
  machine = await started().finally(resolve)
  expect(machine.appliedIndex).toBe(1)
  await expect
    .poll(() => machine.exists('default', Buffer.from('unknown')).catch((error: unknown) => error))
    .toMatchObject({ code: 'KV_DAMAGED' })
  await expect(machine.checkpoint()).rejects.toMatchObject({ code: 'KV_CHECKPOINT_FAILED' })
  await machine.stop()
  machine = await started()
  expect(machine.appliedIndex).toBe(0)
  await machine.stop()
})

it('a process that crashed - leaves partial files that do not count as damage', async () => {
  const { store, table } = await writtenStore()
  await writeFile(join(store, 'open'), '')
  await writeFile(join(store, '000099.ldb'), (await readFile(table)).subarray(0, 1_000))
  const reader = new Reader()
  onTestFinished(() => reader.stop())
  expect(await reader.read(store, `${store}.snapshot`)).toMatchObject({ isEmpty: false, snapshot: 'right' })
})
