/** What happens to a copy on a device, and to its writes, in each situation that has an answer of its own. */
import { describe, expect, test } from 'vitest'
import { decodeRecord, encodeRecord, RecordFile } from '../../../../src/client/replica/host/record-file.ts'
import { add, inStep, run, texts, world } from './world.ts'

describe('writes', () => {
  test('are seen at once, survive a crash without a connection, and are sent when there is one', () =>
    run(async ({ cluster, storage }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      for (const text of ['a', 'b', 'c']) await replica.write(add(text))
      expect(await texts(replica)).toEqual(['a', 'b', 'c'])
      storage.crash()
      await world.host.close().catch(() => {}) // it has no files any more
      world.host = world.newHost()
      world.connect(replica)
      expect(await texts(replica)).toEqual(['a', 'b', 'c'])
      const waiting = (text: string) => ({ statements: [add(text)], isShown: true })
      expect(await replica.waiting()).toMatchObject(['a', 'b', 'c'].map(waiting))
      cluster.isReachable = true
      await replica.hurry()
      await world.until(replica, inStep)
      expect(cluster.select('SELECT text FROM notes ORDER BY text')).toEqual([['a'], ['b'], ['c']])
    }))

  test('that fail on the device change nothing, there or in the cluster', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      const two = [add('a'), { sql: 'INSERT INTO nowhere VALUES (1)' }]
      await expect(replica.write(two)).rejects.toMatchObject({ code: 'SQL_FAILED' })
      await expect(replica.write('DROP TABLE notes')).rejects.toMatchObject({ code: 'SQL_FAILED' })
      await expect(replica.write([])).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
      expect(await texts(replica)).toEqual([])
      expect(cluster.applied).toEqual([])
    }))

  test('that the cluster refuses are taken back and kept until the app has seen them; later ones go on', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      const refused = await replica.write(add('taken'))
      const later = await replica.write(add('free'))
      cluster.execute("INSERT INTO notes (id, text) VALUES (77, 'taken')")
      cluster.isReachable = true
      await replica.hurry()
      expect(await refused.outcome).toMatchObject({ kind: 'refused', code: 'SQL_FAILED', sqlCode: 'unique' })
      expect(await later.outcome).toEqual({ kind: 'done', counts: [1] })
      await world.until(replica, inStep)
      expect(await texts(replica)).toEqual(['free', 'taken'])
      await world.restart()
      world.connect(replica)
      const [kept, ...others] = await replica.refused()
      expect(others).toEqual([])
      expect(kept).toMatchObject({
        id: refused.id,
        statements: [add('taken')],
        outcome: { kind: 'refused', sqlCode: 'unique' },
      })
      await replica.dismiss([refused.id])
      expect(await replica.refused()).toEqual([])
    }))

  test('that the cluster does not even take are refused, and the others of the same call are not', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      const writes = [
        await replica.write(add('a')),
        await replica.write(add('huge')),
        await replica.write(add('b')),
      ]
      cluster.hugeParameter = 'huge'
      cluster.isReachable = true
      await replica.hurry()
      const outcomes = await Promise.all(writes.map(({ outcome }) => outcome))
      expect(outcomes).toMatchObject([{ kind: 'done' }, { code: 'RPC_REQUEST_TOO_LARGE' }, { kind: 'done' }])
      await world.until(replica, inStep)
      expect(await texts(replica)).toEqual(['a', 'b'])
      expect(await replica.refused()).toMatchObject([{ statements: [add('huge')] }])
    }))

  test('are not applied again when a page repeats a call to another thread', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      const write = { id: 'the same', statements: [{ ...add('once'), named: {} }] }
      await replica.ask('write', write)
      await world.until(replica, inStep)
      await world.restart()
      world.connect(replica)
      await replica.ask('write', write)
      await world.until(replica, inStep)
      expect(await texts(replica)).toEqual(['once'])
      expect(cluster.applied.filter(({ write: { statements } }) => statements.length > 0)).toHaveLength(1)
    }))

  test('are refused while the device is full, and nothing has happened then', () =>
    run(async ({ storage }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      storage.isFull = true
      await expect(replica.write(add('a'))).rejects.toMatchObject({ code: 'REPLICA_STORAGE_FULL' })
      expect(await texts(replica)).toEqual([])
      storage.isFull = false
      await replica.write(add('b'))
      await world.until(replica, inStep)
      expect(await texts(replica)).toEqual(['b'])
    }))
})

