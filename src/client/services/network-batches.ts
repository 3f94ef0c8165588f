/**
 * Batches and interactive transactions, over the client protocol. The link may retry a call at any node. Outside a
 * transaction, the request ID deduplicates the batch. Inside one, a call that repeats a transaction handle gets the
 * same response as before.
 */
import {
  type BatchService,
  decodeBatchResponse,
  decodeDescription,
  encodeBatchCall,
} from '../../api/index.ts'
import { checkParameters, NEW_SESSION } from '../../sql/portable/index.ts'
import { type NetworkWriteOptions, readCall, type ServiceContext, writeCall } from './service-call.ts'

export function remoteBatches(context: ServiceContext): BatchService {
  const call = async (
    name: keyof BatchService,
    batch: Partial<Parameters<BatchService['run']>[0]>,
    options?: NetworkWriteOptions,
  ): Promise<Uint8Array> => {
    checkParameters(batch.steps ?? [])
    const request = encodeBatchCall({ steps: [], state: NEW_SESSION, ...batch })
    const made = (name === 'run' ? writeCall : readCall)(
      context,
      { method: `batch/${name}`, request },
      options,
    )
    // Exempt an open transaction from the limit on calls in flight. Otherwise it could deadlock, if all slots are
    // taken by calls waiting for its write lease.
    return await context
      .link()
      .call(batch.transaction === undefined ? made : { ...made, bypassesWindow: true })
  }
  return {
    run: async (batch, options) => decodeBatchResponse(await call('run', batch, options)),
    describe: async ({ sql, transaction }, options) => {
      const steps = [{ sql, positional: [], named: {} }]
      return decodeDescription(await call('describe', { steps, transaction }, options))
    },
    abandon: async (transaction, options) => void (await call('abandon', { transaction }, options)),
  }
}
