import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { findConsul, startConsul, startStandIn } from '../processes/leader-stores.ts'
import { leaderOf, type Rqlited, RqlitedNodes } from '../processes/rqlited.ts'

const ROW = { columns: ['v'], types: ['integer'], values: [[1]] }

describe('rqlited', { timeout: 240_000 }, () => {
  test('one node - leads at once, and its data survives a kill', async () => {
    await using nodes = await RqlitedNodes.create()
    const node = (await nodes.add()).start(['-raft-snap', '2'])
    expect(await node.waitForLeader()).toEqual({ addr: node.raftAddress, node_id: '0' })
    expect((await node.status()).store.raft.state).toBe('Leader')
    expect(await node.execute('CREATE TABLE t (v INTEGER)')).toEqual({ results: [{}] })
    expect(await node.execute('INSERT INTO t VALUES (1)')).toEqual({
      results: [{ last_insert_id: 1, rows_affected: 1 }],
    })
    await node.until('a snapshot', async () => (await node.status()).store.raft.last_snapshot_index > 0)
    await node.kill()
    node.start(['-raft-snap', '2'])
    await node.waitForLeader()
    expect(await node.query('SELECT v FROM t')).toEqual({ results: [ROW] })
    expect(await node.stop()).toBe(0)
  })

  test('a node without a name - is named after its first address, and keeps the name', async () => {
    await using nodes = await RqlitedNodes.create()
    const node = await nodes.add()
    const name = node.raftAddress
    node.start(['-node-id', ''])
    expect(await node.waitForLeader()).toEqual({ addr: name, node_id: name })
    await node.kill()
    const [port] = await freePorts(1)
    node.raftAddress = `127.0.0.1:${port}`
    node.start(['-node-id', ''])
    await node.waitForLeader()
    await node.until('its new address', async () => (await node.members())[name]?.addr === node.raftAddress)
  })

  test('three nodes - start together with nothing but a Consul, and find each other again', async () => {
    const program = findConsul()
    await using consul = program === undefined ? await startStandIn() : await startConsul(program)
    await using nodes = await RqlitedNodes.create()
    const flags = ['-disco-mode', 'consul-kv', '-disco-config', `{"address": "${consul.address}"}`]
    const cluster = [await nodes.add(), await nodes.add(), await nodes.add()]
    for (const node of cluster) node.start([...flags, '-join-interval', '200ms'])
    for (const node of cluster) await node.waitForLeader()
    await cluster[0].waitForVoters(3)
    const leader = await leaderOf(cluster)
    await leader.kill()
    const others = cluster.filter((node) => node !== leader)
    const next = await others[0].until('another leader', async () => {
      const { leader: seen } = (await others[0].status()).store
      return others.find(({ id }) => id === seen?.node_id)
    })
    // A new node joins through the current leader.
    await next.until('its name in the store', async () => {
      const [{ Value }] = await (await fetch(`http://${consul.address}/v1/kv/rqlite/rqlite/leader`)).json()
      return JSON.parse(Buffer.from(Value, 'base64').toString()).addr === next.raftAddress
    })
    const late = (await nodes.add()).start(flags)
    await late.waitForLeader()
    expect(Object.keys(await late.members())).toHaveLength(4)
  })

  test('three nodes - join through leader and follower, redirect, fail over, restart without joining', async () => {
    await using nodes = await RqlitedNodes.create()
    // Host names work like IP addresses.
    const cluster = await nodes.addThree(['-raft-heartbeat-timeout', '5s'], 'localhost') // no stall causes an election
    const [first, second, third] = cluster
    const leader = { addr: first.raftAddress, node_id: '0' }
    for (const node of cluster) expect((await node.status()).store.leader).toEqual(leader)
    await second.execute('CREATE TABLE t (v INTEGER)', 'INSERT INTO t VALUES (1)')
    const redirected = await third.post('/db/execute?redirect', ['nonsense'])
    expect([redirected.status, redirected.headers.get('location')]).toEqual([
      301,
      `http://${first.apiAddress}/db/execute?redirect`,
    ])

    // Two of three voters continue.
    await first.kill()
    const successor = await second.until('another leader', async () => {
      const found = (await second.status()).store.leader
      return found !== undefined && found.addr !== '' && found.addr !== leader.addr && found
    })
    expect(await third.query('SELECT v FROM t', 'strong')).toEqual({ results: [ROW] })
    expect((await second.members())[0]).toMatchObject({ reachable: false, leader: false })
    first.start()
    expect(await first.waitForLeader()).toEqual(successor)

    await Promise.all(cluster.map((node) => node.kill()))
    for (const node of cluster) node.start()
    for (const node of cluster) await node.waitForLeader()
    expect(await third.query('SELECT v FROM t')).toEqual({ results: [ROW] })
  })

  test('listening everywhere - others are told the advertised addresses', async () => {
    await using nodes = await RqlitedNodes.create()
    const everywhere = (node: Rqlited): string[] => [
      ...['-http-addr', `0.0.0.0:${node.apiAddress.split(':')[1]}`, '-http-adv-addr', node.apiAddress],
      ...['-raft-addr', `0.0.0.0:${node.raftAddress.split(':')[1]}`, '-raft-adv-addr', node.raftAddress],
    ]
    const first = await nodes.add()
    const second = await nodes.add()
    first.start(everywhere(first))
    await first.waitForLeader()
    second.start([...everywhere(second), '-join', first.raftAddress])
    expect(await second.waitForLeader()).toEqual({ addr: first.raftAddress, node_id: '0' })
    for (const node of [first, second]) {
      await expect
        .poll(async () => (await second.members())[node.id])
        .toMatchObject({
          api_addr: `http://${node.apiAddress}`,
          addr: node.raftAddress,
          reachable: true,
        })
    }
  })

  test('a peers file - brings killed nodes back at other addresses', async () => {
    await using nodes = await RqlitedNodes.create()
    const cluster = await nodes.addThree()
    await cluster[0].execute('CREATE TABLE t (v INTEGER)', 'INSERT INTO t VALUES (1)')
    await Promise.all(cluster.map((node) => node.kill()))
    const ports = await freePorts(3)
    cluster.forEach((node, i) => {
      node.raftAddress = `127.0.0.1:${ports[i]}`
    })
    const peers = JSON.stringify(
      cluster.map(({ id, raftAddress }) => ({ id, address: raftAddress, non_voter: false })),
    )
    for (const node of cluster) await writeFile(join(node.dataDir, 'raft', 'peers.json'), peers)
    for (const node of cluster) node.start()
    for (const node of cluster) await node.waitForLeader()
    expect(await cluster[2].query('SELECT v FROM t')).toEqual({ results: [ROW] })
    for (const node of cluster) {
      expect(await readFile(join(node.dataDir, 'raft', 'peers.info'), 'utf8')).toBe(peers)
    }
  })
})
