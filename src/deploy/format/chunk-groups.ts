/** Several small chunks in one request and one log entry, each after its length. Packages have thousands. */
import { DEPLOY_LIMITS } from './content.ts'
import { deployFailed } from './manifest.ts'

const LENGTH_BYTES = 4
const CHUNKS_MAX = 200

/** Groups chunks so that each group of several, once encoded, is no larger than a full chunk. */
export function groupChunks(chunks: readonly Buffer[]): Buffer[][] {
  const groups: Buffer[][] = []
  let bytes = 0
  for (const chunk of chunks.toSorted((a, b) => a.length - b.length)) {
    const last = groups.at(-1)
    bytes += LENGTH_BYTES + chunk.length
    if (last && last.length < CHUNKS_MAX && bytes <= DEPLOY_LIMITS.chunkBytes) last.push(chunk)
    else {
      groups.push([chunk])
      bytes = LENGTH_BYTES + chunk.length
    }
  }
  return groups
}

export function encodeChunks(chunks: readonly Buffer[]): Buffer {
  return Buffer.concat(
    chunks.flatMap((chunk) => {
      const length = Buffer.alloc(LENGTH_BYTES)
      length.writeUInt32BE(chunk.length)
      return [length, chunk]
    }),
  )
}

export function decodeChunks(body: Buffer): Buffer[] {
  const chunks: Buffer[] = []
  for (let rest = body; rest.length > 0; ) {
    const end = rest.length < LENGTH_BYTES ? Infinity : LENGTH_BYTES + rest.readUInt32BE()
    if (end > rest.length || chunks.length === CHUNKS_MAX)
      throw deployFailed('the group of chunks is malformed')
    chunks.push(rest.subarray(LENGTH_BYTES, end))
    rest = rest.subarray(end)
  }
  return chunks
}
