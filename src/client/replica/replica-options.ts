/** Checks the options of a local replica. */
import { type CopiedTable, checkOptions, type Known, known } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { checkConditions, invalidFilter } from '../../sql/portable/index.ts'

const TABLE_OPTIONS: Known<Exclude<keyof CopiedTable, 'schema'>> = known(
  'name where! columns omit background',
)

export function tablesOf(tables: readonly (string | CopiedTable)[]): readonly CopiedTable[] {
  const isList = Array.isArray(tables) && tables.length > 0
  const synced = isList ? tables.map((table) => (typeof table === 'string' ? { name: table } : table)) : []
  if (!isList || synced.some((table) => typeof table?.name !== 'string')) {
    throw new DebrosError('REQUEST_INVALID', '`tables` is a list of names, or of objects with a `name`')
  }
  for (const table of synced) {
    const { name, where = [], columns, omit } = table as CopiedTable
    checkOptions(table, TABLE_OPTIONS, `the table ${name}`)
    checkConditions(where)
    for (const [option, names = []] of Object.entries({ columns, omit })) {
      if (!Array.isArray(names) || names.some((column) => typeof column !== 'string'))
        throw invalidFilter(`the \`${option}\` of ${name} must be a list of names`)
    }
    if (columns && omit) throw invalidFilter(`give ${name} either \`columns\` or \`omit\`, not both`)
  }
  return synced
}
