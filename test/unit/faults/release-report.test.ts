/** The report of a release says everything that a reader needs, and a release is refused without it. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import {
  LATE_FIXES_COMMAND,
  recordLateFixes,
  reportPath,
  reportProblem,
  UNRELEASED,
} from '../../../scripts/release-faults.ts'
import { CHECKS } from '../../faults/suite/checks.ts'
import { matrix } from '../../faults/suite/matrix.ts'
import { parseOptions } from '../../faults/suite/options.ts'
import { releaseReportOf } from '../../faults/suite/report/release.ts'

const root = mkdtempSync(join(tmpdir(), 'debros-release-report-'))
afterAll(() => rmSync(root, { recursive: true }))

function git(...args) {
  const settings = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false']
  return execFileSync('git', [...settings, ...args], { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim()
}

function write(path, text) {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), text)
}

function commit(subject, files = {}) {
  for (const [path, text] of Object.entries(files)) write(path, text)
  git('add', '--all')
  git('commit', '--message', subject)
  return git('rev-parse', 'HEAD')
}

const LOG = 'src/raft/log.ts'
const SOURCE = "/** Old. */\nexport const a: unknown = ['http://a', /a/, 1n, `\n// a\n`]\n"
git('init')
const COMMIT = commit('raft: begin', { [LOG]: SOURCE, 'src/sql/builds.json': '{}' })
const about = { version: '1.2.3', commit: COMMIT, isChanged: false, machine: '2 x a | b', node: 'v24.0.0' }
const session = { startedAt: '2026-01-01', minutes: 60.4, command: 'npm run faults -- --x', seed: 7, about }
const options = { workloads: ['registers'], nemeses: ['kill'], nodes: 5, seconds: 60, seed: 8 }
const windows = [{ name: 'kill', what: 'node1 killed', from: 0, until: 9, impaired: [1] }]
const verdicts = [{ check: 'registers', name: 'kv', basis: 'x', result: { verdict: 'ok' } }] as const
const record = { options, startedAt: '', healedAt: 9, done: 1_234, windows, usage: [], verdicts }
const rows = [{ folder: '1-kill', options, run: { code: 0, record } }]
const PATH = 'docs/internals/faults/1.2.3.md'
const report = releaseReportOf(rows, session, PATH)
const REPORTED = commit('docs: add the report', { [PATH]: report })

beforeEach(() => {
  git('reset', '--hard', REPORTED)
  git('clean', '--force', '-d')
})

test('release report - names version, commit, machine, seed and duration, and each check with its limits', () => {
  for (const text of [COMMIT, '60 minutes', '| Seed | 7 |', '2 x a \\| b', '1,234 operations', '--seed 8']) {
    expect(report).toContain(text)
  }
  const { claim, misses } = CHECKS.registers
  expect(report).toContain(`| registers | passed 1 x | ${claim} | ${misses} |`)
  expect(report).toContain('These checks had nothing to judge: list-append, porcupine,')
})

test('release report - is for one version, or for the time between releases', () => {
  expect(reportPath('1.2.3', '## 1.2.3 - 2026-01-01\n')).toBe(PATH)
  expect(reportPath('1.2.3', '## Unreleased\n\n## 1.2.3 - 2026-01-01\n')).toBe(UNRELEASED)
})

const state = { text: report, version: '1.2.3', root }

test('release report - allows the release of the program that it is about', () => {
  expect(reportProblem(state)).toBeUndefined()
})

test.each([
  ['none', { text: undefined }, 'there is no report'],
  ['one of another version', { version: '1.2.4' }, 'not about a commit of 1.2.4'],
  ['one from between releases', { text: releaseReportOf(rows, session, UNRELEASED) }, 'not about a commit'],
  [
    'one of an unknown commit',
    { text: report.replaceAll(COMMIT, 'ab'.repeat(20)) },
    'not in the history of HEAD',
  ],
  [
    'one with changes that nobody has',
    { text: releaseReportOf(rows, { ...session, about: { ...about, isChanged: true } }, PATH) },
    'not about a commit',
  ],
  [
    'one of a short run',
    { text: releaseReportOf(rows, { ...session, minutes: 3 }, PATH) },
    '5 nodes and 3.0 minutes',
  ],
  [
    'one with a failure',
    { text: releaseReportOf([{ folder: 'x', options, run: { code: 1, record } }], session, PATH) },
    'failed: fix that first',
  ],
])('release report - a release is refused with %s', (_, change, problem) => {
  expect(reportProblem({ ...state, ...change })).toContain(problem)
})

