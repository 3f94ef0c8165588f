import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { releasedVersions, versionProblem } from '../../../scripts/release-version.ts'
import { RELEASES } from '../../../scripts/releases.ts'

const FIRST = '## 0.1.0 - 2026-11-28\n\nThe first.\n'
const SECOND = `## 9.0.0 - 2027-01-31\n\n${FIRST}`
const STATE = { version: '9.0.0', lockVersion: '9.0.0', changelog: SECOND, head: 'abc123', tagged: '' }

test('release version - the next one can be released, even again from its own commit', () => {
  expect(versionProblem(STATE)).toBeUndefined()
  expect(versionProblem({ ...STATE, tagged: 'abc123' })).toBeUndefined()
})

test.each([
  ['changes after a release, whose version is still there', { version: '0.1.0' }, 'Raise the version'],
  ['changes without a date', {}, 'give them the title "## 9.0.0 - "'],
])('release version - refuses %s', (_, state, problem) => {
  const changelog = `## Unreleased\n\nNew.\n\n${FIRST}`
  expect(versionProblem({ ...STATE, changelog, ...state })).toContain(problem)
})

test.each([
  ['a version without a section in the changelog', { changelog: FIRST }, 'the changelog is 0.1.0'],
  ['an old lock file', { lockVersion: '0.1.0' }, '--package-lock-only'],
  ['a version that another commit has', { tagged: 'def456' }, 'as commit def456'],
  [
    'changes under the first release, which has no tag',
    { version: '0.1.0', lockVersion: '0.1.0', changelog: FIRST },
    'as commit 5bd3c95',
  ],
])('release version - refuses %s', (_, state, problem) => {
  expect(versionProblem({ ...STATE, ...state })).toContain(problem)
})

test('release version - the changelog has the first release', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')
  expect(releasedVersions(changelog)).toContain('0.1.0')
})

test.each(RELEASES.filter(({ version }) => version))(
  'release version - $version is released, even in a clone without tags',
  ({ version, commit }) => {
    const state = { ...STATE, version, lockVersion: version, changelog: `## ${version} - 2026-12-28\n` }
    expect(versionProblem(state)).toContain(`released already, as commit ${commit}`)
  },
)
