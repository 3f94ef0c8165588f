/** The samples in the documents work as they stand, in a project that has debros installed. */
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { inOwnNetwork } from '../processes/own-network.ts'
import { runs } from '../runs.ts'
import { documentPages } from '../tidy/sources.ts'
import { ROOT } from './pages.ts'
import { COMPILER_OPTIONS, newProject, writePrograms } from './project.ts'

/** Only reached if something hangs, however busy the machine is. A release check runs the samples twice. */
const TIMEOUT_MS = 600_000 * runs(2, 1)
const TIMEOUT = { timeout: TIMEOUT_MS + 30_000 }

/** Rejects with the output if the program fails. */
async function run(command: readonly string[], cwd = ROOT): Promise<string> {
  const [program = '', ...args] = command
  const { stdout } = await promisify(execFile)(program, args, { cwd, timeout: TIMEOUT_MS }).catch(
    ({ stdout, stderr }) => {
      throw new Error(`${command.join(' ')}\n${stdout}${stderr}`)
    },
  )
  return stdout
}

function temporaryProject(): string {
  const project = newProject()
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  return project
}

test('samples - all run on the cluster of "make run", in the order of the pages', TIMEOUT, async () => {
  const main = [process.execPath, '--no-warnings', 'test/samples/main.ts']
  const output = await run(inOwnNetwork(main) ?? main)
  expect(output).toMatch(new RegExp(`^README.md, round ${runs(2, 1)}`, 'm'))
})

test('samples - those of the operating manual also run on a cluster with an app', {
  ...TIMEOUT,
  tags: 'release',
}, async () => {
  const pages = documentPages.filter((page) => page.startsWith('docs/operating/'))
  const main = [process.execPath, '--no-warnings', 'test/samples/main.ts', '--app', ...pages]
  expect(await run(inOwnNetwork(main) ?? main)).toContain('docs/operating/membership.md, round 1')
})

test(
  'samples - those in TypeScript compile with strict types, and the tests among them pass',
  TIMEOUT,
  async () => {
    const project = temporaryProject()
    const programs = writePrograms(project, documentPages)
    expect(programs.length).toBeGreaterThan(4)
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions: COMPILER_OPTIONS }))
    await run([join(ROOT, 'node_modules/.bin/tsc')], project)
    // Keeps Vitest from transforming the installed package as if it were source, which takes ten seconds.
    const config = 'export default { test: { server: { deps: { external: [/dist/] } } } }'
    writeFileSync(join(project, 'vitest.config.js'), config)
    const vitest = join(ROOT, 'node_modules/vitest/vitest.mjs')
    expect(await run([process.execPath, vitest, 'run', '--root', project], project)).toMatch(/1 passed/)
  },
)
