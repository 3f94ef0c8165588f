/** The start-up data of the SQL workers, and how calls travel between them and the main thread. */
import type { Worker } from 'node:worker_threads'
import { type CallAnswer, type Callable, CallClient, type CallError, type Remote } from '../../base/index.ts'
import type { OutcomeLimits, RequestOutcome } from '../../raft/dedup/index.ts'
import type { SqlOperations } from '../engine/operations.ts'
import type { PackedItems } from '../engine/packed-entries.ts'
import type { Publication } from '../engine/publication.ts'
import type { SharedPageFile } from '../pages/page-disk.ts'
import type { ReaderVersions } from '../pages/versions.ts'
import type { SqliteCode } from '../shipped-sqlite.ts'
import type { AnySqlResult } from '../types.ts'
import type { ReaderWorkerInit } from './reader-protocol.ts'

export interface ApplyArgs {
  readonly items: PackedItems
  /** The database versions that readers currently have pinned. */
  readonly readers: ReaderVersions
}

export type EngineResponse =
  /** A new database version, to which the responses after it refer. */
  | { readonly published: Publication }
  /** The engine has failed outside of a call. */
  | { readonly failed: CallError }
  | CallAnswer

/** A worker's role and startup options. For the last two roles, see `scratch.ts` and `known-blocks.ts`. */
export type WorkerInit =
  | {
      readonly role: 'engine'
      readonly foreignKeys: boolean
      readonly outcomeLimits: OutcomeLimits | undefined
      readonly pageFile: SharedPageFile | undefined
      readonly cacheBytes: number
      /** Shared memory that reports which log entry is being applied, see `ApplyProgress`. */
      readonly progress: Float64Array
    }
  | ReaderWorkerInit
  | (Pick<ReaderWorkerInit, 'pageFile'> & { role: 'draft'; featureLevel: number; foreignKeys: boolean })
  | { readonly role: 'scratch'; readonly featureLevel: number; readonly directory: string | undefined }
  /** Looks up checkpoint blocks in the page file at `path`. */
  | { readonly role: 'known-blocks'; readonly path: string }

export type WorkerData = WorkerInit & {
  /** The builds that the worker may need, the newest last. */
  readonly sqlite: readonly SqliteCode[]
}

/**
 * The methods that the state machine forwards to its engine. Those marked `writes` can change the state, so a digest
 * requested after such a call cannot reuse a computation that began before it.
 */
export const OPERATIONS: Readonly<Record<keyof SqlOperations, 'reads' | 'writes'>> = {
  configureChanges: 'writes',
  trimChanges: 'writes',
  changes: 'reads',
  forgetRequests: 'writes',
  followRows: 'writes',
  rowHistory: 'reads',
  pagesVersion: 'reads',
  wipePages: 'reads',
  changeNamespace: 'writes',
}

/**
 * Creates an RPC client that sends the worker one message per call. `failed` creates the error with which calls reject
 * once the worker has died or been terminated.
 */
export function callWorker<Calls extends Callable<Calls>>(
  worker: Worker,
  failed: (cause: unknown) => Error,
): Remote<Calls> {
  const client = new CallClient((message, ...transfer) => worker.postMessage(message, transfer))
  worker.on('message', (response) => client.receive(response))
  worker.on('error', (error) => client.close(failed(error)))
  worker.on('exit', () => client.close(failed(new Error('its thread has ended'))))
  return client.root()
}

/** Yields the chunks from repeated calls of `next`, until it returns none. */
export async function* untilEmpty(next: () => Promise<readonly Uint8Array[]>): AsyncGenerator<Uint8Array> {
  for (let chunks = await next(); chunks.length > 0; chunks = await next()) yield* chunks
}

/** The minimum size for transferring a buffer between threads. Cloning is faster for smaller ones. */
export const TRANSFER_BYTES_MIN = 32 * 1024

/** Builds the `postMessage` transfer list for these responses: the buffers that this thread no longer needs. */
export function transferable(responses: readonly object[]): ArrayBuffer[] {
  const buffers: ArrayBuffer[] = []
  for (const response of responses) {
    if (!('result' in response) || !isObject(response.result)) continue
    const parts = 'beside' in response.result ? response.result.beside : response.result
    if (Array.isArray(parts)) collect(parts, buffers)
  }
  return buffers
}

/**
 * Adds the transferable buffers in `part` to `buffers`. `part` may be a chunk, a result, a list of either, an outcome
 * with such a list, or a value without bytes.
 */
function collect(part: unknown, buffers: ArrayBuffer[]): void {
  if (part instanceof Uint8Array)
    buffers.push(part.buffer as ArrayBuffer) // created here, not shared memory
  else if (Array.isArray(part)) for (const result of part) collect(result, buffers)
  else if (isObject(part)) {
    const tagged = part as RequestOutcome<unknown> | AnySqlResult // other objects have neither kind
    if (tagged.kind === 'done') collect(tagged.result, buffers)
    if (tagged.kind === 'batch' && tagged.outcome.length >= TRANSFER_BYTES_MIN)
      collect(tagged.outcome, buffers)
    if (tagged.kind !== 'rows') return
    for (const row of tagged.values) {
      for (const value of row) {
        if (value instanceof Uint8Array && value.byteLength >= TRANSFER_BYTES_MIN) collect(value, buffers)
      }
    }
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}
