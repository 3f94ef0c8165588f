import { DEFAULT_NAMESPACE } from '../../base/index.ts'
import { checkSqlSize } from '../limits.ts'
import { isPlainRequest } from '../text/inspect-request.ts'
import type { SqlStatement } from '../types.ts'
import { encodeSqlContent } from './entry-codec.ts'

/**
 * Encodes a write to the default namespace as its log entry will contain it. Undefined if there is anything to refuse or
 * decide about it, which the node then does as for any other request.
 */
export function encodePlainWrite(
  statements: readonly SqlStatement[],
  transaction: boolean,
): Uint8Array | undefined {
  try {
    checkSqlSize(statements)
  } catch {
    return undefined
  }
  if (!isPlainRequest(statements)) return undefined
  return encodeSqlContent({ namespace: DEFAULT_NAMESPACE, mode: 'execute', transaction, statements })
}
