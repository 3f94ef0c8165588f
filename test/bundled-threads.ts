/**
 * Bundles each SQL thread into one file, as the build does (scripts/bundle.ts). Every node in a test has several
 * threads. From the sources, each would first have to load a hundred modules.
 */
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import type { Plugin } from 'vitest/config'

const CACHE = fileURLToPath(new URL('../node_modules/.cache/threads/', import.meta.url))
const FROM_SOURCE = /new URL\('(\.\.?\/[\w/-]*worker\.ts)', import\.meta\.url\)/

interface Bundle {
  readonly url: string
  readonly sources: readonly string[]
}

async function bundle(input: string): Promise<Bundle> {
  // As in the build, I/O workers get only the modules that they use. Others need LevelDB's native code.
  const treeshake = !input.endsWith('io-worker.ts') || {
    moduleSideEffects: (id: string) => id === input || id.includes('node_modules'),
  }
  const made = await rolldown({ input, platform: 'node', logLevel: 'silent', treeshake })
  const { output } = await made.generate({ format: 'cjs', codeSplitting: false })
  await made.close()
  const [{ code, moduleIds }] = output
  const file = join(CACHE, `${createHash('sha256').update(code).digest('hex').slice(0, 12)}.cjs`)
  removeOld()
  if (existsSync(file)) utimesSync(file, new Date(), new Date())
  else {
    // Another run of the tests may be doing the same.
    const unfinished = `${file}.${process.pid}`
    writeFileSync(unfinished, code)
    renameSync(unfinished, file)
  }
  return { url: pathToFileURL(file).href, sources: moduleIds }
}

/** Removes bundles of other sources, unless a run has begun with them within a day. A run can take hours. */
function removeOld(): void {
  mkdirSync(CACHE, { recursive: true })
  for (const name of readdirSync(CACHE)) {
    const file = join(CACHE, name)
    if (Date.now() - statSync(file).mtimeMs > 24 * 3_600_000) rmSync(file, { force: true })
  }
}

export function bundledThreads(): Plugin {
  return {
    name: 'bundled-threads',
    enforce: 'pre',
    // The content of these files depends on others, so Vitest must not cache it for the next run.
    configureVitest: ({ defineCacheKeyGenerator }) =>
      defineCacheKeyGenerator(({ sourceCode }) => (FROM_SOURCE.test(sourceCode) ? false : undefined)),
    transform: {
      filter: { code: FROM_SOURCE },
      async handler(code, id) {
        const [found, path = ''] = FROM_SOURCE.exec(code) ?? []
        if (found === undefined) return
        const { url, sources } = await bundle(join(dirname(id), path))
        for (const source of sources) this.addWatchFile(source)
        return { code: code.replace(found, `new URL('${url}')`), map: null }
      },
    },
  }
}
