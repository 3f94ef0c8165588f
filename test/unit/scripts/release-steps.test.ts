import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type Check, runSteps } from '../../../scripts/release-steps.ts'

const ALL = ['build', 'a', 'b']
const pass = () => undefined
const fail = () => 'failed'

function checkout() {
  const root = mkdtempSync(join(tmpdir(), 'release-steps-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd: root, stdio: 'pipe' })
  const commit = () => void git('-c user.name=a -c user.email=a@example.org commit --allow-empty -m a')
  git('init')
  commit()
  /** Returns the steps that ran. */
  const run = ({ build = pass, a = pass, b = pass }: Record<string, Check> = {}, options = {}) =>
    runSteps(
      {
        build: { what: '', check: build, always: 'builds' },
        a: { what: '', check: a },
        b: { what: '', check: b },
      },
      { root, log: () => {}, ...options },
    )
      .filter(({ minutes }) => minutes !== undefined)
      .map(({ name }) => name)
  const file = join(root, 'new.ts')
  return { run, commit, change: () => void writeFileSync(file, ''), revert: () => void rmSync(file) }
}

test('release check - resumes after an interruption or a failure, and always builds', () => {
  const { run } = checkout()
  expect(() => run({ b: () => expect.fail('interrupted') })).toThrow('interrupted')
  expect(run({ b: fail })).toEqual(['build', 'b'])
  expect(run()).toEqual(['build', 'b'])
  expect(run()).toEqual(['build'])
})

test('release check - skips nothing on request, on another commit, or with changes', () => {
  const { run, commit, change } = checkout()
  run()
  expect(run({}, { fresh: true })).toEqual(ALL)
  commit()
  expect(run()).toEqual(ALL)
  change()
  expect(run()).toEqual(ALL)
})

test('release check - records no pass that may have tested other code', () => {
  const { run, change, revert } = checkout()
  run({ build: fail })
  run({ a: change, b: revert })
  run({}, { only: ['a'] })
  expect(run()).toEqual(ALL)
})

test('release check - a named step always runs, and its failure withdraws its pass', () => {
  const { run } = checkout()
  run()
  expect(run({ a: fail }, { only: ['a'] })).toEqual(['a'])
  expect(run()).toEqual(['build', 'a'])
})
