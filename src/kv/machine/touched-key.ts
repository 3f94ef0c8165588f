import { describeKey } from '../keys.ts'
import { Damage, deadlineOf, entryOf, openStored, recordCrc } from '../record.ts'
import type { KvEntry } from '../types.ts'
import { countedBytes } from './sizes.ts'

/** A key that a group of commands uses. `readTouched` reads its current value before the group runs. */
export class TouchedKey {
  readonly key: Uint8Array
  /** The full key in the database, including the namespace prefix. */
  readonly storedKey: Uint8Array
  /** `storedKey` as a string. */
  readonly name: string
  /** Whether the key's value must be loaded, as for a comparison. A plain write only needs the old record's metadata. */
  compared = false
  /**
   * Metadata of the stored record: its checksum, its expiry deadline if any, and the bytes that it counts against the
   * quota.
   */
  record: number | 'absent' = 'absent'
  recordDeadlineMs: number | undefined
  recordBytes = 0
  present = false
  /** The key's current value. Only available if `compared` is set, or after the group has written the key. */
  entry: KvEntry | undefined
  deadlineMs: number | undefined
  written = false

  constructor(key: Uint8Array, storedKey: Uint8Array, name: string) {
    this.key = key
    this.storedKey = storedKey
    this.name = name
  }

  know(record: KnownRecord): void {
    const isPresent = record !== 'absent'
    this.record = isPresent ? record.checksum : record
    this.recordDeadlineMs = isPresent ? record.deadlineMs : undefined
    this.recordBytes = isPresent ? record.bytes : 0
    this.present = isPresent
    this.deadlineMs = this.recordDeadlineMs
  }

  /** The stored record's metadata, in the form that `KnownKeys` caches. */
  get known(): KnownRecord {
    const { record: checksum, recordDeadlineMs: deadlineMs, recordBytes: bytes } = this
    return checksum === 'absent' ? checksum : { checksum, deadlineMs, bytes }
  }

  /**
   * Loads the record that was read from the database. Throws {@link Damage} if it is corrupt, or does not match the
   * cached checksum.
   */
  find(stored: Uint8Array | undefined): void {
    const content = stored && openStored(this.storedKey, stored)
    const entry = content && entryOf(this.key, content)
    if (this.compared) this.entry = entry
    const found = stored === undefined ? 'absent' : recordCrc(stored)
    if (this.present && found !== this.record) {
      throw new Damage(`what was written last under ${describeKey(this.storedKey)} is gone`)
    }
    const deadlineMs = content && deadlineOf(content)
    const bytes = entry === undefined ? 0 : countedBytes(this.name, entry.value)
    this.know(found === 'absent' ? found : { checksum: found, deadlineMs, bytes })
  }

  write(value: Uint8Array | undefined, revision: number, deadlineMs?: number): void {
    this.written = true
    this.present = value !== undefined
    this.entry = value === undefined ? undefined : { key: this.key, value, revision }
    this.deadlineMs = value === undefined ? undefined : deadlineMs
  }

  /** Changes only the TTL, keeping the value and revision. The value must have been loaded. */
  live(deadlineMs: number | undefined): void {
    if (this.entry === undefined) return // the same command has deleted the key
    this.written = true
    this.deadlineMs = deadlineMs
  }
}

/** What a write needs to know about the record that it replaces. */
export type KnownRecord =
  | 'absent'
  | { readonly checksum: number; readonly deadlineMs: number | undefined; readonly bytes: number }
