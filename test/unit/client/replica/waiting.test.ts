/** Work and pauses that a replica must not make its user wait for. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { LocalQuery } from '../../../../src/client/replica/host/live-queries.ts'
import { WriteRun } from '../../../../src/sql/embedded.ts'
import { startReplica, startSource } from '../../../property/fed-replica.ts'

test("a costly live query - pauses from its last run, so it shows an idle user's write at once", async () => {
  let nowMs = 0
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())
  const read = () => {
    nowMs += 50
    return [{ kind: 'rows', columns: ['n'], values: [[nowMs]] }]
  }
  const pauses = []
  const query = new LocalQuery(
    { sql: '' },
    { read, sleep: async (ms) => pauses.push(ms) },
    new AbortController().signal,
  )
  await query.next()
  for (const idleMs of [100, 600]) {
    nowMs += idleMs
    query.touch('all')
    await query.next()
  }
  expect(pauses).toEqual([400, 0])
})

test('a local-only write - does not replay the pending writes', async () => {
  const source = startSource(['CREATE TABLE t (id PRIMARY KEY)'])
  const replica = startReplica(source, { tables: [{ name: 't' }], schema: ['CREATE TABLE drafts (text)'] })
  await replica.sync()
  await replica.write('INSERT INTO t VALUES (1)')
  const replays = vi.spyOn(WriteRun.prototype, 'begin')
  onTestFinished(() => replays.mockRestore())
  await replica.write('INSERT INTO drafts VALUES (random())')
  const shown = replica.query('SELECT * FROM t, drafts')
  expect([shown.length, replays.mock.calls.length]).toEqual([1, 0])
  replica.restart()
  expect(replica.query('SELECT * FROM t, drafts')).toEqual(shown)
})
