/**
 * Bundles the programs' hundreds of modules into a few files, which replace the compiler's output for `src/cli`.
 * Finding, reading and linking them one by one took half of the main thread's time until a node was ready. The library
 * is not bundled, because programs that embed it have their own tools.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { writeConsole } from './console.ts'
import { httpModule } from './http-module.ts'
import { writeReplicaWorker } from './replica-worker.ts'

/** These packages look for native code or WebAssembly next to themselves. */
const LEFT_ALONE = ['level', 'libpg-query']

/** Makes PostgreSQL's parser, which loads its WebAssembly as soon as it is imported, take that from the executable. */
const EMBEDDED_PARSER: Plugin = {
  name: 'embedded-parser',
  transform: {
    filter: { id: /libpg-query\/wasm\/index\.c?js$/ },
    handler(code) {
      const asset = "process.getBuiltinModule('node:sea').getRawAsset('libpg-query.wasm')"
      const changed = code.replace(
        'let compiledWasm;',
        `let compiledWasm = new WebAssembly.Module(${asset});`,
      )
      if (changed === code) throw new Error('libpg-query has changed how it loads its WebAssembly')
      return changed
    },
  },
}

interface Bundle {
  readonly input: Readonly<Record<string, string>>
  readonly format: 'esm' | 'cjs'
  readonly to: string
  /** @default .js, or .cjs for CommonJS */
  readonly extension?: string
  /** Put everything into one file, also what is only loaded later. */
  readonly isWhole?: boolean
  /** Leave out our own modules if nothing of them is used, with the packages that they import. */
  readonly isLean?: boolean
  /** Packages that are not bundled. */
  readonly external?: readonly string[]
}

/** Replaces the compiled `src/cli` in the directory `build` with bundles, and adds those for worker threads. */
export async function bundlePrograms(build: string): Promise<void> {
  const bundled = join(build, 'bundled')
  await bundle({
    input: {
      main: join(build, 'cli/main.js'),
      'shell/main': join(build, 'cli/shell/main.js'),
      'rqlited/main': join(build, 'cli/rqlited/main.js'),
    },
    format: 'esm',
    to: bundled,
  })
  rmSync(join(build, 'cli'), { recursive: true })
  renameSync(bundled, join(build, 'cli'))
  // Single files, because threads are started from their text (src/sql/worker-program.ts, src/server/spawn-worker.ts).
  await bundle({
    input: { worker: join(build, 'sql/threads/worker.js') },
    format: 'cjs',
    to: join(build, 'sql'),
  })
  await bundle({
    input: { 'io-worker': join(build, 'node/io-worker.js') },
    format: 'cjs',
    isWhole: true,
    isLean: true,
    to: join(build, 'server'),
  })
  await writeConsole(build)
  await writeReplicaWorker(build)
}

/**
 * Bundles the contents of the single executable from the sources: its entry point to `to`, the rest to `assets`. The
 * bundles are CommonJS, the only module format that Node loads from inside an executable.
 */
export async function bundleForBinary(root: string, to: string, assets: string): Promise<void> {
  await bundle({ input: { start: join(root, 'packaging/binary/start.ts') }, format: 'cjs', to })
  await bundle({ input: { worker: join(root, 'src/sql/threads/worker.ts') }, format: 'cjs', to: assets })
  await bundle({
    input: { 'io-worker': join(root, 'src/node/io-worker.ts') },
    format: 'cjs',
    isWhole: true,
    isLean: true,
    to: assets,
  })
  const main = join(root, 'src/cli/program.ts')
  // LevelDB's package uses node-gyp-build to find its native code. packaging/binary replaces that.
  const external = ['node-gyp-build']
  await bundle({ input: { main }, format: 'cjs', to: assets, extension: '.js', external })
  await writeConsole(assets)
}

async function bundle(init: Bundle): Promise<void> {
  const { input, format, to, external = LEFT_ALONE } = init
  const { extension = format === 'cjs' ? '.cjs' : '.js' } = init
  const made = await rolldown({
    ...{ input, platform: 'node', external: [...external], plugins: [httpModule(), EMBEDDED_PARSER] },
    ...(init.isLean && { treeshake: { moduleSideEffects: (id) => id.includes('node_modules') } }),
    // apg-js has a typing error in its 'use strict'. Modules are strict anyway.
    onLog: (level, log, report) => {
      // The tracer uses `eval` to hide `require.resolve` from bundlers.
      if (log.code === 'EVAL' && log.id?.includes('@vercel')) return
      if (log.code !== 'MODULE_LEVEL_DIRECTIVE') report(level, log)
    },
  })
  const { output } = await made.write({
    dir: to,
    format,
    codeSplitting: init.isWhole !== true,
    entryFileNames: `[name]${extension}`,
    // All in one folder, at the same depth as the sources, because paths are relative to them (src/cli/build-info.ts).
    chunkFileNames: '[name]-[hash].js',
    // Only white space is removed. Names stay, for stack traces and profiles.
    minify: { compress: false, mangle: false, codegen: true },
  })
  await made.close()
  for (const { fileName } of output) {
    const file = join(to, fileName)
    writeFileSync(file, narrow(readFileSync(file, 'utf8')))
  }
}

/**
 * If a source contains a single non-ASCII character, Node stores two bytes for each character: megabytes, for a few
 * quotes.
 */
function narrow(source: string): string {
  return source.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
