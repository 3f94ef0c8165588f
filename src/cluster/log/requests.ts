/**
 * Proposes entries with a request id. Every attempt carries the same id, and the state machines remember the outcome
 * (raft/dedup), so a retry gets its first outcome.
 */
import { hash } from 'node:crypto'
import { DebrosError } from '../../base/index.ts'
import { randomLatin1 } from '../../base/system/index.ts'
import { REQUEST_ID_BYTES, type RequestOutcome } from '../../raft/dedup/index.ts'
import { type Command, encodeCommand } from '../codec/command-codec.ts'
import type { Consensus } from '../consensus.ts'
import type { CommandResult } from '../state-machine/state-machine.ts'
import type { Turn } from './admission.ts'

const LENGTH_BYTES = 4

/** Longest `requestId` a caller may choose, in characters. */
const REQUEST_KEY_LENGTH_MAX = 256

/** Generates a unique id for a request or a database import. */
export function freshRequestId(): string {
  return randomLatin1(REQUEST_ID_BYTES)
}

/**
 * Derives a request id from the caller's idempotency key, `name`. The id also depends on the content and namespace, so
 * a different request with the same name is not mistaken for a retry. Throws `REQUEST_INVALID`.
 */
export function namedRequestId(name: string, namespace: string, content: Uint8Array): string {
  if (name.length === 0 || name.length > REQUEST_KEY_LENGTH_MAX) {
    throw new DebrosError(
      'REQUEST_INVALID',
      `a request id must have 1 to ${REQUEST_KEY_LENGTH_MAX} characters, not ${name.length}`,
    )
  }
  const namespaceBytes = Buffer.byteLength(namespace)
  const nameBytes = Buffer.byteLength(name)
  const all = Buffer.allocUnsafe(3 * LENGTH_BYTES + namespaceBytes + nameBytes + content.byteLength)
  let at = all.writeUInt32BE(namespaceBytes)
  at += all.write(namespace, at)
  at = all.writeUInt32BE(nameBytes, at)
  at += all.write(name, at)
  at = all.writeUInt32BE(content.byteLength, at)
  all.set(content, at)
  return hash('sha256', all, 'binary').slice(0, REQUEST_ID_BYTES)
}

/**
 * Returns a function that computes each attempt's `since` index. If the request was applied at all, it was applied
 * after this log index. It is the current commit index, but stops advancing once an attempt may have been applied.
 */
export function sinceFirst(commitIndex: () => number): (attempt: { mayHaveHappened: boolean }) => number {
  let since = commitIndex()
  return ({ mayHaveHappened }) => {
    if (!mayHaveHappened) since = commitIndex()
    return since
  }
}

/**
 * Proposes an entry on this node, which leads. Returns the result and the index at which the request was applied, by this
 * attempt or an earlier one.
 */
export async function commit<T>(
  consensus: Pick<Consensus, 'propose'>,
  command: Command | Uint8Array,
  limits: Turn,
  countTime?: (applyMs: number) => void,
): Promise<{ readonly result: T; readonly index: number }> {
  const { result } = await consensus.propose(
    command instanceof Uint8Array ? command : encodeCommand(command),
    limits,
  )
  const { outcome, applyMs } = result as { outcome: RequestOutcome<T>; applyMs?: number } // requests have outcomes
  limits.onApplied?.(applyMs)
  countTime?.(applyMs ?? 0)
  if ((result as CommandResult).kind === 'deleted') throw namespaceDeleted()
  return settle(outcome)
}

export function settle<T>(outcome: RequestOutcome<T>): { readonly result: T; readonly index: number } {
  switch (outcome.kind) {
    case 'done':
      if (outcome.tooLarge !== undefined) throw resultsLost(outcome.index, outcome.tooLarge)
      return outcome
    case 'done-before':
      throw answerLost(outcome.index)
    case 'forgotten':
      throw new DebrosError(
        'REQUEST_FORGOTTEN',
        'too many requests were applied since this one was first made to tell whether it was among them; ' +
          'this attempt was not applied',
        { retryable: true },
      )
  }
}

export function namespaceDeleted(): DebrosError {
  const message = 'the namespace was deleted; an operator can reopen it by restoring it or issuing an API key'
  return new DebrosError('NAMESPACE_DELETED', message)
}

function resultsLost(index: number, outcome: 'applied' | 'unknown'): DebrosError {
  const what = outcome === 'applied' ? 'was applied' : 'ran, perhaps only in part,'
  const message = `the request ${what} at log index ${index}, but its results are too large to return; do not retry it`
  return new DebrosError('REQUEST_ANSWER_LOST', message, { outcome })
}

function answerLost(index: number): DebrosError {
  return new DebrosError(
    'REQUEST_ANSWER_LOST',
    `the request was applied at log index ${index}, but its response did not arrive, ` +
      'and was too large to store for a retry, or has been erased',
    { outcome: 'applied' },
  )
}
