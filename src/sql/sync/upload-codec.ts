/** Encodes and decodes a sync client's writes for log entries, as the message `SqlDevice` of `proto/command.proto`. */
import { type ByteReader, checkEnd, messageEnd, skipField, unreadableCommand } from '../bytes/byte-reader.ts'
import type { ByteWriter } from '../bytes/byte-writer.ts'
import { DEVICE_SEED_BYTES } from '../sqlite/random.ts'
import type { DeviceUpload } from '../types.ts'

type Write = DeviceUpload['writes'][number]

/** Protobuf tags (field number and wire type), as in `entry-codec.ts`. */
const DEVICE = { id: 0x0a, owner: 0x12, known: 0x18, write: 0x22 } as const
const WRITE = { number: 0x08, after: 0x10, timeMs: 0x18, seed: 0x22, count: 0x28, effects: 0x32 } as const

export function writeDeviceUpload(writer: ByteWriter, { id, owner, known, writes }: DeviceUpload): void {
  const putCount = (field: number, count: number): void => {
    if (count === 0) return
    writer.byte(field)
    writer.count(count)
  }
  for (const [field, text] of [[DEVICE.id, id] as const, [DEVICE.owner, owner] as const]) {
    if (text === '') continue
    writer.byte(field)
    writer.text(text)
  }
  putCount(DEVICE.known, known)
  for (const { number, after, timeMs, seed, count, effects } of writes) {
    writer.byte(DEVICE.write)
    const from = writer.open()
    putCount(WRITE.number, number)
    putCount(WRITE.after, after)
    putCount(WRITE.timeMs, timeMs)
    writer.byte(WRITE.seed)
    writer.bytes(seed)
    putCount(WRITE.count, count)
    if (effects !== undefined) {
      writer.byte(WRITE.effects)
      writer.text(effects)
    }
    writer.close(from)
  }
}

export function readDeviceUpload(reader: ByteReader): DeviceUpload {
  const upload = { id: '', owner: '', known: 0 }
  const writes: Write[] = []
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    if (field === DEVICE.id) upload.id = reader.text()
    else if (field === DEVICE.owner) upload.owner = reader.text()
    else if (field === DEVICE.known) upload.known = reader.count()
    else if (field === DEVICE.write) writes.push(readWrite(reader))
    else skipField(reader, field)
  }
  checkEnd(reader, end)
  return { ...upload, writes }
}

function readWrite(reader: ByteReader): Write {
  const write = { number: 0, after: 0, timeMs: 0, count: 0 }
  let seed = new Uint8Array(0)
  let effects: string | undefined
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    if (field === WRITE.number) write.number = reader.count()
    else if (field === WRITE.after) write.after = reader.count()
    else if (field === WRITE.timeMs) write.timeMs = reader.count()
    else if (field === WRITE.count) write.count = reader.count()
    else if (field === WRITE.seed) seed = reader.bytes()
    else if (field === WRITE.effects) effects = reader.text()
    else skipField(reader, field)
  }
  checkEnd(reader, end)
  if (seed.length !== DEVICE_SEED_BYTES) throw unreadableCommand()
  return { ...write, seed, ...(effects !== undefined && { effects }) }
}
