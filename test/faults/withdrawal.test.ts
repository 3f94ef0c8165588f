/** See `cluster/withdrawal/scenario.ts`. Here the follower's process is stopped, so its clock jumps as well. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { expectWithdrawn } from '../cluster/withdrawal/scenario.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

test('withdrawal - holds on a node whose process was stopped', { timeout: 240_000 }, async () => {
  const credentials = { username: 'operator', password: 'a password' }
  const users = [
    { ...credentials, perms: ['all'] },
    { username: '*', perms: ['join', 'ready', 'status'] },
  ]
  const file = join(temporaryDirectory(), 'users.json')
  writeFileSync(file, JSON.stringify(users), { mode: 0o600 })
  await using cluster = await ProcessCluster.start({
    flags: [...STEADY_LEADER, '--auth-file', file, '--gateway-addr', '127.0.0.1:0'],
  })
  const leader = await cluster.leader()
  const follower = cluster.nodes.find((node) => node !== leader)
  const addressesOf = async (node) => ({
    api: node.url,
    gateway: (
      await (
        await fetch(`${node.url}/console/api/session`, {
          method: 'POST',
          headers: { authorization: `Basic ${btoa('operator:a password')}` },
        })
      ).json()
    ).places.gateway,
    peer: `/ip4/${node.clientAddress.replace(':', '/tcp/')}`,
  })
  await using operator = newClient({
    appName: 'default',
    bootstrapPeers: [leader.clientAddress],
    credentials,
  })
  const rig = {
    leader: await addressesOf(leader),
    follower: await addressesOf(follower),
    operator,
    caughtUp: () => cluster.converged(),
    pause: async () => {
      follower.pause()
      return () => follower.resume()
    },
  }
  for (const [i, kind] of ["a wallet's grant", "a wallet's grant, down to rows", 'an API key'].entries())
    await expectWithdrawn(rig, kind, `withdrawn${i}`)
})
