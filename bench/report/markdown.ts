/** The common parts of the two pages with results. */
import type { Machine } from '../machine.ts'
import type { Row } from '../types.ts'
import { type Column, withoutEmpty } from './columns.ts'
import { formatJudgement, formatMeasured, formatTarget } from './text.ts'

/** `>= 1.4 x better peer: **missed**`, and the decisive number if the row shows another one. */
export const TARGET: Column = {
  head: 'target',
  cell: (row) => {
    const { target, unit } = row
    if (target === undefined) return ''
    const verdict = formatJudgement(row).replace('missed', '**missed**')
    const measured = target.statistic === 'median' ? '' : ` (${formatMeasured(row, target)})`
    return `${formatTarget(target, unit)}: ${verdict}${measured}`
  },
}

/** Omits empty columns. '' if there are no rows. */
export function rowsTable(rows: readonly Row[], all: readonly Column[]): string {
  if (rows.length === 0) return ''
  const columns = withoutEmpty(all, rows)
  return table(
    columns.map(({ head }) => head),
    rows.map((row) => columns.map(({ cell }) => cell(row))),
  )
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, head.map(() => '---'), ...rows]
  return lines
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`)
    .join('')
}

export function describeHardware({ cpu, cores, memoryMiB, fileSystem }: Machine): string {
  return `${cpu}, ${cores} cores, ${(memoryMiB / 1024).toFixed(0)} GiB, ${fileSystem}`
}
