/** Until an upgrade is final, VACUUM renumbers rowids, and a search index would then lead to other rows. */

import type { SqlRequest } from '../../api/index.ts'
import { KEPT_ROWIDS_LEVEL } from '../../base/index.ts'
import type { CallLimits, FeatureLevel } from '../../cluster/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import {
  IMPLICIT_ROWID_TABLES,
  indexOfAnyTable,
  SCHEMA_ROWID_USERS,
  usedRowids,
} from '../../sql/portable/index.ts'

/** VACUUM has always kept the rowids of a table with an index. */
const RENUMBERED_TABLES = `${IMPLICIT_ROWID_TABLES} AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name))`

/** Rejects with `CLUSTER_VERSION_MIXED` if a VACUUM would change rowids on which the schema or a rule may rely. */
export async function checkVacuum(
  { sql, featureLevel }: { readonly sql: SqlMachine; readonly featureLevel: FeatureLevel },
  { namespace }: SqlRequest,
  limits: CallLimits,
): Promise<void> {
  const query = async (texts: readonly string[]) => {
    const statements = texts.map((text) => ({ sql: text, positional: [], named: {} }))
    return (await sql.queryAt(namespace, statements)).results
  }
  const [tables, objects] = (await query([RENUMBERED_TABLES, SCHEMA_ROWID_USERS])).map((result) =>
    result.kind === 'rows' ? result.values.map((row) => row.map(String)) : undefined,
  )
  if (tables !== undefined && objects !== undefined) {
    const used = await usedRowids(query)
    const index = indexOfAnyTable(objects.map(([what = '', owner = '', sql = '']) => ({ what, owner, sql })))
    if (!tables.flat().some((table) => index !== undefined || used.has(table))) return
  }
  const what =
    'VACUUM, which must keep the rowids that an index, view, trigger or rule of this database uses,'
  await featureLevel.require(KEPT_ROWIDS_LEVEL, limits, what)
}
