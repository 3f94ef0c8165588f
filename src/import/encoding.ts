/**
 * Decodes imported files. Excel's plain "CSV" is Windows-1252 in Western locales, but any bytes are valid in that encoding,
 * so the text must also look plausible.
 */
import { asFlag, type Findings, invalidCsv, type NameOption } from './findings.ts'

/** Reads a file from its beginning, at each call. */
export type FileBytes = () => AsyncIterable<Uint8Array>

/** Signs of another code page: controls, runs of accented letters, and capitals or symbols inside a word. */
const IMPLAUSIBLE = /[\x80-\x9fƒ]|[À-ÿ]{4}|[a-z][À-ÞŠŽŸŒ]|\p{L}[¡-¬¯-³¶¸-¿‚„†‡ˆ‰”]\p{L}/u

export async function encodingOf(bytes: FileBytes, findings: Findings, option: NameOption): Promise<string> {
  for await (const [a, b, c, d] of bytes()) {
    if ((a === 0x50 && b === 0x4b && c === 3 && d === 4) || (a === 0xd0 && b === 0xcf && c === 0x11))
      throw invalidCsv('the file is a workbook or an archive: save it as "CSV UTF-8"')
    // Notepad and PowerShell write UTF-16, not always with a BOM.
    if ((a === 0xfe && b === 0xff) || (a === 0 && b !== 0)) return 'utf-16be'
    if ((a === 0xff && b === 0xfe) || (b === 0 && a !== 0)) return 'utf-16le'
    break
  }
  // A file that is UTF-8 in part is corrupt, and another encoding would garble that part.
  if (await search(bytes, 'utf-8', /[^\p{ASCII}\ufffd]/u)) return 'utf-8'
  const first = await search(bytes, 'windows-1252', /\P{ASCII}/u)
  // This is U+FFFD in UTF-8, which the first search cannot tell from invalid bytes.
  if (first === undefined || first.excerpt.includes('ï¿½')) return 'utf-8'
  const odd = await search(bytes, 'windows-1252', IMPLAUSIBLE)
  const { line, excerpt } = odd ?? first
  const what = `text that is not UTF-8: it is read as Windows-1252, unless ${option('encoding')} names another encoding`
  findings.add(odd ? 'doubt' : 'note', line, what, excerpt)
  return 'windows-1252'
}

async function search(
  bytes: FileBytes,
  encoding: string,
  pattern: RegExp,
): Promise<{ readonly line: number; readonly excerpt: string } | undefined> {
  let line = 1
  for await (const text of textsOf(bytes, encoding, { fatal: false })) {
    const at = text.search(pattern)
    if (at !== -1) {
      const before = text.slice(0, at)
      const excerpt = `${/.*$/.exec(before.slice(-12))}${/.{0,20}/.exec(text.slice(at))}`
      return { line: line + lineBreaksIn(before), excerpt }
    }
    line += lineBreaksIn(text)
  }
  return undefined
}

/** Yields the file's text, including its BOM. Unless `fatal`, invalid bytes become U+FFFD. */
export async function* textsOf(
  bytes: FileBytes,
  encoding: string,
  { fatal = true, option = asFlag },
): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder>
  try {
    decoder = new TextDecoder(encoding, { fatal, ignoreBOM: true })
  } catch {
    throw invalidCsv(`unknown encoding ${encoding}`)
  }
  const decode = async (chunk?: Uint8Array): Promise<string> => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined })
    } catch {
      const found = await search(bytes, encoding, /\ufffd/)
      throw invalidCsv(
        `line ${found?.line} is not ${encoding.toUpperCase()}: save the file as "CSV UTF-8", ` +
          `or name its encoding, for example ${option('encoding', 'windows-1252')}`,
      )
    }
  }
  // A final CR waits for the next chunk, so that no CR LF counts as two line breaks.
  let rest = ''
  for await (const chunk of bytes()) {
    const text = rest + (await decode(chunk))
    rest = text.endsWith('\r') ? '\r' : ''
    yield text.slice(0, text.length - rest.length)
  }
  yield rest + (await decode())
}

export function lineBreaksIn(text: string): number {
  return text.match(/\r\n?|\n/g)?.length ?? 0
}
