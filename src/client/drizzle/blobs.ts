/**
 * Drizzle's blob columns need Node's `Buffer`. In runtimes without it, this module patches the three methods that would
 * throw.
 */
import { SQLiteBigInt, SQLiteBlobBuffer, SQLiteBlobJson } from 'drizzle-orm/sqlite-core'

export function supportBlobsWithoutBuffer(): void {
  if (typeof Buffer !== 'undefined') return
  const bytesOf = (text: string) => new TextEncoder().encode(text) as Buffer
  SQLiteBlobBuffer.prototype.mapFromDriverValue = (value) => value as Buffer
  SQLiteBlobJson.prototype.mapToDriverValue = (value) => bytesOf(JSON.stringify(value))
  SQLiteBigInt.prototype.mapToDriverValue = (value) => bytesOf(value.toString())
}
