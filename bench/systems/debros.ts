/** A build of debros: this one, or that of another working copy, to compare two commits. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SystemName } from '../types.ts'
import { startNodes } from './debros-node.ts'
import { startEmbedded } from './embedded.ts'
import { type RqlitedProgram, startRqlited } from './rqlited.ts'
import { type Cluster, type ClusterInit, NotAvailable, type System } from './types.ts'

export function debros(name: SystemName, root: string): System {
  const program = join(root, 'dist/cli/rqlited/main.js')
  const start = (init: ClusterInit): Promise<Cluster> => {
    if (init.embedded === true) return startEmbedded(name, root, init)
    if (init.settings !== undefined) return startNodes(name, root, init)
    return startRqlited(name, started(root, program, init), init)
  }
  return {
    name,
    root,
    api: 'rqlite',
    async version() {
      if (!existsSync(program)) throw new NotAvailable(`${root} is not built: run "make build" there`)
      const info = JSON.parse(readFileSync(join(root, 'dist/build-info.json'), 'utf8')) as {
        version: string
        commit: string
      }
      return `${info.version} (${info.commit || 'no commit'})`
    },
    start: async (init) => Object.assign(await start(init), { root }),
  }
}

/** A profile is only written when the process ends by itself. */
function started(root: string, program: string, { profileTo }: ClusterInit): RqlitedProgram {
  // As users start it, with the settings for the C library's memory.
  if (profileTo === undefined) return { command: join(root, 'bin/rqlited'), args: [] }
  return {
    command: process.execPath,
    args: ['--cpu-prof', `--cpu-prof-dir=${profileTo}`, program],
    endedBy: 'SIGTERM',
  }
}
