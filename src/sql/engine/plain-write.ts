import { checkSqlSize } from '../limits.ts'
import { isPlainRequest } from '../text/inspect-request.ts'
import { encodeSqlContent, type SqlContent } from './entry-codec.ts'

/**
 * Encodes a write as its log entry will contain it. Undefined if there is anything to refuse or decide about it, which the
 * node then does as for any other request.
 */
export function encodePlainWrite(content: SqlContent): Uint8Array | undefined {
  try {
    checkSqlSize(content.statements)
  } catch {
    return undefined
  }
  return isPlainRequest(content.statements) ? encodeSqlContent(content) : undefined
}
