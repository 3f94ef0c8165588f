import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openCatchUpFiles, promised } from '../../../../src/raft/index.ts'
import { command } from '../driver-bench.ts'

test('catch-up files - corruption is noticed, nothing outlives a process, and a full disk is spared', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-catch-up-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const path = join(directory, '7')
  const entries = [command(7, 2), command(8, 3)]
  const files = await openCatchUpFiles(directory, 0)
  const read = () => promised<unknown>((done) => files.read(7, done))
  await promised((done) => files.write(7, entries, done))
  expect(await read()).toMatchObject(entries.map(({ index, term, data }) => ({ index, term, data })))
  const content = await readFile(path)
  await writeFile(path, content.fill(1, content.length - 1))
  await expect(read()).rejects.toThrow('checksum')

  const next = await openCatchUpFiles(directory, Number.POSITIVE_INFINITY)
  await expect(promised((done) => next.write(7, entries, done))).rejects.toThrow('nearly full')
  expect(existsSync(path)).toBe(false)
  await next.close()
  expect(existsSync(directory)).toBe(false)
})
