/**
 * Adapts the header of a database file on import and export, where the header determines how SQLite opens the file
 * (sqlite.org/fileformat2.html, section 1.3).
 */
import { imageInvalid } from '../errors.ts'
import type { VfsFile } from './block-file.ts'
import type { FileSnapshot } from './file-snapshot.ts'
import { pageSizeIn, withoutFreePages } from './free-pages.ts'

/** The journal mode in a database file's header: `wal` for a write-ahead log, `delete` for a rollback journal. */
export type JournalMode = 'wal' | 'delete'

/** The offset of the two header bytes that encode the journal mode: the file format's write version and read version. */
const FORMAT_VERSIONS_AT = 18
const FORMAT_VERSION = { delete: 1, wal: 2 } as const

const MAGIC = new TextEncoder().encode('SQLite format 3\0')
const PAGE_BYTES = 4096
const HEADER_BYTES = 100

/** Sets the journal mode in the chunks of a file, of which the first contains the header. */
export async function* withJournalMode(
  chunks: AsyncIterable<Uint8Array>,
  mode: JournalMode,
): AsyncGenerator<Uint8Array> {
  let isFirst = true
  for await (const chunk of chunks) {
    if (isFirst) chunk.fill(FORMAT_VERSION[mode], FORMAT_VERSIONS_AT, FORMAT_VERSIONS_AT + 2)
    isFirst = false
    yield chunk
  }
}

/**
 * Normalizes the header of an imported file: sets rollback-journal mode and the actual length, and clears the traces of
 * earlier writers. Throws `SQL_IMAGE_INVALID` if the file is not a SQLite database, or is truncated.
 */
export function normalizeHeader(file: VfsFile): void {
  const header = new Uint8Array(HEADER_BYTES)
  if (file.read(header, 0) < HEADER_BYTES) throw imageInvalid('it is too short')
  const view = new DataView(header.buffer)
  if (!MAGIC.every((byte, i) => header[i] === byte)) throw imageInvalid('it is no SQLite file')
  const pageBytes = pageSizeIn(view)
  const isPowerOfTwo = (pageBytes & (pageBytes - 1)) === 0
  if (pageBytes < 512 || !isPowerOfTwo) throw imageInvalid(`its pages have ${pageBytes} bytes`)
  if (Math.max(header[18] as number, header[19] as number) > FORMAT_VERSION.wal) {
    throw imageInvalid('its format is unknown')
  }
  if (file.size % pageBytes !== 0) throw imageInvalid('it ends in the middle of a page')
  const pages = file.size / pageBytes
  // Old SQLite versions do not update the header's page count. So trust it only if the change counter (offset 24)
  // matches the version-valid-for number (offset 92).
  const counted = view.getUint32(24) === view.getUint32(92) ? view.getUint32(28) : 0
  if (counted > pages) throw imageInvalid(`it should have ${counted} pages, and has ${pages}`)
  if (counted > 0 && counted < pages) file.truncate(counted * pageBytes)
  view.setUint32(28, counted > 0 ? counted : pages)
  header.fill(FORMAT_VERSION.delete, FORMAT_VERSIONS_AT, FORMAT_VERSIONS_AT + 2)
  view.setUint32(24, 1)
  view.setUint32(92, 1)
  view.setUint32(96, 0)
  file.write(header, 0)
}

/**
 * Returns the file with its free pages zeroed, for copying a database. A zero-length file becomes a one-page empty
 * database.
 */
export function imageOf(file: FileSnapshot): FileSnapshot {
  return file.size === 0 ? emptyImage() : withoutFreePages(file)
}

/** A one-page empty database. SQLite would accept a zero-length file, but other programs do not. */
function emptyImage(): FileSnapshot {
  const page = emptyDatabase()
  return {
    size: page.length,
    read: (target, offset) => {
      const bytes = page.subarray(offset, offset + target.length)
      target.set(bytes)
      return bytes.length
    },
    blockHash: () => {
      throw new RangeError('it is made to be copied')
    },
    release: () => {},
  }
}

/** Builds an empty database as SQLite would write it: one page, with the file header and the root of an empty schema. */
export function emptyDatabase(): Uint8Array<ArrayBuffer> {
  const page = new Uint8Array(PAGE_BYTES)
  const view = new DataView(page.buffer)
  page.set(MAGIC)
  view.setUint16(16, PAGE_BYTES)
  page.set([FORMAT_VERSION.delete, FORMAT_VERSION.delete, 0, 64, 32, 32], FORMAT_VERSIONS_AT)
  view.setUint32(24, 1) // change counter
  view.setUint32(28, 1) // number of pages
  view.setUint32(92, 1) // the change counter for which the page count is valid
  page[HEADER_BYTES] = 0x0d // page type: table leaf
  view.setUint16(HEADER_BYTES + 5, PAGE_BYTES) // start of the cell content area
  return page
}
