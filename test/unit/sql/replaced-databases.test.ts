/** Uses a separate process, because the test measures the memory of the whole process. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const SQL = new URL('../../../src/sql/index.ts', import.meta.url).href
const BASE = new URL('../../../src/base/index.ts', import.meta.url).href

/** A leak would add 580 MB. Without one, V8 still lets 64 MB of unused buffers pile up before it collects them. */
const GROWTH_MB_MAX = 130

/** Replaces a database of 20 MB with itself repeatedly, while a reader thread is idle after its first read. */
const PROGRAM = `
  const { createSqlMachine } = await import('${SQL}')
  const { NEWEST_LEVEL, silentLogger } = await import('${BASE}')
  const machine = createSqlMachine({ logger: silentLogger })
  await machine.start()
  let index = 0
  const apply = (command) => machine.apply([{ index: ++index, command, wantResults: true }])
  const statement = (sql) => ({ sql, positional: [], named: {} })
  const common = { namespace: 'n', timeMs: 0, seed: 0 }
  const statements = ['CREATE TABLE t (x)', 'INSERT INTO t VALUES (zeroblob(20000000))'].map(statement)
  await apply({ ...common, mode: 'execute', statements, transaction: false, stepsMax: 0, rules: NEWEST_LEVEL })
  const snapshot = await machine.snapshotDatabase('n')
  const data = Buffer.concat(await Array.fromAsync(snapshot.chunks()))
  snapshot.release()

  const rssMb = () => Math.round(process.memoryUsage.rss() / 1e6)
  const rss = []
  for (let i = 0; i < 32; i++) {
    const load = { ...common, mode: 'load', step: 'commit', content: 'file', loadId: String(i).padEnd(16), offset: 0 }
    await apply({ ...load, data })
    if (i === 1) await machine.query('n', [statement('SELECT length(x) FROM t')])
    rss.push(rssMb())
  }
  // Released memory is collected after a turn of the event loop in each thread.
  for (let i = 0; i < 100 && rssMb() > rss[2] + ${GROWTH_MB_MAX}; i++) await new Promise((resolve) => setTimeout(resolve, 100))
  console.log(JSON.stringify({ rss, after: rssMb() }))
  process.exit()`

test('sql machine - databases that were replaced do not stay in memory', async () => {
  const args = ['--no-warnings', '--input-type=module', '-e', PROGRAM]
  // Makes malloc return freed memory to the system, which is not the subject of this test.
  const env = { ...process.env, MALLOC_MMAP_THRESHOLD_: '131072' }
  const { stdout } = await promisify(execFile)(process.execPath, args, { env })
  const { rss, after } = JSON.parse(stdout) as { rss: number[]; after: number }
  expect(after, `after each: ${rss}`).toBeLessThanOrEqual((rss[2] as number) + GROWTH_MB_MAX)
})
