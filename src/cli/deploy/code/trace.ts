/**
 * Finds what server code imports and reads, with `@vercel/nft`. Imports are followed wherever they lead. Files that the
 * code only seems to read are the library's guesses, so they must be in the workspace or among its packages, and not
 * be private.
 */
import { existsSync, lstatSync, readFileSync, statSync } from 'node:fs'
import module from 'node:module'
import { basename, join, parse, relative } from 'node:path'
import { nodeFileTrace, resolve as resolveImport } from '@vercel/nft'
import { errorMessage } from '../../../base/index.ts'
import { deployFailed } from '../../../deploy/format/index.ts'
import { sourceName, type Transpiler } from './transpile.ts'
import { isInside, isInstalled, type Workspace } from './workspace.ts'

const LOCAL_DATABASE = /^(?:node:sqlite|sqlite3|.*better-sqlite3)$/

export interface Import {
  readonly parent: string
  readonly specifier: string
  /** Empty if it cannot be resolved. */
  readonly targets: readonly string[]
  readonly isRequire: boolean
}

export interface Trace {
  /** Files, and the symlinks that lead to them. */
  readonly paths: readonly string[]
  readonly imports: readonly Import[]
  readonly esModules: ReadonlySet<string>
  readonly unparsed: readonly string[]
  /** The drivers for database files that the app's own code imports. */
  readonly localDatabases: ReadonlySet<string>
}

interface TraceOptions {
  /** A folder of packages that is uploaded whole, and so needs no analysis. */
  readonly complete: string | undefined
  readonly cwd: string
  readonly transpiler: Transpiler | undefined
}

export async function trace(
  roots: string[],
  workspace: Workspace,
  { complete, cwd, transpiler }: TraceOptions,
): Promise<Trace> {
  const base = parse(workspace.project).root
  const imports: Import[] = []
  const imported = new Set(roots)
  const stores = new Set(roots.map(storeOf))
  const unparsed: string[] = []
  const localDatabases = new Set<string>()
  const { fileList, esmFileList, warnings } = await nodeFileTrace(roots, {
    base,
    processCwd: cwd,
    mixedModules: true, // bundlers put `require` into ES modules
    moduleSyncCatchall: true, // the nodes' version of Node may differ from this one
    ignore(name) {
      const path = join(base, name)
      if (/node_modules[/\\]\*/.test(path)) return true // a guess that matches all packages, as in Better Auth
      if (imported.has(path) || (basename(path) === 'package.json' && isFile(path))) return false
      if (path === process.execPath) return true // detect-libc reads /proc/self/exe
      if (workspace.contains(path) || stores.has(storeOf(path))) return workspace.withholds(path)
      return !(isInstalled(path) && existsSync(path) && lstatSync(path).isSymbolicLink())
    },
    async readFile(path) {
      if (!isFile(path)) return null
      if (complete !== undefined && isInside(complete, path) && !path.endsWith('.json')) return ''
      const compiled = await transpiler?.compile(path).catch((error: unknown) => {
        throw deployFailed(errorMessage(error))
      })
      if (compiled !== undefined) return compiled
      const source = readFileSync(path, 'utf8')
      try {
        return /\.[cm]?ts$/.test(path) ? withoutTypes(source) : source
      } catch (error) {
        unparsed.push(`Failed to parse ${path}: ${errorMessage(error)}`)
        return ''
      }
    },
    async resolve(specifier, parent, job, isRequire) {
      if (
        LOCAL_DATABASE.test(specifier) &&
        !isInstalled(parent) &&
        (isRequire || isStatic({ parent, specifier, isRequire }))
      )
        localDatabases.add(specifier)
      if (module.isBuiltin(specifier) || /^(?:node|data):/.test(specifier)) return []
      const path = specifier.replace(/\?.*/, '')
      const name = transpiler?.outputs.has(parent) ? sourceName(path) : path
      // Unlike the library, Node adds no extension to an `import`.
      const isMissing = !isRequire && /^\.\.?\//.test(name) && !isFile(join(parent, '..', name))
      const found = isMissing ? [] : await resolveImport(name, parent, job, isRequire).catch(unlessUnreadable)
      const targets = [found].flat()
      for (const target of targets) {
        imported.add(target)
        stores.add(storeOf(target))
      }
      imports.push({ parent, specifier, targets, isRequire })
      return targets
    },
  })
  for (const { message } of warnings) {
    if (message.startsWith('Failed to resolve')) throw deployFailed(message)
    if (/^Failed to (?:analyze|parse .* as module)/.test(message)) unparsed.push(message.replace('\n', ' '))
  }
  const absolute = (names: Set<string>): string[] => [...names].map((name) => join(base, name))
  return {
    paths: absolute(fileList),
    imports,
    esModules: new Set(absolute(esmFileList)),
    unparsed,
    localDatabases,
  }
}

/**
 * Rejects a broken static import, or a missing chunk, in the app's code that the entry leads to. Returns warnings for imports that may never
 * run. Packages, also bundled ones, `require` many optional packages, so those are not reported.
 */
export function checkImports(entry: string, { imports, unparsed }: Trace): string[] {
  const byParent = Map.groupBy(imports, ({ parent }) => parent)
  const reached = new Set([entry])
  for (const file of reached)
    for (const { targets } of byParent.get(file) ?? []) for (const target of targets) reached.add(target)
  const warnings = unparsed
    .filter((message) => [...reached].some((file) => !isInstalled(file) && message.includes(file)))
    .map((message) => `Warning: ${message}. What that file imports may be missing.`)
  for (const one of imports) {
    if (one.targets.length > 0 || isInstalled(one.parent)) continue
    const isRelative = one.specifier.startsWith('.')
    const forFile = /\.[cm]?ts$/.test(one.parent)
      ? 'or set "transpile": true in debros.json'
      : 'or build again'
    const advice = isRelative ? `Give the full file name, ${forFile}` : 'Install it, or bundle the code'
    const problem = `${relative('.', one.parent)} imports "${one.specifier}", which cannot be found. ${advice}`
    const isChunk = isRelative && !one.isRequire
    if ((isChunk || isStatic(one)) && reached.has(one.parent)) throw deployFailed(problem)
    if (isRelative || !one.isRequire) warnings.push(`Warning: ${problem}.`)
  }
  return warnings
}

/** Whether it is a declaration, whose failure the importing module cannot catch. The library does not tell. */
function isStatic({ parent, specifier, isRequire }: Omit<Import, 'targets'>): boolean {
  if (isRequire) return false
  const source = readFileSync(parent, 'utf8')
  const has = (pattern: RegExp): boolean =>
    [...source.matchAll(pattern)].some(([, name]) => name === specifier)
  // Beside a dynamic import, what looks like a declaration may be a comment or an error message.
  return has(/\b(?:from|import)\s*["']([^"'\n]+)/g) && !has(/\bimport\s*\([^"'`)]*["'`]([^"'`\n]+)/g)
}

/** The outermost `node_modules` that holds the path, or else the path itself. */
function storeOf(path: string): string {
  return path.replace(/(?<=[/\\]node_modules)[/\\].*/, '')
}

function withoutTypes(source: string): string {
  if (!module.stripTypeScriptTypes) throw new Error('TypeScript needs Node 22.18 or later')
  // Node warns that the function is experimental, which users can do nothing about.
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return module.stripTypeScriptTypes(source)
  } finally {
    process.emitWarning = emitWarning
  }
}

function unlessUnreadable(error: NodeJS.ErrnoException): string[] {
  if (error.syscall !== undefined && error.code !== 'ENOTDIR') throw error
  return []
}

export function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true
}
