/** Reads `debros.json`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { errorMessage, isNamespace, parseWrittenJson } from '../../base/index.ts'
import { APP_SETTINGS, deployFailed, HEALTH_PATH, PROCESSES, parseAs } from '../../deploy/format/index.ts'
import { readGivenText } from '../option-values.ts'

export const PROJECT_FILE = 'debros.json'

const PATH = z.string().min(1)
const URL_PREFIX = z.string().startsWith('/')

const PROJECT = z.strictObject({
  namespace: z.string().refine(isNamespace, 'is not a namespace'),
  url: z.url().optional(),
  files: z.union([PATH, z.record(URL_PREFIX, z.union([PATH, z.array(PATH)]))]).optional(),
  immutable: z.array(URL_PREFIX).optional(),
  server: PATH.optional(),
  entry: PATH.optional(),
  args: z.array(z.string()).optional(),
  port: z.int().min(1).max(65_535).optional(),
  include: z.array(z.union([PATH, z.strictObject({ from: PATH, to: PATH })])).optional(),
  /** The folder that the server runs in, if not the project's. */
  cwd: PATH.optional(),
  /** Whether to compile the project's TypeScript, as `tsx` does. */
  transpile: z.boolean().optional(),
  scheduler: PATH.optional(),
  release: PATH.optional(),
  worker: PATH.optional(),
  /** The folders that the code may write to, and whose files it can do without. */
  scratch: z.array(PATH).optional(),
  childProcesses: z.boolean().optional(),
  processes: PROCESSES.optional(),
  databaseSocket: z.boolean().optional(),
  health: z.union([HEALTH_PATH, z.literal(false)]).optional(),
  /** `false` says that something else applies the project's migrations. */
  migrations: z.union([z.string().min(1), z.literal(false)]).optional(),
  /** `false` lets a deployment drop a column with values, or go live without its scripts and styles. */
  strict: z.boolean().optional(),
  devPort: z.int().min(1_024).max(65_000).default(5_173),
  ...APP_SETTINGS,
  // The default depends on whether `server` is a folder, which is known only after the build.
  routes: APP_SETTINGS.routes.unwrap().optional(),
})
export type Project = z.output<typeof PROJECT>
/** `debros.json` as it is written. */
export type ProjectFile = z.input<typeof PROJECT>

/** The folders of static files, each with the URL prefix that it is served at. */
export function publicFoldersOf({
  files = {},
}: Project): { readonly prefix: string; readonly folder: string }[] {
  return Object.entries(typeof files === 'string' ? { '/': files } : files).flatMap(([prefix, folders]) =>
    [folders].flat().map((folder) => ({ prefix, folder })),
  )
}

export function readProject(dir = '.'): Project {
  const path = join(dir, PROJECT_FILE)
  if (!existsSync(path))
    throw deployFailed(
      `there is no ${PROJECT_FILE} here. Run this in your project's folder; "debros init" creates one`,
    )
  let document: unknown
  try {
    document = parseWrittenJson(readGivenText(path))
  } catch (error) {
    throw deployFailed(`${PROJECT_FILE} is not JSON: ${errorMessage(error)}`)
  }
  return parseAs(PROJECT, PROJECT_FILE, document)
}

/** The ports of the project's own development cluster. `devPort` itself is for the bundler's server. */
export function devPortsOf({
  devPort,
}: Project): Record<'gatewayPort' | 'httpPort' | 'raftPort' | 'p2pPort', number> {
  return { gatewayPort: devPort + 10, httpPort: devPort + 20, raftPort: devPort + 30, p2pPort: devPort + 40 }
}
