/** How an app waits for a local replica, cancels writes and changes tables, and what backups of a device do. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { ClusterSide, ReplicaRequest } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { add, inStep, run, texts, world } from './world.ts'

const BOTH = [{ name: 'notes' }, { name: 'tags' }]
const stored = () => world.cluster.select('SELECT text FROM notes ORDER BY text').flat()

async function opened(options?: Parameters<typeof world.open>[0]) {
  const replica = world.open(options)
  await world.until(replica, inStep)
  return replica
}

/** The cluster, whose writes fail while `failure.error` is set. */
function failing(error: DebrosError) {
  const side = world.cluster.side()
  const failure: { error: DebrosError | undefined } = { error }
  const cluster: ClusterSide = {
    ...side,
    write: (writes, options) => (failure.error ? Promise.reject(failure.error) : side.write(writes, options)),
  }
  return { cluster, failure }
}

describe('cancel', () => {
  test('takes back a write that was never sent, for good, and later ones go on', () =>
    run(async ({ cluster }) => {
      const replica = await opened()
      cluster.isReachable = false
      const cancelled = await replica.write(add('cancelled'))
      await replica.write(add('kept'))
      expect(await replica.cancel(cancelled.id)).toBe(true)
      expect(await texts(replica)).toEqual(['kept'])
      await world.crash()
      cluster.isReachable = true
      world.connect(replica)
      await replica.synced()
      expect(stored()).toEqual(['kept'])
      expect(await cancelled.outcome).toMatchObject({ kind: 'refused', code: 'WRITE_CANCELLED' })
    }))

  test('also ends the writes about rows that the write had added, and no others', () =>
    run(async ({ cluster }) => {
      const replica = await opened()
      cluster.isReachable = false
      const cancelled = await replica.write("INSERT INTO notes VALUES (1, 'mine')")
      await replica.write("INSERT INTO notes VALUES (2, 'new')")
      const dependent = await replica.write("UPDATE notes SET text = 'overwritten' WHERE id = 1")
      await replica.write("UPDATE notes SET text = 'edited' WHERE id = 2")
      await replica.cancel(cancelled.id)
      cluster.execute("INSERT INTO notes VALUES (1, 'theirs')")
      cluster.isReachable = true
      await replica.synced()
      expect(stored()).toEqual(['edited', 'theirs'])
      expect(await dependent.outcome).toMatchObject({ kind: 'refused', code: 'WRITE_CONFLICT' })
      await replica.dismiss([cancelled.id, dependent.id])
      expect(replica.status.refused).toBe(0)
    }))

  test('leaves a write that the cluster may have applied', () =>
    run(async ({ cluster }) => {
      const replica = await opened()
      await (await replica.write(add('first'))).outcome
      cluster.losesAnswers = true
      const write = await replica.write(add('sent'))
      expect(await replica.cancel(write.id)).toBe(false)
      cluster.losesAnswers = false
      expect(await write.outcome).toMatchObject({ kind: 'done' })
    }))

  test.each(['NOT_AUTHORIZED', 'AUTH_INVALID', 'SQL_REFUSED'])(
    'ends a write that %s holds up, which the status reports',
    (code) =>
      run(async () => {
        const { cluster, failure } = failing(new DebrosError(code, 'no'))
        const replica = await opened({ cluster })
        const write = await replica.write(add('denied'))
        await expect(replica.synced()).rejects.toMatchObject({ code })
        await world.until(replica, ({ problem, waiting }) => problem?.code === code && waiting === 1)
        expect(await replica.cancel(write.id)).toBe(true)
        await world.until(replica, (status) => inStep(status) && status.problem === undefined)
        await replica.write(add('allowed'))
        failure.error = undefined
        await replica.synced()
        expect(stored()).toEqual(['allowed'])
      }),
  )
})

describe('closing', () => {
  /** Applies writes, but neither the response nor the change reaches the device. */
  function withoutAnswers() {
    const side = world.cluster.side()
    const applied = Promise.withResolvers<void>()
    const cluster: ClusterSide = {
      ...side,
      async write(writes, options) {
        world.cluster.losesAnswers = true
        await side.write(writes, options).catch(() => applied.resolve())
        await new Promise(() => {})
      },
    }
    return { cluster, applied: applied.promise }
  }

  test('remembers that a write in flight was sent', () =>
    run(async ({ cluster }) => {
      const first = await opened()
      await (await first.write(add('registered'))).outcome
      await first.close()
      const link = withoutAnswers()
      await world.restart()
      const replica = await opened(link)
      const write = await replica.write(add('in flight'))
      await link.applied
      await world.restart()
      cluster.isReachable = false
      world.connect(replica)
      expect(await replica.cancel(write.id)).toBe(false)
      Object.assign(cluster, { isReachable: true, losesAnswers: false })
      expect(await write.outcome).toMatchObject({ kind: 'done' })
    }))

  test('leaves the outcome of stored writes unknown, and nobody has to await it', () =>
    run(async ({ cluster }) => {
      const replica = await opened()
      cluster.isReachable = false
      const write = await replica.write(add('stored'))
      const [awaited, _ignored] = [write.outcome, write.outcome]
      const storing = replica.write(add('being stored')).catch((error) => error)
      await replica.close()
      await expect(awaited).rejects.toMatchObject({ code: 'REPLICA_CLOSED', outcome: 'unknown' })
      expect(await storing).toMatchObject({ code: 'REPLICA_CLOSED', outcome: 'unknown' })
      await expect(replica.write(add('late'))).rejects.toMatchObject({ outcome: 'not-applied' })
    }))
})

