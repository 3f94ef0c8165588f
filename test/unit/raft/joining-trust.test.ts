import { expect, test, vi } from 'vitest'
import { Membership } from '../../../src/raft/membership.ts'

test('membership - a node that restarts before its log reaches its join trusts no earlier member', () => {
  const [leaked, leader, self, later] = [...'abcd'].map((id) => ({ id, peerId: `key of ${id}` }))
  const setMembers = vi.fn()
  const membership = new Membership({ setMembers }, self.id, self.peerId)
  const logHas = (...members) => membership.changed(leader.id, { members }, members)
  logHas(leaked, leader)
  membership.learn([leader, self], [leaked, leader])
  logHas(leaked, leader)
  logHas(leader, self, later)
  expect(setMembers.mock.calls.flat(2)).not.toContain(leaked)
  expect(setMembers).toHaveBeenLastCalledWith([leader, self, later])
})
