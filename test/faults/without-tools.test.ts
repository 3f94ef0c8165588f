/** On a machine that has none of the tools, the fault suite still kills processes, and says what it left out. */
import { execFile } from 'node:child_process'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

const MAIN = join(import.meta.dirname, 'suite/main.ts')
const FLAGS = ['--experimental-transform-types', '--disable-warning=ExperimentalWarning']

test('faults - without any tools, processes are killed all the same', async () => {
  const directory = await temporaryDirectory('without-tools')
  try {
    await symlink('/usr/bin/env', join(directory, 'env'))
    const asked = [
      '--available',
      '--nemesis',
      'kill,split',
      '--workload',
      'kv',
      '--seconds',
      '5',
      '--seed',
      '1',
    ]
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [...FLAGS, MAIN, ...asked, '--out', join(directory, 'report')],
      { env: { ...process.env, PATH: directory, CI: '' } },
    )
    const [left, , made, passed] = stdout.trimEnd().split('\n').slice(-4)
    expect(left).toMatch(/^not possible here: split; missing: unshare \(util-linux\), /)
    expect(made).toMatch(/^faults made: \d+ kill$/)
    expect(passed).toBe('1 passed, 0 failed')
  } finally {
    await removeDirectory(directory)
  }
})
