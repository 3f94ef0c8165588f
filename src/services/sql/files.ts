/** Reads a file as a query of its caller. Digests are compared afterwards, so knowing one grants nothing. */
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

/** Restricted callers cannot query the catalog themselves, although column names are not secret. */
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
