import { expect, onTestFinished, test } from 'vitest'
import { StuckMembers } from '../../../../src/cluster/failed-entry/stuck-members.ts'
import { EntryQuery, EntryStanding, EntryState } from '../../../../src/wire/index.ts'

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
