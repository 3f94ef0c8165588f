/** The terminal sends SIGINT to the whole process group, and `npm` passes it on, so the bench gets it twice. */
import { once } from 'node:events'
import { chmod, mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { removeDirectory, spawnTracked, temporaryDirectory } from '../../processes/children.ts'

const BENCH = join(import.meta.dirname, '../../../bench/main.ts')

test('interrupted - removes what it made, however many signals come', async () => {
  const directory = await temporaryDirectory('interrupted-test')
  const [bin, data] = [join(directory, 'bin'), join(directory, 'data')]
  await mkdir(bin)
  await mkdir(data)
  // The bench is interrupted while it fetches a peer. This fake apt leaves many files behind and never ends.
  const apt = 'touch $(seq 5000); echo ready > ../ready; exec sleep 60'
  await writeFile(join(bin, 'apt-get'), `#!/bin/sh\nPATH=/usr/bin:/bin\n${apt}\n`)
  await chmod(join(bin, 'apt-get'), 0o755)
  const env = { PATH: bin, TMPDIR: data, XDG_CACHE_HOME: join(directory, 'cache') }
  const bench = spawnTracked(process.execPath, ['--no-warnings', BENCH, 'writes', '--fetch-peers'], { env })
  await expect.poll(() => readdir(data)).toContain('ready')

  const exit = once(bench, 'exit')
  const signals = setInterval(() => bench.kill('SIGINT'), 2)
  expect(await exit).toEqual([130, null])
  clearInterval(signals)
  expect(await readdir(data)).toEqual(['ready'])
  await removeDirectory(directory)
})
