/** Splits a byte stream into lines, with backpressure. */
import { DebrosError, decodeChunks } from '../base/index.ts'

/** The maximum line length, which is that of the longest possible statement. */
const LINE_BYTES_MAX = 64 * 1024 * 1024

/**
 * Yields lines without their line feeds, including an unterminated last line. Carriage returns are kept, because they
 * may be inside a string. Throws `SHELL_INPUT_INVALID` for an invalid encoding, which would corrupt the data.
 */
export async function* readLines(
  stream: AsyncIterable<Buffer>,
  file?: string,
): AsyncGenerator<string, void, undefined> {
  let number = 1
  let line = ''
  let size = 0
  const invalid = (what: string): DebrosError =>
    new DebrosError('SHELL_INPUT_INVALID', `${file === undefined ? '' : `${file}, `}line ${number} ${what}`)
  for await (const text of decodeChunks(stream, (what) => invalid(`${what}: convert it with iconv`))) {
    for (const [i, part] of text.split('\n').entries()) {
      if (i > 0) {
        yield line
        number++
        line = ''
        size = 0
      }
      line += part
      size += Buffer.byteLength(part)
      if (size > LINE_BYTES_MAX) throw invalid(`has more than ${LINE_BYTES_MAX / 1024 / 1024} MiB`)
    }
  }
  if (line !== '') yield line
}
