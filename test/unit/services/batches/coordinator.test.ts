/** The coordinator of batches on a scripted backend: timing, limits and failures that real nodes rarely show. */
import { describe, expect, test, vi } from 'vitest'
import { NODE } from '../../../../src/api/access/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { Coordinator, TRANSACTION_LIMITS } from '../../../../src/services/batches/coordinator.ts'
import { NEW_SESSION } from '../../../../src/sql/portable/index.ts'
import { ManualClock } from '../../manual-clock.ts'

const done = (...values) => ({ kind: 'done', columns: [], values: [values], rowsAffected: 0 })
const brief = ({ results }) => results.map((result) => result.code ?? result.kind)

function setUp() {
  const clock = new ManualClock()
  const node = { ids: 0, applied: 0, committed: 0, drafts: new Set(), leases: new Set<{ isHeld: boolean }>() }
  const backend = {
    clock,
    newId: () => String(node.ids++).padStart(16),
    run: vi.fn(async ({ steps, state }) => ({ results: steps.map(() => done()), state })),
    admit: async ({ namespace, principal }) => ({ share: namespace, caller: principal.id ?? '' }),
    acquire: vi.fn(async () => {
      const lease = { isHeld: true, during: (work) => work(), release: () => node.leases.delete(lease) }
      node.leases.add(lease)
      return lease
    }),
    reauthorized: (_, read) => read,
    readIndex: async () => {
      node.applied = node.committed
    },
    async draft(_, state) {
      const version = node.applied
      const draft = {
        async run(steps) {
          const end = steps.findIndex(({ sql }) => sql === 'COMMIT')
          const results = steps
            .slice(0, end + 1 || undefined)
            .map(({ sql }) => done(sql === 'LARGE' ? 'x'.repeat(2 ** 21) : version))
          return { results, state, isOpen: end < 0, commit: end < 0 ? undefined : { statements: [] } }
        },
        describe: async () => ({ kind: 'description' }),
        close: () => node.drafts.delete(draft),
      }
      node.drafts.add(draft)
      return draft
    },
    commit: vi.fn(async (_, { state }) => ({ results: [done()], state })),
  }
  const coordinator = new Coordinator(backend, 'n1')
  const caller = { namespace: 'a', principal: NODE, mayWrite: true }
  const run = (texts: string[], transaction?: string, other = {}) => {
    const steps = texts.map((sql) => ({ sql, positional: [], named: {} }))
    return coordinator.run(
      { steps, state: NEW_SESSION, transaction },
      { ...caller, ...other },
      { timeoutMs: 1_000 },
    )
  }
  const begin = async () => (await run(['BEGIN'])).transaction
  return { clock, node, backend, coordinator, caller, run, begin }
}

test('a draft begins after the read index, which is taken after the lease', async () => {
  const { node, backend, run } = setUp()
  const acquire = backend.acquire.getMockImplementation()
  backend.acquire.mockImplementation(() => {
    node.committed = 7
    return acquire()
  })
  expect((await run(['BEGIN', 'SELECT'])).results[1]).toEqual(done(7))
})

test('read-only transactions and callers take no lease', async () => {
  const { backend, run } = setUp()
  await run(['BEGIN TRANSACTION READONLY'])
  await run(['BEGIN'], undefined, { mayWrite: false })
  expect(backend.acquire).not.toHaveBeenCalled()
})

test('a caller that has lost the right to write cannot commit', async () => {
  const { backend, run, begin } = setUp()
  expect(brief(await run(['COMMIT'], await begin(), { mayWrite: false }))).toEqual(['NOT_AUTHORIZED'])
  expect(backend.commit).not.toHaveBeenCalled()
})

describe('time', () => {
  test('an idle transaction is rolled back, and rejects every step until ROLLBACK', async () => {
    const { clock, node, backend, run, begin } = setUp()
    const handle = await begin()
    await clock.advance(TRANSACTION_LIMITS.idleMs)
    expect([node.drafts.size, node.leases.size]).toEqual([0, 0])
    const response = await run(['INSERT', 'INSERT', 'ROLLBACK TO a', 'ROLLBACK', 'INSERT'], handle)
    expect(brief(response)).toEqual([...Array(3).fill('TRANSACTION_TIMEOUT'), 'done', 'done'])
    expect([response.transaction, backend.run.mock.calls.length]).toEqual([undefined, 1])
    await clock.advance(TRANSACTION_LIMITS.retainedMs)
    await expect(run(['INSERT'], handle)).rejects.toMatchObject({ code: 'TRANSACTION_EXPIRED' })
  })

  test('COMMIT of a rolled back transaction fails and ends it, however late it is', async () => {
    const { clock, run, begin } = setUp()
    const handle = await begin()
    await clock.advance(TRANSACTION_LIMITS.idleMs)
    const { transaction } = await run(['INSERT'], handle)
    await clock.advance(TRANSACTION_LIMITS.retainedMs)
    const failed = await run(['INSERT', 'COMMIT'], transaction)
    expect(brief(failed)).toEqual(['TRANSACTION_TIMEOUT', 'TRANSACTION_TIMEOUT'])
    for (const next of ['ROLLBACK', 'BEGIN'])
      expect(brief(await run([next], failed.transaction))).toEqual(['done'])
  })

  test('a transaction ends if its caller has left before it got the handle', async () => {
    const { node, coordinator, caller } = setUp()
    const batch = { steps: [{ sql: 'BEGIN', positional: [], named: {} }], state: NEW_SESSION }
    await coordinator.run(batch, caller, { timeoutMs: 1_000, signal: AbortSignal.abort() })
    expect([node.drafts.size, node.leases.size]).toEqual([0, 0])
  })

  test('a slow statement is rolled back before its request times out', async () => {
    const { clock, node, run, begin } = setUp()
    const handle = await begin()
    const [draft] = node.drafts
    draft.run = vi.fn(() => new Promise(() => {}))
    const running = run(['INSERT'], handle)
    await vi.waitFor(() => expect(draft.run).toHaveBeenCalled())
    await clock.advance(999)
    expect([node.drafts.size, node.leases.size]).toEqual([0, 0])
    expect(brief(await running)).toEqual(['TRANSACTION_TIMEOUT'])
  })

  test('describing keeps a transaction open up to its maximum age, and lets a batch wait', async () => {
    const { clock, node, coordinator, caller, run, begin } = setUp()
    let handle = await begin()
    for (let age = 0; age < TRANSACTION_LIMITS.ageMs; age += 2 * 20_000) {
      expect(node.drafts.size).toBe(1)
      await clock.advance(20_000)
      await coordinator.describe('SELECT', handle, caller)
      await clock.advance(20_000)
      handle = (
        await Promise.all([coordinator.describe('SELECT', handle, caller), run(['SELECT'], handle)])
      )[1].transaction
    }
    expect(node.drafts.size).toBe(0)
  })
})

