/** Copies the planned tables into a SQLite file, and proves that it holds what the source does. */
import { hash } from 'node:crypto'
import { DebrosError, errorMessage } from '../../base/index.ts'
import type { DatabaseBuilder } from '../../sql/index.ts'
import { quoteIdentifier } from '../../sql/portable/index.ts'
import { listOf } from './columns.ts'
import type { PlannedTable, PostgresPlan } from './plan-notes.ts'
import { importFailed, type PostgresSource } from './source.ts'

const PROGRESS_ROWS = 1_024
/** How much of each row's SHA-256 is summed. A sum does not depend on the order of the rows. */
const HASH_BYTES = 6

interface CopyInit {
  readonly builder: DatabaseBuilder
  /** Throws if the file has become too large. */
  readonly checkSize: (bytes: number) => void
  /** `part` is from 0 to 1. */
  readonly onProgress: (part: number, doing: string) => void
}

export async function copyTables(
  source: PostgresSource,
  { tables, prepare, finish }: PostgresPlan,
  init: CopyInit,
): Promise<void> {
  const { builder, checkSize, onProgress } = init
  const steps = 2 * tables.reduce((sum, { rows }) => sum + rows, 0)
  let done = 0
  const counter = (doing: string) => (): void => {
    if (done++ % PROGRESS_ROWS !== 0) return
    checkSize(builder.bytes)
    onProgress(done / steps, doing)
  }
  for (const sql of prepare) builder.run(sql)
  for (const table of tables)
    await naming(table, async () => {
      for (const sql of table.prepare) builder.run(sql)
      await copyRows(source, builder, table, counter(`copying ${table.name}`))
      onProgress(done / steps, `indexing ${table.name}`)
      for (const sql of table.finish) builder.run(sql)
      await compare(source, builder, table, counter(`checking ${table.name}`))
    })
  for (const sql of finish) builder.run(sql)
  // Only now, because a table may refer to a later one.
  const orphans = builder.texts(
    'SELECT "table", parent, count(*) FROM pragma_foreign_key_check GROUP BY 1, 2',
  )
  if (orphans.length > 0) {
    const found = orphans.map(
      ([table, parent, count]) => `${table} has ${count} without a parent in ${parent}`,
    )
    throw importFailed(
      `some rows violate a foreign key: ${found.join('; ')}. Look for them in PostgreSQL, or in what the migrations insert. Correct them there, or leave the table out with --exclude`,
    )
  }
  builder.run('PRAGMA debros_foreign_keys = ON')
  checkSize(builder.bytes)
}

async function naming({ source }: PlannedTable, work: () => Promise<void>): Promise<void> {
  await work().catch((error: unknown) => {
    if (error instanceof DebrosError && error.code === 'LOAD_TOO_LARGE') throw error
    throw importFailed(`${source.reference}: ${errorMessage(error)}`, error)
  })
}

function textsOf(columns: PlannedTable['columns']): string[] {
  return columns.map(({ name, mapping }) => mapping.text(quoteIdentifier(name)))
}

async function copyRows(
  source: PostgresSource,
  builder: DatabaseBuilder,
  table: PlannedTable,
  onRow: () => void,
): Promise<void> {
  const { key } = table
  const columns = table.columns.filter(({ isComputed }) => !isComputed)
  // ABORT overrides a table's own ON CONFLICT, which would drop rows.
  const insert = `INSERT OR ABORT INTO ${quoteIdentifier(table.name)} (${listOf(columns)}) VALUES (${columns.map(() => '?').join()})`
  // In the key's order, SQLite only appends.
  const order =
    key.length === 0 ? '' : `ORDER BY ${key.map((name) => `source.${quoteIdentifier(name)}`).join()}`
  builder.run('BEGIN')
  await source.stream(`SELECT ${textsOf(columns).join()} FROM ${table.source.from} ${order}`, (row) => {
    const values = row.map((text, at) =>
      text === null ? null : (columns[at]?.mapping.codec.decode(text) ?? null),
    )
    try {
      builder.insert(insert, values)
    } catch (error) {
      const names = columns.flatMap(({ name }, at) => (key.includes(name) ? `${name} = ${row[at]}` : []))
      const which = names.length > 0 ? `the row with ${names.join(', ')}` : 'a row'
      throw new Error(`${which} is rejected: ${errorMessage(error)}`, { cause: error })
    }
    onRow()
  })
  builder.run('COMMIT')
}

/** PostgreSQL computes its checksum while the file's is computed here. A NUL ends each value, since no text has one. */
async function compare(
  source: PostgresSource,
  builder: DatabaseBuilder,
  table: PlannedTable,
  onRow: () => void,
): Promise<void> {
  const bytes = textsOf(table.columns).map(
    (text) => `convert_to(coalesce('v' || (${text}), ''), 'UTF8') || '\\x00'::bytea`,
  )
  const number = `('x' || encode(substr(sha256(${bytes.join(' || ')}), 1, ${HASH_BYTES}), 'hex'))::bit(${8 * HASH_BYTES})::bigint`
  const asked = source.rows<{ count: string; sum: string }>(
    `SELECT count(*), coalesce(sum(${number}), 0) AS sum FROM ${table.source.from}`,
  )
  asked.catch(() => {}) // in case reading the file fails first
  let [count, sum] = [0, 0n]
  builder.run(`SELECT ${listOf(table.columns)} FROM ${quoteIdentifier(table.name)}`, (row) => {
    let text = ''
    for (const [at, value] of row.entries())
      text += value === null ? '\0' : `v${table.columns[at]?.mapping.codec.encode(value)}\0`
    sum += BigInt(Number.parseInt(hash('sha256', text).slice(0, 2 * HASH_BYTES), 16))
    count++
    onRow()
  })
  const [expected] = await asked
  // A partition can be attached meanwhile, with rows that the plan has not surveyed.
  if (count !== table.rows) throw new Error('its partitions or heirs have changed during the import; retry')
  if (expected?.count !== String(count))
    throw new Error(`the copy has ${count} rows, but the source has ${expected?.count}`)
  if (expected.sum === String(sum)) return
  const computed = listOf(table.columns.filter(({ isComputed }) => isComputed))
  const hint = computed && `. SQLite may compute other values for ${computed}`
  throw new Error(`the checksum of the copy's values differs from the source's${hint}`)
}
