/** Within this package, the program's imports of `debros` refer to the exports of `dist`. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { expectProgramToWork, PROGRAM } from './manual-program.ts'

const TSC = join(import.meta.dirname, '../../node_modules/.bin/tsc')

test("a program from the last release's manual - compiles", async () => {
  const compiled = await promisify(execFile)(TSC, ['-p', PROGRAM]).catch((error) => error)
  expect(compiled.stdout).toBe('')
})

test("a program from the last release's manual - runs", () => expectProgramToWork())
