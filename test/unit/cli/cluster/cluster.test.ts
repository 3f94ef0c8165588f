import { describe, expect, onTestFinished, test } from 'vitest'
import { Counters, DebrosError, NEWEST_LEVEL, silentLogger } from '../../../../src/base/index.ts'
import { createRqliteServer } from '../../../../src/server/rqlite/index.ts'
import { FakeNode, member } from '../../server/rqlite/fake-node.ts'
import { debros } from '../fake-io.ts'

/** The real HTTP API of a node whose answers the test defines. */
async function apiOf(node: FakeNode): Promise<string> {
  const server = createRqliteServer(
    { node: () => node, logger: silentLogger, counters: new Counters() },
    { host: '127.0.0.1', port: 0 },
  )
  await server.start()
  onTestFinished(() => server.stop())
  return server.address!.url
}

/** Three nodes. The first one leads and is asked. */
async function cluster(): Promise<{ node: FakeNode; api: string }> {
  const node = new FakeNode()
  const api = await apiOf(node)
  node.members = [
    member('node1', { leader: true, apiAddress: api }),
    member('node2', { apiAddress: '' }),
    member('node3', { voter: false, apiAddress: '' }),
  ]
  return { node, api }
}

function lead(node: FakeNode, leader: string): void {
  node.members = node.members.map((one) => ({ ...one, leader: one.id === leader }))
}

describe('cluster nodes', () => {
  test('table - roles, which nodes answer, and how many may still fail', async () => {
    const { node, api } = await cluster()
    node.members = [
      ...node.members,
      member('node4', {
        reachable: false,
        apiAddress: '',
        version: '',
        error: 'not sent: cannot connect to x: refused',
      }),
    ]
    const { code, out, error } = await debros(['cluster', 'nodes', '--api', api.replace('http://', '')])
    expect([code, error]).toEqual([0, ''])
    expect(out.split('\n').map((line) => line.trim().split(/ {2,}/))).toEqual([
      ['NODE', 'ROLE', 'RESPONDS', 'HTTP API', 'RAFT ADDRESS', 'VERSION'],
      ['node1', 'leader', 'in 2.0 ms', api, 'node1:7001', '0.1.0'],
      ['node2', 'follower', 'in 2.0 ms', 'node2:7001', '0.1.0'],
      ['node3', 'non-voter', 'in 2.0 ms', 'node3:7001', '0.1.0'],
      ['node4', 'follower', 'no', 'node4:7001'],
      [''],
      ['node4 is unreachable: refused'],
      [''],
      ['2 of 3 voters are reachable; none can fail without losing quorum'],
    ])
  })

  test.each<[string, boolean[], string]>([
    ['one', [true], '1 of 1 voter is reachable; none can fail without losing quorum'],
    ['three', [true, true, true], '3 of 3 voters are reachable; 1 can fail without losing quorum'],
    ['four', [true, true, true, true], '4 of 4 voters are reachable; 1 can fail without losing quorum'],
    [
      'two of four',
      [true, true, false, false],
      '2 of 4 voters are reachable: no quorum, so writes are unavailable; start or reconnect 1 more',
    ],
    [
      'one of five',
      [true, false, false, false, false],
      '1 of 5 voters is reachable: no quorum, so writes are unavailable; start or reconnect 2 more',
    ],
  ])('quorum - of %s', async (_, reachable, text) => {
    const { node, api } = await cluster()
    const connected = reachable.map((_, i) => `node${i}`)
    node.members = reachable.map((reached, i) => member(`node${i}`, { reachable: reached, connected }))
    const { out } = await debros(['cluster', 'nodes', '--api', api])
    expect(out.split('\n').at(-1)).toBe(text)
  })

  test('--json - the members', async () => {
    const { api } = await cluster()
    const { out } = await debros(['cluster', 'nodes', '--api', api, '--json'])
    expect(JSON.parse(out)).toEqual([
      expect.objectContaining({ id: 'node1', leader: true, voter: true, apiUrl: api, address: 'node1:7001' }),
      expect.objectContaining({ id: 'node2', leader: false, voter: true, reachable: true }),
      expect.objectContaining({ id: 'node3', voter: false }),
    ])
  })

  test('nothing there - is a failure', async () => {
    const { code, error } = await debros(['cluster', 'nodes', '--api', 'http://127.0.0.1:1'])
    expect([code, error]).toEqual([1, expect.stringMatching(/^debros: no node answers at http:/)])
  })
})