const kept = () => readFileSync(join(root, PATH), 'utf8')
const problemNow = (text = kept()) => reportProblem({ ...state, text })
const recordNow = (passes = () => true) => recordLateFixes({ root, path: PATH, version: '1.2.3' }, passes)
const fix = (n) => commit(`raft: fix ${n}`, { [LOG]: `${SOURCE}export const b = ${n}\n` })

test.each([
  ['the command line', { 'src/cli/main.ts': 'run()' }],
  ['the console', { 'src/console/app.tsx': 'run()' }],
  ['tests', { 'test/a.ts': 'run()' }],
  ['comments', { [LOG]: SOURCE.replace('Old.', 'New,\n * and longer.').replace('1n,', '1n, // One.\n') }],
])('late fixes - a release may follow its report by changes to %s', (_, files) => {
  commit('change', files)
  expect(problemNow()).toBeUndefined()
  const run = vi.fn()
  expect(recordNow(run)).toBeUndefined()
  expect(run).not.toHaveBeenCalled()
})

test.each([
  ['a string that looks like a comment', { [LOG]: SOURCE.replace('//a', '//b') }],
  ['a template that looks like a comment', { [LOG]: SOURCE.replace('// a', '// b') }],
  ['a regular expression', { [LOG]: SOURCE.replace('/a/,', '/b/,') }],
  ['a type', { [LOG]: SOURCE.replace('unknown', 'object') }],
  ['a comment that does not end', { [LOG]: `${SOURCE}/*` }],
  ['a file that is not TypeScript', { 'src/sql/builds.json': '[]' }],
  ['a new file in a folder that begins like cli', { 'src/client/a.ts': '' }],
  ['code together with the command line', { 'src/cli/main.ts': 'run()', [LOG]: '' }],
])('late fixes - %s is one', (_, files) => {
  const id = commit('change', files)
  expect(problemNow()).toContain(`${id} change`)
})

test('late fixes - a file that moves to the command line is one', () => {
  rmSync(join(root, LOG))
  const id = commit('move', { 'src/cli/log.ts': SOURCE })
  expect(problemNow()).toContain(id)
})

test('late fixes - the check names exactly the missing ones, until a quick run records them', () => {
  const first = fix(1)
  const head = commit('cli: change', { 'src/cli/main.ts': 'run()' })
  expect(problemNow()).toContain(LATE_FIXES_COMMAND)
  expect(problemNow().split('\n').slice(1)).toEqual([`  ${first} raft: fix 1`])
  expect(recordNow()).toBeUndefined()
  expect(kept()).toContain(`passed on commit ${head}`)
  commit('docs: list late fixes')
  expect(problemNow()).toBeUndefined()

  const second = fix(2)
  expect(problemNow().split('\n').slice(1)).toEqual([`  ${second} raft: fix 2`])
  expect(recordNow()).toBeUndefined()
  expect(problemNow()).toBeUndefined()
  const [before, ...sections] = kept().split('\n## Late fixes\n')
  expect(before).toBe(report)
  expect(sections).toEqual([expect.stringContaining(`- ${first} raft: fix 1\n- ${second} raft: fix 2\n`)])
})

test('late fixes - one counts only if it is listed, and the quick run included it', () => {
  const [first, second] = [fix(1), fix(2)]
  recordNow()
  expect(problemNow(kept().replace(`- ${first} raft: fix 1\n`, ''))).toContain(first)
  for (const other of [first, 'ab'.repeat(20)]) {
    expect(problemNow(kept().replace(`on commit ${second}`, `on commit ${other}`))).toContain(second)
  }
})

test.each([
  ['a run that fails', () => {}, () => false, 'did not pass'],
  ['a change that is not committed', () => write(LOG, ''), () => true, 'commit your changes'],
  ['a source file that is not committed', () => write('src/a.ts', ''), () => true, 'commit your changes'],
  ['a commit during the run', () => {}, () => fix(2) !== '', 'changed during'],
])('late fixes - nothing is recorded after %s', (_, prepare, passes, problem) => {
  fix(1)
  prepare()
  expect(recordNow(passes)).toContain(problem)
  expect(kept()).toBe(report)
})

test('the matrix - has the nodes that a release needs in every run', () => {
  const runs = matrix(parseOptions(['--matrix', '--nodes', '5']))
  for (let i = 0; i < 10; i++) expect(runs.next().value.nodes).toBe(5)
})
