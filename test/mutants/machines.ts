import { type Bug, edit, unit } from './mutant.ts'

const KV_STATE = 'src/kv/machine/replicated-state.ts'
const KV_TESTS = 'unit/kv/machine/kv-machine'
const KV_CHECKPOINTS = 'unit/kv/checkpoint'
const DRIVER_TESTS = 'unit/raft/driver-snapshots'
const SQL_DETERMINISM = 'unit/sql/determinism'
const APPLIER = 'src/sql/engine/applier.ts'
const SHARING_RULES = 'unit/sql/sharing'

const KV_BATCH = 'await this.sizes.write(db, [...entries.operations, ...operations, putApplied(applied)])'

/** State machines: B41, B42, B47. */
export const MACHINES: readonly Bug[] = [
  {
    id: 'B41',
    title: 'state and applied index are not saved together: applied twice, or lost, after a crash',
    mutants: [
      {
        what: "the key-value store writes a batch's changes first, and its index separately",
        edits: [
          edit(
            KV_STATE,
            KV_BATCH,
            `await db.batch([...entries.operations, ...operations], { sync: false })
      await db.batch([putApplied(applied)], { sync: false })`,
          ),
        ],
        caughtBy: [unit(KV_TESTS, 'apply - a crash at any step leaves all of it or nothing')],
      },
      {
        what: "the key-value store writes the index first, and the batch's changes separately",
        edits: [
          edit(
            KV_STATE,
            KV_BATCH,
            `await db.batch([putApplied(applied)], { sync: false })
      await db.batch([...entries.operations, ...operations], { sync: false })`,
          ),
        ],
        caughtBy: [unit(KV_TESTS, 'apply - a crash at any step leaves all of it or nothing')],
      },
      {
        what: 'the key-value store applies entries again',
        edits: [
          edit(
            KV_STATE,
            'const replayed = items.filter(({ index }) => index <= this.#applied)',
            'const replayed = items.filter(({ index }) => index <= 0)',
          ),
        ],
        caughtBy: [unit(KV_TESTS, 'apply - what was applied is skipped, within one batch too')],
      },
      {
        what: 'after a system restart the key-value store trusts its data',
        edits: [
          edit(
            'src/kv/machine/recovery.ts',
            'if (!sameBoot && !isCheckpoint) return found.index > 0 ? new SystemRestarted().message : EMPTY',
            'if (!sameBoot && !isCheckpoint && found.index === 0) return EMPTY',
          ),
        ],
        caughtBy: [
          unit(KV_TESTS, 'restart - after a system crash a hole in the journal is not taken for the state'),
        ],
      },
      {
        what: 'writes go on while the key-value store is copied for its checkpoint',
        edits: [
          edit(
            'src/kv/leveldb/level-files.ts',
            `if (this.#copied !== undefined) await this.#copied
    await this.#trusted.batch(`,
            'await this.#trusted.batch(',
          ),
        ],
        caughtBy: [
          unit(
            KV_CHECKPOINTS,
            'has exactly what was applied when it was asked for, whatever is written at once meanwhile',
          ),
        ],
      },
      {
        what: 'LevelDB writes into files that it shares with the checkpoint, after a list of tables was torn',
        edits: [edit('src/kv/leveldb/level-files.ts', '!(await this.#isOfThisBoot())', 'names.length === 0')],
        caughtBy: [unit(KV_CHECKPOINTS, 'tears unsynced files: MANIFEST')],
      },
      {
        what: 'a checkpoint counts before its files are synced',
        edits: [
          edit(
            'src/kv/leveldb/level-checkpoints.ts',
            'for (const name of unsynced) await sync(join(staging, name))',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'unit/kv/checkpoint-disk',
            'files are synced before the checkpoint counts, and the one before the last is deleted after that',
          ),
        ],
      },
      {
        what: 'the key-value store starts although outcomes of requests are missing',
        edits: [
          edit(
            'src/kv/machine/recovery.ts',
            'outcomes.sum !== applied.outcomesSum',
            'outcomes.sum === undefined',
          ),
        ],
        caughtBy: [unit('unit/kv/damage', 'an outcome is gone - the machine starts empty')],
      },
    ],
    reason:
      'SQL has no stored index of its own: every start opens the checkpoint that the snapshot names, and replays the log ' +
      'after it (src/cluster/state-machine/state-machine.ts). R33 has the mutants of checkpoints.',
  },
  {
    id: 'B42',
    title: 'reads are served before the state is restored',
    mutants: [
      {
        what: 'a node takes part, and answers, while its snapshot is still being restored',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            `      stateMachine.restore(stored.snapshot, (restoreError) => {
        done(restoreError, stored)
      })`,
            `      done(undefined, stored)
      stateMachine.restore(stored.snapshot, () => {})`,
          ),
        ],
        caughtBy: [unit(DRIVER_TESTS, 'start - nothing is served before the snapshot is restored')],
      },
      {
        what: 'reads of the key-value store see a half restored state',
        edits: [
          edit(
            'src/kv/machine/running-database.ts',
            'return await read(db, held?.snapshot)',
            'return await read(db, undefined)',
          ),
        ],
        caughtBy: [unit(KV_TESTS, 'restore - reads see the state before it until it is done')],
      },
      {
        what: 'entries after a received snapshot are applied before it is restored',
        edits: [
          edit(
            'src/raft/applier.ts',
            '    if (this.#install !== undefined) {\n',
            '    if (this.#install !== undefined && this.#queue.length === 0) {\n',
          ),
        ],
        caughtBy: [
          unit(DRIVER_TESTS, 'snapshot - a received one is restored before anything after it is applied'),
        ],
      },
      {
        what: 'SQL answers while its databases are being replaced',
        edits: [
          edit(
            'src/sql/threads/sql-machine.ts',
            `    while (this.#restoring !== undefined) await settled(this.#restoring)
    if (this.#failure !== undefined) throw this.#failure
    if (this.#readers`,
            `    if (this.#failure !== undefined) throw this.#failure
    if (this.#readers`,
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/sql-machine',
            'a restore replaces everything; calls made meanwhile see the restored state',
          ),
        ],
      },
    ],
  },
  {
    id: 'B47',
    title: 'applying entries depends on the local clock, randomness or history',
    mutants: [
      {
        what: 'SQL uses the clock of its machine',
        edits: [
          edit('src/sql/sqlite/memory-vfs.ts', 'BigInt(Math.trunc(this.timeMs))', 'BigInt(Date.now())'),
        ],
        caughtBy: [unit(SQL_DETERMINISM, 'a write sees the time of its command, wherever it asks')],
      },
      {
        what: 'SQL uses its own random numbers',
        edits: [
          edit(
            'src/sql/statements/statement-runner.ts',
            'this.#connection.seed(seed(statement, segment))',
            'this.#connection.seed(seed(statement, segment).map(() => Math.random() * 2 ** 32))',
          ),
        ],
        caughtBy: [
          unit(
            SQL_DETERMINISM,
            'come from the seed: the same from the same, in defaults, triggers, sorting and rowids',
          ),
        ],
      },
      {
        what: "a statement's random numbers depend on whether it is the first of its transaction",
        edits: [
          edit(
            'src/sql/session/session.ts',
            'this.vfs.onJournal = (drawn) => this.#generator.takeBack(drawn)',
            '',
          ),
        ],
        caughtBy: [unit(SHARING_RULES, 'draws what it would draw alone')],
      },
      {
        what: 'requests of an undone transaction count as carried out',
        edits: [
          edit(APPLIER, 'this.#state.history.outcomes.takeBack()', 'this.#state.history.outcomes.settle()'),
        ],
        caughtBy: [unit(SHARING_RULES, 'counts what happened, and not what was undone')],
      },
      {
        what: 'total_changes() is not rolled back with a transaction',
        edits: [edit('src/sql/engine/undo-point.ts', 'session.connection.sticky = this.#sticky', 'return')],
        caughtBy: [unit(SHARING_RULES, 'counts what happened, and not what was undone')],
      },
      {
        what: 'commands share a transaction even if a commit checks foreign keys',
        edits: [
          edit('src/sql/engine/shared-transaction.ts', 'return !connection.checksAtCommit && ', 'return '),
        ],
        caughtBy: [unit(SHARING_RULES, 'checks foreign keys when each is done')],
      },
      {
        what: 'commands share a transaction even if a commit moves pages',
        edits: [edit('src/sql/engine/shared-transaction.ts', ' && !isAutoVacuumed(file)', '')],
        caughtBy: [unit(SHARING_RULES, 'gives back pages when each is done')],
      },
      {
        what: 'the counters in a database file differ between replicas',
        edits: [
          edit(
            'src/sql/sqlite/memory-vfs.ts',
            'if (isDatabase && offset === 0 && count >= HEADER_BYTES) writeNeutralHeader(written)',
            '',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/batches',
            'sql batches - splitting a log, or losing a connection, leaves no trace in the file',
          ),
        ],
      },
      {
        what: 'the commit of an interactive transaction does not compare digests',
        edits: [edit('src/sql/batches/recording.ts', 'digest !== this.#digest.end(result)', 'false')],
        caughtBy: [
          unit('unit/sql/batches/recording', 'a commit is rolled back if a result differs'),
          unit('sim/transactions', 'simulation - interactive transactions are strictly serializable'),
        ],
      },
      {
        what: 'the digest of a step leaves out the details of its error',
        edits: [
          edit(
            'src/sql/batches/recording.ts',
            '!this.#isLegacy && result.details',
            'undefined as typeof result.details',
          ),
        ],
        caughtBy: [
          unit(
            'unit/sql/batches/recording',
            'a commit is rolled back if only the details of an error differ',
          ),
        ],
      },
      {
        what: 'a commit that reports a conflict keeps what it has committed',
        edits: [edit('src/sql/engine/database.ts', 'isStopped || isUndone', 'isStopped')],
        caughtBy: [
          unit(
            'unit/sql/batches/recording',
            'a COMMIT that failed on the draft commits nothing if it would now succeed',
          ),
        ],
      },
      {
        what: 'a batch continues after an error in a shared transaction',
        edits: [edit('src/sql/batches/step-runner.ts', 'this.init.isShared || ', '')],
        caughtBy: [
          unit('unit/sql/batches/run-batch', 'a step that rolls back a shared transaction leaves no trace'),
        ],
      },
      {
        what: 'ALTER COLUMN lets an ON CONFLICT clause drop rows',
        edits: [edit('src/sql/alter-column/alter-column.ts', '`INSERT OR ABORT INTO', '`INSERT INTO')],
        caughtBy: [unit('unit/sql/alter-column', 'alter column - an ON CONFLICT clause does not drop rows')],
      },
    ],
  },
]
