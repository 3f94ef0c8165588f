/** The entry point of the single executable, which scripts/binary.ts builds. */
import { accessSync, constants } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parse } from 'node:path'
import { loadChunk } from './chunks.ts'

/** File names under which the executable acts as a command of `debros`, like the scripts in bin/. */
const NAMES = ['gateway', 'network-cli', 'node', 'rqlite', 'rqlited']
const SERVERS = ['gateway', 'node', 'rqlited']

const called = parse(process.argv0).name
const given = process.argv.slice(2)
const isNamed = NAMES.includes(called)
const args = isNamed ? [called, ...given] : given
const isServer = SERVERS.includes(args[0] ?? '')
const isSmall = isServer && availableParallelism() <= 2

/** See bin/debros. The C library reads them when a process starts. */
const MEMORY_SETTINGS = {
  MALLOC_MMAP_THRESHOLD_: '262144',
  MALLOC_TRIM_THRESHOLD_: isSmall ? '1048576' : '16777216',
  ...(isSmall && { MALLOC_ARENA_MAX: '1' }),
}
/** The same for V8. Only for servers, because other commands start programs of the user. */
const V8_SETTINGS = `--max-semi-space-size=16${isSmall ? ' --v8-pool-size=1' : ''}`

// Messages that suggest a command use this as its name.
process.env.DEBROS_COMMAND ??= isNamed ? process.execPath : process.argv0
if (Object.keys(MEMORY_SETTINGS).some((name) => process.env[name] === undefined)) {
  Object.assign(process.env, { ...MEMORY_SETTINGS, ...process.env })
  if (isServer) startAgain()
}
const { main } = loadChunk('main.js') as typeof import('../../src/cli/program.ts')
void main(args)

/**
 * Replaces this process with the same program with the settings. Not if its parent has opened a channel to it, which
 * would be lost.
 */
function startAgain(): void {
  if (process.execve === undefined || process.platform !== 'linux' || process.connected) return
  try {
    accessSync(process.execPath, constants.X_OK)
  } catch {
    return // The file has just been replaced. The settings only save memory.
  }
  process.execve(process.execPath, [process.argv0, ...given], {
    NODE_OPTIONS: V8_SETTINGS,
    ...process.env,
  })
}
