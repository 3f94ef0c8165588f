import { type Bug, edit, unit } from './mutant.ts'

const FOUNDING = 'src/cluster/membership/bootstrap.ts'
const FOUNDING_TESTS = 'unit/cluster/membership/bootstrap'
const CHANGES = 'src/cluster/membership/cluster-changes.ts'
const CHANGES_TESTS = 'unit/cluster/membership/cluster-changes'
const LOADS = 'src/sql/engine/staged-loads.ts'
const LOADS_TESTS = 'unit/sql/loads'
const QUEUE = 'src/services/queue/queued-writes.ts'
const WRITER = 'src/services/queue/queue-writer.ts'
const QUEUE_TESTS = 'unit/services/queue/queued-writes'
const SENDER = 'src/feeds/cdc/change-sender.ts'
const SENDER_TESTS = 'unit/feeds/cdc/change-sender'
const CAPTURE_TESTS = 'unit/sql/changes/changes'
const OLD_FAILURES = unit(
  'unit/sql/legacy/released-failures',
  'the logs of 0.2.0 - replay on a warm replica as on one of 0.2.0 that has just started',
)
const RUNNER = 'src/sql/statements/statement-runner.ts'
const LIMIT_TESTS = 'unit/sql/sqlite/execution-limit'
const MEMORY_TESTS = 'unit/sql/out-of-memory'
const PRINCIPAL = 'src/api/access/principal.ts'
const PRINCIPAL_CODEC = 'src/cluster/codec/principal-codec.ts'
const FORWARDED_TESTS = 'unit/cluster/log/forwarded'
const VERSIONS = 'src/sql/pages/versions.ts'
const CHECKPOINT_TESTS = 'property/sql-checkpoints'
const CONTINUES_FROM_CHECKPOINT =
  'a restart continues from the last checkpoint - whatever a crash left of later writes'
const MOVED_PAGES =
  'pages that move to the front - change for nobody, and a restart finds them where they were'
const OWN_SNAPSHOT_TESTS = 'unit/cluster/state-machine/own-snapshots'
const PAGE_WRITER = 'src/sql/pages/page-writer.ts'
const PAGE_STORE = 'src/sql/pages/page-store.ts'
const RETIRED_SLOTS = 'src/sql/pages/retired-slots.ts'
/** A title of tests in `VERSIONS_TESTS`, after where the pages are. */
const NO_VERSION_CHANGES = 'no version changes while somebody may read it, and each reader sees its own'
const VERSIONS_TESTS = 'property/sql-versions'
const READERS_TESTS = 'unit/sql/readers'
const POOL_TESTS = 'property/sql-reader-pool'
const RELEASED_TESTS = 'cluster/released-data'
const OWN_STATE = 'src/cluster/log/read-readiness.ts'
const OWN_STATE_TESTS = 'unit/cluster/log/read-readiness'
const DRIVER = 'src/raft/driver.ts'
const NOTED = 'src/raft/applied-state.ts'
const RESUME_TESTS = 'unit/raft/resume'
const DAMAGE_TESTS = 'unit/kv/damage'
const REPAIR = 'src/kv/machine/repair.ts'
const KEY_SOURCE = 'src/feeds/keys/key-feeds.ts'
const REPAIR_TESTS = 'unit/kv/machine/repair'
const FEED_TESTS = 'sim/feeds'
const ROW_FEED_TEST = 'simulation - followers of rows hear of every change once and in order'
const MESSAGES_TEST = 'simulation - messages of transactions are delivered if these succeed, and only then'
const FEED_TEST = 'simulation - followers of keys and topics hear of every change once and in order'

