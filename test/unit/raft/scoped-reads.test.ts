/** Which entries a read with a scope waits for, on a follower whose state machine is slow. */
import { describe, expect, test, vi } from 'vitest'
import { createPrng, NEWEST_LEVEL, SYSTEM_NAMESPACE } from '../../../src/base/index.ts'
import { encodeCommand, keysScope, scopesOf, sqlScope } from '../../../src/cluster/index.ts'
import type { RaftSettings, ReadScope } from '../../../src/raft/index.ts'
import { drawRequest, encodeRequest, type WriteBody } from '../../sim/cluster/requests.ts'
import { sqlBody, statement } from '../../sim/cluster/sql-body.ts'
import { Bench, command, DAMAGED, memberNamed } from './driver-bench.ts'

const stamp = { source: 1, readingMs: 1, seenIndex: 0, seenMs: 0 }
const encode = (body: WriteBody) =>
  encodeRequest(drawRequest(createPrng(1), 0), body, { timeMs: 1, seed: 1, stamp: () => stamp })
const update = (namespace: string) => sqlBody(namespace, [statement('UPDATE t SET v = 1')])
const sql = (namespace: string) => encode(update(namespace))
const kv = (namespace: string) =>
  encode({ kind: 'kv', kv: { namespace, operations: [{ kind: 'delete', key: Uint8Array.of(1) }] } })
const messages = { namespace: 'a', operations: [] }
const stage = {
  mode: 'load',
  step: 'stage',
  namespace: 'a',
  loadId: 'x'.repeat(16),
  offset: 0,
  timeMs: 1,
} as const
const FROM_LEADER = { from: 'b', to: 'a', term: 2 } as const

/** Has applied the founders' entry, which has index 1. */
function follower(settings: Partial<RaftSettings> = {}) {
  const store = { appliedIndex: 0 }
  const scopes = scopesOf(store)
  const examined = vi.spyOn(scopes, 'of')
  const bench = new Bench({ settings, members: ['a', 'b', 'c'].map(memberNamed), scopes })
  let last = 1
  const commit = (...data: Uint8Array[]): void => {
    const before = { prevIndex: last, prevTerm: Math.min(last, 2) }
    const entries = data.map((each) => command(++last, 2, each))
    bench.receive({ type: 'append', ...FROM_LEADER, ...before, commit: last, entries })
    bench.finishWrite()
  }
  const read = (scope: ReadScope | undefined, index = last) => {
    const outcome = { isServed: false }
    bench.driver.readIndex((error) => Object.assign(outcome, { isServed: error === undefined }), scope)
    bench.run()
    const { id } = bench.sent.findLast((message) => message.type === 'read-index')!
    bench.receive({ type: 'read-index-response', ...FROM_LEADER, id, index, reject: false })
    return outcome
  }
  commit()
  for (const timer of bench.timers.splice(0)) timer.run()
  bench.finishAll()
  return { bench, store, examined, commit, read }
}

test('settings - count as applied unless an unapplied entry, even an uncommitted one, can change them', () => {
  const { bench, commit } = follower()
  commit(sql('a'), kv('a'))
  expect(bench.driver.settingsApplied).toBe(true)
  const raised = encodeCommand({ kind: 'rules-raised', featureLevel: NEWEST_LEVEL, foreignKeys: true })
  const entries = [command(4, 2, raised)]
  bench.receive({ type: 'append', ...FROM_LEADER, prevIndex: 3, prevTerm: 2, commit: 3, entries })
  expect(bench.driver.settingsApplied).toBe(false)
})

test('last unapplied entry - is found by its scope, even if it is uncommitted', () => {
  const { bench, commit } = follower()
  commit(sql('a'), kv('a'))
  const entries = [command(4, 2, kv('a')), command(5, 2, kv('a')), command(6, 2, kv('b'))]
  bench.receive({ type: 'append', ...FROM_LEADER, prevIndex: 3, prevTerm: 2, commit: 3, entries })
  const last = (through, name) => bench.driver.lastUnapplied(through, ({ namespace }) => namespace === name)
  expect([last(6, 'a'), last(4, 'a'), last(5, 'b'), last(6, 'c')]).toEqual([5, 4, 0, 0])
})