test('a credential has 64 open transactions, and leaves room for others', async () => {
  const { node, coordinator, caller, run, begin } = setUp()
  const handles = await Promise.all(Array.from({ length: 64 }, begin))
  const rejected = await run(['BEGIN', 'INSERT'])
  expect([brief(rejected), rejected.transaction]).toEqual([
    ['TRANSACTION_BUSY', 'TRANSACTION_BUSY'],
    undefined,
  ])
  expect(node.leases.size).toBe(64)
  expect(brief(await run(['BEGIN'], undefined, { principal: { kind: 'key', id: 'k' } }))).toEqual(['done'])
  for (const handle of handles.slice(0, 2)) coordinator.abandon(handle, caller)
  expect(await begin()).toBeDefined()
  coordinator.stop()
  expect([node.drafts.size, node.leases.size]).toEqual([0, 0])
})

describe('failures', () => {
  const noLeader = new DebrosError('RAFT_NO_LEADER', 'leader not found')
  const unknown = new DebrosError('RAFT_LEADERSHIP_LOST', 'lost', { outcome: 'unknown' })

  test('a part that fails does not hide what earlier parts have applied', async () => {
    const { backend, run, begin } = setUp()
    const handle = await begin()
    backend.run.mockRejectedValueOnce(noLeader)
    expect(brief(await run(['COMMIT', 'INSERT'], handle))).toEqual(['done', 'RAFT_NO_LEADER'])
    backend.acquire.mockRejectedValue(noLeader)
    expect(brief(await run(['INSERT', 'BEGIN', 'INSERT']))).toEqual([
      'done',
      'RAFT_NO_LEADER',
      'RAFT_NO_LEADER',
    ])
    await expect(run(['BEGIN'])).rejects.toBe(noLeader)
  })

  test('a commit with an unknown outcome rejects, also when it is retried', async () => {
    const { node, backend, run, begin } = setUp()
    const handle = await begin()
    backend.commit.mockRejectedValue(unknown)
    for (const _ of [1, 2])
      await expect(run(['COMMIT', 'ROLLBACK'], handle)).rejects.toMatchObject({
        code: unknown.code,
        outcome: 'unknown',
      })
    expect([backend.commit.mock.calls.length, node.leases.size]).toEqual([1, 0])
  })

  test('a commit in progress cannot be abandoned, and overlapping requests are rejected', async () => {
    const { backend, coordinator, caller, run, begin } = setUp()
    const handle = await begin()
    const applied = Promise.withResolvers()
    backend.commit.mockReturnValue(applied.promise)
    const committing = run(['COMMIT'], handle)
    await vi.waitFor(() => expect(backend.commit).toHaveBeenCalled())
    coordinator.abandon(handle, caller)
    for (const next of [handle, handle.replace(/0$/, '1')])
      await expect(run(['ROLLBACK'], next)).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
    applied.resolve({ results: [done()] })
    expect(brief(await committing)).toEqual(['done'])
    expect(await run(['COMMIT'], handle)).toEqual(await committing)
  })

  test('a retry whose response was too large to retain does not run again', async () => {
    const { run, begin } = setUp()
    const handle = await begin()
    await run(['LARGE'], handle)
    await expect(run(['LARGE'], handle)).rejects.toMatchObject({ code: 'REQUEST_ANSWER_LOST' })
  })

  test('a retry of a request before the last one has an unknown outcome', async () => {
    const { run, begin } = setUp()
    const handle = await begin()
    await run(['COMMIT'], (await run(['INSERT'], handle)).transaction)
    await expect(run(['INSERT'], handle)).rejects.toMatchObject({ outcome: 'unknown' })
  })

  test('a named request that commits on a draft has the same request id when it is retried', async () => {
    const { backend, run } = setUp()
    backend.run.mockResolvedValue({ results: [], state: NEW_SESSION, openAt: 0 })
    for (const _ of [1, 2]) await run(['BEGIN', 'INSERT', 'COMMIT'], undefined, { requestId: 'x'.repeat(16) })
    const [first, second] = backend.commit.mock.calls.map((call) => call[3])
    expect(first).toBe(second)
  })
})