describe('cluster transfer-leader', () => {
  test('to a node - asks, waits until it leads, and says so', async () => {
    const { node, api } = await cluster()
    node.transfer = async () => {
      // The node that was asked learns of it a little later.
      setTimeout(() => lead(node, 'node2'), 20)
      return { leader: 'node2', servedBy: 'x' }
    }
    const { code, out, error } = await debros([
      ...['cluster', 'transfer-leader', '--to', 'node2', '--api', api, '--timeout', '5s'],
    ])
    expect([code, error]).toEqual([0, ''])
    expect(out).toBe(
      'node node1 is the leader; transferring leadership to node node2\nnode node2 is now the leader',
    )
    expect(node.asked).toEqual([{ transferTo: 'node2', timeoutMs: 5_000 }])
  })

  test('to anybody, as JSON', async () => {
    const { node, api } = await cluster()
    node.transfer = async () => {
      lead(node, 'node2')
      return { leader: 'node2', servedBy: 'x' }
    }
    const { out } = await debros(['cluster', 'transfer-leader', '--api', api, '--json'])
    expect(JSON.parse(out)).toEqual({ previous: 'node1', leader: 'node2' })
    expect(node.asked).toEqual([{ transferTo: undefined, timeoutMs: 30_000 }])
  })

  test('to the current leader - is done already', async () => {
    const { node, api } = await cluster()
    const { code, out } = await debros(['cluster', 'transfer-leader', '--to', 'node1', '--api', api])
    expect([code, out]).toEqual([0, 'node node1 is already the leader'])
    expect(node.asked).toEqual([])
  })

  test('to an unknown name - is refused, with the names that exist', async () => {
    const { node, api } = await cluster()
    const { code, error } = await debros(['cluster', 'transfer-leader', '--to', 'node22', '--api', api])
    expect(code).toBe(1)
    expect(error).toBe(
      'debros: there is no node node22 in this cluster. Did you mean node2? It has: node1, node2, node3',
    )
    expect(node.asked).toEqual([])
  })

  test('refused by the cluster - says why', async () => {
    const { node, api } = await cluster()
    node.transfer = async () => {
      throw new DebrosError('TRANSFER_TARGET_INVALID', 'node node3 has no vote, so it cannot lead')
    }
    const { code, error } = await debros(['cluster', 'transfer-leader', '--to', 'node3', '--api', api])
    expect([code, error]).toEqual([1, 'debros: stepdown: node node3 has no vote, so it cannot lead'])
  })

  test('without a leader - says so', async () => {
    const { node, api } = await cluster()
    lead(node, 'nobody')
    const { code, error } = await debros(['cluster', 'transfer-leader', '--api', api])
    expect([code, error]).toEqual([1, expect.stringContaining('knows no leader')])
  })
})

