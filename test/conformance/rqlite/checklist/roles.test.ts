/** Promotion and demotion, and the other additions of rqlite 10.4 to 10.11. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect } from 'vitest'
import { leaderOf, type Rqlited, RqlitedNodes } from '../../../processes/rqlited.ts'
import { row } from '../harness/rows.ts'

const PATIENT = { timeout: 30_000 }
const hasVote = async (at: Rqlited, { id }: Rqlited) => (await at.members())[id].voter

async function change(at: Rqlited, path: string, id: unknown) {
  const response = await at.post(path, { id })
  return `${response.status} ${await response.text()}`.trim()
}

describe('roles', () => {
  row(
    97,
    'through a follower, also for the leader, and lasting over restarts',
    async () => {
      await using nodes = await RqlitedNodes.create()
      const all = await nodes.addThree()
      const first = await leaderOf(all)
      const [second, third] = all.filter((node) => node !== first)
      for (const _ of ['once', 'again']) expect(await change(second, '/demote', first.id)).toBe('200')
      expect(await hasVote(second, first)).toBe(false)
      for (const _ of ['once', 'again']) expect(await change(first, '/promote', first.id)).toBe('200')
      expect(await hasVote(first, first)).toBe(true)
      expect(await change(first, '/promote', 'nobody')).toBe(
        '404 {"results":[],"error":"node not found in cluster"}',
      )
      expect(await change(first, '/demote', 7)).toMatch(/^400/)

      const restart = async (...flags: string[]) => {
        await third.kill()
        await third.start([...flags, '-join', first.raftAddress]).waitForLeader()
      }
      // It is down meanwhile, so its own log still shows it as a voter.
      await third.kill()
      await expect.poll(() => change(first, '/demote', third.id), PATIENT).toBe('200')
      expect(await change(first, '/promote', third.id)).toMatch(/^503 .*does not respond/)
      await restart()
      expect(await third.execute('CREATE TABLE t (a)')).toEqual({ results: [{}] })
      expect(await hasVote(first, third)).toBe(false)
      await restart('-raft-non-voter')
      expect(await change(first, '/promote', third.id)).toBe('200')
      await restart('-raft-non-voter')
      expect(await third.execute('DROP TABLE t')).toEqual({ results: [{}] })
      expect(await hasVote(first, third)).toBe(true)
    },
    { timeout: 300_000 },
  )

  row(97, 'a demotion that would lose the quorum is refused', async () => {
    await using nodes = await RqlitedNodes.create()
    const all = await nodes.addThree()
    const leader = await leaderOf(all)
    const [follower, dead] = all.filter((node) => node !== leader)
    await dead.kill()
    expect(await change(follower, '/demote', follower.id)).toMatch(/^503 .*no majority would be left/)
    expect(await change(follower, '/demote', dead.id)).toBe('200')
    expect(await change(follower, '/demote', follower.id)).toBe('200')
    expect(await change(follower, '/demote', leader.id)).toMatch(/^500 .*the last voter/)
    expect(await follower.execute('CREATE TABLE t (a)')).toEqual({ results: [{}] })
  })

  row(97, 'two demotions at once cannot lose it either', async () => {
    await using nodes = await RqlitedNodes.create()
    const all = await nodes.addThree()
    const dead = (await nodes.add()).start(['-join', all[0].raftAddress])
    await dead.waitForLeader()
    await all[0].waitForVoters(4)
    await dead.kill()
    const leader = await leaderOf(all)
    const outcomes = all.filter((node) => node !== leader).map(({ id }) => change(leader, '/demote', id))
    expect((await Promise.all(outcomes)).map((one) => one.slice(0, 3)).sort()).toEqual(['200', '503'])
    expect(await leader.execute('CREATE TABLE t (a)')).toEqual({ results: [{}] })
  })

  row(97, 'a node that would not send changes is not promoted', async () => {
    await using nodes = await RqlitedNodes.create()
    const leader = (await nodes.add()).start(['-cdc-config', 'stdout'])
    await leader.waitForLeader()
    const replica = (await nodes.add()).start(['-raft-non-voter', '-join', leader.raftAddress])
    await replica.waitForLeader()
    expect(await change(replica, '/promote', replica.id)).toMatch(/^500 .*CDC would stop/)
  })

  row(99, 'the new ones are accepted, statements are logged, and each route has its permission', async () => {
    await using nodes = await RqlitedNodes.create()
    const auth = join(nodes.directory, 'auth.json')
    const users = ['optimize', 'promote', 'demote'].map((name) => ({
      username: name,
      password: 'p',
      perms: [name],
    }))
    const anyone = { username: '*', perms: ['status', 'ready', 'join', 'query', 'cdc-hwm-update'] }
    writeFileSync(auth, JSON.stringify([...users, anyone]))
    const flags = '-write-queue-retry 3 -cdc-as a -node-max-request-size 9 -http-pprof -query-log stderr'
    const all = await nodes.addThree(['-auth', auth, ...flags.split(' ')])
    const leader = await leaderOf(all)
    const follower = all.find((node) => node !== leader)
    for (const { username } of users)
      for (const path of ['db/optimize', 'promote', 'demote']) {
        const headers = { authorization: `Basic ${btoa(`${username}:p`)}` }
        const { status } = await follower.fetch(`/${path}`, {
          method: 'POST',
          headers,
          body: '{"id":"nobody"}',
        })
        expect(status, `${username} ${path}`).toBe(
          !path.endsWith(username) ? 401 : username === 'optimize' ? 200 : 404,
        )
      }
    await leader.query("SELECT 'private' AS logged")
    await expect.poll(() => leader.output, PATIENT).toContain('AS logged')
    expect(leader.output).not.toContain('private')
    expect(leader.output).toMatch(/-write-queue-retry.*applied only once/)
  })
})
