/**
 * A separate disk for each host: a file system in a file. After a power cut it contains what the system had written to
 * it: everything that was synced, and some of the rest. So nobody has to keep a record of syncs, least of all the
 * tested program.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { MKFS, MOUNT, pathOf, UMOUNT } from './tools.ts'

/** The file is sparse, and only takes the space of its content. */
const SIZE = '4G'
const MAKE = ['-q', '-F', '-N', '8192', '-J', 'size=16', '-E', 'lazy_itable_init=0,nodiscard']
const ATTEMPTS = 40
const PAUSE_MS = 50

/** Creates an empty disk, and mounts it in this folder, unless another nemesis has done so. */
export function makeDisk(folder: string): void {
  if (existsSync(imageOf(folder))) return
  run(MKFS, [...MAKE, imageOf(folder), SIZE])
  mkdirSync(folder, { recursive: true })
  // Hosts have their own mounts, which have to follow when a disk is unmounted and mounted again.
  run(MOUNT, ['--make-shared', '/'])
  mount(folder)
}

/** From now on the disk keeps its content. Writes and syncs fail. */
export function cutPowerOf(folder: string): void {
  run(MOUNT, ['-o', 'remount,abort', folder])
}

/** Nobody may be using the disk. Afterwards it has the content that a restarted machine finds. */
export async function restorePowerOf(folder: string): Promise<void> {
  await soon(() => run(UMOUNT, [folder]))
  await soon(() => mount(folder))
}

function imageOf(folder: string): string {
  return `${folder}.disk`
}

function mount(folder: string): void {
  run(MOUNT, ['-t', 'ext4', '-o', 'loop', imageOf(folder), folder])
}

/** The system releases files and devices a moment after the process that used them. */
async function soon(attempt: () => void): Promise<void> {
  for (let left = ATTEMPTS; ; left--) {
    try {
      attempt()
      return
    } catch (error) {
      if (left === 0) throw error
      await sleep(PAUSE_MS)
    }
  }
}

function run(tool: Parameters<typeof pathOf>[0], args: readonly string[]): void {
  execFileSync(pathOf(tool), args, { stdio: ['ignore', 'ignore', 'pipe'] })
}
