/** The environment of an app's process, with the flags of Node's permission model. */
import { join } from 'node:path'
import type { CodeTree } from './format/index.ts'
import { APP_FILES } from './process/index.ts'

/** What libraries read to choose a native module, a time zone or a font. */
const SYSTEM_FILES = [
  '/usr/bin/ldd',
  '/proc/self/exe',
  '/etc/os-release',
  '/etc/alpine-release',
  '/usr/share',
]

interface ProcessOptions {
  readonly directory: string
  /** This program's main module, unless it is the single executable. */
  readonly script: string | undefined
  readonly code: CodeTree
  readonly memoryMiB: number
  readonly childProcesses: boolean | undefined
}

export function environmentOf(options: ProcessOptions): NodeJS.ProcessEnv {
  const { directory, code, childProcesses } = options
  const { NODE_EXTRA_CA_CERTS, SSL_CERT_FILE, SSL_CERT_DIR } = process.env
  const temporary = join(directory, APP_FILES.temporary)
  return {
    ...{ NODE_EXTRA_CA_CERTS, SSL_CERT_FILE, SSL_CERT_DIR },
    ...(childProcesses && { PATH: process.env.PATH ?? '/usr/local/bin:/usr/bin:/bin' }),
    ...(code.scratch
      ? { TMPDIR: temporary, XDG_CACHE_HOME: temporary, HOME: join(directory, APP_FILES.home) }
      : { TMPDIR: directory, HOME: directory }),
    TZ: 'UTC',
    NODE_ENV: 'production',
    // Not on the command line, because the single executable ignores them there.
    NODE_OPTIONS: nodeOptions(options),
  }
}

/** The permission model keeps well-behaved code out of the data directory, but is not a sandbox. */
function nodeOptions({ directory, script, code, memoryMiB, childProcesses }: ProcessOptions): string {
  const known = process.allowedNodeEnvironmentFlags
  const program =
    script === undefined ? [] : ['../..', '../../../package.json'].map((path) => join(script, path))
  const scratch = code.scratch?.map((path) => join(APP_FILES.code, path))
  const { temporary, socket, database, reads } = APP_FILES
  const writable = scratch ? [temporary, socket, database, reads, ...scratch] : ['.']
  // An ORM makes much short-lived garbage. The young generation takes three times this.
  const semiSpaceMiB = memoryMiB >= 1024 ? 32 : memoryMiB >= 512 ? 16 : 8
  return [
    known.has('--permission') ? '--permission' : '--experimental-permission',
    ...['--allow-net', '--allow-worker', '--allow-addons'].filter((flag) => known.has(flag)),
    ...(childProcesses ? ['--allow-child-process'] : []),
    ...[directory, ...program, ...SYSTEM_FILES].map((path) => `--allow-fs-read=${JSON.stringify(path)}`),
    ...writable.map((path) => `--allow-fs-write=${JSON.stringify(join(directory, path))}`),
    '--disable-warning=SecurityWarning --disable-warning=ExperimentalWarning',
    // Cap the heap, or V8 would let uncollected garbage exceed the app's memory limit.
    `--max-old-space-size=${Math.floor(memoryMiB * 0.6)} --max-semi-space-size=${semiSpaceMiB}`,
  ].join(' ')
}
