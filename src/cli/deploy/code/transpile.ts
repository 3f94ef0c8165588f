/**
 * Compiles a project's TypeScript as `tsx` would run it, with the project's own esbuild. Node itself only strips types: it
 * knows no enums, JSX, `paths`, or imports without an extension. Each file keeps its place, so paths relative to it work.
 */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, extname, join, relative, resolve, sep } from 'node:path'
import type * as Esbuild from 'esbuild'
import { errorMessage, parseWrittenJson } from '../../../base/index.ts'
import { deployFailed } from '../../../deploy/format/index.ts'
import { ancestorsOf, isInstalled } from './workspace.ts'

const SOURCE = /(?<!\.d)\.(?:[cm]?ts|[jt]sx)$/

const SOURCE_EXTENSION = /\.[cm]?[jt]sx?$/
/** esbuild would bundle every file that such a name may mean. A prefix hides it, and is removed afterwards. */
const COMPUTED_IMPORT = /\b(?:import|require)\(\s*(?=`\.[^`]*\$\{|['"`]\.[^'"`\n]*['"`]\s*\+)/g
const COMPUTED = '__debrosComputed'

export class Transpiler {
  readonly #esbuild = projectEsbuild()
  /** The compiled code, by the path of its source. */
  readonly outputs = new Map<string, string>()

  /** Undefined for a file that needs no compiling. */
  async compile(path: string): Promise<string | undefined> {
    if (!SOURCE.test(path) || isInstalled(path)) return undefined
    const code = this.outputs.get(path) ?? (await this.#build(path))
    this.outputs.set(path, code)
    return code
  }

  async #build(path: string): Promise<string> {
    const isModule = extname(path) === '.mts' || (extname(path) !== '.cts' && isInModuleScope(path))
    const { outputFiles } = await this.#esbuild.build({
      entryPoints: [path],
      outfile: `${path}.js`,
      write: false,
      bundle: true, // only so that imports are resolved
      treeShaking: false,
      keepNames: true, // ORMs derive tables from the names of classes
      platform: 'node',
      target: 'node22',
      format: isModule ? 'esm' : 'cjs',
      sourcemap: 'inline',
      sourcesContent: false,
      logLevel: 'silent',
      plugins: [EXACT_IMPORTS],
    })
    return (outputFiles[0]?.text ?? '').replaceAll(new RegExp(`${COMPUTED} ?\\+ ?`, 'g'), '')
  }
}

/** Node loads no file with JSX's extensions. */
export function runnableName(path: string): string {
  return /\.[jt]sx$/.test(path) ? `${path}.js` : path
}

export function sourceName(path: string): string {
  return path.replace(/(?<=\.[jt]sx)\.js$/, '')
}

/** Bundles nothing. An import of the project's own code gets that file's exact, relative name. */
const EXACT_IMPORTS: Esbuild.Plugin = {
  name: 'exact-imports',
  setup(build) {
    build.onLoad({ filter: SOURCE_EXTENSION }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll(COMPUTED_IMPORT, `$&${COMPUTED}+`),
      loader: 'default',
    }))
    build.onResolve({ filter: /./ }, async ({ path, kind, importer, resolveDir, pluginData }) => {
      if (kind === 'entry-point' || pluginData) return undefined
      const found = await build.resolve(path, { kind, importer, resolveDir, pluginData: true })
      if (found.errors.length > 0 || found.external || isInstalled(found.path))
        return { path, external: true }
      if (found.path.endsWith('.json')) return { path: found.path } // inlined, since Node would want an attribute
      const way = relative(dirname(importer), runnableName(found.path)).replaceAll(sep, '/')
      return { path: way.startsWith('../') ? way : `./${way}`, external: true }
    })
  },
}

function isInModuleScope(path: string): boolean {
  const manifest = ancestorsOf(dirname(path))
    .map((folder) => join(folder, 'package.json'))
    .find(existsSync)
  return manifest !== undefined && Object(parseWrittenJson(readFileSync(manifest, 'utf8'))).type === 'module'
}

function projectEsbuild(): typeof Esbuild {
  const require = createRequire(resolve('package.json'))
  let problem: unknown
  for (const from of [() => require, () => createRequire(require.resolve('tsx'))]) {
    try {
      return from()('esbuild')
    } catch (error) {
      problem ??= error
    }
  }
  throw deployFailed(
    `"transpile" needs the package tsx or esbuild: ${errorMessage(problem).split('\n', 1)[0]}`,
  )
}
