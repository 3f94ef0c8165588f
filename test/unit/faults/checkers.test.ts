import { describe, expect, test } from 'vitest'
import type { Operation } from '../../checkers/history.ts'
import { checkFeed, type FeedInput, type FeedOutput } from '../../faults/suite/check-feeds.ts'
import { checkKeys, type KeyInput } from '../../faults/suite/check-keys.ts'
import { checkLeases, type LeaseInput, type LeaseOutput } from '../../faults/suite/check-leases.ts'
import { checkLevels, type LevelInput } from '../../faults/suite/check-levels.ts'
import { checkLive } from '../../faults/suite/check-live.ts'
import { checkPages } from '../../faults/suite/check-pages.ts'
import { judgeLogs, judgeProgress, PATIENCE_MS, type Usage } from '../../faults/suite/health.ts'

function ok<Input, Output>(client: string, from: number, until: number, input: Input, output: Output) {
  return { kind: 'ok', client, invokedAt: from, completedAt: until, input, output } as const
}

function kindsOf(result: ReturnType<typeof checkLevels>): readonly string[] {
  return result.verdict === 'violated' ? result.anomalies.map(({ kind }) => kind) : []
}

describe('levels', () => {
  const write = (from: number, until: number, value: number) =>
    ok('w', from, until, { type: 'write', value } as const, null)
  const read = (from: number, level: 'none' | 'weak' | 'strong', value: number, life = 1) =>
    ok(`r${from}`, from, from + 1, { type: 'read', level, life } as const, value)
  const check = (...history: Operation<LevelInput, number | null>[]) => kindsOf(checkLevels(history))

  test('levels - only current reads have to show what was acknowledged', () => {
    expect(check(write(0, 1, 1), read(3, 'strong', 1))).toEqual([])
    expect(check(write(0, 1, 1), read(3, 'strong', 0))).toEqual(['stale'])
    expect(check(write(0, 1, 1), read(3, 'weak', 0), read(5, 'none', 0))).toEqual([])
  })

  test('levels - weak reads may miss only the last two election timeouts', () => {
    expect(check(write(0, 1, 1), read(2_001, 'weak', 0), read(9_000, 'none', 0))).toEqual([])
    expect(check(write(0, 1, 1), read(2_002, 'weak', 0))).toEqual(['too-stale'])
  })

  test('levels - none reads never go back within one process, and never see unwritten data', () => {
    const writes = [write(0, 1, 1), write(2, 3, 2)]
    expect(check(...writes, read(4, 'none', 2), read(6, 'none', 1))).toEqual(['backwards'])
    expect(check(...writes, read(4, 'none', 2), read(6, 'none', 1, 2))).toEqual([])
    expect(check(read(0, 'none', 2), write(5, 6, 2))).toEqual(['phantom'])
  })
})

describe('leases', () => {
  const turn = (token: number, from: number, until: number, told = until) =>
    ok(`c${token} ${from}`, from, told, { type: 'hold', lock: 'a' } as const, { token, from, until, told })
  const check = (...history: Operation<LeaseInput, LeaseOutput>[]) => kindsOf(checkLeases(history))

  test('leases - turns follow each other, with larger tokens', () => {
    expect(check(turn(1, 0, 5_000), turn(2, 5_001, 9_000))).toEqual([])
    expect(check(turn(1, 0, 10), turn(2, 9, 20))).toEqual(['two-holders'])
    expect(check(turn(2, 0, 5_000), turn(1, 6_000, 9_000))).toEqual(['token-order'])
    expect(check(turn(1, 0, 5_000), turn(1, 6_000, 9_000))).toEqual(['same-token'])
  })

  test('leases - a short turn does not hide that a longer one before it still lasts', () => {
    expect(check(turn(1, 0, 50), turn(2, 60, 61), turn(3, 62, 90))).toEqual([])
    expect(check(turn(1, 0, 80), turn(2, 60, 61), turn(3, 62, 90))).toEqual(['two-holders', 'two-holders'])
  })

  test('leases - a holder is told of its loss before the next one begins', () => {
    expect(check(turn(1, 0, 5_000, 5_020), turn(2, 5_010, 9_000))).toEqual([])
    expect(check(turn(1, 0, 5_000, 7_000), turn(2, 5_010, 9_000))).toEqual(['told-late'])
  })
})

describe('keys', () => {
  const use = (from: number, output: string) =>
    ok('c', from, from + 10, { type: 'use', id: 'k' } as const, output)
  const revoke = ok('c', 100, 110, { type: 'revoke', id: 'k' } as const, null)
  const check = (...history: Operation<KeyInput, string | null>[]) => kindsOf(checkKeys(history))

  test('keys - work until they are revoked, and a moment longer', () => {
    expect(check(use(0, 'let in'), revoke, use(200, 'let in'), use(5_000, 'refused'))).toEqual([])
    expect(check(use(0, 'refused'), revoke)).toEqual(['valid-refused'])
    expect(check(revoke, use(5_000, 'let in'))).toEqual(['revoked-let-in'])
  })
})

