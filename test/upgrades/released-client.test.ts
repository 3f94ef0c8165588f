/** The last release's client works with a node of this version, and the reverse. */
import { cp, mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { expectProgramToWork, PROGRAM } from '../cluster/manual-program.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { PREVIOUS, releasedProgram } from './released-program.ts'

const CURRENT = join(import.meta.dirname, '../..')

async function install(root: string, folder: string): Promise<void> {
  await mkdir(join(folder, 'node_modules'))
  await symlink(root, join(folder, 'node_modules/debros'))
}

test.for(['client', 'node'])("a program - works with the last release's %s", async (released) => {
  const { root, missing } = await releasedProgram(PREVIOUS)
  expect(missing).toBeUndefined()
  const folder = await temporaryDirectory('released-client')
  onTestFinished(() => removeDirectory(folder))
  await cp(PROGRAM, folder, { recursive: true })
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
  await install(released === 'node' ? root : CURRENT, folder)
  await install(released === 'client' ? root : CURRENT, join(folder, 'client'))
  await expectProgramToWork(folder)
})
