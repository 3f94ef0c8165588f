/** The report of a release says everything that a reader needs, and a release is refused without it. */
import { expect, test } from 'vitest'
import { reportPath, reportProblem, UNRELEASED } from '../../../scripts/release-faults.ts'
import { CHECKS } from '../../faults/suite/checks.ts'
import { matrix } from '../../faults/suite/matrix.ts'
import { parseOptions } from '../../faults/suite/options.ts'
import { releaseReportOf } from '../../faults/suite/report/release.ts'

const COMMIT = 'ab'.repeat(20)
const about = { version: '1.2.3', commit: COMMIT, isChanged: false, machine: '2 x a | b', node: 'v24.0.0' }
const session = { startedAt: '2026-01-01', minutes: 60.4, command: 'npm run faults -- --x', seed: 7, about }
const options = { workloads: ['registers'], nemeses: ['kill'], nodes: 5, seconds: 60, seed: 8 }
const windows = [{ name: 'kill', what: 'node1 killed', from: 0, until: 9, impaired: [1] }]
const verdicts = [{ check: 'registers', name: 'kv', basis: 'x', result: { verdict: 'ok' } }] as const
const record = { options, startedAt: '', healedAt: 9, done: 1_234, windows, usage: [], verdicts }
const rows = [{ folder: '1-kill', options, run: { code: 0, record } }]
const PATH = 'docs/internals/faults/1.2.3.md'
const report = releaseReportOf(rows, session, PATH)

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

const state = { text: report, version: '1.2.3', hasChangedSince: (commit: string) => commit !== COMMIT }

test('release report - allows the release of the program that it is about', () => {
  expect(reportProblem(state)).toBeUndefined()
})

test.each([
  ['none', { text: undefined }, 'there is no report'],
  ['one of another version', { version: '1.2.4' }, 'not about a commit of 1.2.4'],
  ['one from between releases', { text: releaseReportOf(rows, session, UNRELEASED) }, 'not about a commit'],
  ['one of an older program', { hasChangedSince: () => true }, 'has changed since'],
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

test('the matrix - has the nodes that a release needs in every run', () => {
  const runs = matrix(parseOptions(['--matrix', '--nodes', '5']))
  for (let i = 0; i < 10; i++) expect(runs.next().value.nodes).toBe(5)
})
