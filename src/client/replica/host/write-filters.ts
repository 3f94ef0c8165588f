/**
 * The filters that limit a write of a partial replica in the cluster. The device also shows rows that pending writes have
 * moved outside a filter, and a write must reach those, for example to undo the move. Finding them takes a table scan, so
 * a write first runs with `traps`, which fail on such a row.
 */
import type { LocalDatabase } from '../../../sql/embedded.ts'
import type { TablePart } from '../../../sql/index.ts'
import { checkConditions, conditionsToSql, foldCase, quoteIdentifier } from '../../../sql/portable/index.ts'
import type { ViewContext } from './optimistic-view.ts'

/** The most rows outside a table's filter that a write can reach. */
const OUTSIDE_MAX = 1_000

export class WriteFilters {
  readonly parts: { readonly table: string; where: string }[] = []
  readonly traps: TablePart[] = []
  /** An expression for a row's key as text, for the tables whose filter the device can evaluate. */
  readonly #ids = new Map<string, string>()

  constructor({ tables = [], schema = [] }: ViewContext) {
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

  /** Adds the rows that are outside the filters now. */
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
