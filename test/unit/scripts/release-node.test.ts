import { expect, test } from 'vitest'
import { listingArguments, nodeProblem } from '../../../scripts/release-node.ts'

test('release node - asks for the pinned major version', () => {
  expect(listingArguments('24.21.0')).toContain('node@24')
})

test.each([
  ['the newest, in any order', ['24.21.0', '24.9.0', '24.20.5']],
  ['the only version, which npm prints without an array', '24.21.0'],
  ['older than a prerelease or another major version', ['24.21.0', '24.22.0-rc.1', '26.0.0']],
])('release node - accepts a pin that is %s', (_, listed) => {
  expect(nodeProblem('24.21.0', JSON.stringify(listed))).toBeUndefined()
})

test.each([
  ['24.21.0', ['24.24.0', '24.21.0', '24.9.0'], '24.24.0'],
  ['24.9.0', ['24.10.0', '24.9.0'], '24.10.0'],
  ['24.21.0', ['24.21.0', '24.21.1'], '24.21.1'],
])('release node - rejects %s among %j', (pinned, listed, newest) => {
  expect(nodeProblem(pinned, JSON.stringify(listed))).toContain(`--save-exact node@${newest}`)
})

test.each([
  ['npm prints nothing', '24.21.0', ''],
  ['npm fails', '24.21.0', '{"error":{"code":"ECONNREFUSED"}}'],
  ['the pin is a range', '24.x', '["24.21.0"]'],
])('release node - fails if %s', (_, pinned, listing) => {
  expect(nodeProblem(pinned, listing)).toContain('npm does not list')
})
