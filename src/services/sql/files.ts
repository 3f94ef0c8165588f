/**
 * Reads a stored file with the caller's rights. The caller's cached digest is compared only after the read, so knowing
 * a digest grants no access.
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
 * The two ways to run a query. Restricted callers cannot query the catalog themselves, so `inCatalog` looks up column
 * names for them. These names are not secret.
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
