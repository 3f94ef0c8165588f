/** Reads an imported file as text. */
import { decodeChunks } from '../base/index.ts'
import { invalidCsv, type NameOption } from './findings.ts'

/** Reads a file from its beginning, at each call. */
export type FileBytes = () => AsyncIterable<Uint8Array>

export async function checkNotWorkbook(bytes: FileBytes): Promise<void> {
  for await (const [a, b, c, d] of bytes()) {
    if ((a === 0x50 && b === 0x4b && c === 3 && d === 4) || (a === 0xd0 && b === 0xcf && c === 0x11))
      throw invalidCsv('the file is a workbook or an archive: save it as "CSV UTF-8"')
    return
  }
}

/** Yields the file's text, including its BOM. */
export async function* textsOf(
  bytes: FileBytes,
  encoding: string | undefined,
  option: NameOption,
): AsyncGenerator<string> {
  let line = 1
  // A final CR waits for the next chunk, so that no CR LF counts as two line breaks.
  let rest = ''
  const invalid = (what: string): Error => {
    const example = what.includes('NUL')
      ? option('encoding', 'utf-16le')
      : `${option('encoding', 'windows-1250')} for Central Europe, or ${option('encoding', 'windows-1252')} for Western Europe`
    const remedy = `save the file as UTF-8, or name its encoding, such as ${example}`
    return invalidCsv(`line ${line + rest.length} ${what}: ${remedy}`)
  }
  try {
    for await (const decoded of decodeChunks(bytes(), invalid, { encoding, ignoreBOM: true })) {
      const whole = rest + decoded
      rest = whole.endsWith('\r') ? '\r' : ''
      const text = whole.slice(0, whole.length - rest.length)
      line += lineBreaksIn(text)
      yield text
    }
  } catch (error) {
    throw error instanceof RangeError ? invalidCsv(`unknown encoding ${encoding}`) : error
  }
  yield rest
}

export function lineBreaksIn(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0
}
