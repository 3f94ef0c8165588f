/**
 * `debros import` from PostgreSQL into one node: its time and peak memory for a million rows, and for ten million.
 * Needs `make build`, Linux and Debian's PostgreSQL.
 *
 *   node --experimental-transform-types --disable-warning=ExperimentalWarning bench/import.ts [ROWS...]
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import pg from 'pg'
import { removeDirectory, spawnTracked, temporaryDirectory } from '../test/processes/children.ts'
import { ProcessCluster } from '../test/processes/cluster.ts'
import { startPostgres } from './pages/postgres.ts'

const SIZES = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1_000_000, 10_000_000]

await using stack = new AsyncDisposableStack()
const cwd = await temporaryDirectory('import')
stack.defer(() => removeDirectory(cwd))
const { url } = await startPostgres(cwd, stack, { hasStandby: false })
const postgres = new pg.Client(url)
await postgres.connect()
stack.defer(() => postgres.end())

for (const rows of SIZES) {
  await postgres.query(`DROP TABLE IF EXISTS orders, users;
    CREATE TABLE users AS SELECT md5(n::text)::uuid AS id, 'user ' || n AS name FROM generate_series(1, 10000) n;
    CREATE TABLE orders AS SELECT n::bigint AS id, md5((n % 10000 + 1)::text)::uuid AS buyer, (n % 9973 / 100.0)::numeric(10, 2) AS price,
      n % 2 = 0 AS paid, now() - n * interval '1 second' AS placed, 'note ' || n AS note FROM generate_series(1, ${rows}) n;
    ALTER TABLE users ADD PRIMARY KEY (id);
    ALTER TABLE orders ADD PRIMARY KEY (id), ADD FOREIGN KEY (buyer) REFERENCES users;
    CREATE INDEX ON orders (buyer)`)
  await postgres.query('VACUUM ANALYZE')
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const args = [
    join(import.meta.dirname, '../dist/cli/main.js'),
    'import',
    url,
    '--as=real',
    '--as=iso8601-us',
    '--api',
    `${cluster.nodes[0]?.url}`,
  ]
  const sinceMs = performance.now()
  const child = spawnTracked(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  let peakKib = 0
  const measure = (): void => {
    peakKib = Number(
      /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? peakKib,
    )
  }
  const timer = setInterval(measure, 50)
  child.on('exit', () => clearInterval(timer))
  const [output] = await Promise.all([text(child.stdout as NodeJS.ReadableStream), once(child, 'exit')])
  assert.match(output, /checksums match/)
  const seconds = (performance.now() - sinceMs) / 1_000
  console.log(
    `${rows.toLocaleString('en')} rows: ${seconds.toFixed(1)} s, ${Math.round(peakKib * 0.001024)} MB`,
  )
}
