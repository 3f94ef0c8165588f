/** Keys and values as lines of JSON: `{"key":"a","value":"b"}`, with `"ttlMs":1000` if the key expires. */
import { createReadStream } from 'node:fs'
import { bytesFromJson, bytesToJson } from '../../backup/format/index.ts'
import { DebrosError, decodeChunks, errorMessage } from '../../base/index.ts'
import type { NetworkOperation, NetworkReadOptions, NetworkStorage } from '../../client/index.ts'
import type { CommandCall } from '../connect/client-command.ts'
import { formatCount } from '../io.ts'
import { BufferedOutput, ItemProgress } from './output.ts'

/**
 * Batch size limits. They stay below the limits for one request (docs/reference/limits.md), with room for each
 * operation's overhead.
 */
const BATCH_OPERATIONS = 1_000
const BATCH_BYTES = 640 * 1024

/**
 * Applies writes in order, in atomic batches. Calls `done` with the size of each applied batch. If a batch fails, the
 * earlier ones stay applied.
 */
export async function writeInBatches(
  storage: NetworkStorage,
  operations: AsyncIterable<NetworkOperation | undefined>,
  done: (count: number) => void,
): Promise<void> {
  let batch: NetworkOperation[] = []
  let bytes = 0
  const write = async (): Promise<void> => {
    if (batch.length > 0) await storage.batch(batch)
    done(batch.length)
    batch = []
    bytes = 0
  }
  for await (const operation of operations) {
    const size = operation === undefined ? 0 : sizeOf(operation)
    // `undefined` is a flush hint: the input may stall, so write the partial batch now.
    if (operation === undefined || batch.length === BATCH_OPERATIONS || bytes + size > BATCH_BYTES)
      await write()
    if (operation === undefined) continue
    batch.push(operation)
    bytes += size
  }
  await write()
}

function sizeOf(operation: NetworkOperation): number {
  const buffers = Object.values(operation).filter((value) => value instanceof Uint8Array)
  return buffers.reduce((sum, { length }) => sum + length, 0)
}

/** The maximum line length: more than the largest key and value need in base64. */
const LINE_CHARS_MAX = 2 * 1024 * 1024

export async function exportEntries(
  { client, options, streams }: CommandCall<NetworkReadOptions>,
  prefix = '',
): Promise<void> {
  const output = new BufferedOutput(streams.output)
  using progress = new ItemProgress(streams.error, 'keys exported')
  for await (const { keyBytes, value, ttlMs } of client.storage().entries({ ...options, prefix })) {
    const line = { key: bytesToJson(keyBytes), value: bytesToJson(value), ttlMs }
    await output.write(`${JSON.stringify(line)}\n`)
    progress.add(1)
  }
  await output.flush()
}

export async function importEntries(
  { client, json, io, streams }: CommandCall<object>,
  file?: string,
): Promise<void> {
  const input = file === undefined || file === '-' ? streams.input : chunksOf(file)
  using progress = new ItemProgress(streams.error, 'keys stored')
  try {
    await writeInBatches(client.storage(), putsOf(input), (count) => progress.add(count))
  } catch (error) {
    const stored = progress.end()
    const atLeast = error instanceof DebrosError && error.outcome === 'unknown'
    if (stored === 0 && !atLeast) io.error('Nothing was stored.')
    else {
      const part = `${atLeast ? 'At least' : 'Only'} the first ${stored} entries were stored.`
      io.error(`${part} It is safe to import them again.`)
    }
    throw error
  }
  const count = progress.end()
  io.out(json ? JSON.stringify({ stored: count }) : `Stored ${formatCount(count, 'key')}`)
}

/**
 * Parses the input into put operations. Yields undefined as a flush hint wherever the input may stall, so that slow
 * input is stored as it arrives.
 */
async function* putsOf(input: AsyncIterable<Buffer>): AsyncGenerator<NetworkOperation | undefined> {
  let rest = ''
  let number = 0
  const undecodable = (what: string): DebrosError =>
    new DebrosError('INPUT_INVALID', `line ${number + 1} ${what}: convert it with iconv`)
  for await (const chunk of decodeChunks(input, undecodable)) {
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      number += 1
      if (line.trim() !== '') yield putOf(line, number)
    }
    if (rest.length > LINE_CHARS_MAX) throw invalid(number + 1, 'it is too long')
    if (lines.length > 0) yield undefined
  }
  if (rest.trim() !== '') yield putOf(rest, number + 1)
}

/** Streams a file. Rejects with `CONFIG_INVALID` if it cannot be read. */
async function* chunksOf(file: string): AsyncGenerator<Buffer> {
  try {
    yield* createReadStream(file) as AsyncIterable<Buffer>
  } catch (cause) {
    throw new DebrosError('CONFIG_INVALID', `cannot read ${file}: ${errorMessage(cause)}`, { cause })
  }
}

function putOf(line: string, number: number): NetworkOperation {
  let entry: { readonly key?: unknown; readonly value?: unknown; readonly ttlMs?: unknown } | null
  try {
    entry = JSON.parse(line) as typeof entry // its fields are checked below
  } catch (error) {
    throw invalid(number, errorMessage(error))
  }
  const key = bytesFromJson(entry?.key)
  const value = bytesFromJson(entry?.value)
  const ttlMs = entry?.ttlMs
  if (ttlMs !== undefined && !(Number.isSafeInteger(ttlMs) && Number(ttlMs) > 0))
    throw invalid(number, '"ttlMs" must be a whole number of milliseconds')
  if (key !== undefined && value !== undefined)
    return ttlMs === undefined ? { put: key, value } : { put: key, value, ttlMs: Number(ttlMs) }
  throw invalid(number, 'expected {"key":"…","value":"…"}, where {"base64":"…"} can replace a string')
}

function invalid(line: number, why: string): DebrosError {
  return new DebrosError('INPUT_INVALID', `line ${line} cannot be imported: ${why}`)
}
