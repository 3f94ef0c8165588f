/**
 * While nodes are killed and restarted under load, random moments are restored. Each must have exactly the transactions
 * up to its log entry. `ALL_RUNS=1` restores twenty of them; `FAULTS=20` makes more faults.
 */
import { randomUUID } from 'node:crypto'
import { createReadStream, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { linesIn, openBackup, openLayers } from '../../src/backup/format/index.ts'
import { createPrng } from '../../src/base/index.ts'
import { newClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { runs } from '../runs.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const FAULTS = Number(process.env.FAULTS ?? 3)
const SNAPSHOTS = { threshold: 200, trailing: 20 }
/** There is a snapshot by then. */
const MISSED = 500
const WRITERS = 4

interface Written {
  readonly writer: number
  readonly number: number
  /** Of its log entry. */
  readonly index: number
}

/** Repeats the request until its outcome is known. It is applied once. */
async function write(cluster: ProcessCluster, sql: readonly string[]): Promise<number> {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': randomUUID() }
  for (let attempt = 0; ; attempt++) {
    const node = cluster.nodes[attempt % cluster.nodes.length]!
    try {
      const answer = await fetch(`${node.url}/db/execute?transaction&raft_index`, {
        ...{ method: 'POST', headers, body: JSON.stringify(sql) },
        signal: AbortSignal.timeout(10_000),
      })
      const { raft_index: index, results, error } = JSON.parse(await answer.text())
      if (index > 0 && error === undefined) {
        expect(results.every((result: object) => !('error' in result))).toBe(true)
        return index
      }
    } catch {} // the same request is sent to the next node
    await sleep(50)
  }
}

/** What the backup has of each writer: numbers of its transactions, the sum over them, and its key. */
async function contentOf(file: string) {
  const { chunks } = await openLayers(createReadStream(file))
  const { files } = await openBackup(chunks)
  const keys = new Map<string, number>()
  const rows: { writer: number; number: number }[] = []
  let total = 0
  for await (const part of files) {
    if (part.name === 'sql/default.sqlite') {
      const path = join(temporaryDirectory(), 'past.sqlite')
      writeFileSync(path, Buffer.concat(await Array.fromAsync(part.chunks)))
      const database = new DatabaseSync(path, { readOnly: true })
      rows.push(
        ...(database.prepare('SELECT writer, number FROM moves ORDER BY writer, number').all() as never),
      )
      total = Number(database.prepare('SELECT value FROM total').get()?.value)
      database.close()
    } else if (part.name.startsWith('keys/default/')) {
      for await (const { key, value } of linesIn(part)) keys.set(String(key), Number(value))
    } else for await (const _ of part.chunks);
  }
  return { rows, total, keys }
}

test('moments - each has exactly the transactions before it, whatever fails', {
  timeout: 600_000,
}, async () => {
  await using cluster = await ProcessCluster.start({ snapshots: SNAPSHOTS })
  const first = await write(cluster, [
    'CREATE TABLE moves (writer INTEGER, number INTEGER, PRIMARY KEY (writer, number))',
    'CREATE TABLE total (value INTEGER)',
    'INSERT INTO total VALUES (0)',
  ])
  const client = newClient({
    appName: 'test',
    namespace: 'default',
    bootstrapPeers: cluster.nodes.map(({ clientAddress }) => clientAddress),
  })
  onTestFinished(() => client.disconnect())

  const written: Written[] = []
  let isOver = false
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let number = 1; !isOver; number++) {
      const index = await write(cluster, [
        `INSERT INTO moves VALUES (${writer}, ${number})`,
        'UPDATE total SET value = value + 1',
      ])
      written.push({ writer, number, index })
      await expect
        .poll(() =>
          client
            .storage()
            .put(`writer ${writer}`, String(number))
            .then(
              () => true,
              () => false,
            ),
        )
        .toBe(true)
    }
  })
  const lastIndex = () => Math.max(first, ...written.map(({ index }) => index))
  const faults = (async () => {
    // The disk of a node is lost. What it gets from the others is a state, and the log after it.
    const lost = cluster.nodes[2]!
    await lost.kill()
    await lost.wipe()
    await cluster.until(60_000, 'snapshots', async () => lastIndex() > first + MISSED)
    await cluster.until(60_000, 'the node to be removed', async () => {
      const { url } = await cluster.leader()
      return (await fetch(`${url}/remove`, { method: 'DELETE', body: JSON.stringify({ id: lost.id }) })).ok
    })
    cluster.restart(lost)
    await cluster.ready()
    for (let fault = 1; fault < FAULTS; fault++) {
      const node = await cluster.leader()
      await node.kill()
      const wanted = lastIndex() + 20
      await cluster.until(60_000, 'more writes', async () => lastIndex() > wanted)
      cluster.restart(node)
      await cluster.ready()
    }
    isOver = true
  })()
  await Promise.all([...writers, faults])
  await cluster.converged()
  const archive = join(cluster.nodes[2]!.dataDir, 'archive')
  const hasState = () => readdirSync(archive).some((name) => /^base-\d+$/.test(name))
  await cluster.until(60_000, 'a state to begin the archive with', async () => hasState())

  const last = lastIndex()
  const file = join(temporaryDirectory(), 'past.tar')
  const prng = createPrng(1)
  for (let run = 0; run < runs(20); run++) {
    const at = prng.between(first, last + 1)
    const { url } = cluster.nodes[run % cluster.nodes.length]!
    expect(await debros(['backup', '--all', '--at', String(at), file, '--api', url])).toMatchObject({
      code: 0,
    })
    const { rows, total, keys } = await contentOf(file)
    const expected = written
      .filter(({ index }) => index <= at)
      .map(({ writer, number }) => ({ writer, number }))
      .sort((a, b) => a.writer - b.writer || a.number - b.number)
    expect(rows, `at log entry ${at}`).toEqual(expected)
    expect(total).toBe(expected.length)
    for (let writer = 0; writer < WRITERS; writer++) {
      // The key follows each transaction, before the next one.
      const count = expected.filter((one) => one.writer === writer).length
      expect([count, count - 1]).toContain(keys.get(`writer ${writer}`) ?? 0)
    }
  }
})
