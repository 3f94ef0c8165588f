/**
 * Verifies LevelDB's table files, which LevelDB only does on request. Our records have their own checksums,
 * but a table also has an index of its blocks and a filter for its keys. If those are corrupt, single keys
 * are not found, although a scan still finds all of them, and some corruption makes LevelDB end the whole
 * process.
 *
 *    blocks, one after the other | offset and size of the last two, as varints; zeros; a magic number (48 bytes)
 *
 * Each block is followed by a byte for its compression and the CRC-32C of both, little-endian and masked.
 * Only the index, which may be compressed, says where a block ends. But that can be detected: it is where the
 * checksum of the preceding bytes comes next. See leveldb/doc/table_format.md, table/format.cc and
 * table/table_builder.cc.
 */
import { readFile } from 'node:fs/promises'
import { setImmediate as others } from 'node:timers/promises'
import { Damage } from '../record.ts'

const FOOTER_BYTES = 48
const MAGIC = Buffer.from('57fb808b247547db', 'hex')
/** Blocks are uncompressed (0), or compressed with snappy (1). */
const COMPRESSION_MAX = 1
const CHECKSUM_BYTES = 4
const CHECKSUM_MASK = 0xa282ead8

/** How many bytes are checked before yielding to the event loop: a millisecond or two of work. */
const STEP_BYTES = 256 * 1024

/**
 * Throws {@link Damage} if the table file is corrupt. If `mayBePart` is set, an incomplete file is accepted: a crash
 * can leave one behind, and LevelDB never uses it.
 */
export async function checkTableFile(
  path: string,
  { mayBePart }: { readonly mayBePart: boolean },
): Promise<void> {
  const table = await readFile(path)
  if (mayBePart && !table.subarray(-MAGIC.length).equals(MAGIC)) return
  if (!(await isWhole(table))) throw new Damage(`${path} is not what was written`)
}

async function isWhole(table: Buffer): Promise<boolean> {
  const end = table.length - FOOTER_BYTES
  if (end < 0) return false
  const blocks = await findBlocks(table.subarray(0, end))
  return blocks !== undefined && table.subarray(end).equals(footerOf(blocks.slice(-2)))
}

interface Block {
  readonly offset: number
  readonly size: number
}

/** Finds the blocks of a table file by their checksums. Returns undefined unless the file consists of complete blocks. */
async function findBlocks(bytes: Buffer): Promise<readonly Block[] | undefined> {
  const blocks: Block[] = []
  const end = bytes.length - CHECKSUM_BYTES
  let offset = 0
  let crc = -1
  for (let at = 0; at < end; await others()) {
    for (const pause = Math.min(at + STEP_BYTES, end); at < pause; at++) {
      const byte = bytes[at] as number // `at` is in bounds
      crc = (crc >>> 8) ^ (CRC32C[(crc ^ byte) & 0xff] as number) // the table has 256 entries
      if (byte > COMPRESSION_MAX || masked(~crc) !== bytes.readUInt32LE(at + 1)) continue
      blocks.push({ offset, size: at - offset })
      at += CHECKSUM_BYTES
      offset = at + 1
      crc = -1
    }
  }
  return offset === bytes.length ? blocks : undefined
}

function masked(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + CHECKSUM_MASK) >>> 0
}

function footerOf(blocks: readonly Block[]): Buffer {
  const footer = Buffer.alloc(FOOTER_BYTES)
  let at = 0
  for (let value of blocks.flatMap(({ offset, size }) => [offset, size])) {
    for (; value >= 0x80; value = Math.floor(value / 0x80)) footer[at++] = (value % 0x80) | 0x80
    footer[at++] = value
  }
  MAGIC.copy(footer, FOOTER_BYTES - MAGIC.length)
  return footer
}

/** The lookup table for CRC-32C. The CRC-32 of node:zlib uses a different polynomial. */
const CRC32C = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0)
  return crc
})
