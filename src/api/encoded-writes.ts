/** Lets threads that serve clients prepare writes themselves, so that the main thread only adds what the leader decides. */
import type { Principal } from '../auth/index.ts'
import type { DatabaseResponse } from './database.ts'

export interface EncodedWriteService {
  /**
   * Like `execute` of the database, in the default namespace. `content` is from `encodePlainWrite`, and is not checked
   * again.
   */
  execute(
    content: Uint8Array,
    options: { readonly principal: Principal; readonly timeoutMs: number },
  ): Promise<DatabaseResponse>
}