test('a write is resent if the same subscription reports that the cluster has lost it', () =>
  run(async ({ cluster, time }) => {
    const side = cluster.side()
    const sent: number[] = []
    const acknowledged = Promise.withResolvers<void>()
    const resent = Promise.withResolvers<void>()
    const replica = await opened({
      cluster: {
        async *follow(request, options) {
          for await (const event of side.follow(request, options)) {
            yield event
            if (event.type !== 'live') continue
            await acknowledged.promise
            await time.sleep(1)
            yield event
            await resent.promise
          }
        },
        async write({ writes }) {
          sent.push(...writes.map(({ number }) => number))
          if (sent.length === 2) acknowledged.resolve()
          if (sent.length > 2) resent.resolve()
        },
      },
    })
    await replica.write(add('lost'))
    await Promise.race([resent.promise, time.sleep(60_000)])
    expect(sent).toEqual([1, 2, 2])
  }))

describe('synced', () => {
  test('waits for earlier writes and commits, and the replica stays connected', () =>
    run(async ({ cluster }) => {
      cluster.execute("INSERT INTO tags VALUES ('t')")
      const replica = await opened()
      const connected = new Set<boolean>()
      world.until(replica, ({ isConnected }) => !connected.add(isConnected)).catch(() => {}) // until it is closed
      for (let i = 0; i < 5; i++) cluster.execute(`INSERT INTO notes VALUES (${i}, '${i}')`)
      await replica.synced()
      expect(await texts(replica)).toHaveLength(5)
      await replica.write(add('own'))
      await replica.synced()
      expect(stored()).toContain('own')
      expect([replica.status.waiting, [...connected]]).toEqual([0, [true]])
    }))

  test('times out, or is aborted, while offline', () =>
    run(async ({ cluster }) => {
      const replica = await opened()
      cluster.isReachable = false
      await expect(replica.synced({ timeoutMs: 1 })).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
      await expect(replica.synced({ signal: AbortSignal.abort(new Error('left')) })).rejects.toThrow('left')
    }))
})

describe('tables', () => {
  test('of a new version are awaited, and are named while they cannot arrive', () =>
    run(async ({ cluster }) => {
      await (await opened()).close()
      await world.restart()
      cluster.isReachable = false
      const offline = world.open({ tables: BOTH })
      expect(await offline.ready({ timeoutMs: 60_000 })).toMatchObject({ missingTables: ['tags'] })
      const named = { code: 'REPLICA_NOT_COMPLETE', message: expect.stringContaining('tags') }
      await expect(offline.query('SELECT * FROM tags')).rejects.toMatchObject(named)
      await expect(offline.write("INSERT INTO tags VALUES ('t')")).rejects.toMatchObject(named)
      await world.restart()
      cluster.isReachable = true
      const online = world.open({ tables: BOTH })
      await online.ready({ timeoutMs: 60_000 })
      await world.crash()
      cluster.isReachable = false
      world.connect(online)
      expect((await online.query('SELECT * FROM tags')).rows).toEqual([])
    }))

  test('change in all tabs, also for the next thread and for tabs that open later', () =>
    run(async () => {
      const [first, second] = [await opened(), await opened()]
      await second.setTables(['notes', 'tags'], { timeoutMs: 60_000 })
      await first.query('SELECT * FROM tags')
      await world.open().query('SELECT * FROM tags')
      await world.restart()
      world.connect(first)
      world.connect(second)
      await second.synced()
      await first.query('SELECT * FROM tags')
      await world.open().query('SELECT * FROM tags')
    }))

  test('stay as they were if the cluster rejects the new ones', () =>
    run(async ({ cluster }) => {
      const side = cluster.side()
      const replica = await opened({
        cluster: {
          ...side,
          async *follow(request, options) {
            if (request.tables.length > 1) throw new DebrosError('REQUEST_INVALID', 'no')
            yield* side.follow(request, options)
          },
        },
      })
      await expect(replica.setTables(BOTH, { timeoutMs: 60_000 })).rejects.toThrow('no')
      await replica.write(add('later'))
      await replica.synced()
      expect(stored()).toEqual(['later'])
    }))

  test('reject unknown options', () =>
    run(async () => {
      const set = (await opened()).setTables([{ name: 'notes', filter: [] } as never], { timeoutMs: 60_000 })
      await expect(set).rejects.toMatchObject({
        code: 'REQUEST_INVALID',
        message: expect.stringContaining('"filter"'),
      })
    }))
})

