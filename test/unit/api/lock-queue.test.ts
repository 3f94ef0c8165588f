import { expect, test } from 'vitest'
import { hasKey, LockQueue } from '../../../src/api/index.ts'
import { DebrosError } from '../../../src/base/index.ts'

/** A queue with these tickets, oldest first. It lists them newest first, two a page. Each wait runs `onWait`. */
function queueOf(ids: string[], onWait = (_id: string): void => {}) {
  const revisions = new Map(ids.map((id, i) => [id, i + 1]))
  const queue = new LockQueue('a/b', {
    list: async ({ cursor }) => {
      const start = cursor ? Number(new TextDecoder().decode(cursor)) : 0
      const page = ids.toReversed().slice(start, start + 2)
      return {
        entries: page.map((id) => ({ key: queue.keyOf(id), revision: revisions.get(id) })),
        cursor: start + 2 < ids.length ? new TextEncoder().encode(`${start + 2}`) : undefined,
      }
    },
    changed: async (key) => onWait(new TextDecoder().decode(key).replace('lock/a%2Fb/', '')),
  })
  const wait = (id: string, more = {}) =>
    queue.waitForTurn({ isOwn: hasKey(queue.keyOf(id)), deadlineMs: Infinity, intervalMs: 1_000, ...more })
  return { wait }
}

test('lock queue - a waiter watches only the ticket before its own, on whichever page', async () => {
  const [ids, watched] = [['a', 'b', 'c', 'd'], []]
  const { wait } = queueOf(ids, (id) => watched.push(...ids.splice(ids.indexOf(id), 1)))
  expect(await wait('c')).toMatchObject({ revision: 3 })
  expect(watched).toEqual(['b', 'a'])
})

test('lock queue - a first ticket that cannot be renewed waits for the restore, which removes it', async () => {
  const [ids, watched] = [['a', 'restore'], []]
  const { wait } = queueOf(ids, (id) => watched.push(id) && ids.splice(0))
  expect(await wait('a', { renew: async () => false })).toBeUndefined()
  expect(watched).toEqual(['restore'])
})

test('lock queue - a wait that times out goes on, and another error ends it', async () => {
  const codes = ['CALL_TIMEOUT', 'PEER_CALL_TIMEOUT', 'NOT_AUTHORIZED']
  const { wait } = queueOf(['a', 'b'], () => {
    throw new DebrosError(codes.shift(), 'no')
  })
  await expect(wait('b')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
})

test('lock queue - has room for 1,000 tickets', async () => {
  const { wait } = queueOf(Array.from({ length: 1_001 }, (_, i) => `${i + 1}`))
  await expect(wait('1000', { deadlineMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TAKEN' })
  await expect(wait('1001', { deadlineMs: 0 })).rejects.toMatchObject({ code: 'LOCK_QUEUE_FULL' })
})
