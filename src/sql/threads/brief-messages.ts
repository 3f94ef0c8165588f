/**
 * The most frequent messages between the machine and its worker as strings of bytes: a batch of small entries, and the
 * response to it with the new version. Copying the same as objects takes about 15 µs more of each thread's time, which
 * matters if there is a message for every write. All other messages are passed as they are.
 */

import type { CallAnswer, CallError, CallMessage } from '../../base/index.ts'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import type { PackedItems, PackedOutcomes } from '../engine/apply-batch.ts'
import type { Publication, PublishedDatabase } from '../engine/publication.ts'
import type { FileChange } from '../pages/block-file.ts'
import type { ReaderVersions } from '../pages/versions.ts'

export interface ApplyArgs {
  readonly items: PackedItems
  /** The versions that readers use now. */
  readonly readers: ReaderVersions
}

export type EngineResponse =
  /** The state to which the following responses refer. */
  | { readonly published: Publication }
  /** The engine has failed outside of a call. */
  | { readonly failed: CallError }
  | CallAnswer

/** More bytes are better passed as such. */
const BRIEF_BYTES_MAX = 16 * 1024

const RESPONSE = { published: 0, result: 1 } as const

const writer = new ByteWriter()

export function packRequests(calls: readonly CallMessage[]): string | readonly CallMessage[] {
  const [call] = calls
  if (calls.length !== 1 || call?.kind !== 'call' || call.method !== 'apply') return calls
  const { items, readers } = call.args as ApplyArgs
  if (items.beside.length > 0 || items.bytes.byteLength > BRIEF_BYTES_MAX) return calls
  writer.begin()
  writer.count(call.id)
  writer.count(readers.newest)
  writer.count(readers.inUse.length)
  for (const version of readers.inUse) writer.count(version)
  writer.bytes(items.bytes)
  return writer.latin1()
}

export function unpackRequests(message: string | readonly CallMessage[]): readonly CallMessage[] {
  if (typeof message !== 'string') return message
  const reader = new ByteReader(Buffer.from(message, 'latin1'))
  const id = reader.count()
  const readers = { newest: reader.count(), inUse: reader.list(() => reader.count()) }
  const args: ApplyArgs = { items: { bytes: reader.part(), beside: [] }, readers }
  return [{ kind: 'call', id, on: 0, method: 'apply', args, hasSignal: false }]
}

export function packResponses(responses: readonly EngineResponse[]): string | readonly EngineResponse[] {
  writer.begin()
  writer.count(responses.length)
  return responses.every(pack) ? writer.latin1() : responses
}

/** Returns false if the response has to be passed as it is. */
function pack(response: EngineResponse): boolean {
  if ('failed' in response) return false
  if ('id' in response) {
    const { id, result } = response
    if (!isBriefOutcome(result)) return false
    writer.byte(RESPONSE.result)
    writer.count(id)
    writer.bytes(result.bytes)
    return true
  }
  const { version, index, foreignKeys, isReset, pages, databases, growth = [] } = response.published
  // Memory cannot be described by bytes, and few versions have growth.
  if (isReset || pages !== undefined || growth.length > 0) return false
  writer.byte(RESPONSE.published)
  writer.count(version)
  writer.count(index)
  writer.byte(Number(foreignKeys))
  writer.count(databases.length)
  return databases.every(packDatabase)
}

function isBriefOutcome(result: unknown): result is PackedOutcomes {
  if (typeof result !== 'object' || result === null || !('beside' in result)) return false
  const { beside, bytes } = result as PackedOutcomes
  return beside.length === 0 && bytes.byteLength <= BRIEF_BYTES_MAX
}

function packDatabase({ namespace, sticky, change }: PublishedDatabase): boolean {
  if (change !== undefined && !isBriefChange(change)) return false
  writer.text(namespace)
  writer.int64BE(sticky.lastInsertId)
  writer.int64BE(sticky.changes)
  writer.int64BE(sticky.totalChanges)
  writer.byte(change === undefined ? 0 : 1)
  if (change === undefined) return true
  writer.count(change.size)
  writer.count(change.schema)
  writer.count(change.moved.length)
  for (const number of change.moved) writer.count(number + 1) // -1 stands for no slot
  return true
}

function isBriefChange({ isWhole, moved }: FileChange): boolean {
  return !isWhole && moved.length <= BRIEF_BYTES_MAX / 8
}

export function unpackResponses(message: string | readonly EngineResponse[]): readonly EngineResponse[] {
  if (typeof message !== 'string') return message
  const reader = new ByteReader(Buffer.from(message, 'latin1'))
  return reader.list(() => {
    if (reader.byte() === RESPONSE.result) {
      return { id: reader.count(), result: { bytes: reader.part(), beside: [] } }
    }
    const version = reader.count()
    const index = reader.count()
    const foreignKeys = reader.byte() === 1
    const databases = reader.list(() => unpackDatabase(reader))
    return { published: { version, index, foreignKeys, isReset: false, pages: undefined, databases } }
  })
}

function unpackDatabase(reader: ByteReader): PublishedDatabase {
  const namespace = reader.text()
  const sticky = { lastInsertId: reader.int64BE(), changes: reader.int64BE(), totalChanges: reader.int64BE() }
  if (reader.byte() === 0) return { namespace, sticky, change: undefined }
  const size = reader.count()
  const schema = reader.count()
  const moved = new Int32Array(reader.count())
  for (let i = 0; i < moved.length; i++) moved[i] = reader.count() - 1
  return { namespace, sticky, change: { isWhole: false, size, schema, moved } }
}
