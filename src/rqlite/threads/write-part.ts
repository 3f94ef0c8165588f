import { principalOf } from '../../auth/index.ts'
import { DebrosError, type Logger } from '../../base/index.ts'
import { errorReply, readBasicAuth } from '../../http/index.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'
import { failureReply } from '../failures.ts'
import type { HttpNode } from '../types.ts'
import type { WriteAnswer, WriteQuestion } from './write-messages.ts'

export interface WritePartComponents {
  readonly node: () => HttpNode | undefined
  readonly logger: Logger
}

/** In the main thread: makes a write that a front thread has encoded. Never rejects. */
export async function answerWrite(
  { node, logger }: WritePartComponents,
  { id, content, authorization }: WriteQuestion,
): Promise<WriteAnswer> {
  const writes = node()?.encodedWrites
  if (writes === undefined) return { kind: 'written', id }
  try {
    const principal = principalOf(readBasicAuth(authorization))
    const response = await writes.execute(content, { principal, timeoutMs: DEFAULT_TIMEOUT_MS })
    return { kind: 'written', id, response }
  } catch (error) {
    if (error instanceof DebrosError) return { kind: 'written', id, failure: failureReply(error, 'write') }
    logger.error({ error, path: '/db/execute' }, 'a request failed')
    return { kind: 'written', id, failure: errorReply(500, 'internal error') }
  }
}
