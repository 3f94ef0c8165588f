/** Turns a built project into a manifest and its chunks. */

import { hash } from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import {
  CODE_TREE,
  type Content,
  DEPLOY_LIMITS,
  deployFailed,
  MANIFEST,
  type Manifest,
  parseAs,
} from '../../deploy/format/index.ts'
import { type CodeFiles, collectCode } from './code/collect.ts'
import { isFile } from './code/trace.ts'
import { Transpiler } from './code/transpile.ts'
import { treeOf } from './code/tree.ts'
import { isInside } from './code/workspace.ts'
import { checkOwnMigrator } from './own-migrator.ts'
import { PROJECT_FILE, type Project, publicFoldersOf } from './project.ts'
import { shadowedRoutesAdvice } from './shadowed-routes.ts'
import { packageSite } from './site.ts'

export interface AppCode {
  readonly server: CodeFiles | undefined
  readonly scheduler: CodeFiles | undefined
  readonly release: CodeFiles | undefined
  readonly worker: CodeFiles | undefined
  readonly isFolder: boolean
}

export interface AppPackage {
  readonly manifest: Content
  /** The contents of the chunks, keyed by hash. */
  readonly chunks: ReadonlyMap<string, Buffer>
  readonly nativeModules: readonly string[]
  readonly notes: readonly string[]
}

/** Finds and checks the project's code, which needs no cluster. */
export async function codeOf(project: Project): Promise<AppCode> {
  const server = project.server === undefined ? undefined : built(withExtension(project.server))
  const folder = server === undefined || isFile(server) ? undefined : server
  checkFields(project, folder !== undefined)
  const entry = folder === undefined ? server : entryOf(folder, project)
  const [scheduler, release, worker] = (['scheduler', 'release', 'worker'] as const).map((field) => {
    const path = project[field] && built(project[field])
    if (path !== undefined && !isFile(path)) throw deployFailed(`"${field}" must be a file`)
    return path
  })
  const { shared, copied } = sourcesOf(project)
  const { publicFolders } = shared
  if (folder && entry && publicFolders.some((one) => isInside(folder, one) && isInside(one, entry)))
    throw deployFailed(
      `"files" would publish the server's entry; give the static files a folder of their own`,
    )
  const script = (path: string | undefined) => (path === undefined ? undefined : scriptOf(project, path))
  return {
    server: entry === undefined ? undefined : await collectCode({ ...shared, entry, folder, copied }),
    scheduler: scheduler === undefined ? undefined : await collectCode({ ...shared, entry: scheduler }),
    release: await script(release),
    worker: await script(worker),
    isFolder: folder !== undefined,
  }
}

/** What all of the project's programs get besides their imports. */
function sourcesOf(project: Project) {
  const { include = [], migrations } = project
  const shared = {
    include: include.filter((one) => typeof one === 'string').map(built),
    publicFolders: publicFoldersOf(project).flatMap((one) =>
      existsSync(one.folder) ? built(one.folder) : [],
    ),
    cwd: built(project.cwd ?? '.'),
    transpiler: project.transpile ? new Transpiler() : undefined,
  }
  const copied = include
    .filter((one) => typeof one !== 'string')
    .map(({ from, to }) => ({ from: built(from), to: resolve(to) }))
  // Many apps also run their ORM's migrator at their start, which reads these files.
  if (migrations && existsSync(migrations) && isInside(realpathSync('.'), built(migrations)))
    copied.push({ from: built(migrations), to: built(migrations) })
  return { shared, copied }
}

function scriptOf(project: Project, entry: string): Promise<CodeFiles> {
  const { shared, copied } = sourcesOf(project)
  // A script of the server's build often loads its modules by name.
  const server =
    project.server !== undefined && existsSync(project.server) ? built(project.server) : undefined
  const folder = server && !isFile(server) && isInside(server, entry) ? server : undefined
  return collectCode({ ...shared, entry, copied, folder })
}

function chunker(): { readonly chunks: Map<string, Buffer>; add(data: Buffer): Content } {
  const chunks = new Map<string, Buffer>()
  const add = (data: Buffer): Content => {
    const content: Content = { size: data.length, chunks: [] }
    for (let at = 0; at < data.length; at += DEPLOY_LIMITS.chunkBytes) {
      const chunk = data.subarray(at, at + DEPLOY_LIMITS.chunkBytes)
      const name = hash('sha256', chunk)
      chunks.set(name, chunk)
      content.chunks.push(name)
    }
    return content
  }
  return { chunks, add }
}

