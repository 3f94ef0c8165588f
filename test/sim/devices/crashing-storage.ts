/** Files of a device that can lose power: of what was not flushed, any part may be lost. */
import { DebrosError, type Prng } from '../../../src/base/index.ts'
import {
  type DeviceFile,
  type DeviceFileName,
  type DeviceStorage,
  deviceFiles,
  MemoryFile,
} from '../../../src/client/replica/device-storage.ts'

type Change = (file: MemoryFile) => void

class CrashingFile implements DeviceFile {
  #durable = new MemoryFile()
  #changes: Change[] = []
  #present = new MemoryFile()

  get size(): number {
    return this.#present.size
  }

  read(target: Uint8Array, position: number): number {
    return this.#present.read(target, position)
  }

  write(bytes: Uint8Array, position: number): void {
    const own = bytes.slice()
    this.#change((file) => file.write(own, position))
  }

  truncate(size: number): void {
    if (size < this.size) this.#change((file) => size < file.size && file.truncate(size))
  }

  #change(change: Change): void {
    change(this.#present)
    this.#changes.push(change)
  }

  async flush(): Promise<void> {
    for (const change of this.#changes.splice(0)) change(this.#durable)
  }

  /** Takes over what another file has now, flushed or not. */
  copy(other: CrashingFile): void {
    const bytes = new Uint8Array(other.size)
    other.read(bytes, 0)
    this.#durable.write(bytes, 0)
    this.#present.write(bytes, 0)
  }

  crash(prng: Prng | undefined): void {
    for (const change of this.#changes.splice(0)) if (prng?.chance(0.5)) change(this.#durable)
    const bytes = new Uint8Array(this.#durable.size)
    this.#durable.read(bytes, 0)
    this.#present = new MemoryFile()
    this.#present.write(bytes, 0)
  }
}

export class CrashingStorage {
  /** Whether the device has no room for more. */
  isFull = false
  readonly files = deviceFiles(() => new CrashingFile())

  /** For one process. */
  open(): DeviceStorage {
    let isOpen = true
    const guarded = Object.entries(this.files).map(([name, file]) => {
      const present = (): CrashingFile => {
        if (!isOpen) throw new Error('the process has crashed')
        return file
      }
      const one: DeviceFile = {
        get size() {
          return file.size
        },
        read: (target, position) => present().read(target, position),
        write: (bytes, position) => {
          if (this.isFull) throw new DebrosError('REPLICA_STORAGE_FULL', 'full', { retryable: true })
          present().write(bytes, position)
        },
        truncate: (size) => present().truncate(size),
        flush: async () => await present().flush(),
      }
      return [name, one]
    })
    const close = async (): Promise<void> => {
      isOpen = false
    }
    this.end = () => void close()
    return { files: Object.fromEntries(guarded) as Record<DeviceFileName, DeviceFile>, close, remove: close }
  }

  /** A backup of the files. */
  clone(): CrashingStorage {
    const clone = new CrashingStorage()
    for (const [name, file] of Object.entries(this.files)) clone.files[name].copy(file)
    return clone
  }

  /** Ends the process that has the files, which keep everything. */
  end = (): void => {}

  /** Changes bytes in the middle of a file. */
  damage(name: DeviceFileName): void {
    const file = this.files[name]
    for (let at = 4096; at < file.size; at += 100) file.write(Uint8Array.of(at), at)
  }

  /** Without `prng`, everything is lost that was not flushed. */
  crash(prng?: Prng): void {
    this.end()
    for (const file of Object.values(this.files)) file.crash(prng)
  }
}
