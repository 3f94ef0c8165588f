/**
 * Which command runs a test file. `make test` runs all that are not listed here. A single test moves to a later tier
 * with a tag. See docs/internals/testing.md.
 */

/** `.ci/run` */
export const PROCESSES = [
  // Real processes and browsers.
  'test/{browser,faults,operations}/**/*.test.ts',
  'test/cluster/{auto-node,deploy,gateway-process,proxy,reload}.test.ts',
  'test/unit/cli/{process,rqlited/start}.test.ts',
  'test/unit/backup/stores/surroundings.test.ts',
  'test/samples/run.test.ts',
  'test/conformance/libsql/*.test.ts',
  // Each of these tests starts several I/O workers.
  'test/cluster/io-worker-*.test.ts',
  'test/unit/server/workers/peers/peer-threads.test.ts',
  // Compatibility with other versions, and tests that run the compiler.
  'test/cluster/{foreign-keys,revision,released-program,released-stored}.test.ts',
  'test/unit/api/{access/authorize,row-types}.test.ts',
  // Each of these tests replays an archive.
  'test/cluster/table-history.test.ts',
  // Corrupt disks, and failures that must outlast real timeouts.
  'test/cluster/{clients-failures,clients-renewal,corrupt-archive,cut-off-clients,leader-priority,read-levels,replica-tables}.test.ts',
  'test/unit/p2p/snapshot-resume.test.ts',
  'test/unit/backup/stores/{gcs-storage,object-store}.test.ts',
  'test/unit/kv/damaged-files.test.ts',
]

/** `release:check`. Takes precedence over `PROCESSES`. */
export const RELEASE = [
  // The benchmark, the scripts, and the tools that test.
  'test/unit/{bench,scripts}/**/*.test.ts',
  'test/cluster/bench-clients.test.ts',
  'test/sim/{checks,parts}.test.ts',
  'test/faults/{porcupine,without-tools}.test.ts',
  // Measurements of memory, disk space and V8.
  'test/unit/cli/{heap-growth,later-optimization,startup-memory}.test.ts',
  'test/unit/sql/{replaced-databases,pages/space-return,dump/oversized-rows}.test.ts',
  'test/unit/backup/pitr/off-site-cost.test.ts',
  // Load and soak tests.
  'test/faults/{gateway,gateway-feeds,pubsub,vanished-clients}.test.ts',
  'test/operations/{following,large-reads,large-requests,large-results,long-reads}.test.ts',
  // Long scenarios under faults. CI has the simulator and the quick faults for the same guarantees.
  'test/cluster/{device-writes,full-disk,thin-link}.test.ts',
  'test/faults/{client-commands,kept-topics,lock-command,machines,moving,restarted-reads,survival}.test.ts',
  'test/operations/{archive-small-disk,archive-timelines,bad-day,failed-entry,load-database,moments,rows-mirrored}.test.ts',
  // More ways to form and change a cluster.
  'test/faults/{rqlited-joining,starting-together}.test.ts',
  'test/operations/{discovery,leaving,node-certificates,rqlited,small-clusters}.test.ts',
  // More commands and I/O workers in real processes.
  'test/cluster/{command,shell,io-worker-lookups,io-worker-writes}.test.ts',
  'test/operations/{dev-server,doctor-knowledge,doctor-remedies,operator-user}.test.ts',
  // More hosted apps. Most of these tests start a cluster of processes and a CA.
  'test/operations/app-{health,hosts,http2,release,requests,secret,start}.test.ts',
  'test/operations/{node-server,service-app,static-files}.test.ts',
  // More browsers and runtimes.
  'test/browser/{console-editors,console-grid,console-rows,offline,tabs}.test.ts',
  'test/faults/{browser,console,console-*}.test.ts',
  'anchat/test/page*.test.ts',
  'test/conformance/runtimes/*.test.ts',
]

/** These install other software or need the executable. `.ci/run` names some of them, and `release:check` all but the soak test of memory. */
export const EXTERNAL = [
  'test/{release,machines}/**/*.test.ts',
  'test/conformance/{rqlite,frameworks,gateway,libp2p,storage}/**/*.test.ts',
]

export const TAGS = [
  { name: 'ci', description: 'Takes about a second or more, so `make test` leaves it to `.ci/run`.' },
  {
    name: 'release',
    description:
      'Is a long variant, tests size or load, or needs a tool that CI lacks, so only `release:check` runs it.',
  },
]
