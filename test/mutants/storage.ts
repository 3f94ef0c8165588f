import { type Bug, edit, script, unit } from './mutant.ts'

const SEGMENT_LOG = 'src/raft/log/segments/segment-log.ts'
const SEGMENT_FILES = 'src/raft/log/segments/segment-files.ts'
const READ_LOG = 'src/raft/log/segments/read-log.ts'
const DISK_FILES = 'src/raft/log/segments/disk-files.ts'
const FRAME = 'src/raft/log/segments/frame.ts'
const OUTLINE = 'src/raft/log/segments/outline.ts'
const LEVEL_LOG = 'src/raft/log/legacy/level-log.ts'
const REPLICATION = 'src/raft/core/replication.ts'
const LOG_TESTS = 'unit/raft/log/segment-log'
const FRAME_TESTS = 'unit/raft/log/frame'
const FILE_TESTS = 'unit/raft/log/disk-files'
const LEVEL_LOG_TESTS = 'unit/raft/log/legacy/level-log'
const DRIVER_TESTS = 'unit/raft/driver'
const MEMBER_TESTS = 'unit/raft/driver-member'
const DRIVER_SNAPSHOT_TESTS = 'unit/raft/driver-snapshots'
const SNAPSHOT_TESTS = 'unit/raft/log/snapshots'
const DURABILITY_TESTS = 'faults/durability'
const WHILE_FOLLOWERS_SYNC = 'durability - nothing is acknowledged while both followers are still syncing'
const UNDER_LOAD =
  'durability - under load and across changes of leader, acknowledged means synced on a majority'

