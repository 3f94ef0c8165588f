import { globSync, readFileSync } from 'node:fs'
import { matchesGlob } from 'node:path'
import { fileURLToPath } from 'node:url'
import { configDefaults, defineConfig } from 'vitest/config'
import { generateCodecs } from './scripts/generate-proto.ts'
import { bundledThreads } from './test/bundled-threads.ts'
import { FileOrder } from './test/file-order.ts'
import { summary } from './test/summary.ts'
import { EXTERNAL, PROCESSES, RELEASE, TAGS } from './test/tiers.ts'

await generateCodecs()

// Tests start programs from the sources. Without the cache, each of them removes the types from the same files again.
process.env.NODE_COMPILE_CACHE ??= fileURLToPath(new URL('node_modules/.cache/compile', import.meta.url))

/** How long a condition may take to become true. On a busy machine, a second may pass before anything has happened. */
process.env.PATIENCE_MS ??= '60000'

/** Most tests bootstrap a cluster with a given secret. */
process.env.DEBROS_BOOTSTRAP_WAIT ??= '0'

const LATER = [...PROCESSES, ...RELEASE, ...EXTERNAL]

/** A mock replaces a module for all tests in its worker, so these files get a worker each. */
const MOCKS = globSync('test/**/*.test.ts', { cwd: import.meta.dirname }).filter((path) =>
  /\bvi\.(mock|doMock)\(/.test(readFileSync(new URL(path, import.meta.url), 'utf8')),
)

const isInProcesses = (path: string): boolean => PROCESSES.some((pattern) => matchesGlob(path, pattern))

/**
 * By default, V8 collects the whole heap after every 64 MB of new buffers, which is a few instances of SQLite. That
 * takes half of the CPU time of tests that create many.
 */
const LARGE_HEAP = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=1024',
  '--min-semi-space-size=32',
]

/** All cores are busy, so collecting in the background or in steps only adds work. */
const THROUGHPUT = ['--single-threaded-gc', '--no-incremental-marking', '--no-flush-bytecode']

/** Runs the tests on the checked build of SQLite, see sqlite/README.md. */
const CHECKED = process.env.CHECKED_SQLITE
  ? ['--require', fileURLToPath(new URL('test/checked-sqlite.cjs', import.meta.url))]
  : []

export default defineConfig({
  plugins: [bundledThreads()],
  test: {
    execArgv: [...LARGE_HEAP, ...THROUGHPUT, ...CHECKED],
    // Clusters often wait for timers and disks, so two workers would leave two cores partly idle.
    maxWorkers: 3,
    sequence: { sequencer: FileOrder },
    tags: TAGS,
    // Only reached by a test that hangs, however busy the machine is.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: Number(process.env.PATIENCE_MS) } },
    reporters: ['minimal', summary],
    setupFiles: [
      'test/compiled-sqlite.ts',
      'test/equal-bytes.ts',
      'test/fresh-worker.ts',
      'test/patience.ts',
      'test/property-seed.ts',
    ],
    // Built code needs no transformation.
    server: { deps: { external: [/\/dist\/build-/] } },
    projects: [
      {
        extends: true,
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts', 'anchat/test/**/*.test.ts'],
          // `npm run upgrades` has its own configuration.
          exclude: [...configDefaults.exclude, 'test/upgrades/**', ...LATER, ...MOCKS],
          // Files share their worker and the modules that it has imported.
          isolate: false,
        },
      },
      { extends: true, test: { name: 'mocks', include: MOCKS, exclude: LATER } },
      {
        extends: true,
        test: { name: 'processes', include: PROCESSES, exclude: [...RELEASE, ...MOCKS], isolate: false },
      },
      {
        extends: true,
        test: { name: 'processes-mocks', include: MOCKS.filter(isInProcesses), exclude: RELEASE },
      },
      { extends: true, test: { name: 'release', include: RELEASE } },
      { extends: true, test: { name: 'external', include: EXTERNAL } },
    ],
  },
})
