import { expect, test } from 'vitest'
import { MUST_HAVE_CHANGED } from '../../../../src/client/stale-writes.ts'
import { add, inStep, run, texts, world } from './world.ts'

const STALE = { code: 'WRITE_STALE' }
const remove = (text: string) => [`DELETE FROM notes WHERE text = '${text}'`, MUST_HAVE_CHANGED]

test('stale writes - a miss on the device changes and queues nothing', () =>
  run(async () => {
    const replica = world.open()
    await world.until(replica, inStep)
    world.cluster.isReachable = false
    await expect(replica.write([add('tea'), ...remove('milk')])).rejects.toMatchObject({
      ...STALE,
      outcome: 'not-applied',
    })
    expect([await texts(replica), await replica.waiting()]).toEqual([[], []])
    const other = replica.write([add('tea'), "SELECT json_extract(0, 'stale')", MUST_HAVE_CHANGED])
    await expect(other).rejects.toMatchObject({ code: 'SQL_FAILED' })
  }))

test('stale writes - a miss in the cluster is listed, and its retry fails', () =>
  run(async () => {
    const replica = world.open()
    await world.until(replica, inStep)
    await (await replica.write([add('tea'), MUST_HAVE_CHANGED])).outcome
    world.cluster.isReachable = false
    const write = await replica.write(remove('tea'))
    world.cluster.execute('DELETE FROM notes')
    world.cluster.isReachable = true
    await replica.synced()
    expect(await write.outcome).toMatchObject(STALE)
    await expect(replica.retry(write.id)).rejects.toMatchObject(STALE)
    expect(await replica.refused()).toMatchObject([{ outcome: STALE }])
  }))
