/**
 * A leader that was replaced without noticing. It must not use its own data to answer requests that promise current
 * results.
 */
import { expect, test } from 'vitest'
import { createDatabaseClient, newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir, type NodeOptions } from '../../src/index.ts'

const TIMEOUT_MS = 120_000
const WAIT = { timeout: TIMEOUT_MS }

const key = new TextEncoder().encode('key')
const textOf = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes)

/** Three nodes. The first one leads, can be cut off, and would take a minute to notice. */
async function startNodes(): Promise<{
  nodes: [DebrosNode, ...DebrosNode[]]
  cut: (isCut: boolean) => void
}> {
  const clusterSecret = 'a secret of this test cluster only'
  let isCut = false
  const start = async (options: Partial<NodeOptions>): Promise<DebrosNode> =>
    createNode({ dataDir: new MemoryDataDir(), clusterSecret, joinIntervalMs: 50, http: {}, ...options })
  const others: DebrosNode[] = []
  const first = await start({
    raft: { electionTimeoutMs: 60_000 },
    gateway: {},
    linkFilter: (peerId) => !(isCut && others.some((other) => other.peerId === peerId)),
  })
  for (let i = 0; i < 2; i++) {
    const joinAddresses = [first.raftAddress]
    const raft = { heartbeatMs: 50, electionTimeoutMs: 300 }
    others.push(
      await start({ joinAddresses, raft, linkFilter: (peerId) => !(isCut && peerId === first.peerId) }),
    )
  }
  const members = async () => (await first.cluster.status()).members.filter(({ voter }) => voter).length
  await expect.poll(members, WAIT).toBe(3)
  return {
    nodes: [first, ...others],
    cut: (is) => {
      isCut = is
    },
  }
}

/** Whether the second node knows a leader other than the first. */
function hasLeaderBut(old: DebrosNode, node: DebrosNode): boolean {
  const leader = node.cluster.leader()
  return leader !== undefined && leader.id !== old.id
}

test('deposed leader - answers nothing that has to be current', async () => {
  const { nodes, cut } = await startNodes()
  try {
    const [old, successor] = nodes as [DebrosNode, DebrosNode]
    await old.database.execute(['CREATE TABLE t (v)', "INSERT INTO t VALUES ('old')"])
    await old.storage.put(key, new TextEncoder().encode('old'))

    await using client = newClient({ appName: 'default', bootstrapPeers: old.multiaddrs })
    const overHttp = createDatabaseClient({ urls: [`${old.apiUrl}`], timeoutMs: 700 })
    const { text: apiKey } = await old.identity.issue()
    const atGateway = async (): Promise<unknown> => {
      const response = await fetch(`${old.gatewayUrl}/v1/db/query`, {
        method: 'POST',
        headers: { 'x-api-key': apiKey },
        body: JSON.stringify({ sql: 'SELECT v FROM t' }),
        signal: AbortSignal.timeout(700),
      })
      if (!response.ok) throw new Error(String(response.status))
      return await response.json()
    }
    await expect.poll(atGateway, WAIT).toMatchObject({ rows: [['old']] })

    cut(true)
    await expect.poll(() => hasLeaderBut(old, successor), WAIT).toBe(true)
    await successor.database.execute(["UPDATE t SET v = 'new'"])
    await successor.storage.put(key, new TextEncoder().encode('new'))

    expect((await old.cluster.status()).raft.state).toBe('Leader')
    expect(textOf((await old.storage.get(key, { level: 'weak' }))?.value)).toBe('old')

    const stale = await client.database().query('SELECT v FROM t', [], { level: 'weak' })
    expect(stale.values).toEqual([['old']])

    const soon = { timeoutMs: 700 }
    const linearizable = { ...soon, level: 'linearizable' } as const
    const get = async (path: string): Promise<string> => {
      const response = await fetch(`${old.apiUrl}${path}`)
      if (!response.ok) throw new Error(String(response.status))
      return await response.text()
    }
    // rqlite's API keeps rqlite's default.
    expect(await get('/db/query?q=SELECT%20v%20FROM%20t')).toContain('old')
    const asked = {
      'database.query': old.database.query('SELECT v FROM t', [], soon),
      'database.rows': Array.fromAsync(old.database.rows('SELECT v FROM t', [], soon)),
      'the client': client.database().query('SELECT v FROM t', [], soon),
      'the HTTP client': overHttp.query('SELECT v FROM t'),
      'the gateway': atGateway(),
      'storage.get': old.storage.get(key, soon),
      'storage.exists': old.storage.exists(key, linearizable),
      'storage.list': old.storage.list(linearizable),
      'storage.put': old.storage.put(key, key, soon),
      'database.query, linearizable': old.database.query(['SELECT v FROM t'], linearizable),
      'database.query, strong': old.database.query(['SELECT v FROM t'], { ...soon, level: 'strong' }),
      'database.request, linearizable': old.database.request(['SELECT v FROM t'], linearizable),
      'database.execute': old.database.execute(['DELETE FROM t'], soon),
      'database.backup': old.database.backup(soon),
      'cluster.sync': old.cluster.sync(soon),
      'GET /db/query': get(
        '/db/query?level=linearizable&timeout=700ms&linearizable_timeout=700ms&q=SELECT%20v%20FROM%20t',
      ),
      'GET /db/backup': get('/db/backup?timeout=700ms'),
      'GET /readyz?sync': get('/readyz?sync&timeout=700ms'),
    }
    const ends = await Promise.allSettled(Object.values(asked))
    const answered = Object.keys(asked).filter((_, i) => ends[i]?.status === 'fulfilled')
    expect(answered).toEqual([])

    cut(false)
    await expect.poll(() => hasLeaderBut(old, old), WAIT).toBe(true)
    expect(textOf((await old.storage.get(key))?.value)).toBe('new')
    const { results } = await old.database.query(['SELECT v FROM t'], { level: 'linearizable' })
    expect(results).toMatchObject([{ values: [['new']] }])
  } finally {
    await Promise.all(nodes.map((node) => node.kill()))
  }
})
