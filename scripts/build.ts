/**
 * Builds dist/. Each build gets its own directory, and the files named in package.json point to the newest one:
 *
 *   dist/build-3f2a1b/   the compiled code; never changes once it has this name
 *   dist/index.js        `export * from './build-3f2a1b/index.js'`; the other entry points look the same
 *
 * So dist/ always contains a complete build, and a program that is just starting keeps finding its own files. The name
 * is a hash of the sources: if the directory exists, there is nothing to compile.
 */
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { writeBuildInfo } from './build-info.ts'
import { hashSources } from './build-sources.ts'
import { bundlePrograms } from './bundle.ts'
import { distFiles, isThere, put } from './dist-files.ts'
import { generateCodecs } from './generate-proto.ts'
import { writeLicenses } from './licenses.ts'
import { importNodeLate } from './node-imports.ts'
import { documentOptions } from './option-types.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
const BUILD = 'build-'
const UNFINISHED = 'unfinished-'
/** Older builds to keep, for programs that are just starting and for switching back to another branch. */
const KEPT_BUILDS = 3
/** An unfinished build this old was interrupted. */
const ABANDONED_MS = 60 * 60 * 1000

/** Returns false if the sources do not compile. The previous build then stays in place. */
async function build(): Promise<boolean> {
  const began = performance.now()
  let isNew = false
  for (;;) {
    const name = BUILD + hashSources(root)
    if (!existsSync(join(dist, name))) {
      if (!(await make(name))) return false
      isNew = true
      if (!existsSync(join(dist, name))) continue
    }
    writeBuildInfo(root, join(dist, name))
    const files = distFiles(root, name)
    for (const file of files) if (!isThere(dist, file)) put(dist, file)
    // Start over if the sources have changed since, or if another build has pointed some files elsewhere.
    if (BUILD + hashSources(root) !== name || !files.every((file) => isThere(dist, file))) continue
    removeOld(name)
    const seconds = (performance.now() - began) / 1000
    console.log(isNew ? `built in ${seconds.toFixed(1)} s` : 'dist/ is up to date')
    return true
  }
}

/** Compiles into a temporary directory, then renames it. Returns false if the sources do not compile. */
async function make(name: string): Promise<boolean> {
  const unfinished = join(dist, UNFINISHED + randomUUID())
  try {
    const compiler = join(root, 'node_modules/.bin/tsc')
    const { status, error } = spawnSync(compiler, ['-p', root, '--outDir', unfinished], { stdio: 'inherit' })
    if (error !== undefined) throw error
    if (status !== 0) return false
    cpSync(join(root, 'src/sql/builds'), join(unfinished, 'sql/builds'), { recursive: true })
    const manifest = readFileSync(join(root, 'src/package.json'), 'utf8')
    writeFileSync(join(unfinished, 'package.json'), manifest.replaceAll('.ts"', '.js"'))
    await bundlePrograms(unfinished)
    importNodeLate(unfinished)
    documentOptions(unfinished)
    writeLicenses(root, unfinished)
    // Not if the sources changed while they were compiled, or if another build of them finished first.
    const isValid = BUILD + hashSources(root) === name
    if (isValid && !existsSync(join(dist, name))) renameSync(unfinished, join(dist, name))
    return true
  } finally {
    rmSync(unfinished, { recursive: true, force: true })
  }
}

function removeOld(current: string): void {
  const now = new Date()
  utimesSync(join(dist, current), now, now)
  const ageMs = (name: string): number => now.getTime() - statSync(join(dist, name)).mtimeMs
  const names = readdirSync(dist)
  const earlier = names.filter((name) => /^build-[\da-f]+$/.test(name) && name !== current)
  const old = earlier.sort((a, b) => ageMs(a) - ageMs(b)).slice(KEPT_BUILDS)
  const abandoned = names.filter((name) => name.startsWith(UNFINISHED) && ageMs(name) > ABANDONED_MS)
  for (const name of [...old, ...abandoned]) rmSync(join(dist, name), { recursive: true, force: true })
}

await generateCodecs()
if (!(await build())) process.exitCode = 1
