/** A device's store as a folder, with a file for each value. */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import type { DeviceStore } from '../core/device.ts'

export function fileStore(folder: string): DeviceStore {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const pathOf = (key: string): string => join(folder, encodeURIComponent(key))
  return {
    keys: () => readdirSync(folder).map(decodeURIComponent),
    get: (key) => {
      try {
        return readFileSync(pathOf(key), 'utf8')
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
        throw error
      }
    },
    set: (key, value) => {
      const temporary = join(folder, `.${process.pid}`)
      writeFileSync(temporary, value, { mode: 0o600, flush: true })
      renameSync(temporary, pathOf(key))
    },
    delete: (key) => rmSync(pathOf(key), { force: true }),
  }
}
