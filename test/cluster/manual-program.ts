import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

/** The program that was written from the last release's manual. */
export const PROGRAM = join(import.meta.dirname, '../fixtures/released-program')

/** Runs the program, or a copy of it in `folder`. */
export async function expectProgramToWork(folder = PROGRAM): Promise<void> {
  const directory = await temporaryDirectory('released-program')
  onTestFinished(() => removeDirectory(directory))
  const args = [join(folder, 'main.ts'), directory, ...(await freePorts(2)).map(String)]
  const running = promisify(execFile)(process.execPath, args)
  onTestFinished(() => void running.child.kill())
  expect((await running).stdout).toBe('the program works\n')
}
