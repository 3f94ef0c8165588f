import { expect, onTestFinished, test } from 'vitest'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { StuckMembers } from '../../../../src/cluster/failed-entry/stuck-members.ts'
import { encodeCommand } from '../../../../src/cluster/index.ts'
import { EntryQuery, EntryStanding, EntryState } from '../../../../src/wire/index.ts'
import { stmt, tag } from '../../sql/support.ts'

test('a member that has missed a skip does not propose it again in the next round', async () => {
  const stuck = { index: 3, term: 1, skips: [], nextSkip: 1 }
  let handle: (bytes: Uint8Array) => Promise<Uint8Array>
  const members = new StuckMembers(
    {
      guard: { stuck, skipsAt: () => [], promisedAfter: () => undefined, wasReplay: () => false },
      consensus: { status: { applied: 2, lastIndex: 5, lastTerm: 1 }, isStateLost: true },
      rpc: { handle: (_method, _who, handler) => (handle = handler) },
      appliedByKv: () => [],
    },
    'a',
  )
  onTestFinished(() => members.stop())
  const ask = async (skips: number[]) =>
    EntryStanding.decode(await handle(EntryQuery.encode({ index: 3, term: 1, skips })))
  expect(await ask([])).toMatchObject({ state: EntryState.STUCK, nextSkip: 1 })
  const next = await ask([1])
  expect([next.state, next.nextSkip]).toEqual([EntryState.LACKING, undefined])
})

test('an entry is not skipped while the key-value store holds its write', async () => {
  const skip = async (command) => {
    const entry = { index: 3, term: 1, kind: 'command', data: encodeCommand(command) }
    const stuck = { index: 3, term: 1, skips: [], nextSkip: 0, wasReplay: true }
    const promise = () => Promise.reject(new Error('asked for a promise'))
    const members = new StuckMembers(
      {
        guard: { stuck, skipsAt: () => [], promisedAfter: () => undefined, promise },
        consensus: { status: { applied: 2, lastIndex: 5, lastTerm: 1 }, config: { members: [{ id: 'a' }] } },
        rpc: { handle: () => {} },
        appliedByKv: () => [entry],
      },
      'a',
    )
    onTestFinished(() => members.stop())
    return await members.skipEntry(3, { force: true }).catch((error) => error.message)
  }
  const sql = { namespace: 'default', mode: 'execute', timeMs: 1, seed: 1, featureLevel: NEWEST_LEVEL }
  const stored = 'may depend on entry 3 are stored by a'
  const kv = { namespace: 'default', operations: [{ kind: 'delete', key: Buffer.from('k') }] }
  expect(await skip({ kind: 'kv', request: tag('r'), kv })).toContain(stored)
  // The store's index also passes entries that do not concern it.
  const onlySql = { kind: 'sql', request: tag('r'), sql: { ...sql, statements: [stmt('DELETE FROM t')] } }
  expect(await skip(onlySql)).not.toContain(stored)
})
