/**
 * The row filters that limit which rows a partial replica's write may touch in the cluster.
 *
 * A pending write can move a row outside its table's filter. The row stays visible locally, so the filters of later
 * writes must be widened to include it, for example to let them undo the move. Finding such rows takes a table scan. So
 * a write first runs with `traps`, conditions that raise an error on such a row, and the scan only happens if that run
 * fails.
 */
import type { CopiedTable, ReplicaSchema } from '../../../api/index.ts'
import type { LocalDatabase } from '../../../sql/embedded.ts'
import type { TablePart } from '../../../sql/index.ts'
import { checkConditions, conditionsToSql, foldCase, quoteIdentifier } from '../../../sql/portable/index.ts'

/** The maximum number of local rows outside a table's filter that `widen` makes accessible to a write. */
const OUTSIDE_MAX = 1_000

export class WriteFilters {
  readonly parts: { readonly table: string; where: string }[] = []
  readonly traps: TablePart[] = []
  /** For each table whose filter can be evaluated locally, an SQL expression that formats a row's key as a string. */
  readonly #ids = new Map<string, string>()

  constructor(tables: readonly CopiedTable[] = [], schema: readonly ReplicaSchema[] = []) {
    for (const { name: table, where: conditions = [] } of tables.filter(({ where }) => where?.length)) {
      const where = conditionsToSql(conditions, table)
      this.parts.push({ table, where })
      const { key, omitted = [] } = schema.find(({ name }) => foldCase(name) === foldCase(table)) ?? {}
      const compared = checkConditions(conditions).map(foldCase)
      if (key === undefined || omitted.some((column) => compared.includes(foldCase(column)))) continue
      this.traps.push({ table, where: `iif(${where}, 1, json('malformed'))` })
      this.#ids.set(table, key.map((column) => `quote(${quoteIdentifier(column)})`).join("||','||"))
    }
  }

  /** Widens the filters to include the local rows that currently fall outside them. */
  widen(view: LocalDatabase): void {
    for (const part of this.parts.filter(({ table }) => this.#ids.has(table))) {
      const id = this.#ids.get(part.table)
      const rows = `${quoteIdentifier(part.table)} WHERE (${part.where}) IS NOT TRUE LIMIT ${OUTSIDE_MAX}`
      const sql = `SELECT group_concat(quote(id)) FROM (SELECT ${id} AS id FROM ${rows})`
      const [found] = view.read([{ sql, positional: [], named: {} }])
      const ids = found?.kind === 'rows' && found.values[0]?.[0]
      if (ids) part.where += ` OR ${id} IN (${ids})`
    }
  }
}
