/** A client's write in transit, with one id for all attempts. */

import { NEWEST_LEVEL, type Prng, SYSTEM_NAMESPACE } from '../../../src/base/index.ts'
import { type CommandResult, encodeCommand } from '../../../src/cluster/index.ts'
import type { KeysFollowed, KvCommand, KvResult, KvStamp, StreamCommand } from '../../../src/kv/index.ts'
import { requirementOf } from '../../../src/kv/operations/index.ts'
import { REQUEST_ID_BYTES, type RequestTag } from '../../../src/raft/dedup/index.ts'
import type { Applied } from '../../../src/raft/index.ts'
import type { Branch } from '../../../src/sql/engine/request-codec.ts'
import { encodeBranch, encodeSqlEntry, type SqlCommand, type SqlResult } from '../../../src/sql/index.ts'
import { NamespaceAction } from '../../../src/wire/index.ts'

/** `since`: a commit index from before the first attempt. The request's entry, if there is one, comes after it. */
export type Request = Pick<RequestTag, 'id' | 'since'>

export type WriteBody =
  | { readonly kind: 'kv'; readonly kv: KvCommand }
  /** Makes replicas remember changes of keys. */
  | { readonly kind: 'kv-followed'; readonly followed: KeysFollowed }
  | { readonly kind: 'streams'; readonly streams: StreamCommand }
  /** The proposer adds time and seed. */
  | {
      readonly kind: 'sql'
      readonly sql: Omit<SqlCommand, 'timeMs' | 'seed'>
      /** Stored only if the statements succeed. */
      readonly messages?: StreamCommand
      /** How far the proposer's clock is ahead. @default 0 */
      readonly aheadMs?: number
    }
  | { readonly kind: 'branch'; readonly namespace: string; readonly branch: Branch }
  /** Deletes a namespace for the first time. */
  | { readonly kind: 'delete-namespace'; readonly namespace: string }
  /** Makes replicas remember changes of rows. */
  | { readonly kind: 'rows-followed'; readonly namespace: string }

/** The outcome of an attempt that was applied. */
export type WriteResult =
  | { readonly kind: 'kv'; readonly result: KvResult; readonly index: number }
  | { readonly kind: 'sql'; readonly results: readonly SqlResult[]; readonly index: number }
  | { readonly kind: 'kv-followed' | 'changes'; readonly index: number }
  /** This attempt met a tombstone. */
  | { readonly kind: 'deleted'; readonly index: number }
  /** The outcome of an earlier attempt has been forgotten, or at least its answer. */
  | { readonly kind: 'forgotten' }

export function drawRequest(prng: Prng, since: number): Request {
  const id = Buffer.alloc(REQUEST_ID_BYTES)
  for (let at = 0; at < REQUEST_ID_BYTES; at += 4) id.writeUInt32BE(prng.nextUint32(), at)
  return { id: id.toString('latin1'), since }
}

export function encodeRequest(
  request: Request,
  body: WriteBody,
  proposer: { readonly timeMs: number; readonly seed: number; readonly stamp?: () => KvStamp },
): Uint8Array {
  const tag = { ...request, timeMs: proposer.timeMs }
  const { timeMs, seed } = proposer
  const stamp = (): KvStamp => {
    if (proposer.stamp === undefined) throw new Error('this needs log time')
    return proposer.stamp()
  }
  switch (body.kind) {
    case 'kv-followed':
      return encodeCommand({ ...body, stamp: stamp() })
    case 'rows-followed':
      return encodeCommand({ ...body, timeMs })
    case 'branch': {
      const step = {
        mode: 'load',
        step: 'commit',
        content: 'branch',
        offset: 0,
        featureLevel: NEWEST_LEVEL,
      } as const
      const load = {
        ...step,
        loadId: tag.id,
        namespace: body.namespace,
        data: encodeBranch(body.branch),
        timeMs,
        seed,
      }
      return encodeCommand({ kind: 'load', request: tag, load })
    }
    case 'delete-namespace': {
      const sql = { namespace: SYSTEM_NAMESPACE, mode: 'execute', transaction: true, statements: [] } as const
      const command = { ...sql, featureLevel: NEWEST_LEVEL, timeMs, seed }
      const change = { namespace: body.namespace, action: NamespaceAction.DELETE, seen: 0 }
      const entry = encodeSqlEntry({ request: tag, command })
      return encodeCommand({ kind: 'namespace', change, entry, stamp: stamp() })
    }
    case 'streams':
      return encodeCommand({ ...body, request: tag, stamp: stamp() })
    case 'kv': {
      const isStamped = proposer.stamp !== undefined && requirementOf(body.kv.operations) !== undefined
      return encodeCommand({ ...body, request: tag, ...(isStamped && { stamp: stamp() }) })
    }
    case 'sql': {
      const { messages, aheadMs = 0 } = body
      const sql = { ...body.sql, timeMs: timeMs + aheadMs, seed }
      if (messages === undefined) return encodeCommand({ kind: 'sql', request: tag, sql })
      const entry = encodeSqlEntry({ request: tag, command: sql })
      return encodeCommand({ kind: 'sql-with-messages', entry, messages, stamp: stamp() })
    }
  }
}

/** The state machine's result. Undefined if the result of an applied write is missing. */
export function readResult({ index: at, result }: Applied): WriteResult | undefined {
  const answer = result as CommandResult | undefined // every command has a result
  if (answer?.kind === 'kv-followed' || answer?.kind === 'changes') return { kind: answer.kind, index: at }
  if (answer?.kind === 'deleted') return { kind: answer.kind, index: at }
  if (answer?.kind !== 'sql' && answer?.kind !== 'kv') return undefined
  if (answer.outcome.kind !== 'done') return { kind: 'forgotten' }
  const { index } = answer.outcome
  if (answer.kind === 'sql') return { kind: 'sql', results: answer.outcome.result, index }
  return { kind: 'kv', result: answer.outcome.result, index }
}
