/** Splits a byte stream into lines, with backpressure. */
import { isUtf8 } from 'node:buffer'
import { DebrosError } from '../base/index.ts'

/** The maximum line length, which is that of the longest possible statement. */
const LINE_BYTES_MAX = 64 * 1024 * 1024
const NEWLINE = 0x0a
/** Maps UTF-16 byte-order marks to encodings. PowerShell writes UTF-16LE by default. */
const UTF_16 = { feff: 'utf-16be', fffe: 'utf-16le' } as const
const UTF_8_MARK = '\ufeff'

/**
 * Yields lines without their line feeds, including an unterminated last line. Carriage returns are kept, because they
 * may be inside a string. Throws `SHELL_INPUT_INVALID` for an invalid encoding, which would corrupt the data.
 */
export async function* readLines(
  stream: AsyncIterable<Buffer>,
  file?: string,
): AsyncGenerator<string, void, undefined> {
  const where = (line: number): string => `${file === undefined ? '' : `${file}, `}line ${line}`
  let lines = 0
  let begun: Buffer[] = []
  let size = 0
  const add = (part: Buffer): void => {
    begun.push(part)
    size += part.length
    if (size <= LINE_BYTES_MAX) return
    throw new DebrosError(
      'SHELL_INPUT_INVALID',
      `${where(lines + 1)} has more than ${LINE_BYTES_MAX / 1024 / 1024} MiB`,
    )
  }
  const take = (): string => {
    const line = begun.length === 1 ? (begun[0] as Buffer) : Buffer.concat(begun)
    begun = []
    size = 0
    lines++
    if (!isUtf8(line))
      throw new DebrosError('SHELL_INPUT_INVALID', `${where(lines)} is not UTF-8: convert it with iconv`)
    const text = line.toString()
    return lines === 1 && text.startsWith(UTF_8_MARK) ? text.slice(1) : text
  }
  for await (const chunk of inUtf8(stream)) {
    let from = 0
    for (let end = chunk.indexOf(NEWLINE); end !== -1; end = chunk.indexOf(NEWLINE, from)) {
      add(chunk.subarray(from, end))
      yield take()
      from = end + 1
    }
    if (from < chunk.length) add(chunk.subarray(from))
  }
  if (size > 0) yield take()
}

/** Converts input with a UTF-16 byte-order mark to UTF-8. */
async function* inUtf8(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let decode: ((chunk: Buffer) => Buffer) | undefined
  for await (const chunk of stream) {
    decode ??= decoderFor(chunk)
    yield decode(chunk)
  }
}

/** Picks a decoder from the first chunk's byte-order mark. */
function decoderFor(first: Buffer): (chunk: Buffer) => Buffer {
  const mark = first.toString('hex', 0, 2)
  if (mark !== 'feff' && mark !== 'fffe') return (chunk) => chunk
  const decoder = new TextDecoder(UTF_16[mark])
  return (chunk) => Buffer.from(decoder.decode(chunk, { stream: true }))
}
