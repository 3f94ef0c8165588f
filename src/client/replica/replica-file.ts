/** Reads a replica's file. Changes of omitted columns are not synced, so a cached file is revalidated whenever possible. */
import {
  checkFileRef,
  type FileContent,
  type FileRef,
  type FileRequest,
  fileDigest,
} from '../../api/index.ts'
import type { ArgsOf, ResultOf } from '../../base/index.ts'
import { offline } from './bound-cluster.ts'
import { type ChannelCallOptions, plainError } from './channel-calls.ts'
import type { HostHandlers } from './host/replica-host.ts'
import type { ReplicaStatus } from './replica-status.ts'

export type FetchFile = (request: FileRequest, signal: AbortSignal) => Promise<FileContent | undefined>

/** The part of a local replica that has its files. */
interface FileSource {
  readonly status: ReplicaStatus
  readonly isOffline: boolean
  ask<Name extends 'file' | 'file/keep'>(
    method: Name,
    argument: ArgsOf<HostHandlers[Name]>,
    options: ChannelCallOptions,
  ): Promise<ResultOf<HostHandlers[Name]>>
}

/** How long to wait for a replica that is still connecting, before serving a cached file without revalidation. */
const CONNECT_MS = 2_000
/**
 * Error codes that mean the cluster is unreachable. `AUTH_REQUIRED` is included because an offline app cannot renew its
 * token.
 */
const UNREACHABLE =
  /^(?:PEER_|NODE_|CALL_TIMEOUT|AUTH_REQUIRED|RAFT_NO_LEADER|REPLICA_OFFLINE|CLIENT_DISCONNECTED)/

export async function replicaFile(
  replica: FileSource,
  fetchFile: FetchFile | undefined,
  ref: FileRef,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const found = await replica.ask('file', checkFileRef(ref), { signal })
  if (!('place' in found)) return found.bytes
  const isCached = found.id !== undefined
  if (isCached && replica.isOffline) return found.bytes
  const missing = offline(
    'the file is not on this device, and the cluster cannot be reached; retry when online',
  )
  if (fetchFile === undefined) throw missing
  const lost = new AbortController()
  const timer = setInterval(() => {
    if (replica.isOffline || (isCached && !replica.status.isConnected)) lost.abort(missing)
  }, CONNECT_MS)
  try {
    const known = found.bytes && (await fileDigest(found.bytes))
    const file = await fetchFile({ ...found.ref, known }, AbortSignal.any([signal, lost.signal]))
    if (isCached && file?.digest === known) return found.bytes
    await replica.ask('file/keep', { ...found, bytes: file?.bytes }, { signal })
    return file?.bytes
  } catch (error) {
    signal.throwIfAborted()
    if (isCached && !replica.status.isConnected) return found.bytes
    if (!lost.signal.aborted && !UNREACHABLE.test(plainError(error).code)) throw error
    if (isCached) return found.bytes
    throw missing
  } finally {
    clearInterval(timer)
  }
}