describe('cluster remove', () => {
  test('a running node - is removed; the output says what to do with it', async () => {
    const { node, api } = await cluster()
    node.remove = async () => {
      node.members = node.members.filter(({ id }) => id !== 'node2')
      return { removed: true, servedBy: 'x' }
    }
    const { code, out, error } = await debros(['cluster', 'remove', 'node2', '--api', api])
    expect([code, error]).toEqual([0, ''])
    expect(out.split('\n')).toEqual([
      'removing node node2',
      'node node2 is no longer a member; node node1 is the leader',
      '1 of 1 voter is reachable; none can fail without losing quorum',
      'node node2 is still running: stop it. If it restarts with a join address, it rejoins the cluster',
    ])
    expect(node.asked).toEqual([{ remove: 'node2', timeoutMs: 30_000 }])
  })

  // That node keeps its old list, which is out of date.
  test('the node that is asked - the others are asked how it went', async () => {
    const { node, api } = await cluster()
    const other = new FakeNode()
    other.members = [member('node2', { leader: true }), member('node3', { voter: false })]
    node.members = [
      member('node1', { leader: true, apiAddress: api }),
      member('node2', { apiAddress: await apiOf(other) }),
    ]
    const { code, out } = await debros(['cluster', 'remove', 'node1', '--api', api, '--json'])
    expect(code).toBe(0)
    expect(JSON.parse(out)).toMatchObject({
      removed: 'node1',
      leader: 'node2',
      members: [{}, { id: 'node3' }],
    })
  })

  test('an unknown one - is refused, with the names that exist', async () => {
    const { node, api } = await cluster()
    const { code, error } = await debros(['cluster', 'remove', 'elsewhere', '--api', api])
    expect([code, error]).toEqual([
      1,
      'debros: there is no node elsewhere in this cluster. It has: node1, node2, node3',
    ])
    expect(node.asked).toEqual([])
  })

  test('refused by the cluster - says why', async () => {
    const { node, api } = await cluster()
    node.remove = async () => {
      throw new DebrosError('RAFT_CONFIG_REJECTED', 'the last voter cannot be removed')
    }
    const { code, error } = await debros(['cluster', 'remove', 'node1', '--api', api])
    expect([code, error]).toEqual([1, 'debros: the last voter cannot be removed'])
  })
})

test.each([['nodes'], ['transfer-leader'], ['remove']])('cluster %s --help - shows how', async (command) => {
  const { code, out } = await debros(['cluster', command, '--help'])
  expect(code).toBe(0)
  expect(out).toContain(`$ debros cluster ${command}`)
  for (const option of ['--api <url|host:port>', '--timeout <duration>', '--json'])
    expect(out).toContain(option)
})

test('cluster - wrong use', async () => {
  expect(await debros(['cluster', 'remove'])).toMatchObject({
    code: 2,
    error: expect.stringContaining("'id'"),
  })
  expect(await debros(['cluster', 'node'])).toMatchObject({
    code: 2,
    error: expect.stringContaining('Did you mean nodes?'),
  })
})

describe('cluster finalize', () => {
  function reportLevel(node, featureLevel) {
    const { cluster } = node
    const status = async () => ({ ...(await cluster.status()), featureLevel })
    Object.defineProperty(node, 'cluster', {
      value: { ...cluster, featureLevel, status },
      configurable: true,
    })
  }

  test('says that there is no way back', async () => {
    const { node, api } = await cluster()
    reportLevel(node, NEWEST_LEVEL)
    const { code, out, error } = await debros(['cluster', 'finalize', '--api', api])
    expect([code, error]).toEqual([0, ''])
    expect(out).toBe(
      `the upgrade is final: all members run the new version, and none can be downgraded (feature level ${NEWEST_LEVEL})`,
    )
    expect(node.asked).toEqual([{ finalize: true, timeoutMs: 30_000 }])
  })

  test('success at a lower level - is a failure', async () => {
    const { node, api } = await cluster()
    reportLevel(node, 5)
    expect(await debros(['cluster', 'finalize', '--api', api])).toEqual({
      code: 1,
      out: '',
      error: expect.stringContaining('is at level 5'),
    })
  })

  test('status - shows that it is pending', async () => {
    const { node, api } = await cluster()
    const at = async (featureLevel) => {
      reportLevel(node, featureLevel)
      return (await debros(['status', '--api', api])).out
    }
    expect(await at(5)).toMatch(/Features: level 5; .* pending: run "debros cluster finalize --api http\S+"/)
    expect(await at(NEWEST_LEVEL)).toContain(`Features: level ${NEWEST_LEVEL}\n`)
  })

  test('a member that is behind - the reason is shown', async () => {
    const { node, api } = await cluster()
    node.finalize = async () => {
      throw new DebrosError('CLUSTER_VERSION_MIXED', 'node2 runs 0.1.0; nothing was done', {
        retryable: true,
      })
    }
    const { code, error } = await debros(['cluster', 'finalize', '--api', api])
    expect(code).toBe(1)
    expect(error).toContain('node2 runs 0.1.0; nothing was done')
  })
})
