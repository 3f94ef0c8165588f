/**
 * Reads a stored file with the caller's rights. A caller may send the digest of its cached copy, but that is compared
 * only after the authorized read, so knowing a digest grants no access.
 */
import {
  checkFileRef,
  type DatabaseResponse,
  type FileContent,
  type FileRequest,
  fileDigest,
  fileRowOf,
  isKeyValue,
  selectFile,
  selectPrimaryKey,
} from '../../api/index.ts'
import { sqlFailed } from '../../base/index.ts'
import type { SqlStatement, SqlValue } from '../../sql/index.ts'

/**
 * Query functions for reading a file. `asCaller` runs with the caller's rights. `inCatalog` looks up column names on
 * behalf of restricted callers, who cannot query the catalog. That is safe, because column names are not secret.
 */
type Reads = Record<'asCaller' | 'inCatalog', (statement: SqlStatement) => Promise<DatabaseResponse>>

export async function readFile(request: FileRequest, reads: Reads): Promise<FileContent | undefined> {
  const ref = checkFileRef(request)
  const primary = isKeyValue(ref.key) ? rowsOf(await reads.inCatalog(selectPrimaryKey(ref))).flat() : []
  const [bytes] = fileRowOf(rowsOf(await reads.asCaller(selectFile(ref, primary)))) ?? []
  if (!(bytes instanceof Uint8Array)) return undefined
  const digest = await fileDigest(bytes)
  return { digest, bytes: digest === request.known ? undefined : bytes }
}

function rowsOf({ results: [result] }: DatabaseResponse): readonly (readonly SqlValue[])[] {
  if (result?.kind === 'error') throw sqlFailed(result)
  return result?.kind === 'rows' ? result.values : []
}
