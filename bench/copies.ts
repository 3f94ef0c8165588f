/**
 * What it costs a node when a device with a copy of 100,000 rows comes back, of which 1 % have changed. The SQL engine runs
 * in this process, so the figures have no network in them.
 *
 *   node --experimental-transform-types --disable-warning=ExperimentalWarning bench/copies.ts
 */
import { createHash } from 'node:crypto'
import { replicaMessageToWire, replicaRequestToWire } from '../src/api/index.ts'
import { compileSqlite, type ReplicaPiece, SqlEngine, type TableDigests } from '../src/sql/index.ts'
import { partsFor, RowParts } from '../src/sql/portable/index.ts'
import { rowsInOrder } from '../src/sql/sync/replica-reader.ts'

const ROWS = 100_000
const RUNS = 5
const device = '0'.repeat(32)
const engine = new SqlEngine({ binary: compileSqlite() })
let index = 0

function write(...texts: readonly string[]): void {
  const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
  const command = {
    namespace: 'n',
    mode: 'execute',
    transaction: true,
    timeMs: 0,
    seed: 1,
    statements,
  } as const
  engine.apply([{ index: ++index, wantResults: false, command }])
}

interface Read {
  readonly pieces: readonly ReplicaPiece[]
  readonly cpuMs: number
  readonly bytes: number
}

function read(schema?: Uint8Array, have?: TableDigests): Read {
  const pieces: ReplicaPiece[] = []
  const before = process.cpuUsage()
  const tables = [{ name: 'notes', where: [], schema, have }]
  engine.readForReplica('n', { device, tables }, (piece) => void pieces.push(piece))
  const { user, system } = process.cpuUsage(before)
  let bytes = 0
  for (const piece of pieces)
    if (piece.type === 'rows' || piece.type === 'parts') bytes += replicaMessageToWire(piece).length
  return { pieces, cpuMs: (user + system) / 1000, bytes }
}

/** The digests of a device whose reals are no whole numbers. */
function digestsOf(): TableDigests {
  const table = { name: 'notes', columns: ['id', 'owner', 'text', 'size'], key: ['id'] }
  const [result] = engine.query('n', [{ sql: rowsInOrder(table), positional: [], named: {} }])
  const parts = new RowParts({ parts: partsFor(ROWS), key: [0], createHash: () => createHash('sha256') })
  if (result?.kind === 'rows') for (const row of result.values) parts.add(row)
  return { parts: parts.parts, digests: parts.digests() }
}

function report(what: string, run: () => Read, sentBytes: number): void {
  const runs = Array.from({ length: RUNS }, run).sort((a, b) => a.cpuMs - b.cpuMs)
  const { cpuMs, bytes } = runs[0] as Read
  const mb = (size: number): string => `${(size / 1e6).toFixed(2)} MB`
  console.log(
    `${what}: ${mb(sentBytes)} sent, ${mb(bytes)} received, ${cpuMs.toFixed(0)} ms of the node's processor`,
  )
}

write(
  'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner TEXT, text TEXT, size REAL)',
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
    INSERT INTO notes SELECT i, 'person ' || (i % 100), 'a note of about fifty characters, number ' || i, i + 0.5 FROM n`,
)
report('everything', () => read(), 0)
const [first] = read().pieces
const schema = first?.type === 'schema' ? first.tables[0]?.digest : undefined
const have = digestsOf()
const request = {
  device,
  tables: [{ name: 'notes', ...(schema && { schema }) }],
  have: { tables: [{ name: 'notes', ...have }] },
}
const { length } = replicaRequestToWire(request)
report('nothing has changed', () => read(schema, have), length)
write("UPDATE notes SET text = 'changed ' || id WHERE abs(id * 2654435761) % 100 = 7")
report('1 % has changed', () => read(schema, have), length)
