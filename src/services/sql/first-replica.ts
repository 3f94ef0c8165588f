/**
 * Migrations are only recorded in a database that has `debros_devices`, see `column-history.ts`. A device can write
 * offline as soon as it has a table, so the record must begin before the first download, and not with the first upload.
 */
import type { CallOptions } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import { principalIn } from '../../cluster/index.ts'
import { DEVICE_SEED_BYTES, DEVICES_TABLE, type SqlMachine } from '../../sql/index.ts'
import type { SqlService } from './database-service.ts'

interface FirstReplicaComponents {
  readonly sql: Pick<SqlMachine, 'queryAt'>
  readonly database: Pick<SqlService, 'writeFromDevice'>
}

/** Registers a placeholder. Under its own id, a client whose record was lost could apply its writes twice. */
const REGISTRATION = {
  device: '0'.repeat(32),
  known: 0,
  writes: [{ number: 1, timeMs: 0, seed: new Uint8Array(DEVICE_SEED_BYTES), statements: [] }],
}
/** An empty namespace stays empty, because it may be waiting for a backup. */
const IS_DUE = `SELECT 1 FROM sqlite_schema WHERE type = 'table' GROUP BY type HAVING NOT max(name = '${DEVICES_TABLE}' COLLATE NOCASE)`

/** Returns whether the database may have changed. */
export async function beginColumnHistory(
  { sql, database }: FirstReplicaComponents,
  options: CallOptions,
): Promise<boolean> {
  const { results } = await sql.queryAt(options.namespace ?? DEFAULT_NAMESPACE, [
    { sql: IS_DUE, positional: [], named: {} },
  ])
  if (results[0]?.kind === 'rows' && results[0].values.length === 0) return false
  try {
    await database.writeFromDevice(REGISTRATION, { ...options, principal: principalIn(options) })
  } catch (error) {
    // A caller that cannot write, for lack of a right or of space, may still read.
    if (!(error instanceof DebrosError) || (error.retryable && error.code !== 'DISK_FULL')) throw error
  }
  return true
}
