/** Offline sync over the client protocol, at one node. After a failure, the local replica reconnects by itself. */

import {
  type ClusterSide,
  type DeviceWrites,
  deviceRequestOf,
  REPLICA_INFLATED_BYTES_MAX,
  type ReplicaEvent,
  type ReplicaRequest,
  replicaEventFromWire,
  replicaRequestToWire,
  sqlRequestToWire,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { ClientCopyEvent, ClientReadLevel, ClientSqlRequest, decodeFrame } from '../../wire/index.ts'
import { changed } from '../link/cluster-link.ts'
import { decodeStream, mayWorkLater } from './network-feed.ts'
import { type NetworkCallOptions, RemoteService, readCall, type ServiceContext } from './service-call.ts'
import { upload } from './upload.ts'

/**
 * The size limits of one call. A single write may exceed the byte limit, but nodes reject calls that exceed the write
 * count.
 */
const CALL_WRITES_MAX = 500
const CALL_BYTES_MAX = 512 * 1024

/**
 * Resolves once the cluster has applied or rejected all of the writes. They can be sent again at any time, because each
 * is applied once. See `ClusterSide.write`.
 */
export async function sendDeviceWrites(
  context: ServiceContext,
  { writes, ...device }: DeviceWrites,
  options?: NetworkCallOptions,
  prepare?: typeof upload,
): Promise<void> {
  let waiting: DeviceWrites['writes'][number][] = []
  let bytes = 0
  const send = async (): Promise<void> => {
    if (waiting.length === 0) return
    const request = encode({ ...device, writes: waiting })
    const call = readCall(context, { method: 'sql/from-device', request }, options)
    await context.link().call({ ...call, ...(await prepare?.(context, call)), isRead: false })
    waiting = []
    bytes = 0
  }
  for (const write of writes) {
    const size = sizeOf(write)
    if (waiting.length >= CALL_WRITES_MAX || bytes + size > CALL_BYTES_MAX) await send()
    waiting.push(write)
    bytes += size
  }
  await send()
}

function encode(writes: DeviceWrites): Uint8Array {
  const { device, statements } = deviceRequestOf(writes, writes.owner)
  const sql = sqlRequestToWire({ namespace: '', mode: 'execute', transaction: true, statements, device })
  return ClientSqlRequest.encode({ sql, level: ClientReadLevel.WEAK, messages: [] })
}

/** Estimates a write's size in bytes. */
function sizeOf({ statements }: DeviceWrites['writes'][number]): number {
  let size = 0
  for (const { sql, positional, named } of statements) {
    size += sql.length
    for (const value of [...positional, ...Object.values(named)]) {
      size += typeof value === 'string' || value instanceof Uint8Array ? value.length : 8
    }
  }
  return size
}

export class RemoteReplicas extends RemoteService implements ClusterSide {
  write(writes: DeviceWrites, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    return sendDeviceWrites(this.context, writes, options, upload)
  }

  async *follow(
    request: ReplicaRequest,
    { signal }: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<ReplicaEvent, void> {
    const what = { method: 'copy/follow', request: replicaRequestToWire({ ...request, acceptsGzip: true }) }
    try {
      const call = await upload(this.context, readCall(this.context, what, { signal }))
      const chunks = await this.context.link().stream({ ...call, isSubscription: true })
      yield* syncEventsIn(chunks)
    } catch (error) {
      throw replicaError(error)
    }
  }
}

export async function* syncEventsIn(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<ReplicaEvent, void> {
  const decode = (message: Uint8Array) => decodeFrame('sync event', () => replicaEventFromWire(message))
  const decodeOuter = (message: Uint8Array) =>
    decode(message) ?? ClientCopyEvent.decode(message).gzip?.slice()
  for await (const events of decodeStream(chunks, decodeOuter, { type: 'progress' })) {
    for (const event of events) {
      if (!(event instanceof Uint8Array)) yield event
      else for await (const inner of decodeStream(inflated(event), decode)) yield* inner
    }
  }
}

async function* inflated(gzip: Uint8Array<ArrayBuffer>): AsyncGenerator<Uint8Array> {
  const { readable, writable } = new DecompressionStream('gzip')
  const [reader, writer] = [readable.getReader(), writable.getWriter()]
  Promise.all([writer.write(gzip), writer.close()]).catch(() => {}) // the reader gets the error
  let left = REPLICA_INFLATED_BYTES_MAX
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      left -= next.value.length
      if (left < 0)
        throw new DebrosError('RPC_RESPONSE_TOO_LARGE', 'a compressed sync event exceeds its limit')
      yield next.value
    }
  } finally {
    reader.cancel().catch(() => {}) // fails only if the stream has already failed
  }
}

/** Marks an error as retryable if the local replica should reconnect after it. */
export function replicaError(error: unknown): unknown {
  if (!(error instanceof DebrosError)) return error
  // These read errors are transient: under load, a read can time out, or the thread that runs it can exit.
  return mayWorkLater(error) || error.code === 'SQL_READ_TIMEOUT' || error.code === 'SQL_READ_FAILED'
    ? changed(error, { retryable: true })
    : error
}