describe('the cluster', () => {
  test('was restored to an earlier moment: it gets the later writes again', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      await (await replica.write(add('before'))).outcome
      const restore = cluster.backup()
      await (await replica.write(add('after'))).outcome
      restore()
      expect(cluster.select('SELECT text FROM notes')).toEqual([['before']])
      await (await replica.write(add('new'))).outcome
      await world.until(replica, inStep)
      expect(cluster.select('SELECT text FROM notes ORDER BY text')).toEqual([['after'], ['before'], ['new']])
      expect(await texts(replica)).toEqual(['after', 'before', 'new'])
    }))

  test('sends a restored state in the middle of a subscription: it gets the later writes again, too', () =>
    run(async ({ cluster, time }) => {
      const side = cluster.side()
      async function* follow(request, options) {
        for (;;) {
          for await (const event of side.follow(
            { device: request.device, tables: [{ name: 'notes' }] },
            options,
          )) {
            if (event.type !== 'reset') yield event
          }
        }
      }
      const replica = world.open({ cluster: { ...side, follow } })
      await world.until(replica, inStep)
      await (await replica.write(add('before'))).outcome
      const restore = cluster.backup()
      await (await replica.write(add('after'))).outcome
      await time.sleep(1_000)
      restore()
      await time.sleep(60_000)
      expect(await replica.waiting()).toEqual([])
      expect(cluster.select('SELECT text FROM notes ORDER BY text')).toEqual([['after'], ['before']])
    }))

  test('has forgotten the device: what was never sent is sent, and the outcome of the rest is unknown', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      const confirmed = await replica.write(add('confirmed'))
      await confirmed.outcome
      cluster.losesAnswers = true
      const sent = await replica.write(add('sent'))
      await world.time.sleep(100)
      cluster.isReachable = false
      cluster.losesAnswers = false
      const unsent = await replica.write(add('unsent'))
      cluster.forgetDevices()
      cluster.isReachable = true
      await replica.hurry()
      expect(await sent.outcome).toMatchObject({ kind: 'unknown' })
      expect(await unsent.outcome).toEqual({ kind: 'done', counts: [1] })
      await world.until(replica, inStep)
      expect(await texts(replica)).toEqual(['confirmed', 'sent', 'unsent'])
      // The rows differed, so the device cannot rule out a restore.
      expect(await replica.refused()).toMatchObject([
        { id: confirmed.id, outcome: { kind: 'unknown' } },
        { id: sent.id, statements: [add('sent')] },
      ])
    }))

  test('has changed a table: a waiting write that no longer fits does not show, and is reported', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      const write = await replica.write(add('old'))
      cluster.alter('notes', 'ALTER TABLE notes RENAME COLUMN text TO body')
      cluster.isReachable = true
      await replica.hurry()
      expect(await write.outcome).toMatchObject({ kind: 'refused' })
      await world.until(replica, inStep)
      const { columns, rows } = await replica.query('SELECT * FROM notes')
      expect([columns, rows]).toEqual([['id', 'body'], []])
    }))
})

