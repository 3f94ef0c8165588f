/** Finds the project that a command runs in. */
import { existsSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** This folder or the nearest above it that has a `debros.json`, or another `marker`, as a relative path. */
export function projectFolder(marker = 'debros.json'): string | undefined {
  if (existsSync(marker)) return '.'
  try {
    // In a shared folder such as /tmp, a stranger's file must not decide where commands send data.
    const owners = [0, process.geteuid?.(), statSync('.').uid]
    for (let folder = '.'; resolve(folder) !== dirname(resolve(folder)); ) {
      folder = join(folder, '..')
      const file = statSync(join(folder, marker), { throwIfNoEntry: false })
      if (file !== undefined && owners.includes(file.uid)) return folder
    }
  } catch {
    // This folder is deleted, or it is another user's, as after sudo.
  }
  return undefined
}
