/** Chooses the tables to import, and the rows that belong to each. */
import { type ChosenTable, readHeirs, readTables, type SourceTable, usedSchemas } from './catalog.ts'
import type { PlanNotes } from './plan-notes.ts'
import { importFailed, type PostgresSource } from './source.ts'

export interface Selection {
  readonly schemas: readonly string[]
  /** Tables, with or without their schema. */
  readonly excluded: readonly string[]
}

/** These would make `debros migrate` look for PostgreSQL's migrations in the app's folder. */
const ORM_HISTORY = { _prisma_migrations: 'prisma', __drizzle_migrations: 'drizzle' } as const
const OTHER_HISTORY =
  /^(?:schema_migrations|(?:knex|kysely)_migrations?(?:_lock)?|goose_db_version|flyway_schema_history|(?:_sqlx|mikro_orm|django|pg)_?migrations|alembic_version|ar_internal_metadata|atlas_schema_revisions|SequelizeMeta)$/

/** The ORM that has migrated the source, if it is one whose forms a plain copy would not match. */
export async function ormOf(source: PostgresSource): Promise<'prisma' | 'drizzle' | undefined> {
  const [table] = await source.rows<{ name: keyof typeof ORM_HISTORY }>(
    "SELECT relname AS name FROM pg_class WHERE relkind = 'r' AND relname = ANY ($1)",
    Object.keys(ORM_HISTORY),
  )
  return table && ORM_HISTORY[table.name]
}

/** Begins the source's snapshot. */
export async function selectTables(
  source: PostgresSource,
  { schemas, excluded, skipsAllHistory }: Selection & { readonly skipsAllHistory: boolean },
  notes: PlanNotes,
): Promise<ChosenTable[]> {
  const isNamed = (table: SourceTable, name: string): boolean =>
    [table.name, `${table.schema}.${table.name}`].includes(name)
  const isHistory = ({ name }: SourceTable): boolean =>
    Object.hasOwn(ORM_HISTORY, name) || (skipsAllHistory && OTHER_HISTORY.test(name))
  const isWanted = (table: SourceTable): boolean =>
    !isHistory(table) && !excluded.some((name) => isNamed(table, name))
  const before = await readTables(source, schemas)
  const existing = await usedSchemas(source)
  const empty = schemas.find((schema) => !existing.includes(schema))
  if (empty !== undefined)
    throw importFailed(
      `the schema ${empty} is empty, or does not exist. Choose with --schema from: ${existing.join(', ') || 'none'}`,
    )
  const unknown = excluded.find((name) => !before.some((table) => isNamed(table, name)))
  if (unknown !== undefined) throw importFailed(`--exclude names ${unknown}, but there is no such table`)
  await source.begin(before.filter(isWanted).map(({ reference }) => reference))
  const all = await readTables(source, schemas)
  if (JSON.stringify(all) !== JSON.stringify(before))
    throw importFailed('tables were created or renamed just now; retry')
  if (!all.some(isWanted)) throw importFailed('there is no table to import')
  for (const name of existing) if (!schemas.includes(name)) notes.leave('schema', name)
  const chosen: ChosenTable[] = []
  for (const table of all) {
    if (isWanted(table)) chosen.push(await withRows(source, table, all, notes))
    else notes.leave(isHistory(table) ? 'history of migrations' : 'excluded table', table.reference)
  }
  return chosen
}

/**
 * Under old-style inheritance, a parent has rows of its own, and an heir in `listed` is a table of its own. The rows of
 * other heirs, such as the chunks of a TimescaleDB hypertable, belong to the parent.
 */
async function withRows(
  source: PostgresSource,
  table: SourceTable,
  listed: readonly SourceTable[],
  notes: PlanNotes,
): Promise<ChosenTable> {
  const { reference, schema, name, hasHeirs } = table
  const label = schema === 'public' ? name : `${schema}.${name}`
  const heirs = hasHeirs ? await readHeirs(source, table, listed) : []
  for (const heir of heirs.filter(({ isOwn }) => isOwn)) {
    notes.leave('heir, whose rows go to its parent without its own CHECKs', heir.reference)
    for (const column of heir.extraColumns)
      await notes.loseColumn({ label: heir.reference, from: `ONLY ${heir.reference}` }, column)
    for (const key of heir.extraKeys)
      notes.lose('unique key of one heir', {
        name: heir.reference,
        definition: `CREATE UNIQUE INDEX ON ${heir.reference}${key}`,
      })
  }
  const apart = heirs.filter(({ isOwn }) => !isOwn).map(({ oid }) => oid)
  if (apart.length === 0) return { ...table, label, from: `${reference} source` }
  notes.leave("inheritance (queries no longer see the heirs' rows)", reference)
  const rows = `SELECT * FROM ${reference} WHERE tableoid NOT IN (${apart.join()})`
  return {
    ...table,
    label,
    from: apart.length === heirs.length ? `ONLY ${reference} source` : `(${rows}) source`,
  }
}
