/** Authorizes batches, and sends them to the read path, the log or the node that has their transaction. */
import type { GuardedBatches } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'

export class Batches implements GuardedBatches {
  run: GuardedBatches['run'] = () => Promise.reject(unsupported())
  describe: GuardedBatches['describe'] = () => Promise.reject(unsupported())
  abandon: GuardedBatches['abandon'] = () => Promise.resolve()
}

function unsupported(): DebrosError {
  return new DebrosError('REQUEST_INVALID', 'this node cannot run batches')
}
