/** Checks that only valid API keys were accepted, and none that was revoked some time ago. */

import type { Anomaly, CheckResult, History, OkOperation } from '../../checkers/history.ts'

export type KeyInput = { readonly type: 'issue' } | { readonly type: 'use' | 'revoke'; readonly id: string }

/**
 * Nodes decide by what they know. One that was cut off or paused needs a moment to learn of a revocation, and nothing
 * can be written through it until then. After this time, a revoked key must be refused.
 */
const SPREAD_MS = 1_500

export function checkKeys(history: History<KeyInput, string | null>): CheckResult {
  const revocations = new Map<string, History<KeyInput, string | null>[number]>()
  for (const operation of history) {
    if (operation.input.type === 'revoke') revocations.set(operation.input.id, operation)
  }
  const uses = history.filter(
    (operation): operation is OkOperation<KeyInput & { readonly id: string }, string> =>
      operation.kind === 'ok' && operation.input.type === 'use',
  )
  const anomalies = uses.flatMap((use): Anomaly[] => {
    const revocation = revocations.get(use.input.id)
    const revokedAt = revocation?.kind === 'ok' ? revocation.completedAt : Number.POSITIVE_INFINITY
    if (use.output === 'let in' && use.invokedAt > revokedAt + SPREAD_MS) {
      const message = `${use.input.id} was revoked ${Math.round(use.invokedAt - revokedAt)} ms before, and let a client in`
      return [{ kind: 'revoked-let-in', message, operations: [revocation ?? use, use] }]
    }
    const mayBeRevoked = revocation !== undefined && revocation.invokedAt < use.completedAt
    if (use.output === 'refused' && !mayBeRevoked) {
      return [
        { kind: 'valid-refused', message: `${use.input.id} is valid, and was refused`, operations: [use] },
      ]
    }
    return []
  })
  return anomalies.length === 0 ? { verdict: 'ok' } : { verdict: 'violated', anomalies }
}