describe('the stored copy', () => {
  test('is there without a connection, also for a version of the app that copies more tables', () =>
    run(async ({ cluster }) => {
      cluster.execute("INSERT INTO notes VALUES (1, 'known')", "INSERT INTO tags VALUES ('t')")
      const replica = world.open()
      await world.until(replica, inStep)
      await replica.close()
      await world.restart()
      cluster.isReachable = false
      const next = world.open({ tables: [{ name: 'notes' }, { name: 'tags' }] })
      expect(await texts(next)).toEqual(['known'])
      cluster.isReachable = true
      await next.hurry()
      await world.until(next, inStep)
      expect((await next.query('SELECT * FROM tags')).rows).toEqual([{ tag: 't' }])
    }))

  test('is not opened for somebody else, and stays for its owner', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      await replica.write(add("ann's"))
      await replica.close()
      await world.restart()
      await expect(texts(world.open({ owner: 'bob' }))).rejects.toMatchObject({ code: 'REPLICA_OWNER_OTHER' })
      expect(await texts(world.open())).toEqual(["ann's"])
    }))

  test('is fetched again if the device has damaged it, and keeps what waits', () =>
    run(async ({ cluster, storage }) => {
      cluster.execute("INSERT INTO notes VALUES (1, 'known')")
      const replica = world.open()
      await world.until(replica, inStep)
      cluster.isReachable = false
      await replica.write(add('waiting'))
      await world.restart()
      storage.damage('pages')
      world.connect(replica)
      await expect(texts(replica)).rejects.toMatchObject({ code: 'REPLICA_NOT_COMPLETE' })
      cluster.isReachable = true
      await replica.hurry()
      await world.until(replica, (status) => status.isReady && inStep(status))
      expect(await texts(replica)).toEqual(['known', 'waiting'])
    }))

  test('is not touched by an older version of the app', () =>
    run(async ({ storage }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      await replica.close()
      await world.host.close()
      const states = new RecordFile([storage.files['state-0'], storage.files['state-1']])
      const [state = new Uint8Array(0), pages = new Uint8Array(0)] = states.first
      await states.replace([encodeRecord({ ...(decodeRecord(state) as object), format: 2 }), pages])
      world.host = world.newHost()
      await expect(texts(world.open())).rejects.toMatchObject({ code: 'REPLICA_VERSION_NEWER' })
      await world.host.close()
      expect(new RecordFile([storage.files['state-0'], storage.files['state-1']]).first).toHaveLength(2)
    }))

  test('belongs to one set of tables at a time', () =>
    run(async () => {
      await world.until(world.open(), inStep)
      const other = world.open({ tables: [{ name: 'tags' }] })
      await expect(other.query('SELECT 1')).rejects.toMatchObject({ code: 'REPLICA_TABLES_OTHER' })
    }))

  test('cannot be read before it has arrived, nor after it was removed', () =>
    run(async ({ cluster }) => {
      cluster.isReachable = false
      const replica = world.open()
      await expect(replica.write(add('a'))).rejects.toMatchObject({ code: 'REPLICA_NOT_COMPLETE' })
      await expect(replica.query('SELECT 1')).rejects.toMatchObject({ code: 'REPLICA_NOT_COMPLETE' })
      await replica.remove()
      await expect(replica.query('SELECT 1')).rejects.toMatchObject({ code: 'REPLICA_CLOSED' })
    }))
})

describe('live queries', () => {
  test('report the rows, then changes by the device and by others, and go on in another thread', () =>
    run(async ({ cluster }) => {
      const replica = world.open()
      await world.until(replica, inStep)
      const live = replica.live<{ text: string }>('SELECT text FROM notes ORDER BY text')
      expect(await live.read()).toMatchObject([{ type: 'state', items: [] }, { type: 'live' }])
      await replica.write(add('b'))
      const added = (text: string, at: number) => [{ changes: [{ kind: 'add', at, row: { text } }] }]
      expect(await live.read()).toMatchObject(added('b', 0))
      cluster.execute("INSERT INTO notes VALUES (50, 'a')")
      expect(await live.read()).toMatchObject(added('a', 0))
      cluster.execute("INSERT INTO tags VALUES ('unrelated')")
      const next = live.read()
      await world.restart()
      world.connect(replica)
      await replica.write(add('c'))
      expect(await next).toMatchObject(added('c', 2))
      await live.close()
      expect(await live.read()).toEqual([])
    }))

  test('that cannot run say why', () =>
    run(async () => {
      const replica = world.open()
      await world.until(replica, inStep)
      await expect(replica.live('SELECT * FROM nowhere').read()).rejects.toMatchObject({
        code: 'FEED_QUERY_FAILED',
      })
    }))
})
