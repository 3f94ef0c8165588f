/** A replica's directory is open only once at a time, in all threads and processes. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openNodeStorage } from '../../../../src/client/replica/host/node-thread.ts'

const MODULE = new URL('../../../../src/client/replica/host/node-thread.ts', import.meta.url).href

async function inThread(directory: string, hasSqlite: boolean): Promise<string> {
  const code = `const { getBuiltinModule } = process
  if (!${hasSqlite}) process.getBuiltinModule = (id) => (id === 'node:sqlite' ? undefined : getBuiltinModule(id))
  import(${JSON.stringify(MODULE)})
    .then(({ openNodeStorage }) => openNodeStorage(${JSON.stringify(directory)}))
    .then(() => 'opened', ({ code }) => code)
    .then((result) => require('node:worker_threads').parentPort.postMessage(result))`
  const worker = new Worker(code, {
    eval: true,
    execArgv: ['--experimental-transform-types', '--no-warnings'],
  })
  const [result] = await once(worker, 'message')
  await worker.terminate()
  return result
}

/** Takes the lock as on Node 22.12. */
async function inProcess(directory: string): Promise<string> {
  const code = `new (require('level').Level)(process.argv[1]).open()
    .then(() => 'opened', ({ cause }) => cause.code).then(console.log)`
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', code, join(directory, 'lock')])
  return stdout.trim()
}

async function expectExclusive({ hasSqlite }) {
  const parent = mkdtempSync(join(tmpdir(), 'locks-'))
  onTestFinished(() => rmSync(parent, { recursive: true, force: true }))
  const [directory, link] = [join(parent, 'replica'), join(parent, 'link')]
  const storage = await openNodeStorage(directory)
  symlinkSync(directory, link)
  for (const path of [directory, link, relative('.', directory)]) {
    await expect(openNodeStorage(path), path).rejects.toMatchObject({ code: 'REPLICA_IN_USE' })
  }
  expect(await inThread(link, hasSqlite)).toBe('REPLICA_IN_USE')
  expect(await inProcess(directory)).toBe('LEVEL_LOCKED')
  await storage.close()
  expect(await inProcess(directory)).toBe('opened')
  await (await openNodeStorage(link)).close()
}

test('a second attempt in the same process - is rejected, and leaves the directory locked', {
  tags: 'ci',
}, async () => {
  await expectExclusive({ hasSqlite: true })
})

test('a runtime without SQLite - also rejects a second attempt, and leaves the directory locked', async () => {
  const { getBuiltinModule } = process
  const spy = vi
    .spyOn(process, 'getBuiltinModule')
    .mockImplementation((id) => (id === 'node:sqlite' ? undefined : getBuiltinModule(id)))
  onTestFinished(() => spy.mockRestore())
  await expectExclusive({ hasSqlite: false })
})
