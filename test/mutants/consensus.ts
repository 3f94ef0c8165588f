import { type Bug, edit, unit } from './mutant.ts'

const LOCAL_READS = 'src/services/sql/local-reads.ts'
const LOCAL_READS_TESTS = 'unit/services/sql/local-reads'
const STORAGE = 'src/services/kv/storage-service.ts'
const STORAGE_TESTS = 'unit/services/kv/storage-reads'
const INTEGRITY = 'src/cluster/state-machine/integrity.ts'
const INTEGRITY_TESTS = 'unit/cluster/state-machine/integrity'

/** Quiet ways to break docs/consistency.md: R14, R15. */
export const CONSENSUS: readonly Bug[] = [
  {
    id: 'R14',
    title: 'a read sees less than its level promises',
    mutants: [
      {
        what: 'a thread that falls far behind misses a change that is too large to be merged',
        edits: [
          edit(
            'src/sql/threads/version-feed.ts',
            'if (this.#pages + change.moved.length / 2 > PAGES_MAX) return false',
            'if (this.#pages + change.moved.length / 2 > PAGES_MAX) continue',
          ),
        ],
        caughtBy: [unit('property/sql-readers', 'a reader that has missed very many pages gets all of them')],
      },
      {
        what: 'memory is used again while an I/O worker may still read it',
        edits: [
          edit(
            'src/sql/threads/version-feed.ts',
            'if (place !== finished) versions.add(version)',
            'if (place > finished + 1) versions.add(version)',
          ),
        ],
        caughtBy: [unit('unit/sql/budgeted-reader', 'a version stays as it is until the thread has read it')],
      },
      {
        what: 'an I/O worker reads its last version again without pinning it',
        edits: [edit('src/sql/threads/budgeted-reader.ts', 'this.#place - 1', 'this.#place')],
        caughtBy: [
          unit(
            'unit/sql/budgeted-reader',
            'a version is pinned again while it is read again, and expires with the next one',
          ),
        ],
      },
      {
        what: 'a read is served one entry before the confirmed index',
        edits: [
          edit(
            'src/raft/requests.ts',
            'if (index <= machineIndex || shortcut',
            'if (index <= machineIndex + 1 || shortcut',
          ),
        ],
        caughtBy: [
          unit(
            'unit/raft/read-requests',
            'read requests - a read waits until exactly the confirmed index is applied',
          ),
        ],
      },
      {
        what: 'a linearizable read runs first, and asks the quorum afterwards',
        edits: [
          edit(
            LOCAL_READS,
            `    await this.untilRead(reading.request.namespace, options, limits)
    return await this.read(reading, options.signal)`,
            `    const answer = await this.read(reading, options.signal)
    await this.untilRead(reading.request.namespace, options, limits)
    return answer`,
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - nothing is read until, for linearizable: a quorum has confirmed an index',
          ),
        ],
      },
      {
        what: 'a new leader sends the rows of a large result before it has caught up',
        edits: [
          edit(
            LOCAL_READS,
            "level === 'weak' && consensus.leaseMs > 0",
            "level === 'weak' && consensus.isLeader",
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - nothing is read until, for weak rows: the leader has everything from before its election',
          ),
        ],
      },
      {
        what: 'a node sends the rows of a large result before it is where it was before its restart',
        edits: [
          edit(
            LOCAL_READS,
            `    if (level === 'none') {
      await this.resumed(namespace, options)`,
            "    if (level === 'none') {",
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - nothing is read until, for none, rows: the node has what it had before its restart',
          ),
        ],
      },
      {
        what: 'a new leader reads keys for other nodes before it has caught up',
        edits: [
          edit(
            STORAGE,
            `    await untilLeading(this.#components.consensus, limits)
    const { namespace, get`,
            '    const { namespace, get',
          ),
        ],
        caughtBy: [
          unit(
            'unit/services/kv/storage-reads',
            'storage - a new leader answers other nodes only when it has everything from before its election',
          ),
        ],
      },
      {
        what: 'a new leader reads first, and catches up afterwards',
        edits: [
          edit(
            LOCAL_READS,
            `    await untilLeading(this.#components.consensus, limits)
    return await this.read(reading, limits.signal)`,
            `    const answer = await this.read(reading, limits.signal)
    await untilLeading(this.#components.consensus, limits)
    return answer`,
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - nothing is read until, for weak: the leader has everything from before its election',
          ),
        ],
      },
      {
        what: 'a key that was written is still read from the cache',
        edits: [edit('src/kv/leveldb/write-buffer.ts', '      this.#cache.delete(name)\n', '')],
        caughtBy: [
          unit(
            'unit/kv/leveldb/write-buffer',
            'cache - a read that a write has overtaken is not cached, nor one that failed',
          ),
        ],
      },
      {
        what: 'a key is read first, and the quorum is asked afterwards',
        edits: [
          edit(
            STORAGE,
            `        await router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read')
        return await this.#readLocally(namespace, read)`,
            `        return await this.#readLocally(namespace, read).finally(() =>
          router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read'),
        )`,
          ),
        ],
        caughtBy: [
          unit(STORAGE_TESTS, 'storage - at level linearizable, nothing is read before this node may answer'),
        ],
      },
      {
        what: 'a new leader reads a key first, and catches up afterwards',
        edits: [
          edit(
            STORAGE,
            `              await untilLeading(consensus, remaining)
              return await this.#readLocally(namespace, read)`,
            `              const page = await this.#readLocally(namespace, read)
              await untilLeading(consensus, remaining)
              return page`,
          ),
        ],
        caughtBy: [
          unit(STORAGE_TESTS, 'storage - at level weak, nothing is read before this node may answer'),
        ],
      },
      {
        what: 'a strong read does not wait for its log entry',
        edits: [
          edit(LOCAL_READS, 'const place = await commit({', 'const placing = commit({'),
          edit(
            LOCAL_READS,
            'return { results, raftIndex: place.raftIndex }',
            'return { results, raftIndex: (await placing).raftIndex }',
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - nothing is read until, for strong: its place in the log is applied',
          ),
        ],
      },
      {
        what: 'freshness is checked before the node has caught up, not when it answers',
        edits: [
          edit(
            LOCAL_READS,
            `    await this.resumed(reading.request.namespace, options)
    this.#checkFreshness(options)`,
            `    this.#checkFreshness(options)
    await this.resumed(reading.request.namespace, options)`,
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - with `freshness`, a node that lost the leader while it caught up refuses',
          ),
        ],
      },
      {
        what: 'a node that has never heard from a leader counts as fresh',
        edits: [
          edit(
            LOCAL_READS,
            'lastContactMs === undefined || lastContactMs > freshnessMs',
            '(lastContactMs ?? 0) > freshnessMs',
          ),
        ],
        caughtBy: [
          unit(
            LOCAL_READS_TESTS,
            'reads - with `freshness`, a node that has never heard from a leader refuses',
          ),
        ],
      },
    ],
  },
  {
    id: 'R15',
    title: 'replicas differ, or seem to',
    mutants: [
      {
        what: 'a new version remembers fewer outcomes than the members around it',
        edits: [edit('src/raft/dedup/dedup-table.ts', 'countMax: 100_000', 'countMax: 10_000')],
        caughtBy: [
          unit('unit/base/replicated-limits', 'replicated limits - are those of every released version'),
        ],
      },
      {
        what: 'a leader whose data differs goes on if a read replica is the first that agrees',
        edits: [
          edit(
            INTEGRITY,
            '.filter((id) => consensus.config.voters.includes(id))',
            '.slice(0, 1).filter((id) => consensus.config.voters.includes(id))',
          ),
        ],
        caughtBy: [
          unit(
            INTEGRITY_TESTS,
            'integrity - a leader whose data differs hands over to a voter that agrees with the majority',
          ),
        ],
      },
      {
        what: 'a member is repaired from others whose pages nobody has read',
        edits: [
          edit('src/cluster/state-machine/integrity.ts', 'states.get(id)?.isScrubbed', 'states.has(id)'),
        ],
        caughtBy: [
          unit(INTEGRITY_TESTS, 'integrity - nothing is repaired from members that have not been scrubbed'),
        ],
      },
      {
        what: 'a single member that differs is not named',
        edits: [edit(INTEGRITY, 'if (diverged.length === 0) {', 'if (diverged.length <= 1) {')],
        caughtBy: [unit(INTEGRITY_TESTS, 'integrity - members that differ are named in the log, once')],
      },
      {
        what: 'the key-value store is hashed after the databases, when it may have changed',
        edits: [
          edit(
            'src/cluster/state-machine/state-digests.ts',
            'const [sqlDigest, kvDigest] = await Promise.all([sql.digest(), kv.digest()])',
            'const sqlDigest = await sql.digest()\n      const kvDigest = await kv.digest()',
          ),
        ],
        caughtBy: [
          unit(
            'unit/cluster/state-machine/state-digests',
            'both parts are taken at once, before later entries are applied',
          ),
        ],
      },
    ],
  },
]
