/** The known bugs that `npm run faults -- --prove` puts into the program, and the checks that must find them. */
import { MUTANTS } from '../../mutants/bugs.ts'
import { type Edit, edit } from '../../mutants/mutant.ts'
import type { CheckName } from './checks.ts'

/** A bug that only this suite looks for. */
interface OwnBug {
  readonly what: string
  readonly edits: readonly Edit[]
}

export interface Proof {
  /** For `--only`. */
  readonly id: string
  /**
   * The bugs of one build: descriptions of mutants of `npm run mutants`, or bugs with their own edits. Several if they do
   * not disturb each other, or if the program would notice the first alone, and repair the damage.
   */
  readonly bugs: readonly (string | OwnBug)[]
  /** All of them must fail. @default any check */
  readonly checks?: readonly CheckName[]
  readonly nemeses: readonly string[]
  readonly workloads: readonly string[]
  /** For one attempt. Bugs in stored state need longer, because the first fault strikes an almost empty node. @default 20 */
  readonly seconds?: number
}

export const PROOFS: readonly Proof[] = [
  {
    id: 'promises',
    bugs: [
      {
        what: 'a lock lets everybody in at once',
        edits: [edit('src/api/lock-queue.ts', 'const isFirst = place === 0', 'const isFirst = place >= 0')],
      },
      {
        what: 'a transaction continues after its first statement has failed',
        edits: [
          edit(
            'src/sql/statements/transaction.ts',
            `    if (result.kind !== 'error') continue
    recorder?.rewind(mark)`,
            `    if (result.kind !== 'error' || results.length === 1) continue
    recorder?.rewind(mark)`,
          ),
        ],
      },
      {
        what: 'only the lengths of values are compared before a swap',
        edits: [
          edit(
            'src/kv/operations/operations.ts',
            'Buffer.compare(entry.value, expected.value) === 0',
            'entry.value.length === expected.value.length',
          ),
        ],
      },
      {
        what: 'reading a missing key is an error that does not tell its outcome',
        edits: [
          edit(
            'src/client/services/network-storage.ts',
            'return entry && copyBytes(entry.value)',
            `if (entry === undefined) throw new RangeError('there is no such key')
    return copyBytes(entry.value)`,
          ),
        ],
      },
      {
        what: 'revoked API keys stay valid',
        edits: [
          edit(
            'src/auth/keys/key-ring.ts',
            "if (key.revokedMs !== undefined) return 'the API key was revoked'",
            '',
          ),
        ],
      },
      {
        what: 'followers of a query are not told about rows that are gone',
        edits: [
          edit(
            'src/api/row-list.ts',
            "for (; from < oldEnd; from++) changes.push({ kind: 'remove', at: to })",
            'from = Math.max(from, oldEnd)',
          ),
        ],
      },
      {
        what: 'replaced snapshots stay',
        edits: [
          edit(
            'src/raft/log/snapshot-files.ts',
            '      await this.reap(snapshot, inUse)\n',
            '      if (inUse.length > snapshot.index) await this.reap(snapshot, inUse)\n',
          ),
        ],
      },
      {
        what: 'every request leaves files open',
        edits: [
          edit(
            'src/server/http/exchange.ts',
            'this.#shared.inFlight.add(1)\n',
            `this.#shared.inFlight.add(1)
    for (let i = 0; i < 20; i++) process.getBuiltinModule('node:fs').openSync('/dev/null', 'r')\n`,
          ),
        ],
      },
    ],
    checks: ['leases', 'bank', 'registers', 'porcupine', 'keys', 'live', 'answers', 'snapshots', 'usage'],
    nemeses: ['snapshots'],
    workloads: ['leases', 'bank', 'kv', 'keys', 'rows'],
  },
  {
    id: 'stale-reads',
    bugs: [
      {
        what: 'followers answer linearizable reads without asking the leader',
        edits: [
          edit(
            'src/services/sql/local-reads.ts',
            "await router.attempt((left) => consensus.readIndex(left, scope), { ...limits, timeoutMs }, 'read')",
            `if (consensus.isLeader)
      await router.attempt((left) => consensus.readIndex(left, scope), { ...limits, timeoutMs }, 'read')`,
          ),
        ],
      },
    ],
    checks: ['list-append', 'set', 'levels'],
    nemeses: [],
    workloads: ['append', 'schema', 'levels'],
  },
  {
    id: 'half-applied',
    bugs: ['a failed statement whose budget is counted exactly keeps its earlier rows'],
    checks: ['set'],
    nemeses: ['restarts'],
    workloads: ['failures'],
  },
  {
    id: 'paused-leader',
    bugs: ['a paused leader serves weak reads, because its lease never ends'],
    checks: ['levels'],
    nemeses: ['pause-leader'],
    workloads: ['levels'],
    seconds: 45,
  },
  {
    id: 'crash',
    bugs: [
      {
        what: 'one in fifty POST requests ends in an unhandled rejection',
        edits: [
          edit(
            'src/server/http/exchange.ts',
            'if (!this.#response.writableFinished) this.#connection.close()',
            "if (this.method === 'POST' && Math.random() < 0.02) void Promise.reject(new TypeError('a bug'))",
          ),
        ],
      },
    ],
    checks: ['processes', 'logs', 'recovery'],
    nemeses: [],
    workloads: ['counter'],
  },
  {
    id: 'standstill',
    bugs: [
      {
        what: 'the leader commits nothing after its first entries',
        edits: [
          edit(
            'src/raft/core/replication.ts',
            'if (index <= log.commit || log.term(index) !== state.term) return',
            'if (index <= log.commit || log.term(index) !== state.term || index > 40) return',
          ),
        ],
      },
    ],
    checks: ['progress'],
    nemeses: [],
    // They only write. Reads would still be answered.
    workloads: ['leases'],
    seconds: 45,
  },
  {
    id: 'skipped-change',
    bugs: ['a cursor skips the entry after it'],
    checks: ['feed'],
    nemeses: ['kill'],
    workloads: ['feeds'],
  },
  {
    id: 'repeated-sql',
    bugs: ['a repeated SQL write is carried out again'],
    checks: ['counter'],
    nemeses: ['kill'],
    workloads: ['counter'],
  },
  {
    id: 'repeated-kv',
    bugs: ['a repeated key-value write is carried out again'],
    checks: ['answers'],
    nemeses: ['kill'],
    workloads: ['kv'],
  },
  {
    id: 'random-numbers',
    bugs: ['SQL uses its own random numbers'],
    checks: ['replicas'],
    nemeses: [],
    workloads: ['schema'],
  },
  {
    id: 'clock',
    bugs: ['SQL uses the clock of its machine'],
    checks: ['replicas'],
    nemeses: ['clocks'],
    workloads: ['schema'],
  },
  {
    id: 'failed-write',
    bugs: [
      {
        what: "the log's writes count as done when the disk refuses them",
        edits: [
          edit(
            'src/raft/log/segments/disk-files.ts',
            'if (error !== null) finish(error)',
            'if (error !== null) finish(null)',
          ),
        ],
      },
      {
        what: 'so do notes of what is applied',
        edits: [
          edit(
            'src/raft/log/applied-file.ts',
            'attempt(() => writeSync(descriptor, bytes, 0, bytes.byteLength, 0))',
            `try {
        writeSync(descriptor, bytes, 0, bytes.byteLength, 0)
      } catch {}`,
          ),
        ],
      },
    ],
    nemeses: ['disk-errors'],
    workloads: ['append', 'schema'],
  },
  {
    id: 'no-sync',
    bugs: ["the log's writes return before they are on disk"],
    nemeses: ['power'],
    workloads: ['append', 'schema'],
  },
  {
    id: 'kv-after-power',
    bugs: [
      'after a system restart the key-value store trusts its data',
      'the key-value store starts although outcomes of requests are missing',
    ],
    nemeses: ['power'],
    workloads: ['set', 'kv'],
    seconds: 60,
  },
  {
    id: 'compaction',
    bugs: ['a compaction drops entries without recording the snapshot that replaces them'],
    nemeses: ['snapshots', 'kill'],
    workloads: ['append', 'schema'],
    seconds: 60,
  },
  {
    id: 'lost-page',
    bugs: [
      {
        what: 'a checkpoint marks a slot as written that was reused while it waited for the disk',
        edits: [
          edit(
            'src/sql/pages/page-writer.ts',
            'this.#mark(run, WRITING, CLEAN)',
            'this.#marks.fill(CLEAN, run.first, run.first + run.count)',
          ),
        ],
      },
    ],
    checks: ['pages'],
    nemeses: ['checkpoints', 'outages'],
    workloads: ['pages'],
  },
  {
    id: 'rejected-retries',
    bugs: [
      {
        what: 'a rejected retry is reported as not applied',
        edits: [
          edit('src/base/chosen-ids.ts', "REJECTED_OUTCOME = 'unknown'", "REJECTED_OUTCOME = 'not-applied'"),
        ],
      },
    ],
    checks: ['set'],
    nemeses: ['fill-disks'],
    workloads: ['retries'],
  },
  {
    id: 'snapshot-order',
    bugs: ['names of snapshots are compared as text'],
    nemeses: ['snapshots', 'kill'],
    workloads: ['append', 'schema'],
    seconds: 60,
  },
]

/** Throws if there is no such mutant. */
export function editsOf({ bugs }: Proof): readonly Edit[] {
  return bugs.flatMap((bug) => {
    const { edits } = typeof bug === 'string' ? (MUTANTS.find(({ what }) => what === bug) ?? {}) : bug
    if (edits === undefined) throw new Error(`there is no mutant "${bug}"`)
    return edits
  })
}

export function describeBugs({ bugs }: Proof): string {
  return bugs.map((bug) => (typeof bug === 'string' ? bug : bug.what)).join('; ')
}