describe('feeds', () => {
  const send = (number: number, from: number) =>
    ok(`s${number}`, from, from + 1, { type: 'send', number } as const, null)
  const compare = (heard: readonly number[], kept: readonly number[]) =>
    ok('c', 100, 110, { type: 'compare' } as const, { heard, kept })
  const check = (...history: Operation<FeedInput, FeedOutput | null>[]) => kindsOf(checkFeed(history))

  test('feeds - followers hear everything once, and in the order in which it happened', () => {
    const sent = [send(1, 0), send(2, 5)]
    expect(check(...sent, compare([1, 2], [1, 2]))).toEqual([])
    expect(check(...sent, compare([2], [1, 2]))).toEqual(['gap'])
    expect(check(...sent, compare([1, 2, 2], [1, 2]))).toEqual(['too-much'])
    expect(check(...sent, compare([1], [1]))).toEqual(['lost'])
    expect(check(...sent, compare([2, 1], [2, 1]))).toEqual(['order'])
    expect(check(...sent, compare([1, 2, 3], [1, 2, 3]))).toEqual(['phantom'])
  })
})

describe('live queries', () => {
  const check = (results: readonly (readonly number[])[], kept: readonly number[]) =>
    kindsOf(checkLive([ok('c', 0, 1, { type: 'compare' } as const, { results, kept })]))

  test('live - every result was a state of the table, in order, up to the last', () => {
    expect(check([[], [1], [3, 2, 1]], [1, 2, 3])).toEqual([])
    expect(check([[2, 1], [1], [3, 2, 1]], [1, 2, 3])).toEqual(['backwards'])
    expect(check([[3, 1]], [1, 2, 3])).toEqual(['never-was'])
    expect(check([[9]], [1])).toEqual(['never-was'])
    expect(check([[2, 1]], [1, 2, 3])).toEqual(['not-current'])
    const many = Array.from({ length: 12 }, (_, i) => i)
    expect(check([[11, 10, 9, 8, 7, 6, 5, 4, 3, 2]], many)).toEqual([])
  })
})

test.each(['an RPC handler failed', 'an HTTP request failed'])('logs - "%s" needs a disk fault', (msg) => {
  const logs = [{ id: 'node1', text: JSON.stringify({ level: 'error', error: 'any message', msg }) }]
  expect(judgeLogs(logs, true).result.verdict).toBe('violated')
  expect(judgeLogs(logs, false).result.verdict).toBe('ok')
})

describe('logs', () => {
  const verdict = (message: string) => {
    const text = JSON.stringify({ level: 'error', error: { message }, msg: 'an HTTP request failed' })
    return judgeLogs([{ id: 'node1', text }]).result.verdict
  }
  const messageOf = (run: () => unknown): string => {
    try {
      return String(run())
    } catch (error) {
      return (error as Error).message
    }
  }
  const wrong = (value: unknown) => value as { x(): void }

  test.each([
    ['a value that is missing', () => wrong(undefined).x()],
    ['a function that is missing', () => wrong({}).x()],
    ['a list that is none', () => [...(1 as unknown as string)]],
  ])('logs - %s is a bug, although nodes do not log the class of an error', (_, run) => {
    expect(verdict(messageOf(run))).toBe('violated')
  })

  test('logs - a missing leader is none', () => {
    expect(verdict('there is no leader')).toBe('ok')
  })
})

describe('progress', () => {
  const operations = [ok('c', 0, 10, {}, null)]
  const until = PATIENCE_MS * 2
  const window = (impaired: readonly number[]) => ({ name: 'kill', what: 'x', from: 5, until, impaired })
  const verdict = (impaired: readonly number[], usage: readonly Usage[] = []) =>
    judgeProgress({ operations, windows: [window(impaired)], nodes: 3, until, usage }).result.verdict

  test('progress - is required as long as a majority is healthy', () => {
    expect(verdict([])).toBe('violated')
    expect(verdict([1])).toBe('violated')
    expect(verdict([1, 2])).toBe('ok')
  })

  test('progress - ignores time in which nodes waited for a processor', () => {
    const usage = (at: number, waitedMs: number) => ({
      at,
      host: 2,
      process: 7,
      megabytes: 1,
      files: 1,
      waitedMs,
    })
    expect(verdict([], [usage(20, 500), usage(until - 10, 1_000)])).toBe('violated')
    expect(verdict([], [usage(20, 500), usage(until - 10, PATIENCE_MS + 500)])).toBe('ok')
  })
})

test('pages - an unknown outcome may go either way, but the rows must agree with the ledger', () => {
  const kindsOf = (kind: 'ok' | 'fail' | 'unknown', last: number, values: readonly number[]) => {
    const input = { type: 'update', number: 1, rows: [0, 1] }
    const update = {
      kind,
      client: 'a',
      invokedAt: 0,
      input,
      output: null,
      ...(kind !== 'unknown' && { completedAt: 1 }),
    }
    const read = {
      ...{ kind: 'ok', client: 'b', invokedAt: 2, completedAt: 3 },
      ...{ input: { type: 'read', node: 'node1' }, output: { last, missing: [], values } },
    }
    const result = checkPages([update, read] as Parameters<typeof checkPages>[0])
    return result.verdict === 'violated' ? result.anomalies.map((anomaly) => anomaly.kind) : []
  }
  expect(kindsOf('unknown', 0, [])).toEqual([])
  expect(kindsOf('unknown', 1, [1, 1])).toEqual([])
  expect(kindsOf('unknown', 0, [1, 1])).toEqual(['wrong-rows'])
  expect(kindsOf('unknown', 1, [1])).toEqual(['wrong-rows'])
  expect(kindsOf('ok', 0, [])).toEqual(['lost-update'])
  expect(kindsOf('fail', 1, [1, 1])).toEqual(['unexpected-update'])
})
