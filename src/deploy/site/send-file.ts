/** Sends one file: its encoding, validators, ranges and body. */
import { hash } from 'node:crypto'
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http'
import { rangeOf } from '../../server/gateway/index.ts'
import type { IncomingRequest, OutgoingResponse } from '../../server/http/index.ts'
import type { AppContents } from '../contents.ts'
import type { Content, Manifest } from '../format/index.ts'

/** Files up to this size are sent from memory, in one write. */
const SMALL_BYTES_MAX = 128 * 1024
/** A paused download holds its buffer, so only a few get a large one, which takes less CPU time per byte. */
const BUFFERS = { smallBytes: 32 * 1024, largeBytes: 256 * 1024, largeMax: 16 }
const ENCODINGS = (['br', 'gzip'] as const).map((name) => ({
  name,
  accepted: new RegExp(String.raw`\b${name}\b(?!\s*;\s*q=0(?:\.0*)?(?![.\d]))`),
}))

export type StaticFile = Manifest['files'][string]

interface FileReply {
  readonly file: StaticFile
  readonly status: number
  /** `sendFile` adds to them. */
  readonly headers: OutgoingHttpHeaders
}

const etags = new WeakMap<Content, string>()
let largeBuffers = 0

export async function sendFile(
  contents: AppContents,
  { file, status, headers }: FileReply,
  { method, headers: given }: IncomingRequest,
  response: OutgoingResponse,
): Promise<void> {
  const encoding = headers['content-encoding'] === undefined ? encodingOf(file, given) : undefined
  const content = (encoding && file[encoding]) || file
  const { size } = content
  let range: ReturnType<typeof rangeOf>
  headers.vary = headers.vary ? `${headers.vary}, accept-encoding` : 'accept-encoding'
  if (status === 200) {
    const etag = etagOf(content)
    headers.etag = etag
    headers['accept-ranges'] = 'bytes'
    if (given['if-none-match']?.includes(etag)) return void response.writeHead(304, headers).end()
    if (given.range && size > 0 && (given['if-range'] ?? etag) === etag) range = rangeOf(given.range, size)
  }
  const { start = 0, end = size } = range ?? {}
  if (range && start >= size)
    return void response.writeHead(416, { 'content-range': `bytes */${size}` }).end()
  if (range) headers['content-range'] = `bytes ${start}-${end - 1}/${size}`
  if (encoding) headers['content-encoding'] = encoding
  headers['content-length'] = end - start

  // The headers wait for the first read, so that its failure can still get an error response.
  const begin = (): OutgoingResponse => response.writeHead(range ? 206 : status, headers)
  if (method === 'HEAD' || size === 0) return void begin().end()
  if (size > SMALL_BYTES_MAX) return await sendLarge(contents, content, { start, end, begin }, response)
  const data = await contents.readSmall(content)
  begin().end(data.subarray(start, end))
}

async function sendLarge(
  contents: AppContents,
  content: Content,
  { start, end, begin }: { readonly start: number; readonly end: number; readonly begin: () => void },
  response: OutgoingResponse,
): Promise<void> {
  const isLarge = largeBuffers < BUFFERS.largeMax
  const buffer = Buffer.alloc(Math.min(end - start, isLarge ? BUFFERS.largeBytes : BUFFERS.smallBytes))
  if (isLarge) largeBuffers++
  try {
    for (let at = start; at < end; ) {
      const part = await contents.readInto(buffer.subarray(0, end - at), content, at)
      if (at === start) begin()
      at += part.length
      if (!(await written(response, part))) return void response.destroy()
    }
    response.end()
  } finally {
    if (isLarge) largeBuffers--
  }
}

/** Resolves to true once `part` may be overwritten, or to false if the caller has left. */
function written(response: OutgoingResponse, part: Uint8Array): Promise<boolean> {
  return new Promise((resolve) => {
    const onClose = (): void => resolve(false)
    response.once('close', onClose).write(part, (error) => {
      response.off('close', onClose)
      resolve(!error)
    })
  })
}

function encodingOf(file: StaticFile, given: IncomingHttpHeaders): 'br' | 'gzip' | undefined {
  if (given.range !== undefined) return undefined
  return ENCODINGS.find(({ name, accepted }) => file[name] && accepted.test(given['accept-encoding'] ?? ''))
    ?.name
}

function etagOf(content: Content): string {
  let etag = etags.get(content)
  if (etag === undefined) {
    etag = `"${hash('sha256', content.chunks.join(), 'base64url')}"`
    etags.set(content, etag)
  }
  return etag
}
