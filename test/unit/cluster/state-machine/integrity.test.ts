/** What a node does when the data of a member differs. */
import { expect, test } from 'vitest'
import type { IntegrityReport } from '../../../../src/api/index.ts'
import { Integrity } from '../../../../src/cluster/state-machine/integrity.ts'
import { DigestAnswer } from '../../../../src/wire/index.ts'

const SAME = { sql: 'a', kv: 'a', isScrubbed: true, isCorrupt: false }
const OTHER = { ...SAME, sql: 'b' }

/** The leader `a`, among members with these states. `events`: what it does about them. */
function leaderAmong(states: Record<string, typeof SAME>, { heirLeads = true } = {}) {
  const errors: object[] = []
  const events: string[] = []
  const done = Promise.withResolvers<void>()
  const consensus = {
    isLeader: true,
    leaderId: 'a',
    config: { voters: ['a', 'b', 'c'], members: Object.keys(states).map((id) => ({ id })) },
    propose: async () => {
      consensus.isLeader = false // one comparison is enough
      setImmediate(done.resolve)
      return { index: 9 }
    },
    transferLeadership: async (heirs: Map<string, number>) => {
      const [[to]] = [...heirs].sort(([, a], [, b]) => b - a)
      events.push(`transfer to ${to}`)
      consensus.leaderId = heirLeads ? to : 'somebody else'
    },
  }
  const components = {
    consensus,
    rpc: {
      handle: () => {},
      call: async ({ id }: { id: string }, method: string) => {
        if (method === 'cluster/repair') events.push(`repair ${id}`)
        return DigestAnswer.encode(states[id] ?? {})
      },
    },
    digests: { at: async () => states.a },
    scrub: { run: async () => {}, verdict: async () => states.a },
    replaceState: () => events.push('repair a'),
    logger: { debug: () => {}, error: (fields: object) => errors.push(fields) },
  }
  const integrity = new Integrity(components as never, { selfId: 'a', intervalMs: 1 })
  const compare = async () => {
    integrity.start()
    await done.promise
    await integrity.stop()
    return events
  }
  return { integrity, errors, compare }
}

const EQUAL: IntegrityReport = {
  ...{ index: 5, timeMs: 0, unchecked: [] },
  agreeing: ['a', 'b'],
  diverged: [],
}
const DIFFERENT: IntegrityReport = { ...EQUAL, index: 9, agreeing: ['reader', 'b', 'c'], diverged: ['a'] }

test('integrity - members that differ are named in the log, once', () => {
  const { integrity, errors } = leaderAmong({})
  for (const report of [EQUAL, DIFFERENT, DIFFERENT, EQUAL]) integrity.reported(report)
  expect(errors).toMatchObject([{ index: 9, diverged: ['a'] }])
})

test('integrity - a leader whose data differs hands over to a voter that agrees with the majority', async () => {
  const { compare } = leaderAmong({ reader: SAME, a: OTHER, b: SAME, c: SAME })
  expect(await compare()).toEqual(['transfer to b', 'repair a'])
})

test('integrity - only diverged members are repaired', async () => {
  expect(await leaderAmong({ a: SAME, b: OTHER, c: SAME }).compare()).toEqual(['repair b'])
})

test('integrity - no member takes the state of a leader that nobody has vouched for', async () => {
  const { compare } = leaderAmong({ a: OTHER, b: SAME, c: SAME }, { heirLeads: false })
  expect(await compare()).toEqual(['transfer to b'])
})

test('integrity - nothing is repaired from members that have not been scrubbed', async () => {
  const { compare } = leaderAmong({ a: SAME, b: OTHER, c: { ...SAME, isScrubbed: false } })
  expect(await compare()).toEqual([])
})
