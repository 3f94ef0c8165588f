/**
 * Packs `debros-client` from the newest build: the client with its dependencies bundled, for Node and for the web.
 * The argument is the folder for the tarball, by default the current one.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build as bundle, type InputOptions, type Plugin } from 'rolldown'
import { esmExternalRequirePlugin } from 'rolldown/plugins'
import { writeLicenses } from './licenses.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const build = join(
  root,
  'dist',
  /build-\w+/.exec(readFileSync(join(root, 'dist/index.js'), 'utf8'))?.[0] ?? '',
)

const ENTRIES = { index: 'client/index', drizzle: 'client/drizzle/index', react: 'client/react/index' }
const PEERS = { 'drizzle-orm': '*', level: '>=10', react: '*' }
/** Browsers and workerd share their code, except for these modules. The user's bundler picks one. */
const WEB_PLATFORMS = { edge: 'client/platform/edge', browser: 'client/platform/browser' }
/** Users see the types of these folders. The others' are only reached through indexes, and need no comments. */
const DOCUMENTED = /^(?:api|base|client|kv|sql\/portable)\//

/** `ws` requires these if they are installed, which a user's bundler would try to resolve. */
const withoutNativeHelpers: Plugin = {
  name: 'without-native-helpers',
  resolveId: { filter: { id: /^(?:bufferutil|utf-8-validate)$/ }, handler: () => '\0absent' },
  load: {
    filter: { id: /^\0absent$/ },
    handler: () => 'module.exports = undefined; throw new Error("not installed")',
  },
}

/** Returns the bundled modules. */
async function writeCode(to: string, target: 'node' | 'web'): Promise<string[]> {
  const entries = Object.entries(target === 'node' ? ENTRIES : { ...ENTRIES, ...WEB_PLATFORMS })
  const isPeer = (id: string): boolean => Object.keys(PEERS).includes(id.split('/')[0] ?? '')
  const forNode: InputOptions = {
    // For `node`, rolldown would add `createRequire(import.meta.url)`, which fails in a user's CommonJS bundle.
    platform: 'neutral',
    resolve: { conditionNames: ['node', 'import', 'default'], mainFields: ['main'] },
    external: isPeer,
    plugins: [withoutNativeHelpers, nodeBuiltins(), esmExternalRequirePlugin({ external: [/^node:/] })],
  }
  const { output } = await bundle({
    input: Object.fromEntries(entries.map(([name, path]) => [name, join(build, `${path}.js`)])),
    ...(target === 'node'
      ? forNode
      : { platform: 'browser', external: (id) => id === '#platform' || isPeer(id) }),
    onLog: (_, log, report) => report(log.code === 'UNRESOLVED_IMPORT' ? 'error' : 'debug', log),
    output: { dir: join(to, target), comments: { legal: false, jsdoc: false } },
  })
  return output.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
}

/** Deno and webpack's checks know Node's modules only by their prefix. */
function nodeBuiltins(): Plugin {
  return {
    name: 'node-builtins',
    resolveId(id, importer, options) {
      return isBuiltin(id) && !id.startsWith('node:')
        ? this.resolve(`node:${id}`, importer, options)
        : undefined
    },
  }
}

/** Copies a declaration file, and those that it imports. */
function copyTypes(to: string, file: string): void {
  const target = join(to, 'types', relative(build, file))
  if (existsSync(target)) return
  const text = readFileSync(file, 'utf8')
  const kept = DOCUMENTED.test(relative(build, file)) ? text : text.replace(/^ *\/\*\*.*?\*\/\n/gms, '')
  mkdirSync(dirname(target), { recursive: true })
  // Internal declarations import packages that are not installed.
  writeFileSync(target, `// @ts-nocheck\n${kept}`)
  for (const [, path = ''] of kept.matchAll(/(?:from |import ?\(?)['"](\.[^'"]+)['"]/g))
    copyTypes(to, resolve(dirname(file), path.replace(/\.[jt]s$/, '.d.ts')))
}

function manifest(): object {
  const { version, license, engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const exported = Object.entries(ENTRIES).map(([name, path]) => [
    name === 'index' ? '.' : `./${name}`,
    {
      types: `./types/${path}.d.ts`,
      workerd: `./web/${name}.js`,
      browser: `./web/${name}.js`,
      node: `./node/${name}.js`,
      default: `./web/${name}.js`,
    },
  ])
  return {
    ...{ name: 'debros-client', version, description: 'The client library of debros.', license, engines },
    type: 'module',
    sideEffects: ['./replica-worker.js'],
    imports: { '#platform': { workerd: './web/edge.js', default: './web/browser.js' } },
    exports: {
      ...Object.fromEntries(exported),
      './replica-worker.js': './replica-worker.js',
      './package.json': './package.json',
    },
    peerDependencies: PEERS,
    peerDependenciesMeta: Object.fromEntries(Object.keys(PEERS).map((name) => [name, { optional: true }])),
  }
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'debros-client-'))
const modules = [...(await writeCode(folder.path, 'node')), ...(await writeCode(folder.path, 'web'))]
writeLicenses(root, folder.path, { isShipped: (path) => modules.some((id) => id.includes(`/${path}/`)) })
for (const path of Object.values(ENTRIES)) copyTypes(folder.path, join(build, `${path}.d.ts`))
cpSync(join(build, 'replica-worker.js'), join(folder.path, 'replica-worker.js'))
cpSync(join(root, 'LICENSE'), join(folder.path, 'LICENSE'))
cpSync(join(root, 'packaging/client/README.md'), join(folder.path, 'README.md'))
writeFileSync(join(folder.path, 'package.json'), JSON.stringify(manifest(), undefined, 2))
const destination = resolve(process.argv[2] ?? '.')
const name = execFileSync('npm', ['pack', '--silent', '--pack-destination', destination], {
  cwd: folder.path,
})
console.log(join(destination, String(name).trim()))
