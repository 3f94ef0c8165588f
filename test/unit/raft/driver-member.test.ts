/** The driver of a member with other members. */
import { describe, expect, test } from 'vitest'
import type { Entry, Message } from '../../../src/raft/index.ts'
import {
  acknowledge,
  type Bench,
  bytes,
  command,
  leaderOfThree,
  memberOfThree,
  soleLeader,
} from './driver-bench.ts'

/** An append by leader b after entry 1, which all founders have. */
function append(
  term: number,
  entries: readonly Entry[],
  { prev = 1, prevTerm = 1, commit = 0 } = {},
): Message {
  return { type: 'append', from: 'b', to: 'a', term, prevIndex: prev, prevTerm, commit, entries }
}

function heartbeat(term: number, commit = 0): Message {
  return { type: 'heartbeat', from: 'b', to: 'a', term, commit, round: 0 }
}

function acknowledgements(bench: Bench): number[] {
  return bench.sent.flatMap((message) => (message.type === 'append-response' ? [message.index] : []))
}

describe('driver of a member', () => {
  test('disk - messages that vouch for a write leave when it is done, and in order', () => {
    const bench = memberOfThree()
    bench.receive(append(2, [command(2, 2)]))
    expect(bench.writes).toHaveLength(1)
    // It contains nothing new, but the answer vouches for the current write.
    bench.receive(append(2, [], { prev: 2, prevTerm: 2 }))
    // This needs another write.
    bench.receive(append(2, [command(3, 2)], { prev: 2, prevTerm: 2 }))
    expect(acknowledgements(bench)).toEqual([])
    bench.finishWrite()
    expect(acknowledgements(bench)).toEqual([2, 2])
    bench.finishWrite()
    expect(acknowledgements(bench)).toEqual([2, 2, 3])
  })

  test('election - requests that have waited for a leader travel with its first entry', () => {
    const bench = memberOfThree()
    bench.onLeading = () => void bench.propose(bytes(1))
    while (bench.driver.role !== 'pre-candidate') bench.tick()
    bench.receive({ type: 'pre-vote-response', from: 'c', to: 'a', term: 2, granted: true })
    bench.finishWrite()
    bench.receive({ type: 'vote-response', from: 'c', to: 'a', term: 2, granted: true })
    const appends = bench.sent.filter((message) => message.type === 'append' && message.to === 'c')
    expect(appends).toMatchObject([{ entries: [{ kind: 'noop' }, { kind: 'command' }] }])
  })

  test('disk - a write that others wait for starts before committed entries are applied', () => {
    const bench = memberOfThree()
    bench.receive(append(2, [command(2, 2)]))
    bench.finishWrite()
    bench.begun.length = 0
    // An entry's commit index arrives with the next entry.
    bench.receive(append(2, [command(3, 2)], { prev: 2, prevTerm: 2, commit: 2 }))
    expect(bench.begun).toEqual(['write', 'apply'])
    expect(bench.applies.flatMap(({ entries }) => entries.map(({ index }) => index))).toEqual([1, 2])
  })

  test('invariants - a broken one stops the node, and nothing is sent after it', () => {
    const bench = memberOfThree()
    bench.receive(append(2, [command(2, 2)], { commit: 2 }))
    bench.finishAll()
    bench.sent.length = 0
    // The leader has a different entry where this node has a committed one.
    bench.receive(append(3, [command(2, 3)]))
    expect(bench.fatal.map((error) => error.message)).toEqual([
      expect.stringContaining('another one is committed on this node'),
    ])
    bench.receive(heartbeat(3))
    bench.tick(200)
    expect(bench.sent).toEqual([])
    expect(bench.writes).toEqual([])
    const late = bench.propose(bytes(1))
    bench.run()
    expect(late.error).toMatchObject({ code: 'RAFT_STOPPED', outcome: 'not-applied' })
  })

  test('lead lost - an unfinished write is unknown until the next leader has decided', () => {
    const outcomes = [0, 1, 2].map(() => {
      const bench = leaderOfThree()
      const outcome = bench.propose(bytes(1))
      bench.run()
      bench.finishWrite()
      bench.receive(heartbeat(3))
      expect(bench.driver.role).toBe('follower')
      expect(outcome.settled).toBe(false)
      return { bench, outcome }
    })
    const [kept, replaced, undecided] = outcomes
    // The next leader has the entry, and commits it together with one of its own.
    kept?.bench.receive(append(3, [command(4, 3)], { prev: 3, prevTerm: 2, commit: 4 }))
    kept?.bench.finishAll()
    expect(kept?.outcome).toMatchObject({ error: undefined, value: { index: 3, result: 'result of 3' } })
    // The next leader lacks the entry, and commits one of its own in its place.
    replaced?.bench.receive(append(3, [command(3, 3)], { prev: 2, prevTerm: 2, commit: 3 }))
    replaced?.bench.finishAll()
    expect(replaced?.outcome.error).toMatchObject({ code: 'RAFT_PROPOSAL_DROPPED', outcome: 'not-applied' })
    // No message arrives, and the caller must not wait forever.
    for (const timer of undecided?.bench.timers ?? []) timer.run()
    expect(undecided?.outcome.error).toMatchObject({ code: 'RAFT_LEADERSHIP_LOST', outcome: 'unknown' })
  })

  // Figure 8 of the Raft paper, as the first leader sees it. It takes five voters for the last leader to be elected.
  test('lead lost - a write that an uncommitted entry has replaced can still commit', () => {
    const bench = leaderOfThree()
    const outcome = bench.propose(bytes(1))
    bench.run()
    bench.finishWrite()
    bench.receive(append(3, [command(3, 3)], { prev: 2, prevTerm: 2 }))
    bench.finishAll()
    bench.receive(append(4, [command(3, 2), command(4, 4)], { prev: 2, prevTerm: 2, commit: 4 }))
    bench.finishAll()
    expect(outcome).toMatchObject({ error: undefined, value: { index: 3, term: 2 } })
  })

  test('roles - every change is reported, the loss of the lead at once', () => {
    const bench = leaderOfThree()
    bench.receive(heartbeat(3))
    expect(bench.roles).toEqual(['follower 1', 'pre-candidate 1', 'candidate 2', 'leader 2', 'follower 3'])
    expect(bench.driver.role).toBe('follower')
  })

  test('reads - get different numbers after each restart', () => {
    // An answer to a question from before the restart must not be taken for one to a new question.
    const ids = [1, 2].map((seed) => {
      const bench = memberOfThree({}, seed)
      bench.receive(heartbeat(2))
      bench.finishWrite()
      bench.read()
      bench.run()
      return bench.sent.flatMap((message) => (message.type === 'read-index' ? [message.id] : []))
    })
    const [first, second] = ids
    expect(first).toHaveLength(1)
    expect(second).toHaveLength(1)
    expect(second).not.toEqual(first)
  })

  test('reads - are served once everything committed when they were requested is applied', () => {
    const bench = soleLeader()
    bench.propose(bytes(1))
    bench.run()
    bench.finishWrite()
    const read = bench.read()
    bench.run()
    expect(bench.applies).toHaveLength(1)
    expect(read.settled).toBe(false)
    bench.finishApply()
    expect(read).toMatchObject({ error: undefined, value: 3 })
  })

  test('reads - later commits need not be waited for', () => {
    const bench = leaderOfThree()
    const read = bench.read()
    bench.run()
    const round = bench.sent.findLast((message) => message.type === 'heartbeat')?.round ?? 0
    bench.propose(bytes(1))
    bench.run()
    bench.finishWrite()
    acknowledge(bench, 'c', 3)
    expect(bench.applies).toHaveLength(1)
    bench.receive({ type: 'heartbeat-response', from: 'c', to: 'a', term: 2, round })
    expect(read).toMatchObject({ error: undefined, value: 2 })
  })

  test("status - the time since the last sign of the leader follows the driver's clock", () => {
    const bench = memberOfThree()
    expect(bench.driver.status().lastContactMs).toBeUndefined()
    bench.nowMs = 1_000
    bench.receive(heartbeat(2))
    bench.nowMs = 1_250
    expect(bench.driver.status().lastContactMs).toBe(250)
    // A request from a node that does not lead is not a sign of the leader.
    bench.receive({ type: 'timeout-now', from: 'c', to: 'a', term: 2 })
    expect(bench.driver.status().lastContactMs).toBe(250)
  })
})
