/** Shows the plan, and saves what is left behind. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { AppTool, Obstacle, PostgresPlan } from '../../import/postgres/index.ts'
import { formatCount } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatTable } from '../terminal/table.ts'

const NAMES_MAX = 8
const PRISMA_TIMES = `Times are written as Prisma's adapter does by default: 2026-03-01T04:30:00.000+00:00.
If your app sets timestampFormat: 'unixepoch-ms', add --as unixepoch-ms.`

const REMEDIES: Readonly<Record<Obstacle['check'], string>> = {
  'no-form': 'These columns need a form. Choose each with --as TABLE.COLUMN=FORM, or all with --as FORM',
  'lost-tables':
    "The app's schema lacks these tables. Add them to it, or leave each out with --exclude TABLE",
  'lost-columns': 'These columns have no place in the new tables',
  'lost-constraints': 'These constraints would no longer hold',
  'lost-defaults': "The app's schema has no default for these columns",
  'lost-fractions': 'These times would be truncated',
  rounding: 'These numbers would be rounded',
  'changed-values': 'These values would change, or compare differently',
  'time-forms':
    'These lines make times of another form, which SQLite may compare wrongly. Make them use the imported form, or choose theirs with --as',
  'unfilled-indexes': 'These virtual tables would lack the imported rows',
}

const ABOUT_TIMES = `A time compares correctly only with times of its own form. Let your code use one form, and choose that:
  datetime-us   2026-03-01 04:30:00.000000, for CURRENT_TIMESTAMP. For equality with whole seconds, take datetime
  iso8601-us    2026-03-01T04:30:00.000000Z, for toISOString(). For equality with that, take iso8601-z
  unixepoch-ms  1772339400000, for Date.now(), or a Date that is passed to @libsql/client`

export function describeObstacles(obstacles: readonly Obstacle[], hasApp: boolean): string {
  const groups = [...Map.groupBy(obstacles, ({ check }) => check)].map(([check, all]) => {
    const isLoss = check !== 'no-form' && check !== 'lost-tables'
    const lines = all.map(({ subject, message }) => visible(`  ${subject}: ${message}`))
    return [`${REMEDIES[check]}${isLoss ? `. To accept that, add --allow ${check}` : ''}:`, ...lines].join(
      '\n',
    )
  })
  const times = obstacles.some(
    ({ check, message }) =>
      check === 'time-forms' || (check === 'no-form' && message.startsWith('timestamp')),
  )
  const other = hasApp ? ["You can also change the app's schema, or ignore it with --plain."] : []
  return ['the import needs your decision.', ...groups, ...(times ? [ABOUT_TIMES] : []), ...other].join(
    '\n\n',
  )
}

function notesOf({
  mapping,
  hasLooseCollation,
}: PostgresPlan['tables'][number]['columns'][number]): string[] {
  return [mapping.note ?? [], hasLooseCollation ? 'compares exactly, without its collation' : []].flat()
}

export function describePlan(
  { tables, leftBehind, obstacles }: PostgresPlan,
  allowed: readonly string[],
  tool: AppTool | undefined,
): string {
  const described = tables.map(({ source, name, rows, columns }) => {
    const lines = columns.map((column) => {
      const { name, declared, mapping, obstacles } = column
      const isOpen = obstacles.some(({ check }) => check === 'no-form')
      return [
        name,
        declared,
        isOpen ? '?' : mapping.type,
        mapping.form ?? '',
        notesOf(column).join('; '),
      ].map(visible)
    })
    const table = formatTable(['COLUMN', 'POSTGRESQL', 'BECOMES', 'FORM', 'NOTE'], lines).replace(/^/gm, '  ')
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
  const accepted = obstacles
    .filter(({ check }) => allowed.includes(check))
    .map(({ subject, message }) => visible(`  ${subject}: ${message}`))
  const hasPrismaTimes =
    tool === 'prisma' &&
    tables.some(({ columns }) => columns.some(({ mapping }) => mapping.form === 'iso8601'))
  return [
    ...described,
    ...(hasPrismaTimes ? [PRISMA_TIMES] : []),
    ...(accepted.length > 0 ? [['Accepted with --allow:', ...accepted].join('\n')] : []),
    ['Left behind, besides comments and privileges:', ...(kinds.length > 0 ? kinds : ['  nothing'])].join(
      '\n',
    ),
  ].join('\n\n')
}

/** For `--json`. */
export function planAsJson(
  { tables, leftBehind, obstacles }: PostgresPlan,
  allowed: readonly string[],
): object {
  return {
    tables: tables.map(({ source, name, rows, columns }) => ({
      source: source.reference,
      name,
      rows,
      columns: columns.map((column) => ({
        name: column.name,
        from: column.declared,
        to: column.mapping.type,
        form: column.mapping.form,
        notes: notesOf(column),
      })),
    })),
    leftBehind,
    findings: obstacles.map((one) => ({ ...one, allowed: allowed.includes(one.check) })),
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
