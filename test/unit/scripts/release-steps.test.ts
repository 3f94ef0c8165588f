import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Passes } from '../../../scripts/release-passes.ts'
import { type Check, runSteps } from '../../../scripts/release-steps.ts'

const ALL = ['build', 'a', 'b']
const pass = () => undefined
const fail = () => 'failed'

function checkout(origin?: string) {
  const root = mkdtempSync(join(tmpdir(), 'release-steps-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd: root, stdio: 'pipe' })
  const commit = () => {
    git('add --all')
    git('-c user.name=a -c user.email=a@example.org commit --allow-empty -m a')
  }
  git(origin === undefined ? 'init' : `clone ${origin} .`)
  if (origin === undefined) commit()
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
  return {
    run,
    commit,
    change: (text = '') => void writeFileSync(file, text),
    revert: () => void rmSync(file),
    save: () => new Passes(root).save(['a', 'b']),
    clone: () => checkout(root),
  }
}

test('release check - resumes after an interruption or a failure, and always builds', () => {
  const { run } = checkout()
  expect(() => run({ b: () => expect.fail('interrupted') })).toThrow('interrupted')
  expect(run({ b: fail })).toEqual(['build', 'b'])
  expect(run()).toEqual(['build', 'b'])
  expect(run()).toEqual(['build'])
})

test('release check - skips nothing on request, with changes, or on a commit of other files', () => {
  const { run, commit, change } = checkout()
  run()
  expect(run({}, { fresh: true })).toEqual(ALL)
  change()
  expect(run()).toEqual(ALL)
  commit()
  expect(run()).toEqual(ALL)
  change('other content')
  commit()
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

test('release check - a named step is recorded if the same run builds', () => {
  const { run } = checkout()
  run({}, { only: ['build', 'b'] })
  expect(run()).toEqual(['build', 'a'])
})

test('release check - a clone resumes from the committed record, and adds to it', () => {
  const first = checkout()
  first.run({ b: fail })
  expect(first.save()).toEqual(['b'])
  first.commit()
  const second = first.clone()
  expect(second.run()).toEqual(['build', 'b'])
  expect(second.save()).toEqual([])
  second.commit()
  expect(second.clone().run()).toEqual(['build'])
})

test('release check - a committed pass ends with a failure, --fresh, or any other change', () => {
  const origin = checkout()
  origin.run()
  origin.save()
  origin.commit()
  const failed = origin.clone()
  failed.run({ a: fail }, { only: ['a'] })
  expect(failed.save()).toEqual(['a'])
  expect(origin.clone().run({}, { fresh: true })).toEqual(ALL)
  origin.change()
  origin.commit()
  expect(origin.clone().run()).toEqual(ALL)
  expect(origin.save()).toEqual(['a', 'b'])
})
