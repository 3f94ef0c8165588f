/** Plans a load into an app's own schema. It adds nothing to that schema, since the app's next rebuild would drop it. */
import { foldCase, quoteIdentifier, wordsOf } from '../../sql/portable/index.ts'
import { checkConstraints } from './app-constraints.ts'
import type { AppSchema, AppTable, SchemaObject } from './app-schema.ts'
import { columnsAt } from './columns.ts'
import type { PlannedTable, Planning, Statements } from './plan-notes.ts'

export async function planIntoApp(planning: Planning, app: AppSchema): Promise<Statements> {
  const { catalog, notes } = planning
  const virtual = app.objects.filter(({ sql }) => wordsOf(sql)[1]?.word === 'virtual')
  const rebuilt = virtual.filter(readsItsTable)
  // Any other virtual table gets its content only from triggers, so those must run.
  const fed = new Set(virtual.filter((one) => !rebuilt.includes(one)).map(({ name }) => foldCase(name)))
  const triggers = app.objects.filter(({ type }) => type === 'trigger')
  const feeding = triggers.filter(
    (trigger) => writtenBy(trigger).length > 0 && writtenBy(trigger).every((name) => fed.has(name)),
  )
  const unfed = virtual.filter(({ name, sql }) => {
    const hasContent = fed.has(foldCase(name)) && /^(?:fts[345]|rtree(?:_i32)?|geopoly)$/.test(moduleOf(sql))
    return hasContent && !feeding.some((one) => firesOnInsert(one) && writtenBy(one).includes(foldCase(name)))
  })
  for (const { name } of unfed)
    notes.stop(
      'unfilled-indexes',
      name,
      'it names no content table, and no trigger on INSERT writes only to it',
    )

  const tables: PlannedTable[] = []
  for (const table of planning.tables.values()) {
    const target = app.tables.get(foldCase(table.name)) as AppTable // the plan has only those that the app has
    await checkConstraints(planning, table, target)
    const primary = catalog.indexes.find((index) => index.table === table.source.oid && index.isPrimary)
    const key = columnsAt(table, primary?.columns ?? [])
    const sequence = key.length === 1 && target.hasCounter ? key[0]?.sequence : undefined
    // Unique indexes stay, so that an error can name the row.
    const indexes = app.objects.filter(
      (one) => foldCase(one.table) === foldCase(target.name) && wordsOf(one.sql)[1]?.word === 'index',
    )
    tables.push({
      ...table,
      key: key.map(({ name }) => name),
      prepare: [...indexes.map(drop), `DELETE FROM ${quoteIdentifier(table.name)}`],
      finish: [...indexes.map(({ sql }) => sql), ...(sequence ? await notes.counter(table, sequence) : [])],
    })
  }
  // A trigger that runs may read other tables.
  const feeds = ({ name }: PlannedTable): number =>
    Number(feeding.some(({ table }) => foldCase(table) === foldCase(name)))
  return {
    tables: tables.toSorted((a, b) => feeds(a) - feeds(b)),
    prepare: triggers.filter((trigger) => !feeding.includes(trigger)).map(drop),
    finish: [
      // All are created again, because the order of their creation decides the order in which they run.
      ...feeding.map(drop),
      ...triggers.map(({ sql }) => sql),
      ...rebuilt
        .map(({ name }) => quoteIdentifier(name))
        .map((name) => `INSERT INTO ${name} (${name}) VALUES ('rebuild')`),
      // Prisma tells a duplicate from other violations by these.
      ...(app.tool === 'prisma' ? ['PRAGMA debros_extended_errors = ON'] : []),
    ],
  }
}

function drop({ type, name }: SchemaObject): string {
  return `DROP ${type} ${quoteIdentifier(name)}`
}

function moduleOf(sql: string): string {
  const words = wordsOf(sql)
  return words[words.findIndex(({ word }) => word === 'using') + 1]?.name ?? ''
}

/** Whether it is a full-text index with an external content table. */
function readsItsTable({ sql }: SchemaObject): boolean {
  const words = wordsOf(sql)
  const names = (at: number): boolean =>
    words[at]?.word === 'content' && words[at + 1]?.symbol === '=' && !!words[at + 2]?.name
  return /^fts[45]$/.test(moduleOf(sql)) && words.some((_, at) => names(at))
}

function firesOnInsert({ sql }: SchemaObject): boolean {
  return wordsOf(sql).find(({ word }) => ['insert', 'update', 'delete'].includes(word))?.word === 'insert'
}

/** The tables that a trigger's statements change, in lower case. */
function writtenBy({ sql }: SchemaObject): string[] {
  const all = wordsOf(sql)
  const words = all.slice(all.findIndex(({ word }) => word === 'begin'))
  return words.flatMap(({ word }, at) => {
    const [before, next] = [words[at - 1], words[at + 1]]
    if (word === 'into' || (word === 'from' && before?.word === 'delete')) return next?.name ?? []
    return word === 'update' && before?.word !== 'do'
      ? (words[at + (next?.word === 'or' ? 3 : 1)]?.name ?? [])
      : []
  })
}