describe('a device', () => {
  test('waits for its first download as long as it makes progress', () =>
    run(async ({ cluster, time }) => {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
      onTestFinished(() => void vi.useRealTimers())
      cluster.execute(
        'INSERT INTO notes (text) SELECT value FROM json_each(json_array(1, 2, 3, 4, 5, 6, 7, 8))',
      )
      const side = cluster.side()
      const slow = (stepMs: number): ClusterSide => ({
        ...side,
        async *follow(request, options) {
          for await (const event of side.follow(request, options)) {
            await time.sleep(stepMs, options.signal)
            vi.advanceTimersByTime(stepMs)
            yield event
          }
        },
      })
      const stalled = world.open({ cluster: slow(1_100) })
      await expect(stalled.ready({ timeoutMs: 1_000 })).rejects.toMatchObject({
        code: 'REPLICA_NOT_COMPLETE',
      })
      await stalled.close()
      await world.restart()
      expect(await world.open({ cluster: slow(900) }).ready({ timeoutMs: 1_000 })).toMatchObject({
        isReady: true,
      })
    }))

  test('waits for a table that is being created for as long as the app says', () =>
    run(async ({ cluster }) => {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
      onTestFinished(() => void vi.useRealTimers())
      const side = cluster.side()
      let attempts = 0
      const migrating: ClusterSide = {
        ...side,
        async *follow(request, options) {
          vi.advanceTimersByTime(2_000)
          if (++attempts < 4) throw new DebrosError('FEED_FILTER_INVALID', 'no table', { retryable: true })
          yield* side.follow(request, options)
        },
      }
      const status = await world.open({ cluster: migrating }).ready({ timeoutMs: 10_000 })
      expect(status.isReady).toBe(true)
    }))

  test('that was away for a day offers its cursor before it hashes rows', () =>
    run(async ({ cluster, time }) => {
      await (await opened()).close()
      await world.restart()
      time.nowMs += 24 * 3_600_000
      const side = cluster.side()
      const requests: ReplicaRequest[] = []
      await opened({
        cluster: {
          ...side,
          follow: (request, options) => side.follow(requests[requests.push(request) - 1]!, options),
        },
      })
      expect(requests.map(({ from, have }) => [from !== undefined, have])).toEqual([[true, undefined]])
    }))

  test('that is restored from its backup sends its new writes, and lists those that it cannot tell', () =>
    run(async ({ cluster, time }) => {
      const replica = await opened()
      await (await replica.write(add('registered'))).outcome
      cluster.isReachable = false
      await world.restart()
      world.connect(replica)
      const shared = [await replica.write(add('backup 1'))]
      await time.sleep(10)
      shared.push(await replica.write(add('backup 2')))
      const backup = await world.backup()
      cluster.isReachable = true
      for (const text of ['lost 1', 'lost 2', 'lost 3']) await replica.write(add(text))
      await replica.synced()
      world.storage = backup
      await world.restart()
      cluster.isReachable = false
      await time.sleep(1_000)
      world.connect(replica)
      for (const text of ['new 1', 'new 2']) await replica.write(add(text))
      cluster.isReachable = true
      await replica.synced()
      expect(stored()).toEqual([
        'backup 1',
        'backup 2',
        'lost 1',
        'lost 2',
        'lost 3',
        'new 1',
        'new 2',
        'registered',
      ])
      expect(await replica.refused()).toMatchObject(
        shared.map(({ id }) => ({ id, outcome: { kind: 'unknown' } })),
      )
    }))

  test('that crashes just after it got a new id does not take its renumbered writes for done', () =>
    run(async ({ cluster }) => {
      const { cluster: side, failure } = failing(
        new DebrosError('PEER_CALL_LOST', 'gone', { retryable: true }),
      )
      const { error } = failure
      failure.error = undefined
      const replica = await opened({ cluster: side })
      await (await replica.write(add('old'))).outcome
      cluster.isReachable = false
      await world.restart()
      world.connect(replica)
      await replica.write(add('unsent'))
      cluster.forgetDevices()
      cluster.isReachable = true
      failure.error = error
      await replica.hurry()
      await world.until(replica, ({ problem }) => problem?.message === 'gone')
      await world.crash()
      failure.error = undefined
      world.connect(replica)
      await replica.synced()
      expect(stored()).toEqual(['old', 'unsent'])
    }))
})
