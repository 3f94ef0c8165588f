/** Lists the files of a server or a scheduler: the folders that `debros.json` names, and what their code needs. */

import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { parseWrittenJson } from '../../../base/index.ts'
import { suggestedCommand } from '../../connect/suggested-command.ts'
import { localDriversIn } from './local-drivers.ts'
import { checkImports, isFile, type Trace, trace } from './trace.ts'
import type { Transpiler } from './transpile.ts'
import { isInside, isInstalled, Workspace } from './workspace.ts'

const SCRIPT = /(?<!\.d)\.[cm]?[jt]s$/
/** Following their imports would upload the project's development tools. */
const TOOLING = /^(?:tests?|e2e|scripts)[/\\]|__tests__|\.(?:config|test|spec)\.\w+$/
const DEPLOY_KEY = /\bdk_\d+_[0-9a-f]{64}\b/
const KEY_FILE_BYTES_MAX = 16 * 1024

/** Absolute paths without symlinks. */
interface CodeSource {
  readonly entry: string
  readonly folder?: string | undefined
  readonly include: readonly string[]
  /** Files or folders that get another place on the nodes, and are not traced. */
  readonly copied?: readonly { readonly from: string; readonly to: string }[]
  readonly publicFolders: readonly string[]
  readonly cwd: string
  readonly transpiler?: Transpiler | undefined
}

export interface CodeFiles {
  readonly entry: string
  /** The file to read for each path. The two differ only for copies. */
  readonly files: ReadonlyMap<string, string>
  /** The final target of each symlink. */
  readonly links: ReadonlyMap<string, string>
  readonly cwd: string
  /** What to upload in place of a source file. */
  readonly compiled: ReadonlyMap<string, string>
  readonly traced: Trace
  readonly notes: readonly string[]
}

export async function collectCode(source: CodeSource): Promise<CodeFiles> {
  const { entry, folder, include, copied = [], publicFolders, cwd, transpiler } = source
  const named = [entry, ...include, ...(folder === undefined ? [] : [folder])]
  const workspace = new Workspace([...named, ...copied.map(({ from }) => from)])
  const listing = new Listing(workspace)
  for (const path of named) listing.walk(path)
  const { files, links } = listing
  const complete = folder && isTracedBuild(folder, entry) ? join(folder, 'node_modules') : undefined
  const untraced = complete ? [...publicFolders, dirname(complete)] : publicFolders
  // A server may load any of its scripts by a computed name.
  const scripts = [...files].filter(
    (file) =>
      SCRIPT.test(file) &&
      (include.includes(file) ||
        !(TOOLING.test(relative('.', file)) || untraced.some((one) => isInside(one, file)))),
  )
  const traced = await trace([entry, ...scripts], workspace, { complete, cwd, transpiler })
  const notes = checkImports(entry, traced)
  for (const driver of new Set([...traced.localDatabases, ...localDriversOfProject()]))
    notes.push(
      `Warning: ${driver} cannot keep a database on a node, whose files do not last. Use @libsql/client with DATABASE_URL.`,
    )
  for (const path of traced.paths) listing.add(path)
  for (const file of [...files])
    for (const path of [...nativeModulesOf(file), ...sourceMapsOf(file)]) listing.walk(path)
  const sources = new Map([...files].map((file) => [file, file]))
  for (const { from, to } of copied) {
    const copy = new Listing(workspace)
    copy.walk(from)
    const moved = (path: string): string => (isInside(from, path) ? join(to, relative(from, path)) : path)
    for (const file of copy.files) sources.set(moved(file), file)
    for (const [link, target] of copy.links) links.set(moved(link), moved(target))
  }
  const leftOut = [...workspace.leftOut]
    .filter((path) => !files.has(path))
    .map((path) => relative('.', path))
    .sort()
  if (leftOut.length > 0)
    notes.push(
      `Left out, as private or outside the workspace: ${leftOut.join(', ')}. ` +
        `Set variables with "${suggestedCommand('deploy secret set')}", and list files that the server needs in "include".`,
    )
  return { entry, files: sources, links, cwd, compiled: transpiler?.outputs ?? new Map(), traced, notes }
}

/** Knex and the like import their driver themselves, and name all that they support, so only this tells. */
function localDriversOfProject(): string[] {
  const { dependencies } = Object(
    isFile('package.json') && parseWrittenJson(readFileSync('package.json', 'utf8')),
  )
  return localDriversIn(Object(dependencies))
}

/** Next and Nitro trace their own builds, and know better. Other folders with packages may need hoisted ones too. */
function isTracedBuild(folder: string, entry: string): boolean {
  const markers = ['../.next/required-server-files.json', '../../nitro.json']
  return !isInside(folder, realpathSync('.')) && markers.some((marker) => existsSync(join(entry, marker)))
}

class Listing {
  readonly files = new Set<string>()
  readonly links = new Map<string, string>()
  readonly folders = new Set<string>()
  readonly #workspace: Workspace

  constructor(workspace: Workspace) {
    this.#workspace = workspace
  }

  /** Adds a single file or symlink. */
  add(given: string): void {
    if (!existsSync(given) && isLink(given)) return // package managers leave dangling ones
    const path = join(realpathSync(dirname(given)), basename(given))
    const stats = lstatSync(path)
    if (stats.isSymbolicLink()) this.links.set(path, realpathSync(path))
    else if (!stats.isFile()) return
    else if (
      stats.size < KEY_FILE_BYTES_MAX &&
      !isInstalled(path) &&
      DEPLOY_KEY.test(readFileSync(path, 'utf8'))
    )
      this.#workspace.leftOut.add(path)
    else this.files.add(path)
  }

  /** Adds all that the path holds or points to, unless it is private. */
  walk(path: string, isInProject = false): void {
    const workspace = this.#workspace
    if (this.folders.has(path) || workspace.withholds(path)) return
    if (!lstatSync(path).isDirectory()) {
      this.add(path)
      const target = this.links.get(path)
      if (target === undefined) return
      if (workspace.contains(target)) this.walk(target, isInProject)
      else if (!isInstalled(path)) workspace.leftOut.add(path)
      return
    }
    this.folders.add(path)
    // Unlike a build's packages, those of the project include its tools. Tracing picks the needed ones.
    const skipsPackages = isInProject || isInside(path, workspace.project)
    for (const name of readdirSync(path))
      if (!skipsPackages || name !== 'node_modules') this.walk(join(path, name), skipsPackages)
  }
}

function isLink(path: string): boolean {
  return lstatSync(path).isSymbolicLink()
}

/** All builds in a package. Tracing finds only this machine's, and none in the single executable. */
function nativeModulesOf(file: string): string[] {
  const folder = dirname(file)
  if (basename(file) !== 'package.json' || !isInstalled(file)) return []
  if (!['binding.gyp', 'prebuilds'].some((name) => existsSync(join(folder, name)))) return []
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.node') && !/node_modules|obj\.target|android|win32/.test(name))
    .map((name) => join(folder, name))
}

function sourceMapsOf(file: string): string[] {
  if (isInstalled(file) || !SCRIPT.test(file)) return []
  const [, map] = /\/\/# sourceMappingURL=([^\s:]+\.map)\s*$/m.exec(readFileSync(file, 'utf8')) ?? []
  return map !== undefined && isFile(join(file, '..', map)) ? [join(file, '..', map)] : []
}
