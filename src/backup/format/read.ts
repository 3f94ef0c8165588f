/** Reads a full backup as a stream, and checks that it is complete. */
import { createHash } from 'node:crypto'
import { errorMessage } from '../../base/index.ts'
import {
  ABOUT_NAME,
  asInvalidBackup,
  BACKUP_VERSION,
  type BackupAbout,
  type BackupFile,
  invalidBackup,
  partOf,
  SUMS_NAME,
  webStreamOf,
} from './format.ts'

/** The line length limit. It exceeds the longest valid line: a key and a value in base64. */
const LINE_CHARS_MAX = 4 * 1024 * 1024
const ABOUT_BYTES_MAX = 1024 * 1024
const SUMS_BYTES_MAX = 256 * 1024 * 1024

export interface OpenedBackup {
  readonly about: BackupAbout
  /**
   * The backup's files, in order. Checksums are verified only at the end of the iteration, which may throw
   * `BACKUP_FILE_INVALID`.
   */
  readonly files: AsyncIterable<BackupFile>
}

/** Opens a backup. `source` must already be decrypted and decompressed: see `openLayers`. */
export async function openBackup(source: AsyncIterable<Uint8Array>): Promise<OpenedBackup> {
  const files = checkedFiles(source)
  const first = await files.next()
  if (first.done === true || first.value.name !== ABOUT_NAME) {
    await files.return()
    throw invalidBackup('it does not begin like one of "debros backup --all"')
  }
  return { about: parseAbout(await textOf(first.value, ABOUT_BYTES_MAX)), files }
}

async function* checkedFiles(source: AsyncIterable<Uint8Array>): AsyncGenerator<BackupFile, void, undefined> {
  const { createTarDecoder } = await import('modern-tar')
  const sums: string[] = []
  const decoded = webStreamOf(source).pipeThrough(createTarDecoder({ strict: true }))
  let isWhole = false
  try {
    for await (const { header, body } of decoded) {
      const { name, size: bytes } = header
      if (isWhole) throw invalidBackup('it has trailing data')
      if (name === SUMS_NAME) {
        const expected = await textOf({ name, bytes, chunks: body }, SUMS_BYTES_MAX)
        const wrong = wrongFile(sums, expected)
        if (wrong !== undefined) throw invalidBackup(`${wrong} is corrupt`)
        isWhole = true
        continue
      }
      if (name !== ABOUT_NAME) partOf(name)
      const hash = createHash('sha256')
      let isRead = false
      const chunks = (async function* () {
        try {
          for await (const chunk of body) {
            hash.update(chunk)
            yield chunk
          }
        } catch (error) {
          throw asInvalidBackup(error)
        }
        isRead = true
      })()
      yield { name, bytes, chunks }
      // Drain a file that the caller skipped, so that it is still hashed.
      if (!isRead) for await (const _ of chunks);
      sums.push(`${hash.digest('hex')}  ${name}`)
    }
  } catch (error) {
    throw asInvalidBackup(error)
  }
  if (!isWhole) throw invalidBackup('its end is missing')
}

function wrongFile(sums: readonly string[], text: string): string | undefined {
  const expected = text.split('\n').slice(0, -1)
  const at = sums.findIndex((sum, i) => sum !== expected[i])
  if (at !== -1) return sums[at]?.replace(/^\w+ {2}/, '')
  return sums.length === expected.length ? undefined : SUMS_NAME
}

async function textOf({ name, bytes, chunks }: BackupFile, bytesMax: number): Promise<string> {
  if (bytes > bytesMax) throw invalidBackup(`${name} is too long`)
  const parts: Uint8Array[] = []
  for await (const chunk of chunks) parts.push(chunk)
  return Buffer.concat(parts).toString()
}

function parseAbout(text: string): BackupAbout {
  let about: Partial<BackupAbout> | null
  try {
    about = JSON.parse(text) as typeof about // its fields are checked below
  } catch (error) {
    throw invalidBackup(`${ABOUT_NAME}: ${errorMessage(error)}`)
  }
  if (about?.format !== 'debros backup' || typeof about.version !== 'number')
    throw invalidBackup(`${ABOUT_NAME} does not describe a backup`)
  if (about.version > BACKUP_VERSION) {
    throw invalidBackup(
      `a later version of debros made it (format ${about.version}, this one reads ${BACKUP_VERSION})`,
    )
  }
  const { cluster, index, timeMs, madeBy } = about
  if (typeof cluster?.id !== 'string' || !Array.isArray(cluster.ancestors))
    throw invalidBackup(`${ABOUT_NAME} does not say which cluster it is from`)
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(timeMs) || typeof madeBy !== 'string')
    throw invalidBackup(`${ABOUT_NAME} does not say when it was made`)
  return about as BackupAbout
}

/** Parses the lines of a JSONL file. Throws `BACKUP_FILE_INVALID`. */
export async function* linesIn({ name, chunks }: BackupFile): AsyncGenerator<Record<string, unknown>> {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  let rest = ''
  let number = 0
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > LINE_CHARS_MAX) throw invalidBackup(`${name} has a line that is too long`)
    for (const line of lines) yield parseLine(line, `line ${++number} of ${name}`)
  }
  if (rest !== '') throw invalidBackup(`the last line of ${name} is incomplete`)
}

function parseLine(line: string, where: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(line)
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {}
  throw invalidBackup(`${where} is not an object in JSON`)
}
