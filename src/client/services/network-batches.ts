/**
 * Batches and interactive transactions, over the client protocol. The link may retry a call at any node: the request ID
 * deduplicates a batch without a transaction, and a repeated handle gets the response that it got before.
 */
import {
  type BatchService,
  decodeBatchResponse,
  decodeDescription,
  encodeBatchCall,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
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
    try {
      // An open transaction must not queue behind the calls that are waiting for its lease.
      return await context
        .link()
        .call(batch.transaction === undefined ? made : { ...made, bypassesWindow: true })
    } catch (cause) {
      if (!(cause instanceof DebrosError) || cause.code !== 'RPC_METHOD_UNKNOWN') throw cause
      const message = 'upgrade the node to use batches and interactive transactions'
      throw new DebrosError(cause.code, message, { outcome: cause.outcome, cause })
    }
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
