/** A restore appends the messages of durable topics with their original times, which must not mislead the next one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createNode } from '../../src/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

/** A time after everything so far, and before everything that follows. */
async function now(): Promise<string> {
  await sleep(5)
  const time = new Date().toISOString()
  await sleep(5)
  return time
}

test('restore --at - finds an earlier time after a restore with a durable topic', {
  tags: 'ci',
}, async () => {
  const dataDir = temporaryDirectory()
  await using node = await createNode({ dataDir, http: { port: 0 } })
  await node.database.transaction(['CREATE TABLE t (x)', "INSERT INTO t VALUES ('good')"])
  await node.pubsub.keep('events', { count: 10 })
  await node.pubsub.publish('events', Buffer.from('first'))
  const good = await now()
  await node.database.query("INSERT INTO t VALUES ('bad')")
  const tooLate = await now()
  await node.database.query("INSERT INTO t VALUES ('later')")
  await expect.poll(() => node.cluster.ready).toBe(true)

  const restored = async (at: string) => {
    const args = ['restore', '--namespace', 'default', '--at', at, '--yes', '--api', node.apiUrl]
    const { code, out, error } = await debros(args)
    expect({ code, error }).toMatchObject({ code: 0 })
    expect(out + error).not.toContain('Clocks were set back')
    return (await node.database.query('SELECT x FROM t')).values.flat()
  }
  expect(await restored(tooLate)).toEqual(['good', 'bad'])
  expect(await restored(good)).toEqual(['good'])
})
