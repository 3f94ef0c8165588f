/** The files in dist/ that point to a build: the entry points in package.json, and some copies for tools. */
import { chmodSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export interface DistFile {
  /** Relative to dist/. */
  readonly path: string
  readonly text: string
  readonly isProgram?: boolean
}

/**
 * What V8 has compiled of a build's programs. Beside them, where nobody can write who could not change them, too. A node
 * starts 0.15 s earlier with it, but V8 is then slower to optimize what runs often: in the first seconds of full load, a
 * write takes 1.4 times the processor time. So only commands use it.
 */
const CACHE = 'cache'
const SERVERS = ['node', 'rqlited', 'gateway']

const LIBRARIES = ['index', 'client/index', 'client/drizzle/index', 'client/react/index', 'testing/index']
const PROGRAMS = ['cli/main', 'cli/shell/main', 'cli/rqlited/main']

/** The files that point to the build `name`. */
export function distFiles(root: string, name: string): DistFile[] {
  const copies = ['build-info.json', 'licenses.txt', 'replica-worker.js']
  return [
    { path: 'node-version.js', text: nodeVersion(neededNode(root)) },
    { path: 'check-node.js', text: CHECK_NODE },
    ...LIBRARIES.flatMap((path) => library(path, name)),
    ...PROGRAMS.map((path) => program(path, name)),
    ...copies.map((path) => ({ path, text: readFileSync(join(root, 'dist', name, path), 'utf8') })),
    // Only the newest build goes into a package.
    { path: '.npmignore', text: `/build-*/\n!/${name}/\n/${name}/${CACHE}/\n/unfinished-*/\n/binary/\n` },
  ]
}

export function isThere(dist: string, { path, text }: DistFile): boolean {
  try {
    return readFileSync(join(dist, path), 'utf8') === text
  } catch {
    return false
  }
}

/** Replaces the file atomically. */
export function put(dist: string, { path, text, isProgram = false }: DistFile): void {
  const to = join(dist, path)
  const aside = `${to}.${process.pid}`
  mkdirSync(dirname(to), { recursive: true })
  writeFileSync(aside, text)
  if (isProgram) chmodSync(aside, 0o755)
  renameSync(aside, to)
}

function neededNode(root: string): string {
  const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    engines: { node: string }
  }
  return engines.node.replace('>=', '')
}

function library(path: string, name: string): DistFile[] {
  const up = '../'.repeat(path.split('/').length - 1) || './'
  const text = `export * from '${up}${name}/${path}.js'\n`
  return [
    // First, because modules run in the order in which they are imported.
    { path: `${path}.js`, text: `import '${up}check-node.js'\n${text}` },
    { path: `${path}.d.ts`, text },
  ]
}

function program(path: string, name: string): DistFile {
  const up = '../'.repeat(path.split('/').length - 1)
  const text = `#!/usr/bin/env node
import module from 'node:module'
import { fileURLToPath } from 'node:url'
import { complaint } from '${up}node-version.js'

const isServer = ${path === 'cli/rqlited/main' || `${JSON.stringify(SERVERS)}.includes(process.argv[2])`}

if (complaint) {
  console.error(complaint)
  process.exitCode = 1
} else {
  // Written when a program ends. Does nothing if the directory cannot be written.
  if (!isServer) module.enableCompileCache(fileURLToPath(new URL('${up}${name}/${CACHE}', import.meta.url)))
  import('${up}${name}/${path}.js')
}
`
  return { path: `${path}.js`, text, isProgram: true }
}

/**
 * Must run on any version of Node, because it reports versions that are too old. Also runs in browsers, and in Bun and
 * Deno, which claim to be some version of Node.
 */
function nodeVersion(needed: string): string {
  const [major = '', minor = '0'] = needed.split('.')
  return `const versions = (typeof process === 'object' && process.versions) || {}
const isNode = versions.node && !versions.bun && !versions.deno
const [major, minor] = isNode ? versions.node.split('.').map(Number) : []

export const complaint =
  major < ${major} || (major === ${major} && minor < ${minor})
    ? 'debros needs Node ${needed} or newer; this is ' + versions.node + ' (' + process.execPath + ')'
    : ''
`
}

const CHECK_NODE = `import { complaint } from './node-version.js'

if (complaint) throw new Error(complaint)
`