/** Promises of the API beyond consensus: R1 to R13. */
export const RULES: readonly Bug[] = [
  {
    id: 'R1',
    title: 'nodes that are started together found two clusters',
    mutants: [
      {
        what: 'the expected number of nodes is enough, even if it is not a majority',
        edits: [edit(FOUNDING, ' && 2 * consenting > elsewhere + itself', '')],
        caughtBy: [unit(FOUNDING_TESTS, 'founding - without any address given, it founds nothing')],
      },
      {
        what: 'a majority is enough, even if more nodes are expected',
        edits: [edit(FOUNDING, 'others.length + 1 >= this.#init.expect && ', '')],
        caughtBy: [
          unit(
            FOUNDING_TESTS,
            'founding - a majority of the given addresses is not enough if more nodes are expected',
          ),
        ],
      },
      {
        what: 'a node consents to another founding although it claims one itself',
        edits: [
          edit(
            FOUNDING,
            'if (this.#claim !== undefined || this.#consent !== undefined) return',
            'if (this.#consent !== undefined) return',
          ),
        ],
        caughtBy: [
          unit(FOUNDING_TESTS, 'founding - while it claims the cluster itself, it consents to no other'),
        ],
      },
      {
        what: 'a node consents again before it is released',
        edits: [
          edit(
            FOUNDING,
            'if (this.#claim !== undefined || this.#consent !== undefined) return',
            'if (this.#claim !== undefined) return',
          ),
        ],
        caughtBy: [
          unit(
            FOUNDING_TESTS,
            'founding - a claim that arrives after a later one of the same node does not affect it',
          ),
        ],
      },
      {
        what: 'a node repeats a claim with the same id',
        edits: [edit(FOUNDING, 'const clusterId = newId()', 'const clusterId = self.id')],
        caughtBy: [unit(FOUNDING_TESTS, 'founding - an id without enough consents is never claimed again')],
      },
      {
        what: "a node's consent counts once per address",
        edits: [edit(FOUNDING, 'answer.peerId === peerId && ', '')],
        caughtBy: [unit(FOUNDING_TESTS, 'founding - one node at two addresses consents once')],
      },
      {
        what: 'a founder founds the cluster before it has recorded that',
        edits: [
          edit(
            FOUNDING,
            '    await this.#components.store.writeBootstrap({ clusterId, founder: self.peerId, address: self.address })\n',
            '',
          ),
        ],
        caughtBy: [unit(FOUNDING_TESTS, 'founding - an address that leads back to the node is its own')],
      },
      {
        what: 'a consent is taken back in memory only',
        edits: [edit(FOUNDING, '      await this.#components.store.writeBootstrap(undefined)\n', '')],
        caughtBy: [
          unit(
            FOUNDING_TESTS,
            'founding - its consent is taken back on disk, too, once the founder releases it',
          ),
        ],
      },
    ],
  },
  {
    id: 'R2',
    title: 'a leader removes members that are needed, or not gone',
    mutants: [
      {
        what: 'a leader without confirmation removes silent members',
        edits: [edit(CHANGES, '    await this.#components.consensus.readIndex(limits)\n', '')],
        caughtBy: [
          unit(
            CHANGES_TESTS,
            'reaping - not by a leader without the confirmation of a majority of all nodes',
          ),
        ],
      },
      {
        what: 'no check that an answering majority remains',
        edits: [edit(CHANGES, '    await this.checkLeaving(id, limits)\n', '')],
        caughtBy: [unit(CHANGES_TESTS, 'reaping - not if no majority of answering nodes would be left')],
      },
      {
        what: 'a member heard from recently counts as answering',
        edits: [edit(CHANGES, ' || !answering.has(voter)', '')],
        caughtBy: [unit(CHANGES_TESTS, 'reaping - not if no majority of answering nodes would be left')],
      },
      {
        what: 'the silence of a member that left is held against it when it joins again',
        edits: [
          edit(
            'src/cluster/membership/reaper.ts',
            'if (!members.some((member) => member.id === id)) this.#silentSince.delete(id)',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'unit/cluster/membership/reaper',
            'reaper - leaving and joining again restarts the silence, heard of or not',
          ),
        ],
      },
    ],
  },
  {
    id: 'R3',
    title: 'a load is half done, or not the same on all replicas',
    mutants: [
      {
        what: 'a piece is accepted although an earlier one is missing',
        edits: [edit(LOADS, "    if (offset > file.size) return 'a piece before this one is missing'\n", '')],
        caughtBy: [
          unit(LOADS_TESTS, 'repeated pieces do nothing; gaps, overlaps and unknown loads are errors'),
        ],
      },
      {
        what: 'a load completes before all of it has arrived',
        edits: [
          edit(LOADS, "    if (file.size !== offset) return 'a piece before the last is missing'\n", ''),
        ],
        caughtBy: [
          unit(LOADS_TESTS, 'repeated pieces do nothing; gaps, overlaps and unknown loads are errors'),
        ],
      },
      {
        what: 'a replica that restores a snapshot keeps loads that are not in it',
        edits: [edit(LOADS, '    for (const loadId of [...this.#loads.keys()]) this.abort(loadId)\n', '')],
        caughtBy: [
          unit(LOADS_TESTS, 'a snapshot without loads - removes those of the replica it is restored to'),
        ],
      },
    ],
  },
  {
    id: 'R4',
    title: 'queued writes are written twice, out of order, or reported before they are written',
    mutants: [
      {
        what: 'every attempt at a batch is a new request',
        edits: [
          edit(
            WRITER,
            'return await write.attempt({',
            'return await database.repeatable(statements, options, counts).attempt({',
          ),
        ],
        caughtBy: [unit(QUEUE_TESTS, 'lost answer - is requested again')],
      },
      {
        what: 'a batch that may have been applied is split',
        edits: [
          edit(WRITER, " && error.outcome === 'not-applied' && batch.length > 1", ' && batch.length > 1'),
        ],
        caughtBy: [
          unit(
            QUEUE_TESTS,
            'a batch whose outcome is no longer known - is not split: some of it would be written twice',
          ),
        ],
      },
      {
        what: 'a batch starts before the previous one has ended',
        edits: [
          edit(
            QUEUE,
            'if (this.#isWriting || first === undefined) return',
            'if (first === undefined) return',
          ),
        ],
        caughtBy: [
          unit(QUEUE_TESTS, 'no leader - the same write is tried again, and later ones wait for it'),
        ],
      },
      {
        what: 'small requests overtake waiting large ones',
        edits: [
          edit(QUEUE, 'this.#waiters.length === 0 && this.#hasRoomFor(request)', 'this.#hasRoomFor(request)'),
        ],
        caughtBy: [
          unit(QUEUE_TESTS, 'full in bytes - a small request does not overtake a large one that waits'),
        ],
      },
      {
        what: 'a write is reported as done when its batch starts',
        edits: [
          edit(
            QUEUE,
            '    void this.#writer\n',
            '    for (const { written } of batch as Item[]) written.resolve()\n    void this.#writer\n',
          ),
        ],
        caughtBy: [
          unit(QUEUE_TESTS, 'refused batch - is split; only requests refused by themselves are given up'),
        ],
      },
      {
        what: 'a node stops with the first batch',
        edits: [
          edit(
            QUEUE,
            'if (this.#isStopping && this.#items.length === 0) this.#emptied.resolve()',
            'if (this.#isStopping) this.#emptied.resolve()',
          ),
        ],
        caughtBy: [unit(QUEUE_TESTS, 'graceful - batch after batch, until all is written')],
      },
      {
        what: "writes of several callers use the first one's permissions",
        edits: [
          edit('src/services/queue/queue-writer.ts', ' && isSamePrincipal(a.principal, b.principal)', ''),
        ],
        caughtBy: [
          unit(QUEUE_TESTS, 'callers - a batch has one caller and namespace; a named request goes alone'),
        ],
      },
    ],
  },
  {
    id: 'R5',
    title: 'a change is not reported, or an undone one is',
    mutants: [
      {
        what: 'a batch counts as delivered once it is sent',
        edits: [
          edit(
            SENDER,
            '      const sending = this.#deliver(messages, after, signal)\n',
            '      this.#cursor.advance(last)\n      const sending = this.#deliver(messages, after, signal)\n',
          ),
        ],
        caughtBy: [
          unit(
            SENDER_TESTS,
            'change sender - a change that did not arrive during a handover is not recorded as delivered',
          ),
        ],
      },
      {
        what: 'a batch that did not arrive is never sent again',
        edits: [edit(SENDER, 'if (!(await sending)) continue', 'await sending')],
        caughtBy: [
          unit(
            SENDER_TESTS,
            'change sender - a change that did not arrive during a handover is not recorded as delivered',
          ),
        ],
      },
      {
        what: "a new leader starts before it has applied its predecessor's progress",
        edits: [edit(SENDER, '    await caughtUp(signal)\n', '    void caughtUp\n')],
        caughtBy: [
          unit(
            SENDER_TESTS,
            'change sender - a new leader starts once it has applied the progress of its predecessors',
          ),
        ],
      },
      {
        what: 'the changes of a failed statement are reported',
        edits: [edit(RUNNER, 'connection.hasChangedSince(this.#segmentBegun) : guess()', 'true : true')],
        caughtBy: [unit(CAPTURE_TESTS, 'changes - undone changes are not reported')],
      },
      {
        what: 'a limited statement counts as done though its commit fails',
        edits: [
          edit('src/sql/sqlite/connection.ts', '    this.sticky = { ...this.sticky, changes: 0n }\n', ''),
        ],
        caughtBy: [OLD_FAILURES],
      },
      {
        what: 'undelivered changes are missing from snapshots',
        edits: [
          edit(
            'src/sql/engine/replicated-state.ts',
            'changes: this.captures.changes.snapshot()',
            'changes: new Captures().changes.snapshot()',
          ),
        ],
        caughtBy: [unit(CAPTURE_TESTS, 'changes - are part of a snapshot, and of the digest')],
      },
    ],
  },
  {
    id: 'R6',
    title: 'a backup lacks acknowledged data, or a restore replaces existing data',
    mutants: [
      {
        what: 'a backup contains only what is already applied',
        edits: [edit('src/services/sql/backups.ts', 'else await this.#catchUp(options)', '')],
        caughtBy: [
          unit(
            'unit/services/sql/backups',
            'backup - is taken once everything acknowledged before is applied here',
          ),
        ],
      },
      {
        what: 'a backup is restored into a cluster with data',
        edits: [edit('src/backup/first-start/auto-restore.ts', '!isLeader() || isFilled', '!isLeader()')],
        caughtBy: [
          unit(
            'unit/backup/first-start/auto-restore',
            'automatic restore - not into a cluster in use: {"hasData":true}',
          ),
        ],
      },
    ],
  },
  {
    id: 'R7',
    title: 'a limit ends a statement on some replicas only, or leaves half of it',
    mutants: [
      {
        what: "an entry with a limit starts with its connection's caches",
        edits: [edit('src/sql/engine/command-run.ts', 'isExact || traits.usesSession', 'traits.usesSession')],
        caughtBy: [unit(LIMIT_TESTS, 'end statements that exceed them, and only those')],
      },
      {
        what: 'the partial changes of an ended statement stay',
        edits: [
          edit(
            'src/sql/legacy/stand-alone.ts',
            'if (error instanceof Interrupted) connection.rollBack()',
            'if (error instanceof Interrupted) commit(connection, undefined)',
          ),
        ],
        caughtBy: [OLD_FAILURES],
      },
      {
        what: 'a statement that may exceed the limit by an estimate is not checked exactly',
        edits: [
          edit(
            'src/sql/sqlite/execution-guard.ts',
            'const ESTIMATE_FACTOR = 4',
            'const ESTIMATE_FACTOR = 1 / 4',
          ),
        ],
        caughtBy: [unit(LIMIT_TESTS, 'are the same whatever an estimate says')],
      },
      {
        what: 'an entry runs again on top of its own changes',
        edits: [
          edit(
            'src/sql/engine/command-run.ts',
            'this.undoPoint.revert(isSound)',
            'this.#database.dropSession()',
          ),
        ],
        caughtBy: [unit(LIMIT_TESTS, 'end statements that exceed them, and only those')],
      },
      {
        what: 'a request that is rejected keeps all but its last statement',
        edits: [edit('src/sql/engine/command-run.ts', 'featureLevel < DETERMINISM_LEVEL', 'true')],
        caughtBy: [unit('unit/sql/undo-point', 'leaves nothing of a request with a broken rule')],
      },
      {
        what: 'if the system refuses memory, the statement fails',
        edits: [
          edit('src/sql/engine/undo-point.ts', 'if (!session.canGrowToMaximum()) throw', 'if (false) throw'),
        ],
        caughtBy: [
          unit(MEMORY_TESTS, 'the system refuses memory - is fatal, as another replica may have it'),
        ],
      },
      {
        what: 'a failed statement whose budget is counted exactly keeps its earlier rows',
        edits: [
          edit(
            RUNNER,
            "if (this.#connection.tracksChanges || segment.effect === 'read'",
            "if (segment.effect === 'read'",
          ),
        ],
        caughtBy: [
          unit(
            'property/sql-failures',
            'have the results, rows and captured changes of plain SQLite on every replica',
          ),
        ],
      },
      {
        what: 'the caches of a replica decide what a failed statement of an old entry keeps',
        edits: [
          edit(
            'src/sql/engine/legacy/attempts.ts',
            'if (mayDependOnWarmth(command, database.session?.connection, results))',
            'if (false as boolean)',
          ),
        ],
        caughtBy: [OLD_FAILURES],
      },
    ],
  },
  {
    id: 'R8',
    title: 'a caller exceeds its permissions',
    mutants: [
      {
        what: 'one of several permissions is enough',
        edits: [edit(PRINCIPAL, 'permissions.every((permission)', 'permissions.some((permission)')],
        caughtBy: [
          unit(FORWARDED_TESTS, 'caller - needs every permission, and the correct password'),
          unit('unit/server/rqlite/permission', 'POST /db/request - is for ["both","admin"]'),
        ],
      },
      {
        what: 'a user can continue with a password that was changed at the leader',
        edits: [
          edit(
            PRINCIPAL,
            "isSameDigest(passwordDigest(user?.password ?? '', salt), digest) ? user : undefined",
            'user',
          ),
        ],
        caughtBy: [unit(FORWARDED_TESTS, 'caller - needs every permission, and the correct password')],
      },
      {
        what: 'a caller without credentials has the rights of the node that was asked',
        edits: [edit(PRINCIPAL_CODEC, 'return { principal: WirePrincipal.encode({}) }', 'return {}')],
        caughtBy: [
          unit(FORWARDED_TESTS, 'caller - one without credentials is anonymous, not the node itself'),
        ],
      },
      {
        what: 'incomplete credentials count as none',
        edits: [
          edit(
            PRINCIPAL_CODEC,
            'if (username === undefined && password === undefined) return',
            'if (username === undefined || password === undefined) return',
          ),
        ],
        caughtBy: [unit(FORWARDED_TESTS, 'caller - incomplete credentials do not count as none')],
      },
      {
        what: 'a read replica gives itself a vote',
        edits: [
          edit(
            'src/cluster/membership/join-responder.ts',
            'if (known.voter !== voter) this.#checkPermission(request)',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'unit/cluster/membership/join-responder-votes',
            'join responder - a read replica becomes a voter only with the right to join as one',
          ),
        ],
      },
    ],
  },
  {
    id: 'R9',
    title: 'a read sees a different state than it should',
    mutants: [
      {
        what: 'memory of a version in use is reused',
        edits: [
          edit(
            VERSIONS,
            'return this.#readers.inUse.find((version) => born <= version && version < died)',
            'return undefined',
          ),
        ],
        caughtBy: [unit(VERSIONS_TESTS, `in memory - ${NO_VERSION_CHANGES}`)],
      },
      {
        what: 'memory of the version for new readers is reused',
        edits: [
          edit(VERSIONS, 'return died > this.#readers.newest && born <= this.#published', 'return false'),
        ],
        caughtBy: [unit(VERSIONS_TESTS, `in memory - ${NO_VERSION_CHANGES}`)],
      },
      {
        what: 'the memory of pages that went to disk is reused while somebody reads them there',
        edits: [
          edit(
            'src/sql/pages/shared-memory.ts',
            'memory.length === bytes && !versions.isRead(born, died)',
            'memory.length === bytes',
          ),
        ],
        caughtBy: [unit(VERSIONS_TESTS, `mostly on disk - ${NO_VERSION_CHANGES}`)],
      },
      {
        what: 'the pages of a replaced file are reused while somebody reads them',
        edits: [
          edit(
            RETIRED_SLOTS,
            'versions.isReachable(0, died) || versions.holder(0, died)',
            'versions.holder(0, died)',
          ),
        ],
        caughtBy: [
          unit(VERSIONS_TESTS, 'the pages of a replaced file stay for readers that start before they know'),
        ],
      },
      {
        what: 'a page that went to disk is still written in memory',
        edits: [
          edit(
            PAGE_STORE,
            'if (!this.isNew(slot) || !this.pages.isInMemory(slot)) return false',
            'if (!this.isNew(slot)) return false',
          ),
        ],
        caughtBy: [unit(VERSIONS_TESTS, `mostly on disk - ${NO_VERSION_CHANGES}`)],
      },
      {
        what: 'what the disk returns is not checked',
        edits: [
          edit(
            'src/sql/pages/pages.ts',
            'if (pageChecksum(page, slot) === this.sumOf(slot)) return',
            'if (this.sumOf(slot) !== undefined) return',
          ),
        ],
        caughtBy: [
          unit(
            VERSIONS_TESTS,
            'a disk that flips, loses or misplaces pages is noticed: nobody reads wrong bytes',
          ),
        ],
      },
      {
        what: 'a reader keeps using its outdated cache',
        edits: [
          edit('src/sql/pages/file-view.ts', 'this.#changeCounter = (this.#changeCounter + 1) >>> 0', ''),
        ],
        caughtBy: [unit(READERS_TESTS, 'sees each version, whatever is in its cache')],
      },
      {
        what: 'a write is answered before readers know of it',
        edits: [
          edit(
            'src/sql/threads/worker-host.ts',
            'if (published !== undefined) responses.unshift({ published })',
            'if (published !== undefined) setImmediate(() => this.#post([{ published }], []))',
          ),
        ],
        caughtBy: [unit(READERS_TESTS, 'a read that follows a write sees it')],
      },
      {
        what: 'a thread that falls far behind is only told about the newest versions',
        edits: [
          edit(
            'src/sql/threads/version-feed.ts',
            'if (file === undefined || isWhole) {',
            'if (file === undefined || isWhole || true) {',
          ),
        ],
        caughtBy: [unit(POOL_TESTS, 'a thread that missed 257 versions reads the newest one')],
      },
      {
        what: "only the first of a thread's pending versions counts as in use",
        edits: [
          edit(
            'src/sql/threads/reader-thread.ts',
            'for (const { version } of this.#given) versions.add(version)',
            'for (const { version } of this.#given.slice(0, 1)) versions.add(version)',
          ),
        ],
        caughtBy: [unit(POOL_TESTS, 'a busy thread can still read its versions after many more are written')],
      },
    ],
  },
  {
    id: 'R10',
    title: 'a restarted node answers with old data',
    mutants: [
      {
        what: 'pages are overwritten that the last checkpoint needs',
        edits: [
          edit(PAGE_STORE, '        this.versions.pin(version)\n        this.#durable.push(version)', ''),
        ],
        caughtBy: [unit(CHECKPOINT_TESTS, CONTINUES_FROM_CHECKPOINT)],
      },
      {
        what: 'the old place of a page that moved is used again while a checkpoint needs it',
        edits: [edit(PAGE_STORE, 'if (born === died)', 'if (born === died || slot >= this.endSlot)')],
        caughtBy: [unit(CHECKPOINT_TESTS, MOVED_PAGES)],
      },
      {
        what: 'a page that moved is changed for all files that share it',
        edits: [
          edit(PAGE_STORE, 'this.versions.close() // so that a write to one file copies the shared page', ''),
        ],
        caughtBy: [unit(CHECKPOINT_TESTS, MOVED_PAGES)],
      },
      {
        what: 'a checkpoint is stored before its pages',
        edits: [edit(PAGE_WRITER, 'await disk.sync() // also covers slabs evicted meanwhile', '')],
        caughtBy: [unit(CHECKPOINT_TESTS, CONTINUES_FROM_CHECKPOINT)],
      },
      {
        what: 'a checkpoint has later content of its pages',
        // Either guard alone prevents the loss.
        edits: [
          edit(PAGE_STORE, '(this.#born[slot] as number) <= version', 'true || slot > version'),
          edit(
            PAGE_WRITER,
            'if (this.#marks[slot] === from) this.#marks[slot] = to',
            'this.#marks[slot] = to',
          ),
        ],
        caughtBy: [
          unit(
            CHECKPOINT_TESTS,
            'a page that changes while a checkpoint is written - the next one has its last content',
          ),
        ],
      },
      {
        what: 'the copy of the key-value store belongs to a later entry than the databases',
        edits: [
          edit(
            'src/cluster/state-machine/state-machine.ts',
            'if (isOwn) throw storeLost(this.#kv.appliedIndex, kvAppliedIndex)',
            'if (isOwn) return',
          ),
        ],
        caughtBy: [unit(OWN_SNAPSHOT_TESTS, 'a store that is behind the databases - is not continued from')],
      },
      {
        what: 'a node is read while it replays its log',
        edits: [edit(OWN_STATE, 'if (!consensus.readable)', 'if (consensus.readable)')],
        caughtBy: [
          unit(
            OWN_STATE_TESTS,
            'resumed - waits as long as the caller does, and says why there is no answer',
          ),
        ],
      },
      {
        what: 'a new leader is read before it has what was acknowledged',
        edits: [
          edit(
            DRIVER,
            "core?.role === 'leader' && core.termAt(this.#state.index) === core.term",
            "core?.role === 'leader'",
          ),
        ],
        caughtBy: [
          unit(
            RESUME_TESTS,
            'inherited - once it has applied everything its predecessors had committed, and only while it leads',
          ),
        ],
      },
      {
        what: 'progress is recorded only after clients could see the entries',
        edits: [
          edit(
            NOTED,
            'if (index > resumeIndex()) note.write({ index, term })',
            'if (index > resumeIndex()) setTimeout(() => note.write({ index, term }))',
          ),
        ],
        caughtBy: [unit(RESUME_TESTS, 'note - is written before the state machine gets the entries')],
      },
      {
        what: 'a node that crashes during a replay forgets its progress',
        edits: [edit(NOTED, 'if (index > resumeIndex()) note', 'note')],
        caughtBy: [
          unit(RESUME_TESTS, 'resume - a node that crashes again while resuming still knows where it was'),
        ],
      },
      {
        what: 'the entry at the recorded index counts as committed without comparing its term',
        edits: [
          edit(
            'src/raft/core/state.ts',
            'this.log.matches(committed.index, committed.term)',
            'committed.index <= this.log.lastIndex',
          ),
        ],
        caughtBy: [
          unit(RESUME_TESTS, 'resume - a note about entries missing from the log proves nothing: 5/2'),
        ],
      },
    ],
  },
  {
    id: 'R11',
    title: 'damaged data of the key-value store is used',
    mutants: [
      {
        what: 'checksums of records are written and never compared',
        edits: [
          edit('src/kv/record.ts', 'if (readUint32(record, 0) !== crcOf(key, record)) return undefined', ''),
        ],
        caughtBy: [
          unit(DAMAGE_TESTS, 'a byte of the value - no read returns it, and nothing is derived from it'),
          unit(DAMAGE_TESTS, "another key's record - no read returns it, and nothing is derived from it"),
        ],
      },
      {
        what: 'a snapshot is taken although keys are missing',
        edits: [edit('src/kv/machine/state-view.ts', 'if (sum !== entriesSum)', 'if (view === undefined)')],
        caughtBy: [
          unit(DAMAGE_TESTS, 'a key is gone - is noticed when everything is read, now and after a restart'),
        ],
      },
      {
        what: 'a comparison uses a damaged value',
        edits: [
          edit(
            'src/kv/machine/touched-key.ts',
            'if (this.present && found !== this.record)',
            'if (this.written)',
          ),
        ],
        caughtBy: [unit(DAMAGE_TESTS, 'a key is gone - is noticed by a comparison soon after')],
      },
      {
        what: 'a rebuilt store lacks the entries after its snapshot',
        edits: [edit(REPAIR, 'for (const item of items(index))', 'for (const item of items(0))')],
        caughtBy: [unit(REPAIR_TESTS, 'get - reports the damage, and soon returns what was written')],
      },
      {
        what: 'changes continue while the store is rebuilt',
        edits: [
          edit(
            REPAIR,
            `    for (let isFirst = true; ; isFirst = false) {
      while (this.#repairing !== undefined) await this.#repaired()`,
            '    for (let isFirst = true; ; isFirst = false) {',
          ),
        ],
        caughtBy: [
          unit(REPAIR_TESTS, 'apply - changes wait while a read triggers a repair, and nothing is lost'),
        ],
      },
    ],
  },
  {
    id: 'R12',
    title: 'replaying an old log gives different data',
    mutants: [
      {
        what: 'the newest rules also apply to entries made by the first ones',
        edits: [
          edit(
            'src/sql/engine/command-traits.ts',
            'const isFirstLevel = (command.featureLevel ?? FIRST_LEVEL) === FIRST_LEVEL',
            'const isFirstLevel = (command.featureLevel ?? FIRST_LEVEL) < FIRST_LEVEL',
          ),
        ],
        caughtBy: [unit(RELEASED_TESTS, 'the log gives the same result, applied entry by entry')],
      },
      {
        what: 'requests under the first rules do not expire by their time',
        edits: [edit('src/raft/dedup/dedup-table.ts', 'this.#forget(tag.timeMs)', 'this.#forget(0)')],
        caughtBy: [unit(RELEASED_TESTS, 'the log gives the same result, applied entry by entry')],
      },
    ],
  },
  {
    id: 'R13',
    title: 'followers miss changes, or receive them twice',
    mutants: [
      {
        what: 'a cursor skips the entry after it',
        edits: [edit(KEY_SOURCE, 'after: { index: after }', 'after: { index: after + 1 }')],
        caughtBy: [unit(FEED_TESTS, FEED_TEST)],
      },
      {
        what: 'the event at a cursor is sent again',
        edits: [
          edit('src/feeds/core/history-part.ts', '.index <= index) low', '.index < index) low'),
          edit(KEY_SOURCE, 'after: { index: after }', 'after: { index: after - 1 }'),
        ],
        caughtBy: [unit(FEED_TESTS, FEED_TEST)],
      },
      {
        what: 'rows that changed in the newest entry are left out',
        edits: [edit('src/feeds/rows/row-source.ts', 'index <= through', 'index < through')],
        caughtBy: [unit(FEED_TESTS, ROW_FEED_TEST)],
      },
      {
        what: 'a restored history of rows lacks its newest entry',
        edits: [
          edit(
            'src/sql/changes/row-history.ts',
            'new RowHistory(completeSince, leftMs, entries)',
            'new RowHistory(completeSince, leftMs, [...entries].slice(0, -1))',
          ),
        ],
        caughtBy: [unit(FEED_TESTS, ROW_FEED_TEST)],
      },
      {
        what: 'a topic continues after the whole entry, even if only a part of it was read',
        edits: [
          edit(
            'src/kv/streams/read-stream.ts',
            'if (after.offset !== undefined) return Math.min(after.offset + 1, next)',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/durable-topics',
            'kept topics - messages of a transaction are stored if it succeeds, once',
          ),
        ],
      },
      {
        what: 'messages are stored although their transaction has failed',
        edits: [
          edit(
            'src/cluster/state-machine/state-machine.ts',
            'return isStored ? kv : { index, command: undefined }',
            'return kv',
          ),
        ],
        caughtBy: [unit(FEED_TESTS, MESSAGES_TEST)],
      },
    ],
  },
]
