/** Shows the plan, and saves what is left behind. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { PostgresPlan } from '../../import/postgres/index.ts'
import { formatCount } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'

const NAMES_MAX = 8

export function describePlan({ tables, leftBehind }: PostgresPlan): string {
  const described = tables.map(({ source, name, rows, columns }) => {
    const lines = columns.map(({ name, declared, mapping, notes }) =>
      [name, declared, mapping.type, notes.join('; ')].map(visible),
    )
    const table = formatTable(['COLUMN', 'POSTGRESQL', 'BECOMES', 'NOTE'], lines).replace(/^/gm, '  ')
    return `${visible(`${source.reference} becomes ${name}`)}, with ${formatCount(rows, 'row')}\n${table}`
  })
  const kinds = [...Map.groupBy(leftBehind, ({ kind }) => kind)].map(([kind, all]) => {
    const more = all.length > NAMES_MAX ? `, and ${all.length - NAMES_MAX} more` : ''
    return visible(
      `  ${kind}: ${all
        .slice(0, NAMES_MAX)
        .map(({ name }) => name)
        .join(', ')}${more}`,
    )
  })
  return [
    ...described,
    ['Left behind, besides comments and privileges:', ...(kinds.length > 0 ? kinds : ['  nothing'])].join(
      '\n',
    ),
  ].join('\n\n')
}

/** For `--json`. */
export function planAsJson({ tables, leftBehind }: PostgresPlan): object {
  return {
    tables: tables.map(({ source, name, rows, columns }) => ({
      source: source.reference,
      name,
      rows,
      columns: columns.map(({ name, declared, mapping, notes }) => ({
        name,
        from: declared,
        to: mapping.type,
        notes,
      })),
    })),
    leftBehind,
  }
}

/** Returns the file's name. One from an earlier run stays, because it may have been edited. */
export function saveLeftBehind({ leftBehind }: PostgresPlan, namespace: string): string | undefined {
  if (leftBehind.length === 0) return undefined
  const text = leftBehind
    .map(
      ({ kind, name, definition }) =>
        `-- ${visible(`${kind}: ${name}`)}\n${definition && `${definition.trimEnd().replace(/;$/, '')};\n`}`,
    )
    .join('\n')
  for (let number = 1; ; number++) {
    const path = `${namespace}.left-behind${number === 1 ? '' : `-${number}`}.sql`
    // Functions and policies may hold secrets.
    if (!existsSync(path)) writeFileSync(path, text, { flag: 'wx', mode: 0o600 })
    if (readFileSync(path, 'utf8') === text) return path
  }
}