export async function packageScript(
  project: Project,
  path: string,
  args: readonly string[],
): Promise<Pick<AppPackage, 'chunks' | 'notes'> & { readonly code: Content }> {
  if (!isFile(path)) throw deployFailed(`${path} is not a file`)
  const files = await scriptOf(project, built(path))
  if (project.migrations) await checkOwnMigrator(project.migrations, [files])
  const { chunks, add } = chunker()
  const tree = parseAs(CODE_TREE, 'the script', { ...treeOf(files, add, project.scratch ?? []), args })
  return { code: add(Buffer.from(JSON.stringify(tree))), chunks, notes: files.notes }
}

/** `isReadOnly` is false for a cluster that cannot run such code yet. */
export async function packageOf(project: Project, code: AppCode, isReadOnly = true): Promise<AppPackage> {
  const { routes = [code.isFolder ? '/' : '/api'], args, port } = project
  // A bare prefix such as /api is no URL of the app, and a module may well fail there.
  const { health = routes.includes('/') ? '/' : code.isFolder && routes[0] } = project
  const { schedules, login, generatedSecrets, memoryMiB } = project
  const { server, scheduler, release, worker } = code
  const { chunks, add } = chunker()
  const scratch = isReadOnly ? (project.scratch ?? []) : undefined
  const site = await packageSite(project, add)
  const manifest: Manifest = { routes, schedules, login, generatedSecrets, memoryMiB, ...site }
  if (server) {
    manifest.code = { ...treeOf(server, add, scratch), args, port }
    manifest.health = health || undefined
  }
  if (project.databaseSocket === false) manifest.databaseSocket = false
  if (scheduler) manifest.scheduler = treeOf(scheduler, add, scratch)
  if (release) manifest.release = treeOf(release, add, scratch)
  if (worker) manifest.worker = treeOf(worker, add, scratch)
  if (server && project.processes !== 1) manifest.processes = project.processes
  if (project.childProcesses) manifest.childProcesses = true
  const trees = [server, scheduler, release, worker].filter((one) => one !== undefined)
  const shadowed = server ? shadowedRoutesAdvice('.', routes) : []
  return {
    manifest: add(Buffer.from(JSON.stringify(parseAs(MANIFEST, 'the deployment', manifest)))),
    chunks,
    nativeModules: trees.flatMap(({ files }) => [...files.values()].filter((file) => file.endsWith('.node'))),
    notes: [...new Set(trees.flatMap(({ notes }) => notes)), ...shadowed],
  }
}

function checkFields(project: Project, isFolder: boolean): void {
  if (project.entry !== undefined && !isFolder) throw deployFailed('"entry" needs a folder as the "server"')
  for (const field of ['args', 'port', 'health'] as const)
    if (project[field] && project.server === undefined) throw deployFailed(`"${field}" needs a "server"`)
  if (project.cwd !== undefined && isFile(project.cwd)) throw deployFailed('"cwd" must be a folder')
  if (project.scratch?.some((path) => isInside(resolve(path), resolve('.'))))
    throw deployFailed('"scratch" must name single folders, not the whole project')
  // Node's permissions then deny the shorter name itself, so that `mkdir` fails on it.
  const scratch = project.scratch?.map((path) => relative('.', path)) ?? []
  const clash = scratch.find((path) =>
    scratch.some((other) => other.startsWith(path) && !isInside(path, other)),
  )
  if (clash !== undefined)
    throw deployFailed(
      `in "scratch", ${clash} is the beginning of another name. Rename one, or list a folder that holds both`,
    )
  if (isFolder && project.schedules.length > 0 && project.scheduler === undefined)
    throw deployFailed(
      'the schedules of a server folder need a "scheduler": a module that exports "scheduled"',
    )
}

/** As in `node dist/main`. */
function withExtension(path: string): string {
  return !existsSync(path) && isFile(`${path}.js`) ? `${path}.js` : path
}

function built(path: string): string {
  if (!existsSync(path)) throw deployFailed(`${path} does not exist; build the app first`)
  return realpathSync(path)
}

function entryOf(folder: string, { server, entry = 'index.js' }: Project): string {
  if (isFile(join(folder, entry))) return realpathSync(join(folder, entry))
  throw deployFailed(
    `${server} has no file ${entry}; build the app first, or name its "entry" in ${PROJECT_FILE}`,
  )
}
