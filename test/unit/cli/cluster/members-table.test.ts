import { expect, test } from 'vitest'
import { formatMembers } from '../../../../src/cli/cluster/cluster-report.ts'
import type { ClusterMember } from '../../../../src/client/index.ts'

const REASON =
  'the request was not sent: cannot connect to /ip4/10.100.100.3/tcp/7001/p2p/12D3KooWNMhBSJSWyyhnZNWah6zqpfgXGwPo' +
  'nxVsBqx4oaXkLCvD: connection error 10.100.100.3:7001: connect ECONNREFUSED 10.100.100.3:7001'

const members = [1, 2, 3].map(
  (i): ClusterMember => ({
    id: `node-aB3dE7f${i}`,
    apiUrl: i === 3 ? '' : `http://10.100.100.${i}:5001`,
    address: `10.100.100.${i}:7001`,
    version: i === 3 ? '' : '0.1.0',
    voter: true,
    leader: i === 1,
    reachable: i !== 3,
    time: i === 3 ? undefined : 0.0123,
    error: i === 3 ? REASON : '',
  }),
)

const widthOf = (text: string): number => Math.max(...text.split('\n').map((line) => line.length))

test('members - a member that does not answer does not widen the table', () => {
  const text = formatMembers(members, { colors: false })
  expect(widthOf(text)).toBeLessThanOrEqual(90)
  expect(text).toContain('node-aB3dE7f3 is unreachable: connect ECONNREFUSED 10.100.100.3:7001')
})

test.each([
  [90, ['NODE', 'ROLE', 'RESPONDS', 'HTTP API', 'RAFT ADDRESS', 'VERSION']],
  [80, ['NODE', 'ROLE', 'RESPONDS', 'HTTP API', 'RAFT ADDRESS']],
  [70, ['NODE', 'ROLE', 'RESPONDS', 'HTTP API']],
  [40, ['NODE', 'ROLE', 'RESPONDS']],
  [10, ['NODE', 'ROLE', 'RESPONDS']],
])('members - a terminal of %i columns shows what fits', (terminalColumns, head) => {
  for (const colors of [false, true]) {
    const [first = ''] = formatMembers(members, { colors, terminalColumns }).split('\n')
    expect(first.split(/ {2,}/)).toEqual(head)
  }
})
