import { afterEach, expect, test, vi } from 'vitest'
import { OWN_WORK } from '../../../../src/api/access/index.ts'
import { Counters, DebrosError } from '../../../../src/base/index.ts'
import { Backups, type BackupsComponents } from '../../../../src/services/sql/backups.ts'

/** A node whose read index is known once `confirm` is called. */
function bench(content: () => AsyncIterable<Uint8Array> = async function* () {}): {
  readonly backups: Backups
  readonly done: string[]
  readonly confirm: PromiseWithResolvers<void>
} {
  const done: string[] = []
  const confirm = Promise.withResolvers<void>()
  const components = {
    consensus: {
      resumed: false,
      resume: async () => done.push('resumed'),
      readIndex: async () => {
        done.push('asked')
        await confirm.promise
        done.push('applied')
      },
    },
    router: { attempt: (run: (limits: object) => Promise<unknown>, limits: object) => run(limits) },
    sql: {
      stats: async () => ({ namespaces: [] }),
      snapshotDatabase: async () => {
        done.push('captured')
        return { chunks: content, release: () => {} }
      },
    },
    kv: { hasKeys: async () => false, streams: { size: () => 0 } },
    counters: new Counters(),
    // Other members are only used for modified backups.
  } as unknown as BackupsComponents
  return { backups: new Backups(components, { servedBy: () => 'n1' }), done, confirm }
}

afterEach(() => {
  vi.restoreAllMocks()
})

test('backup - leaves most of the time to concurrent writes', async () => {
  let nowMs = 0
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const { backups, confirm } = bench(async function* () {
    nowMs += 5
    yield new Uint8Array(1_000)
  })
  confirm.resolve()
  const { chunks } = await backups.take({}, OWN_WORK)
  const pauses = vi.spyOn(globalThis, 'setTimeout')
  for await (const _ of chunks);
  expect(pauses.mock.calls.map(([, ms]) => ms)).toContain(15)
})

test('backup - is taken once everything acknowledged before is applied here', async () => {
  const { backups, done, confirm } = bench()
  const taking = backups.take({}, OWN_WORK)
  expect(done).toEqual(['asked'])
  confirm.resolve()
  await taking
  expect(done).toEqual(['asked', 'applied', 'captured'])
})

test('backup - is refused if that cannot be known, unless local data is enough', async () => {
  const { backups, done, confirm } = bench()
  confirm.reject(new DebrosError('RAFT_NO_LEADER', 'nobody leads', { retryable: true }))
  await expect(backups.take({}, OWN_WORK)).rejects.toMatchObject({ code: 'RAFT_NO_LEADER' })
  expect(done).toEqual(['asked'])
  await backups.take({ local: true }, OWN_WORK)
  expect(done).toEqual(['asked', 'resumed', 'captured'])
})
