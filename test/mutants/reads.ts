import { type Bug, edit, script, unit } from './mutant.ts'

const READS = 'src/raft/core/reads.ts'
const DRIVER = 'src/raft/driver.ts'
const DRIVER_TESTS = 'unit/raft/driver-member'
const READS_AT_FOLLOWERS = unit(
  'property/raft-driver-reads',
  'reads at a follower wait for what they must see, and for nothing else',
)
const DEPOSED_LEADER = unit(
  'cluster/deposed-leader',
  'deposed leader - answers nothing that has to be current',
)

const LEASE = 'src/raft/leader-lease.ts'
const LEASE_TESTS = 'unit/raft/leader-lease'
const PAUSED_LEADER = unit('sim/sim', 'simulation - weak reads keep their bound when leaders are paused')

const SCOPED = 'src/raft/scoped-reads.ts'
const SCOPES = 'src/cluster/state-machine/scopes.ts'
const SCOPED_TESTS = 'unit/raft/scoped-reads'
const TENANTS = unit(
  'sim/tenants',
  'simulation - with limits and deletions, replicas agree and scoped reads are linearizable',
)
const delays = (entry: string) => unit(SCOPED_TESTS, `${entry} delays the reads that it affects`)

/** Reads: B43 to B45. */
export const READ_BUGS: readonly Bug[] = [
  {
    id: 'B43',
    title: "a read before the term's first commit, or one that does not wait for the entries it must see",
    mutants: [
      {
        what: 'a new leader serves reads at the commit index it knows of',
        edits: [edit(READS, 'if (!hasCommittedInTerm(state)) {', "if (state.role !== 'leader') {")],
        caughtBy: [script('read-before-commit'), script('read-single')],
      },
      {
        what: 'a confirmed read is served before its index is applied',
        edits: [
          edit(
            'src/raft/requests.ts',
            'if (index <= machineIndex || shortcut?.(index)) done(undefined, index)',
            'if (index > 0 || machineIndex > 0 || shortcut) done(undefined, index)',
          ),
        ],
        caughtBy: [
          unit(
            DRIVER_TESTS,
            'reads - are served once everything committed when they were requested is applied',
          ),
        ],
      },
      {
        what: 'a follower serves a read before the snapshot that it has just received is restored',
        edits: [
          edit(
            'src/raft/applied-state.ts',
            'reads.confirmed(id, index, this.#index)',
            'reads.confirmed(id, index, this.#core.appliedIndex)',
          ),
        ],
        caughtBy: [
          unit('unit/raft/driver-snapshots', 'snapshot - nothing is read between receiving and restoring it'),
          READS_AT_FOLLOWERS,
        ],
      },
      {
        what: 'waiting reads are answered when a received snapshot is on disk, but not restored',
        edits: [
          edit(
            DRIVER,
            'if (write.snapshot !== undefined) this.#state.applier.installDurable(write.snapshot)',
            `if (write.snapshot !== undefined) this.#reads.applied(write.snapshot.index)
          if (write.snapshot !== undefined) this.#state.applier.installDurable(write.snapshot)`,
          ),
        ],
        caughtBy: [READS_AT_FOLLOWERS],
      },
      {
        what: 'a read does not wait for the entries of its own namespace',
        edits: [edit(SCOPED, 'last(keyOf(machine, namespace))', 'last(keyOf(namespace))')],
        caughtBy: [delays('a SQL write'), TENANTS],
      },
      {
        what: 'a read does not wait for the entries of _system',
        edits: [
          edit(SCOPES, "namespace === SYSTEM_NAMESPACE ? 'all'", "namespace === SYSTEM_NAMESPACE ? 'none'"),
        ],
        caughtBy: [delays('a write to _system'), TENANTS],
      },
      {
        what: 'a read does not wait for a branch that replaces its database',
        edits: [
          edit(
            SCOPES,
            "command.load.step === 'commit' ?",
            "command.load.step === 'commit' && command.load.content !== 'branch' ?",
          ),
        ],
        caughtBy: [delays('a branch'), TENANTS],
      },
      {
        what: 'a read does not wait for the deletion of its namespace',
        edits: [edit(SCOPES, "    case 'digest':\n", "    case 'namespace':\n    case 'digest':\n")],
        caughtBy: [delays('a deletion')],
      },
      {
        what: 'a read does not wait for a SQL write that has messages',
        edits: [
          edit(SCOPES, 'return commandScope(command.entry)', 'return keysScope(command.messages.namespace)'),
        ],
        caughtBy: [delays('a SQL write with messages'), TENANTS],
      },
      {
        what: 'a read of keys does not wait for their expiry',
        edits: [edit(SCOPES, "return { machine: 'kv' }", "return 'none'")],
        caughtBy: [delays('expiry')],
      },
      {
        what: 'a SQL read is served when the key-value store has applied its index',
        edits: [edit(SCOPES, "machine === 'kv' ? kv.appliedIndex", "machine !== '' ? kv.appliedIndex")],
        caughtBy: [
          unit(SCOPED_TESTS, 'keys can be read as soon as the store has applied its part of a batch'),
          TENANTS,
        ],
      },
      {
        what: 'entries that have not reached a follower yet are taken for those of other namespaces',
        edits: [
          edit(SCOPED, 'this.#examinedIndex + 1) return false', 'this.#examinedIndex + 1) return true'),
        ],
        caughtBy: [unit(SCOPED_TESTS, 'a read waits for entries that have not arrived yet')],
      },
      {
        what: 'a read skips entries while the state is lost or being replaced',
        edits: [
          edit(
            'src/raft/applied-state.ts',
            '(this.resumed ? this.#index : undefined)',
            'Math.max(0, this.#index)',
          ),
        ],
        caughtBy: [
          unit(SCOPED_TESTS, 'nothing is read until a snapshot that replaces examined entries is restored'),
        ],
      },
    ],
  },
  {
    id: 'B44',
    title: 'a leader that was paused or cut off answers with old state',
    mutants: [
      {
        what: 'a leader confirms its own reads',
        edits: [
          edit(
            READS,
            'id === state.id ? state.readRound : (state.progress.get(id)?.ackedRound ?? 0),',
            'id !== undefined ? state.readRound : 0,',
          ),
        ],
        caughtBy: [script('read-isolated-leader'), script('read-no-lease')],
      },
      {
        what: 'any answer confirms the latest round',
        edits: [
          edit(
            'src/raft/core/core.ts',
            `    if (message.round > progress.ackedRound) {
      progress.ackedRound = message.round`,
            `    if (state.readRound > progress.ackedRound) {
      progress.ackedRound = state.readRound`,
          ),
        ],
        caughtBy: [script('read-late-answer'), script('read-sharing')],
      },
      {
        what: 'a read joins a round that was already sent',
        edits: [
          edit(
            READS,
            '  state.readRound++\n',
            '  if (state.readRound === 0 || state.reads.length === 1) state.readRound++\n',
          ),
        ],
        caughtBy: [script('read-sharing')],
      },
      {
        what: "a leader answers a follower's question at once",
        edits: [
          edit(
            READS,
            'enqueue(state, message.from, message.id)',
            'respond(state, message.from, { id: message.id, index: Math.max(state.log.commit, 1), reject: false })',
          ),
        ],
        caughtBy: [script('read-follower-of-five')],
      },
      {
        what: 'an answer to a question from before a restart confirms a later read',
        edits: [
          edit(DRIVER, 'new ReadRequests(components.prng.nextUint32() * 2 ** 20)', 'new ReadRequests(0)'),
        ],
        caughtBy: [unit(DRIVER_TESTS, 'reads - get different numbers after each restart')],
      },
      {
        what: 'the key-value store of a deposed leader answers linearizable reads by itself',
        edits: [
          edit(
            'src/services/kv/storage-service.ts',
            "await router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read')",
            `if (!consensus.isLeader)
          await router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read')`,
          ),
        ],
        caughtBy: [DEPOSED_LEADER],
      },
      {
        what: 'the SQL databases of a deposed leader answer linearizable reads by themselves',
        edits: [
          edit(
            'src/services/sql/local-reads.ts',
            "await router.attempt((left) => consensus.readIndex(left, scope), { ...limits, timeoutMs }, 'read')",
            `if (!consensus.isLeader)
      await router.attempt((left) => consensus.readIndex(left, scope), { ...limits, timeoutMs }, 'read')`,
          ),
        ],
        caughtBy: [DEPOSED_LEADER],
      },
    ],
  },
  {
    id: 'B45',
    title: 'a lease, or the freshness of a read, is measured by the wrong clock',
    mutants: [
      {
        what: 'a paused leader serves weak reads, because its lease never ends',
        edits: [edit(LEASE, 'return this.#endsMs - nowMs', 'return this.#durationMs + 0 * nowMs')],
        caughtBy: [
          unit(LEASE_TESTS, 'lease - needs a quorum, and ends after an election timeout even without a tick'),
          PAUSED_LEADER,
        ],
      },
      {
        what: 'the lease for weak reads counts from the arrival of a response',
        edits: [
          edit(LEASE, 'this.#endsMs = next.endsMs', 'this.#endsMs = nowMs + this.#durationMs'),
          edit(LEASE, '(this.#rounds[0]?.endsMs ?? nowMs) < nowMs', 'this.#rounds.length > 100'),
        ],
        caughtBy: [
          unit(LEASE_TESTS, 'lease - counts from when the heartbeat was sent, not from its response'),
          PAUSED_LEADER,
        ],
      },
      {
        what: "an I/O worker's permit for weak reads outlasts the lease",
        edits: [edit('src/services/sql/lookups.ts', 'leaseMs >= LOOKUP_PERMIT_MS', 'leaseMs > 0')],
        caughtBy: [
          unit(
            'cluster/worker-reads',
            'with a lease of 99 ms, weak reads get no permit, and take 0 read indexes',
          ),
        ],
      },
      {
        what: "the driver's clock is the wall clock",
        edits: [edit('src/cluster/clock.ts', 'now: () => performance.now()', 'now: () => Date.now()')],
        caughtBy: [unit('unit/cluster/clock', 'clock - setting the wall clock does not change it')],
      },
      {
        what: 'the time since the last sign of the leader is measured by the wall clock',
        edits: [
          edit(DRIVER, 'this.#lastContact = this.#components.clock.now()', 'this.#lastContact = Date.now()'),
          edit(
            DRIVER,
            ': this.#components.clock.now() - this.#lastContact',
            ': Date.now() - this.#lastContact',
          ),
        ],
        caughtBy: [
          unit(
            DRIVER_TESTS,
            "status - the time since the last sign of the leader follows the driver's clock",
          ),
        ],
      },
    ],
    open:
      '`freshness_strict` compares the wall clock of the leader with that of this node, because the API it comes ' +
      'from defines it so (src/services/sql/local-reads.ts); linearizable reads use no clock.',
  },
]
