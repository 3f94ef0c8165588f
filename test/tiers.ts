/** Which command runs a test file. `make test` runs all that are not listed here. See docs/internals/testing.md. */

/** `.ci/run`: real processes and browsers, and what released versions stored and exported. */
export const PROCESSES = [
  'test/operations/**/*.test.ts',
  'test/faults/**/*.test.ts',
  'test/browser/**/*.test.ts',
  'anchat/test/page.test.ts',
  'test/samples/run.test.ts',
  'test/cluster/released-{programs,stored}.test.ts',
]

/** `release:check`: the benchmark, the scripts, and measurements of memory and of V8. */
export const TOOLS = [
  'test/unit/{bench,scripts}/**/*.test.ts',
  'test/unit/faults/release-report.test.ts',
  'test/cluster/bench-clients.test.ts',
  'test/unit/cli/{heap-growth,later-optimization,startup-memory}.test.ts',
  'test/unit/sql/replaced-databases.test.ts',
]

/** These install other software or need the executable. `.ci/run` names some of them, and `release:check` runs all. */
export const EXTERNAL = [
  'test/release/**/*.test.ts',
  'test/conformance/{rqlite,gateway,libp2p,libsql,storage}/**/*.test.ts',
]
