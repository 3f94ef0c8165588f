/**
 * Lets a replica's write require that a statement changes a row. The check is plain SQL, so it runs wherever the write
 * does: on the device, in a rebase, in a retry and in the cluster. Outside a trigger SQLite has no RAISE, so the
 * check fails with an invalid JSON path, which the error's message quotes.
 */
import { DebrosError } from '../base/index.ts'

const PATH = 'debros: no row changed'

/** A statement that fails its write with `WRITE_STALE` if the last INSERT, UPDATE or DELETE before it changed no row. */
export const MUST_HAVE_CHANGED = `SELECT json_extract(0, iif(changes(), '$', '${PATH}'))`

/** Whether an error or an outcome is the failure of {@link MUST_HAVE_CHANGED}. */
export function isStale(failure: unknown): boolean {
  const { code, message } = Object(failure)
  return code === 'SQL_FAILED' && message.includes(`bad JSON path: '${PATH}'`)
}

export function staleWrite(cause: unknown): DebrosError {
  return new DebrosError('WRITE_STALE', 'a statement that must change a row changed none', { cause })
}
