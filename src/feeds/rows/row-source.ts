/** The source of row feeds: a namespace's recorded changes, and the initial state of its tables. */
import type { RowChange, TableRow } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import {
  byColumn,
  type RowEvents,
  type RowHistoryPage,
  type SqlMachine,
  type SqlValue,
} from '../../sql/index.ts'
import { quoteIdentifier, rowsBytes } from '../../sql/portable/index.ts'
import type { FeedEntry, FeedPage, FeedReadLimits, FeedSource, FeedState } from '../core/source.ts'
import { type RowSelection, selectedTables } from './row-filter.ts'
import {
  ATTEMPTS_MAX,
  changingTooQuickly,
  type DescribedTable,
  SCHEMA_VERSION,
  type SchemaCache,
  valuesOrThrow,
} from './schema-cache.ts'

/** Roughly how many bytes of memory a decoded entry takes for each captured byte. */
const DECODED_FACTOR = 4

interface RowSourceComponents {
  readonly sql: Pick<SqlMachine, 'rowHistory'>
  /** Returns this node's applied index. */
  readonly applied: () => number
  /** Called when the cluster no longer records changes. */
  readonly onEnded: () => void
  /** Called before subscribers get entries that changed the schema or replaced the database. */
  readonly onSchema?: () => Promise<unknown> | undefined
}

/** Decodes an entry's changes into events. */
export type Decode<Change> = (
  changes: RowHistoryPage['entries'][number]['changes'],
) => Pick<RowEvents, 'reset'> & { readonly events: readonly Change[] }

export class RowSource<Change extends { readonly kind: string } = RowChange> implements FeedSource<Change> {
  readonly #components: RowSourceComponents
  readonly #namespace: string
  readonly #decode: Decode<Change>

  constructor(components: RowSourceComponents, namespace: string, decode: Decode<Change>) {
    this.#components = components
    this.#namespace = namespace
    this.#decode = decode
  }

  async read(after: number, limits: FeedReadLimits): Promise<FeedPage<Change>> {
    const { sql, applied, onEnded, onSchema } = this.#components
    const through = applied()
    const { completeSince, entries, hasMore } = await sql.rowHistory(this.#namespace, after, limits)
    if (completeSince === undefined) {
      onEnded()
      return { entries: [], through, completeSince: through }
    }
    const known = entries.filter(({ index }) => index <= through)
    const decoded = known.map(({ index, timeMs, changes }): FeedEntry<Change> => {
      const { events, reset } = this.#decode(changes)
      const sizeBytes = DECODED_FACTOR * changes.bytes.length
      return { index, timeMs, changes: events, sizeBytes, ...(reset && { reset }) }
    })
    const isReplaced = decoded.some(({ reset }) => reset !== undefined)
    if (isReplaced || decoded.some(({ changes }) => changes.some(({ kind }) => kind === 'schema')))
      await onSchema?.()
    return {
      entries: decoded,
      through: hasMore && known.length === entries.length ? (known.at(-1)?.index ?? through) : through,
      completeSince,
    }
  }
}

const ROWS_PER_PAGE = 500
/** What a row takes beyond its values. */
const ROW_BYTES = 96

/**
 * Reads all rows at one index, for new subscribers. Rejects with `SQL_TOO_LARGE`, or `FEED_FILTER_INVALID` if the
 * tables have changed since the filter was checked.
 */
export async function rowState(schema: SchemaCache, selection: RowSelection): Promise<FeedState<TableRow>> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    const described = await schema.refresh()
    const { version } = described
    selection.check()
    const selected = selectedTables(described, selection)
    const { index, results } = await schema.query([SCHEMA_VERSION, ...selected.map(selectAll)])
    const [now, ...rows] = results
    if (now?.kind !== 'rows' || now.values[0]?.[0] !== version) continue
    const tables = rows.map(valuesOf)
    const heldBytes = tables.reduce(
      (sum, values) => sum + 2 * rowsBytes(values) + ROW_BYTES * values.length,
      0,
    )
    return { index, heldBytes, pages: pagesOf(selected, tables, selection.meets) }
  }
  throw changingTooQuickly()
}

function selectAll({ name, columns, rowId = 'NULL' }: DescribedTable): string {
  return `SELECT ${[rowId, ...columns.map(quoteIdentifier)].join()} FROM main.${quoteIdentifier(name)}`
}

async function* pagesOf(
  tables: readonly DescribedTable[],
  rows: readonly (readonly (readonly SqlValue[])[])[],
  meets: RowSelection['meets'],
): AsyncGenerator<readonly TableRow[]> {
  let page: TableRow[] = []
  for (const [i, { name: table, columns }] of tables.entries()) {
    for (const [id, ...cells] of rows[i] ?? []) {
      const values = byColumn(columns, cells)
      const rowId = id === null ? undefined : (id as number | bigint) // a rowid is an integer
      if (!meets(table, values, rowId)) continue
      page.push({ table, rowId, values })
      if (page.length < ROWS_PER_PAGE) continue
      yield page
      page = []
    }
  }
  if (page.length > 0) yield page
}

const valuesOf = valuesOrThrow((why) => {
  const message = `the rows cannot be read: ${why}; subscribe to fewer tables, or without \`state\``
  return new DebrosError('SQL_TOO_LARGE', message)
})
