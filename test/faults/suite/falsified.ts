/**
 * Shows that each check can fail: it accepts what clients and nodes of a good build could show, and refuses the same
 * with one lie in it. Tests run all of them, and refuse a check without one.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AnyOperation } from '../../checkers/history.ts'
import {
  bankWords,
  counterWords,
  kvWords,
  listAppendWords,
  type Meaning,
  parseHistory,
  setWords,
} from '../../unit/testing/checkers/notation.ts'
import type { FeedInput, FeedOutput } from './check-feeds.ts'
import type { KeyInput } from './check-keys.ts'
import type { LeaseInput, LeaseOutput } from './check-leases.ts'
import type { LevelInput } from './check-levels.ts'
import type { LiveInput, LiveOutput } from './check-live.ts'
import type { PageInput, PageRead } from './check-pages.ts'
import type { CheckName } from './checks.ts'
import {
  judgeAnswers,
  judgeLogs,
  judgeProcesses,
  judgeProgress,
  judgeRecovery,
  judgeReplicas,
  judgeSnapshots,
  judgeUsage,
  PATIENCE_MS,
} from './health.ts'
import { type CheckerName, judge, type RecordedHistory, type Verdict } from './judge.ts'
import { judgeOutside } from './outside-verdict.ts'
import { writeHistories } from './report/files.ts'

interface Falsified {
  honest(): Verdict | undefined | Promise<Verdict | undefined>
  falsified(): Verdict | undefined | Promise<Verdict | undefined>
}

/** Gives the check both versions of what it judges. */
function compare<T>(check: (shown: T) => ReturnType<Falsified['honest']>, honest: T, lie: T): Falsified {
  return { honest: () => check(honest), falsified: () => check(lie) }
}

/** Both versions as pictures, see test/unit/testing/checkers/notation.ts. */
function pictures<Input, Output>(
  checker: CheckerName,
  words: (text: string) => Meaning<Input, Output>,
  [honest, lie]: readonly [string, string],
  options?: unknown,
): Falsified {
  const check = (picture: string): Verdict =>
    judge({ name: checker, checker, options, operations: parseHistory(picture, words) })
  return compare(check, honest, lie)
}

type Told<Input, Output> = readonly [from: number, until: number, input: Input, output: Output]

/** Both versions as lists of operations, one client each. */
function histories<Input, Output>(
  checker: CheckerName,
  honest: readonly Told<Input, Output>[],
  lie: readonly Told<Input, Output>[],
): Falsified {
  const check = (told: readonly Told<Input, Output>[]): Verdict => {
    const operations = told.map(([invokedAt, completedAt, input, output], i): AnyOperation => {
      return { kind: 'ok', client: `c${i}`, invokedAt, completedAt, input, output }
    })
    return judge({ name: checker, checker, operations })
  }
  return compare(check, honest, lie)
}

/** The reader gets the value that was there before an acknowledged write. */
const STALE = ['a: [put x 1] [put x 2] [get x 2]', 'a: [put x 1] [put x 2] [get x 1]'] as const

const compared = { type: 'compare' } as const
const lock = { type: 'hold', lock: 'a' } as const

