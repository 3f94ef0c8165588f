import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Stands in for `drizzle-kit check --config FILE`, which begins by loading that file. */
export function installDrizzleKit(project: string) {
  const folder = join(project, 'node_modules/.bin')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'drizzle-kit'), `#!/bin/sh\nexec "${process.execPath}" "$3"\n`, { mode: 0o755 })
}
