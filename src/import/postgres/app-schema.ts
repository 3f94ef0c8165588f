/** Reads the schema that an app's migrations have built, by asking SQLite. */
import type { DatabaseBuilder } from '../../sql/index.ts'
import { foldCase, quoteIdentifier, quoteString, type SqlWord, wordsOf } from '../../sql/portable/index.ts'

export type AppTool = 'drizzle' | 'prisma'

/** What the ORM's schema says about a column, beyond the migrations. */
export interface OrmColumn {
  /** Drizzle's column type, and the mode of a timestamp. */
  readonly mode?: string
  /** Whether the database or the ORM fills it in. */
  readonly hasDefault?: boolean
  /** Whether Prisma's names for enum values may differ from the stored ones. */
  readonly mapsEnums?: boolean
}

export interface AppColumn extends OrmColumn {
  readonly name: string
  /** As declared, in upper case. */
  readonly type: string
  readonly affinity: 'integer' | 'text' | 'blob' | 'none' | 'real' | 'numeric'
  readonly isRequired: boolean
  readonly isGenerated: boolean
  readonly isCaseless: boolean
}

/** All names in it are in lower case. */
export interface AppUnique {
  /** The keys that are plain columns. */
  readonly columns: readonly string[]
  /** The columns in the other keys, and those that it compares without case. */
  readonly computed: readonly string[]
  /** The columns in its WHERE. */
  readonly conditions: readonly string[]
}

export interface AppTable {
  readonly name: string
  readonly columns: readonly AppColumn[]
  readonly uniques: readonly AppUnique[]
  readonly foreignKeys: readonly {
    readonly parent: string
    /** Each column and that of its parent, with a space between them. */
    readonly pairs: readonly string[]
    readonly onUpdate: string
    readonly onDelete: string
  }[]
  readonly hasDeferredKeys: boolean
  /** The columns that each CHECK names. */
  readonly checks: readonly (readonly string[])[]
  readonly hasCounter: boolean
}

export interface SchemaObject {
  readonly type: string
  readonly name: string
  readonly table: string
  readonly sql: string
}

export interface AppSchema {
  readonly tool: AppTool | undefined
  /** Ordinary tables, by their names in lower case. */
  readonly tables: ReadonlyMap<string, AppTable>
  /** All that has a CREATE statement, in the order of creation. */
  readonly objects: readonly SchemaObject[]
}

/** `ormOf` takes names in lower case. */
export function readAppSchema(
  builder: DatabaseBuilder,
  tool: AppTool | undefined,
  ormOf: (table: string, column: string) => OrmColumn | undefined,
): AppSchema {
  const objects = builder
    .texts('SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL ORDER BY rowid')
    .map(([type = '', name = '', table = '', sql = '']) => ({ type, name, table, sql }))
  const tables = builder
    .texts(
      "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND name NOT GLOB 'sqlite_*'",
    )
    .map(([name = '']) =>
      readTable(builder, name, objects, (column) => ormOf(foldCase(name), foldCase(column))),
    )
  return { tool, objects, tables: new Map(tables.map((table) => [foldCase(table.name), table])) }
}

function readTable(
  builder: DatabaseBuilder,
  name: string,
  objects: readonly SchemaObject[],
  ormOf: (column: string) => OrmColumn | undefined,
): AppTable {
  const table = quoteString(name)
  const wordsIn = (object: string): SqlWord[] =>
    wordsOf(objects.find((one) => one.name === object)?.sql ?? '')
  const rows = builder.texts(
    `SELECT name, upper(type), "notnull", pk, hidden, dflt_value NOT NULL FROM pragma_table_xinfo(${table})`,
  )
  const key = rows.flatMap(([column = '', , , pk]) => (pk === '0' ? [] : foldCase(column)))
  const columns = rows.map(([column = '', type = '', notNull, , hidden, hasDefault]): AppColumn => {
    // A compound takes its collation from the first SELECT.
    const sample = `SELECT ${quoteIdentifier(column)} AS v FROM ${quoteIdentifier(name)} WHERE 0 UNION ALL SELECT 'a'`
    const isRowid = type === 'INTEGER' && `${key}` === foldCase(column)
    return {
      ...ormOf(column),
      ...{ name: column, type, affinity: affinityOf(type) },
      ...((hasDefault === '1' || isRowid) && { hasDefault: true }),
      // Any other primary key admits NULL.
      isRequired: notNull !== '0' || isRowid,
      isGenerated: hidden !== '0',
      isCaseless: builder.texts(`${sample} UNION SELECT 'A'`).length === 1,
    }
  })
  const known = new Set(columns.map((column) => foldCase(column.name)))
  const columnsIn = (words: readonly SqlWord[]): string[] => [
    ...new Set(
      words.filter((word) => word.kind !== 'string' && known.has(word.name)).map((word) => word.name),
    ),
  ]
  const uniques = builder
    .texts(`SELECT name FROM pragma_index_list(${table}) WHERE "unique"`)
    .map(([index = '']) => {
      const keys = builder.texts(
        `SELECT lower(ifnull(name, '')), upper(coll) FROM pragma_index_xinfo(${quoteString(index)}) WHERE key`,
      )
      const words = wordsIn(index)
      const opening = words.findIndex(({ symbol }) => symbol === '(')
      const list = inParentheses(words, opening)
      const plain = keys.flatMap(([column, collation]) => (column && collation !== 'NOCASE' ? column : []))
      const all = [...columnsIn(list), ...keys.flatMap(([column]) => column || [])]
      const computed = [...new Set(all)].filter((column) => !plain.includes(column))
      const conditions = columnsIn(words.slice(opening + list.length + 2))
      return { columns: plain, computed, conditions }
    })
  const words = wordsIn(name)
  return {
    ...{ name, columns },
    // An INTEGER PRIMARY KEY has no index.
    uniques: [...uniques, ...(key.length > 0 ? [{ columns: key, computed: [], conditions: [] }] : [])],
    foreignKeys: builder
      .texts(
        `SELECT lower(k."table"), on_update, on_delete, json_group_array(lower(k."from" || ' ' ||
          ifnull(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1))))
        FROM pragma_foreign_key_list(${table}) k GROUP BY id`,
      )
      .map(([parent = '', onUpdate = '', onDelete = '', pairs = '']) => ({
        parent,
        onUpdate,
        onDelete,
        pairs: JSON.parse(pairs),
      })),
    hasDeferredKeys: words.some(({ word }) => word === 'deferred'),
    checks: words.flatMap(({ word }, at) =>
      word === 'check' ? [columnsIn(inParentheses(words, at + 1))] : [],
    ),
    hasCounter: words.some(({ word }) => word === 'autoincrement'),
  }
}

function inParentheses(words: readonly SqlWord[], opening: number): SqlWord[] {
  let depth = 0
  for (let at = Math.max(opening, 0); at < words.length; at++) {
    depth += Number(words[at]?.symbol === '(') - Number(words[at]?.symbol === ')')
    if (depth === 0) return words.slice(opening + 1, at)
  }
  return []
}

/** https://sqlite.org/datatype3.html#determination_of_column_affinity */
function affinityOf(type: string): AppColumn['affinity'] {
  if (type.includes('INT')) return 'integer'
  if (/CHAR|CLOB|TEXT/.test(type)) return 'text'
  if (type.includes('BLOB')) return 'blob'
  if (type === '' || type === 'ANY') return 'none'
  return /REAL|FLOA|DOUB/.test(type) ? 'real' : 'numeric'
}