export const FALSIFIED: Readonly<Record<CheckName, Falsified>> = {
  // Two transactions have read the same, so one of them has overwritten the other.
  'list-append': pictures('list-append', listAppendWords, [
    'a: [r x; a x 1]\nb:   [r x 1; a x 2]\nc:                    [r x 1 2]',
    'a: [r x; a x 1]\nb:   [r x  ; a x 2]\nc:                    [r x 1 2]',
  ]),
  registers: pictures('registers', kvWords, STALE),
  porcupine: compare(byPorcupine, ...STALE),
  // Only half of a transfer.
  bank: pictures('bank', bankWords, ['a: [move a b 5] [all a 5 b 15]', 'a: [move a b 5] [all a 10 b 15]'], {
    initial: { a: 10, b: 10 },
  }),
  // An addition counts twice.
  counter: pictures('counter', counterWords, ['a: [add 5] [read 5]', 'a: [add 5] [read 10]']),
  // An acknowledged element is gone.
  set: pictures('set', setWords, ['a: [add x] [add y] [all x y]', 'a: [add x] [add y] [all y]']),
  // A current read misses what was acknowledged.
  levels: histories<LevelInput, number | null>(
    'levels',
    [
      [0, 1, { type: 'write', value: 1 }, null],
      [2, 3, { type: 'read', level: 'linearizable', life: 1 }, 1],
    ],
    [
      [0, 1, { type: 'write', value: 1 }, null],
      [2, 3, { type: 'read', level: 'linearizable', life: 1 }, 0],
    ],
  ),
  // The second holder begins a millisecond too early.
  leases: histories<LeaseInput, LeaseOutput>(
    'leases',
    [
      [0, 20, lock, { token: 1, from: 10, until: 20, told: 20 }],
      [0, 30, lock, { token: 2, from: 21, until: 30, told: 30 }],
    ],
    [
      [0, 20, lock, { token: 1, from: 10, until: 20, told: 20 }],
      [0, 30, lock, { token: 2, from: 19, until: 30, told: 30 }],
    ],
  ),
  // One change never arrives.
  feed: histories<FeedInput, FeedOutput | null>(
    'feed',
    [
      [0, 1, { type: 'send', number: 1 }, null],
      [2, 3, { type: 'send', number: 2 }, null],
      [4, 5, compared, { heard: [1, 2], kept: [1, 2] }],
    ],
    [
      [0, 1, { type: 'send', number: 1 }, null],
      [2, 3, { type: 'send', number: 2 }, null],
      [4, 5, compared, { heard: [2], kept: [1, 2] }],
    ],
  ),
  // A result contains a row that was not there yet.
  live: histories<LiveInput, LiveOutput>(
    'live',
    [[0, 1, compared, { results: [[1], [2, 1]], kept: [1, 2] }]],
    [[0, 1, compared, { results: [[2], [2, 1]], kept: [1, 2] }]],
  ),
  // A revoked key still opens the door.
  keys: histories<KeyInput, string | null>(
    'keys',
    [
      [0, 1, { type: 'revoke', id: 'k' }, null],
      [5_000, 5_001, { type: 'use', id: 'k' }, 'refused'],
    ],
    [
      [0, 1, { type: 'revoke', id: 'k' }, null],
      [5_000, 5_001, { type: 'use', id: 'k' }, 'let in'],
    ],
  ),
  // One page of a transaction has its old content again.
  pages: histories<PageInput, PageRead | null>(
    'pages',
    [
      [0, 1, { type: 'update', number: 1, rows: [0, 1] }, null],
      [2, 3, { type: 'read', node: 'node1' }, { last: 1, missing: [], values: [1, 1, 0] }],
    ],
    [
      [0, 1, { type: 'update', number: 1, rows: [0, 1] }, null],
      [2, 3, { type: 'read', node: 'node1' }, { last: 1, missing: [], values: [1, 0, 0] }],
    ],
  ),
  // With one of three nodes away, nothing is done for too long.
  progress: compare((until) => judgeProgress({ ...ONE_AWAY, until }), PATIENCE_MS - 1, PATIENCE_MS + 1),
  recovery: compare((unhealed) => judgeRecovery(unhealed, 1), [], ['node2 is not ready']),
  replicas: compare(judgeReplicas, ['a1', 'a1', 'a1'], ['a1', 'b2', 'a1']),
  snapshots: compare(
    (files) => judgeSnapshots([{ id: 'node1', files }]),
    ['9-2.snap'],
    ['9-2.snap', '12-2.snap'],
  ),
  answers: compare(judgeAnswers, [], ['an addition gave 3, and then 4']),
  processes: compare((deaths) => judgeProcesses([{ id: 'node1', deaths }]), [], ['exit code 1']),
  usage: compare(
    (files) => judgeUsage([{ at: 0, host: 1, process: 1, megabytes: 100, files }]),
    1_000,
    1_001,
  ),
  logs: compare(
    (text) => judgeLogs([{ id: 'node1', text }]),
    '{"level":"warn","msg":"the leader is gone"}\n',
    '{"level":"error","error":{"message":"x"},"msg":"uncaught error; the node is exiting"}\n',
  ),
}

const ONE_AWAY = {
  operations: [],
  windows: [{ name: 'kill', what: 'node1 killed', from: 0, until: 2 * PATIENCE_MS, impaired: [1] }],
  nodes: 3,
  usage: [],
}

/** Undefined if it cannot be built here. */
async function byPorcupine(picture: string): Promise<Verdict | undefined> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-porcupine-'))
  const operations = parseHistory(picture, kvWords)
  const history: RecordedHistory = { name: 'registers', checker: 'registers', operations }
  try {
    await writeHistories(directory, [history])
    return (await judgeOutside(directory, [history]))[0]
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
