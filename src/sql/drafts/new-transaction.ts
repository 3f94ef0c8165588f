import { randomLatin1, randomUint32 } from '../../base/system/index.ts'
import type { RecordedTransaction } from '../batches/types.ts'
import type { SessionState } from '../portable/index.ts'

const SALT_BYTES = 16

/** A transaction without steps, and with random values of its own. */
export function newTransaction(state: SessionState): RecordedTransaction {
  return { state, seed: randomUint32(), salt: randomLatin1(SALT_BYTES), steps: [] }
}
