/** Writes a full backup as a stream. */
import { createHash } from 'node:crypto'
import { toError } from '../../base/index.ts'
import {
  ABOUT_NAME,
  type BackupAbout,
  type BackupFile,
  type BackupPart,
  listFileName,
  SUMS_NAME,
} from './format.ts'

/** A new JSONL file is started after this many bytes. */
const LIST_FILE_BYTES = 1024 * 1024

/**
 * Streams a backup. Errors from `files` propagate; the partial output then lacks checksums, so it cannot be mistaken
 * for a backup.
 */
export async function* writeBackup(
  about: BackupAbout,
  files: AsyncIterable<BackupFile>,
): AsyncGenerator<Uint8Array, void> {
  const { createTarPacker } = await import('modern-tar')
  const { readable, controller } = createTarPacker()
  const mtime = new Date(about.timeMs)
  const sums: string[] = []
  const add = async ({ name, bytes, chunks }: BackupFile): Promise<void> => {
    const hash = createHash('sha256')
    const writer = controller.add({ name, size: bytes, mode: 0o600, mtime }).getWriter()
    for await (const chunk of chunks) {
      hash.update(chunk)
      await writer.write(chunk)
    }
    await writer.close()
    sums.push(`${hash.digest('hex')}  ${name}\n`)
  }
  const writing = (async () => {
    await add(textFile(ABOUT_NAME, `${JSON.stringify(about, undefined, 2)}\n`))
    for await (const file of files) await add(file)
    await add(textFile(SUMS_NAME, sums.join('')))
    controller.finalize()
  })().catch((error: unknown) => controller.error(toError(error)))
  try {
    yield* readable
  } finally {
    await writing
  }
}

function textFile(name: string, text: string): BackupFile {
  const content = Buffer.from(text)
  return { name, bytes: content.length, chunks: [content] }
}

/** One line of a backup's JSONL file. */
export interface BackupLine {
  readonly part: BackupPart
  readonly content: object
}

/** Packs lines into JSONL files. Lines with the same `part` should be consecutive, to avoid many small files. */
export async function* listFiles(
  lines: AsyncIterable<BackupLine> | Iterable<BackupLine>,
): AsyncGenerator<BackupFile> {
  const numbers = new Map<string, number>()
  let current: { readonly part: BackupPart; readonly folder: string } | undefined
  let texts: Buffer[] = []
  let bytes = 0
  function* file(): Generator<BackupFile> {
    if (current === undefined || bytes === 0) return
    const number = (numbers.get(current.folder) ?? 0) + 1
    numbers.set(current.folder, number)
    yield { name: listFileName(current.part, number), bytes, chunks: texts }
    texts = []
    bytes = 0
  }
  for await (const { part, content } of lines) {
    const folder = 'namespace' in part ? `${part.kind}/${part.namespace}` : part.kind
    if (folder !== current?.folder || bytes >= LIST_FILE_BYTES) yield* file()
    current = { part, folder }
    const text = Buffer.from(`${JSON.stringify(content)}\n`)
    texts.push(text)
    bytes += text.length
  }
  yield* file()
}