/** Data on disk, and promises about it: B24 to B26, B29 to B32. */
export const STORAGE: readonly Bug[] = [
  {
    id: 'B24',
    title: 'something is acknowledged before it is synced',
    mutants: [
      {
        what: 'a follower acknowledges entries while it is still writing them',
        edits: [
          edit(
            REPLICATION,
            'state.sendAfterPersist({ ...response, index: lastVerified',
            'state.send({ ...response, index: lastVerified',
          ),
        ],
        caughtBy: [script('replication-ack-after-sync'), unit(DURABILITY_TESTS, WHILE_FOLLOWERS_SYNC)],
      },
      {
        what: 'a leader counts its own entries while it is still writing them',
        edits: [edit(REPLICATION, 'id === state.id ? log.stable :', 'id === state.id ? log.lastIndex :')],
        caughtBy: [script('replication-ack-after-sync'), script('election-single-node')],
      },
      {
        what: 'a node applies entries that only others have on disk',
        edits: [
          edit(
            'src/raft/core/log.ts',
            `    const end = Math.min(this.commit, this.#stable)
    if (end <= this.#handedOut) return []`,
            `    const end = this.commit
    if (end <= this.#handedOut) return []`,
          ),
        ],
        caughtBy: [
          script('replication-apply-after-sync'),
          unit(
            'unit/raft/log',
            'log - entries are handed out once, when they are committed and on disk here',
          ),
        ],
      },
      {
        what: 'the driver sends messages that depend on a write when the write starts',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            '    this.#components.logStore.write(write, (error) => {',
            `    this.#init.onWritten({ ...write, snapshot: undefined, messages: write.messages.splice(0) })
    this.#components.logStore.write(write, (error) => {`,
          ),
        ],
        caughtBy: [
          unit(MEMBER_TESTS, 'disk - messages that vouch for a write leave when it is done, and in order'),
          unit(DURABILITY_TESTS, WHILE_FOLLOWERS_SYNC),
          unit(DURABILITY_TESTS, UNDER_LOAD),
        ],
      },
      {
        what: 'messages that depend on earlier writes, but add none, do not wait for them',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            `      waiting.messages.push(...ready.messagesAfterPersist)
      return []`,
            '      return ready.messagesAfterPersist',
          ),
        ],
        caughtBy: [
          unit(MEMBER_TESTS, 'disk - messages that vouch for a write leave when it is done, and in order'),
        ],
      },
      {
        what: "the log's writes return before they are on disk",
        edits: [edit(DISK_FILES, 'WRITES_THROUGH ? flags.O_DSYNC : 0', 'WRITES_THROUGH ? 0 : 0')],
        caughtBy: [unit(DURABILITY_TESTS, UNDER_LOAD)],
      },
      {
        what: "the log's writes count as done when they start",
        edits: [
          edit(
            SEGMENT_LOG,
            'file.write(position, frame, (error) => {',
            `file.write(position, frame, () => {})
    setImmediate((error?: Error) => {`,
          ),
        ],
        caughtBy: [unit(DURABILITY_TESTS, WHILE_FOLLOWERS_SYNC), unit(DURABILITY_TESTS, UNDER_LOAD)],
      },
      {
        what: 'a snapshot file gets its name before it is synced',
        edits: [edit('src/raft/log/snapshot-file.ts', 'await file.sync()', '')],
        caughtBy: [
          unit(
            'unit/raft/log/snapshot-sync',
            'snapshot file - a saved one is synced before it gets its name, and the name before it counts',
          ),
        ],
      },
      {
        what: 'a received snapshot gets its name before it is synced',
        edits: [edit('src/raft/log/snapshot-file.ts', '    await this.#file.sync()\n', '')],
        caughtBy: [unit('unit/raft/log/snapshot-sync', 'snapshot file - and so is a received one')],
      },
    ],
  },
  {
    id: 'B25',
    title: 'a failed sync is repeated or ignored, as if nothing had happened',
    mutants: [
      {
        what: 'the driver treats a failed write as completed',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            'this.#init.onStep(error, proceed)',
            'this.#init.onStep(error && undefined, proceed)',
          ),
        ],
        caughtBy: [
          unit(
            DRIVER_TESTS,
            'disk - an error while writing stops the node; nothing is acknowledged, written or answered after it',
          ),
        ],
      },
      {
        what: 'the log store accepts calls after a failed one',
        edits: [edit(SEGMENT_LOG, 'this.#failed = error !== undefined', 'this.#failed = false')],
        caughtBy: [unit(LOG_TESTS, 'a failed write is final')],
      },
      {
        what: 'a failed write is repeated',
        edits: [edit(DISK_FILES, 'if (error !== null) finish(error)', 'if (error !== null) step(at)')],
        caughtBy: [unit(FILE_TESTS, 'write - an error is passed on, and the write not tried again')],
      },
      {
        what: 'the key-value store accepts writes after a failed one',
        edits: [
          edit(
            'src/kv/machine/running-database.ts',
            `      this.#failure = this.failure(error)
      throw this.#failure`,
            '      throw this.failure(error)',
          ),
        ],
        caughtBy: [
          unit('unit/kv/machine/kv-machine', 'apply - a failed write is final, and nothing of it is visible'),
        ],
      },
    ],
  },
  {
    id: 'B26',
    title: 'damage in the middle of the log is taken for a torn tail, and committed entries are cut off',
    mutants: [
      {
        what: 'a rotted write is treated as an interrupted one',
        edits: [
          edit(
            FRAME,
            'if (begun || strange < position + BLOCK_BYTES) return damagedAt(strange)',
            'if (strange < 0) return damagedAt(strange)',
          ),
        ],
        caughtBy: [
          unit(FRAME_TESTS, 'any flipped bit is damage, unless it is in the padding'),
          unit(LOG_TESTS, 'any flipped bit - is harmless, or stops the node'),
        ],
      },
      {
        what: 'an interrupted write is treated as complete',
        edits: [
          edit(
            FRAME,
            'const isComplete = bytes !== undefined && end <= file.byteLength && areOf(view, position, end, name)',
            'const isComplete = bytes !== undefined',
          ),
          edit(
            FRAME,
            'if (view.getUint32(position) !== crc32(file.subarray(position + 4, end))) {',
            'if (end < 0) {',
          ),
        ],
        caughtBy: [
          unit(LOG_TESTS, 'whatever part of the last one exists - the log ends before it, and continues'),
          unit(FRAME_TESTS, 'an interrupted write is torn, whatever part of it exists; before it were zeros'),
        ],
      },
      {
        what: 'a missing write in the middle is treated as the end of the log',
        edits: [edit(FRAME, 'found.write > write && isOf(view, sector, found)', 'found.write < write')],
        caughtBy: [unit(FRAME_TESTS, 'a missing write before another one is damage, however large')],
      },
      {
        what: 'the checksum of a sector does not cover its position',
        edits: [edit(FRAME, 'return mixed(hash ^ sector) >>> 0', 'return mixed(hash ^ (sector & 0)) >>> 0')],
        caughtBy: [
          unit(FRAME_TESTS, 'a frame in another place, file or log is damage'),
          unit(LOG_TESTS, 'a misplaced sector - is harmless, or stops the node'),
        ],
      },
      {
        what: 'a log that has lost applied entries is treated as a shorter one',
        edits: [edit(SEGMENT_LOG, '  if (last < reached) {', '  if (last < 0) {')],
        caughtBy: [
          unit(
            LOG_TESTS,
            'a lost sector - is harmless or stops the node, except in the last write, which then was never made',
          ),
        ],
      },
      {
        what: 'checksums of entries are written and never compared',
        edits: [
          edit(
            'src/raft/log/record.ts',
            'if (view.getUint32(0) !== crc32(bytes.subarray(KIND_OFFSET))) {',
            'if (view.byteLength === 0) {',
          ),
        ],
        caughtBy: [unit(LEVEL_LOG_TESTS, 'read - any damaged record is noticed')],
      },
    ],
  },
  {
    id: 'B29',
    title: 'a compaction is not recorded, and the next restart fails',
    mutants: [
      {
        what: 'a compaction drops entries without recording the snapshot that replaces them',
        edits: [
          edit(
            OUTLINE,
            'return { ...log, snapshot, first: Math.max(log.first, through + 1) }',
            'return { ...log, first: Math.max(log.first, through + 1) }',
          ),
        ],
        caughtBy: [
          unit(LOG_TESTS, 'compact - everything may go, and the log goes on'),
          unit(LOG_TESTS, 'compact - keeps what is asked to be kept'),
        ],
      },
      {
        what: 'a file is dropped while its last entry still counts',
        edits: [edit(SEGMENT_FILES, '({ last }, i) => last >= first', '({ last }, i) => last > first')],
        caughtBy: [unit(LOG_TESTS, 'a dropped file - held nothing that still counts')],
      },
      {
        what: 'a start takes the file with the first entry for a spare one',
        edits: [
          edit(
            READ_LOG,
            'startOf(oldest.record) <= newest.record.first',
            'startOf(oldest.record) <= newest.record.first + 1',
          ),
        ],
        caughtBy: [unit(LOG_TESTS, 'a dropped file - held nothing that still counts')],
      },
      {
        what: 'the log is compacted when a snapshot starts, not when it is durable',
        edits: [
          edit(
            'src/raft/snapshot-keeper.ts',
            '    snapshots.save(snapshot, state, (error, writtenBytes) => {',
            `    this.#saved = { snapshot, isNew: true }
    this.#init.onSaved()
    snapshots.save(snapshot, state, (error, writtenBytes) => {`,
          ),
        ],
        caughtBy: [
          unit(
            DRIVER_SNAPSHOT_TESTS,
            'compaction - waits until the snapshot is durable; a failed one compacts nothing',
          ),
        ],
      },
    ],
  },
  {
    id: 'B30',
    title: 'the log ends before the snapshot after a crash',
    mutants: [
      {
        what: 'the remaining log is used although the snapshot is ahead of it',
        edits: [
          edit(
            LEVEL_LOG,
            'if (lastEntryIndex < snapshotIndex) return { hardState, snapshot, entries: [] }',
            '',
          ),
        ],
        caughtBy: [unit(LEVEL_LOG_TESTS, 'read - a log that ends before its snapshot starts again there')],
      },
    ],
    reason:
      'Since the log has files of its own, one write brings the snapshot and drops the entries before it ' +
      '(src/raft/log/segments/write-record.ts). A log of 5bd3c95 may have been left so.',
  },
  {
    id: 'B31',
    title: 'the newest snapshot is deleted because of a wrong order',
    mutants: [
      {
        what: 'names of snapshots are compared as text',
        edits: [
          edit(
            'src/raft/log/snapshot-files.ts',
            'return snapshot.index < by.index ||',
            'return String(snapshot.index) < String(by.index) ||',
          ),
        ],
        caughtBy: [unit(SNAPSHOT_TESTS, 'retain - older ones are limited by number, newer ones stay')],
      },
    ],
  },
  {
    id: 'B32',
    title: 'a fallback to an older snapshot leaves a gap before the log',
    mutants: [
      {
        what: 'a gap between snapshot and log goes unnoticed',
        edits: [
          edit(
            LEVEL_LOG,
            'if (first !== undefined && first.index > start) {',
            'if (first !== undefined && first.index < 0) {',
          ),
        ],
        caughtBy: [unit(LEVEL_LOG_TESTS, 'read - a gap between snapshot and log is noticed')],
      },
      {
        what: 'a node whose snapshot cannot be restored continues without it',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            'done(restoreError, stored)',
            'done(restoreError && undefined, stored)',
          ),
        ],
        caughtBy: [unit(DRIVER_SNAPSHOT_TESTS, 'start - a snapshot that cannot be restored ends it')],
      },
    ],
    reason:
      'There is no fallback: the log names the one snapshot it begins with, and only that is ever opened ' +
      '(src/raft/log/segments/read-log.ts, openForRestore). The mutants take away what would notice one.',
  },
]
