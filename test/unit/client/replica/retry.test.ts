/** `retry` replaces a rejected write exactly once, or leaves it listed. */
import { expect, test, vi } from 'vitest'
import { add, inStep, run, texts, world } from './world.ts'

const stored = () => world.cluster.select('SELECT text FROM notes ORDER BY text').flat()
const because = (text: string) => ({ code: 'WRITE_NOT_RETRYABLE', message: expect.stringContaining(text) })

async function offline() {
  const replica = world.open()
  await world.until(replica, inStep)
  world.cluster.isReachable = false
  return replica
}

/** A write that the cluster has rejected, for a reason that is gone. */
async function rejected() {
  const replica = await offline()
  const { id } = await replica.write(add('tea'))
  world.cluster.execute("INSERT INTO notes VALUES (1, 'tea')")
  world.cluster.isReachable = true
  await replica.synced()
  world.cluster.execute('DELETE FROM notes')
  await replica.synced()
  return { replica, id }
}

test('retry - of two tabs, one replaces the write', () =>
  run(async () => {
    const { replica, id } = await rejected()
    const both = [replica, world.open()].map((tab) => tab.retry(id))
    await expect(Promise.all(both)).rejects.toMatchObject(because('already retried'))
    expect(await (await Promise.any(both)).outcome).toMatchObject({ kind: 'done' })
    expect([stored(), await replica.refused()]).toEqual([['tea'], []])
  }))

test('retry - a crash at any flush leaves exactly one of the two writes', () =>
  run(async () => {
    const { replica, id } = await rejected()
    world.cluster.isReachable = false
    const backups = [world.backup()]
    for (const file of Object.values(world.storage.files)) {
      const flush = file.flush.bind(file)
      vi.spyOn(file, 'flush').mockImplementation(async () => {
        backups.push(world.backup())
        await backups.at(-1)
        await flush()
      })
    }
    const retry = await replica.retry(id)
    const survivors = new Set<string>()
    for (const backup of await Promise.all(backups)) {
      world.storage = backup
      await world.restart()
      const tab = world.open()
      survivors.add([...(await tab.waiting()), ...(await tab.refused())].map((write) => write.id).join())
    }
    expect([...survivors]).toEqual([id, retry.id])
  }))

test('retry - keeps the original if it cannot be stored', { tags: 'ci' }, () =>
  run(async () => {
    const { replica, id } = await rejected()
    await replica.ask('retryable', id)
    const full = (['writes-0', 'writes-1'] as const).map((name) =>
      vi.spyOn(world.storage.files[name], 'flush').mockRejectedValue(new Error('full')),
    )
    await expect(replica.retry(id)).rejects.toThrow('full')
    expect([await texts(replica), await replica.refused()]).toMatchObject([[], [{ id }]])
    for (const spy of full) spy.mockRestore()
    expect(await (await replica.retry(id)).outcome).toMatchObject({ kind: 'done' })
  }),
)

test('retry - waits for the write that it depends on, through all of its attempts', () =>
  run(async ({ cluster }) => {
    const replica = await offline()
    const insert = await replica.write("INSERT INTO notes VALUES (1, 'tea')")
    const edit = await replica.write("UPDATE notes SET text = 'milk' WHERE id = 1")
    await replica.cancel(insert.id)
    await expect(replica.retry(edit.id)).rejects.toMatchObject(because('that one first'))
    const second = await replica.retry(insert.id)
    await replica.cancel(second.id)
    await expect(replica.retry(edit.id)).rejects.toMatchObject(because('that one first'))
    await replica.retry(second.id)
    await replica.retry(edit.id)
    cluster.isReachable = true
    await replica.synced()
    expect(stored()).toEqual(['milk'])
  }))

test('retry - not if its row has got another key', () =>
  run(async () => {
    const replica = await offline()
    const insert = await replica.write(add('tea'))
    const edit = await replica.write(
      `UPDATE notes SET text = 'milk' WHERE id = ${insert.results[0]?.lastInsertId}`,
    )
    await replica.cancel(insert.id)
    await replica.retry(insert.id)
    await expect(replica.retry(edit.id)).rejects.toMatchObject(because('another key'))
  }))

test('retry - not if its row is gone', () =>
  run(async ({ cluster }) => {
    cluster.execute("INSERT INTO notes VALUES (1, 'tea')")
    const replica = await offline()
    const { id } = await replica.write([add('other'), "UPDATE notes SET text = 'milk' WHERE id = 1"])
    await replica.cancel(id)
    await replica.write('DELETE FROM notes')
    await expect(replica.retry(id)).rejects.toMatchObject(because('no longer changes'))
    expect([await texts(replica), await replica.refused()]).toMatchObject([[], [{ id }]])
  }))

test('retry - not for an applied write, nor for an unknown outcome', () =>
  run(async ({ cluster }) => {
    const restore = cluster.backup()
    const replica = world.open()
    await world.until(replica, inStep)
    const { id } = await replica.write(add('tea'))
    await replica.synced()
    await expect(replica.retry(id)).rejects.toMatchObject(because('not rejected'))
    restore()
    await world.until(replica, ({ refused }) => refused === 1)
    await expect(replica.retry(id)).rejects.toMatchObject(because('may have been applied'))
  }))

test('retry - does not delete the rows that a rejected write had moved away', () =>
  run(async ({ cluster }) => {
    cluster.execute("INSERT INTO notes VALUES (1, 'old tea'), (2, 'old milk')")
    const replica = await offline()
    const move = await replica.write("UPDATE notes SET text = 'tea' WHERE id = 1")
    const purge = await replica.write("DELETE FROM notes WHERE text LIKE 'old%'")
    await Promise.all([replica.cancel(purge.id), replica.cancel(move.id)])
    await expect(replica.retry(purge.id)).rejects.toMatchObject(because('other rows'))
    await replica.retry(move.id)
    await replica.retry(purge.id)
    expect(await texts(replica)).toEqual(['tea'])
  }))