describe('scoped reads', () => {
  const READS = {
    'sql a': sqlScope('a'),
    'sql b': sqlScope('b'),
    'kv a': keysScope('a'),
    'kv b': keysScope('b'),
  }
  const ALL = Object.keys(READS)

  test.each<[string, Uint8Array, string[]]>([
    ['a SQL write', sql('a'), ['sql a']],
    ['a SQL write with messages', encode({ ...update('a'), messages }), ['sql a']],
    ['a write of keys', kv('a'), ['kv a']],
    ['a branch', encode({ kind: 'branch', namespace: 'b', branch: { from: 'a', replace: true } }), ['sql b']],
    [
      'a piece of a load',
      encodeCommand({ kind: 'load', request: undefined, load: { ...stage, data: kv('a') } }),
      [],
    ],
    ['a message', encode({ kind: 'streams', streams: messages }), []],
    ['a consistency check', encodeCommand({ kind: 'digest' }), []],
    ['expiry', encodeCommand({ kind: 'kv-expiry', stamp }), ['kv a', 'kv b']],
    ['a write to _system', sql(SYSTEM_NAMESPACE), ALL],
    ['a deletion', encode({ kind: 'delete-namespace', namespace: 'a' }), ALL],
    ['a new feature level', encodeCommand({ kind: 'rules-raised', featureLevel: NEWEST_LEVEL }), ALL],
    ['an unreadable entry', Uint8Array.of(0xff), ALL],
  ])('%s delays the reads that it affects', (_, data, delayed) => {
    const { bench, commit, read } = follower()
    commit(data)
    const reads = Object.entries(READS).map(([name, scope]) => ({ name, outcome: read(scope) }))
    const waiting = () => reads.flatMap(({ name, outcome }) => (outcome.isServed ? [] : [name]))
    const unscoped = read(undefined)
    expect([waiting(), unscoped.isServed]).toEqual([delayed, false])
    bench.finishApply()
    expect([waiting(), unscoped.isServed]).toEqual([[], true])
  })

  test('a read waits for the last entry of its scope up to its index, and for no later one', () => {
    const { bench, commit, read } = follower({ applyEntriesMax: 1 })
    commit(sql('b'), sql('b'), sql('a'), sql('b'))
    const outcome = read(sqlScope('b'), 4)
    const later = read(sqlScope('b'), 5)
    bench.finishApply()
    expect(outcome.isServed).toBe(false)
    bench.finishApply()
    expect([outcome.isServed, later.isServed]).toEqual([true, false])
  })

  test('a read waits for entries that have not arrived yet', () => {
    const { commit, read } = follower()
    const [a, b] = [read(sqlScope('a'), 3), read(sqlScope('b'), 3)]
    commit(sql('c'))
    expect([a.isServed, b.isServed]).toEqual([false, false])
    commit(sql('a'))
    expect([a.isServed, b.isServed]).toEqual([false, true])
  })

  test('keys can be read as soon as the store has applied its part of a batch', () => {
    const { bench, store, commit, read } = follower()
    commit(sql('a'), kv('a'), sql(SYSTEM_NAMESPACE))
    const reads = [read(keysScope('a'), 3), read(sqlScope('a'), 3), read(keysScope('a'), 4)]
    expect(reads[0]?.isServed).toBe(false)
    store.appliedIndex = 4
    bench.driver.machineAdvanced()
    expect(reads.map(({ isServed }) => isServed)).toEqual([true, false, false])
  })

  test('nothing is read from a lost state', () => {
    const { bench, store, commit, read } = follower()
    commit(kv('a'), sql('a'))
    const outcome = read(keysScope('a'))
    store.appliedIndex = 2
    bench.finishApply(DAMAGED)
    bench.driver.machineAdvanced()
    expect([outcome.isServed, read(sqlScope('b')).isServed]).toEqual([false, false])
  })

  test('nothing is read until a snapshot that replaces examined entries is restored', () => {
    const { bench, commit, read } = follower({ applyEntriesMax: 1 })
    commit(sql('b'), sql('a'))
    const outcome = read(sqlScope('b'))
    const snapshot = { index: 9, term: 2, config: bench.driver.config, configIndex: 1 }
    bench.receive({ type: 'snapshot', ...FROM_LEADER, snapshot })
    while (bench.writes.length > 0) bench.finishWrite()
    bench.finishApply()
    expect(bench.restores).toHaveLength(1)
    const later = read(sqlScope('c'), 9)
    expect([outcome.isServed, later.isServed]).toEqual([false, false])
    bench.finishRestore()
    expect([outcome.isServed, later.isServed]).toEqual([true, true])
  })

  test("a follower's delayed entries only hold up local reads of their scope", () => {
    const { bench, commit } = follower({ applyDelayMs: 5 })
    commit(sql('a'))
    expect(bench.driver.readable).toBe(false)
    const served: string[] = []
    for (const name of ['a', 'b']) bench.driver.resume(() => served.push(name), sqlScope(name))
    expect(served).toEqual(['b'])
  })

  test('entries are examined once, and only if a read waits', () => {
    const { bench, examined, commit, read } = follower()
    commit(sql('a'), kv('a'))
    bench.finishApply()
    expect(read(sqlScope('a')).isServed).toBe(true)
    commit(sql('a'), kv('a'))
    expect(examined).toHaveBeenCalledTimes(0)
    for (const name of ['a', 'b', 'c']) read(sqlScope(name))
    expect(examined).toHaveBeenCalledTimes(2)
  })
})
