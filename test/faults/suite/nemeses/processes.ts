/** Processes that end or freeze. */
import { setTimeout as sleep } from 'node:timers/promises'
import { drawVictims, hold, type Nemesis, restart, shuffled, withVictims } from './nemesis.ts'

export const kill: Nemesis = {
  name: 'kill',
  what: 'SIGKILL to one node, the leader, a minority, a majority or all; started again after up to 5 s',
  needs: [],
  async strike(attack) {
    const drawn = await drawVictims(attack, ['one', 'leader', 'leader', 'minority', 'majority', 'all'])
    await withVictims(attack, 'kill', 'killed', drawn, async (victims) => {
      await Promise.all(victims.map((node) => node.kill()))
      await hold(attack, 0, 5_000)
      await restart(attack, victims)
    })
  },
}

export const pause: Nemesis = {
  name: 'pause',
  what: 'SIGSTOP to one node, the leader, a majority or all, for 0.1 to 60 s',
  needs: [],
  async strike(attack) {
    const drawn = await drawVictims(attack, ['one', 'leader', 'leader', 'majority', 'all'])
    await withVictims(attack, 'pause', 'paused', drawn, async (victims) => {
      for (const node of victims) node.pause()
      // Short pauses are the common case: a leader that was away for less than an election.
      const longest = attack.prng.chance(0.1) ? 60_000 : attack.prng.pick([500, 2_000, 5_000, 15_000])
      await hold(attack, 100, longest)
      for (const node of victims) node.resume()
      await Promise.all(victims.map((node) => attack.cluster.isReady(node)))
    })
  },
}

export const pauseLeader: Nemesis = {
  name: 'pause-leader',
  what: 'SIGSTOP to the leader for 6 to 9 s, so that it resumes long after it was replaced',
  needs: [],
  async strike(attack) {
    await withVictims(
      attack,
      'pause-leader',
      'paused',
      await drawVictims(attack, ['leader']),
      async (victims) => {
        for (const node of victims) node.pause()
        await hold(attack, 6_000, 9_000)
        for (const node of victims) node.resume()
        await Promise.all(victims.map((node) => attack.cluster.isReady(node)))
      },
    )
  },
}

export const restarts: Nemesis = {
  name: 'restarts',
  what: 'all nodes are stopped and started in a row, as in an upgrade',
  needs: [],
  async strike(attack) {
    for (const node of shuffled(attack.prng, attack.cluster.nodes)) {
      if (attack.signal.aborted) return
      await withVictims(attack, 'restarts', 'restarted', [node], async (victims) => {
        await Promise.all(victims.map((victim) => victim.stop()))
        await restart(attack, victims)
      })
      await sleep(200)
    }
  },
}

const ENTRIES_BETWEEN_OUTAGES = 500

export const outages: Nemesis = {
  name: 'outages',
  what: 'all nodes are stopped at once, by SIGTERM and SIGKILL in turn, so that each starts from its own files',
  needs: [],
  async strike(attack) {
    for (const how of ['stop', 'kill'] as const) {
      await afterWrites(attack)
      const verb = how === 'stop' ? 'stopped' : 'killed'
      await withVictims(attack, 'outages', verb, attack.cluster.nodes, async (victims) => {
        await Promise.all(victims.map((node) => node[how]()))
        await restart(attack, victims)
      })
    }
  },
}

/** Counts entries, not time, because a busy machine spends most of a run starting nodes. Also returns when the run ends. */
async function afterWrites({ cluster, signal }: Attack): Promise<void> {
  let first: number | undefined
  while (!signal.aborted) {
    const status = await cluster.nodes[0]?.status().catch(() => undefined)
    const index = status?.store.raft?.applied_index
    first ??= index
    if (first !== undefined && index !== undefined && index >= first + ENTRIES_BETWEEN_OUTAGES) return
    await sleep(500)
  }
}
