import { type Bug, edit, script, unit } from './mutant.ts'

const CORE = 'src/raft/core/core.ts'
const LOG = 'src/raft/core/log.ts'
const PROGRESS = 'src/raft/core/progress.ts'
const REPLICATION = 'src/raft/core/replication.ts'
const LOG_TESTS = 'unit/raft/log'
const PROGRESS_TESTS = 'unit/raft/progress'

/** Replicating and committing entries: B1, B15 to B23. */
/** Two checks prevent B20. Each of them would notice it alone. */
const NO_HISTORY_CHECK = edit(
  REPLICATION,
  '    if (index > log.commit) break\n    checkHistory(state, index, term)\n',
  '    if (index > 0 || term > 0) break\n',
)

export const REPLICATION_BUGS: readonly Bug[] = [
  {
    id: 'B1',
    title: 'entries of older terms are committed by counting replicas',
    mutants: [
      {
        what: 'entries of any term are committed once a quorum has them on disk',
        edits: [edit(REPLICATION, '|| log.term(index) !== state.term) return', ') return')],
        caughtBy: [script('commit-older-term')],
      },
    ],
  },
  {
    id: 'B15',
    title: 'an old or reordered append truncates a suffix that matches',
    mutants: [
      {
        what: 'everything from the first entry of a message on is replaced',
        edits: [
          edit(
            LOG,
            'const differs = entries.findIndex((entry) => !this.matches(entry.index, entry.term))',
            'const differs = entries.findIndex((entry) => entry.index > this.commit)',
          ),
        ],
        caughtBy: [
          script('replication-reordered'),
          unit(LOG_TESTS, 'log - existing entries stay, with everything after them (B15)'),
        ],
      },
      {
        what: 'entries after the last one of a message are removed',
        edits: [
          edit(
            LOG,
            'if (differs === -1) return',
            `const end = entries.at(-1)?.index ?? this.lastIndex
    if (differs === -1 && end >= this.commit && end < this.lastIndex) this.#truncateFrom(end + 1)
    if (differs === -1) return`,
          ),
        ],
        caughtBy: [
          script('commit-follower'),
          unit(LOG_TESTS, 'log - existing entries stay, with everything after them (B15)'),
        ],
      },
    ],
  },
  {
    id: 'B16',
    title: 'the match index goes back, or the next index falls to it',
    mutants: [
      {
        what: 'a late acknowledgement undoes later ones',
        edits: [edit(PROGRESS, 'const news = index > this.match', 'const news = index !== this.match')],
        caughtBy: [
          script('replication-match-never-back'),
          unit(PROGRESS_TESTS, 'progress - late acknowledgements undo nothing'),
        ],
      },
      {
        what: 'a refusal moves the next index down to the acknowledged one, or below',
        edits: [
          edit(
            PROGRESS,
            'this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)',
            'this.next = Math.min(rejected, hint + 1)',
          ),
        ],
        caughtBy: [unit(PROGRESS_TESTS, 'progress - next never falls to match')],
      },
      {
        what: 'an outdated refusal makes the leader start over',
        edits: [edit(PROGRESS, 'if (rejected <= this.match) return false', '')],
        caughtBy: [
          script('replication-match-never-back'),
          unit(PROGRESS_TESTS, 'progress - a refusal at or below match is outdated'),
        ],
      },
    ],
  },
  {
    id: 'B17',
    title: 'the commit index goes back',
    mutants: [
      {
        what: 'it becomes the value in the last message',
        edits: [edit(LOG, 'if (index <= this.commit) return', 'if (index === this.commit) return')],
        caughtBy: [
          script('commit-follower'),
          unit(LOG_TESTS, 'log - the commit index never goes back, nor beyond the end (B17)'),
        ],
      },
    ],
  },
  {
    id: 'B18',
    title: "a follower commits up to the leader's commit index, not the last verified entry",
    mutants: [
      {
        what: 'an append commits the whole log',
        edits: [
          edit(
            REPLICATION,
            'log.commitTo(Math.min(message.commit, lastVerified))',
            'log.commitTo(Math.min(message.commit, log.lastIndex))',
          ),
        ],
        caughtBy: [script('commit-follower')],
      },
      {
        what: 'a follower acknowledges its whole log, verified or not',
        edits: [
          edit(
            REPLICATION,
            'state.sendAfterPersist({ ...response, index: lastVerified',
            'state.sendAfterPersist({ ...response, index: log.lastIndex',
          ),
        ],
        caughtBy: [script('commit-follower')],
      },
      {
        what: 'a heartbeat names a commit index beyond what the follower is known to have',
        edits: [
          edit(
            'src/raft/core/reads.ts',
            'const commit = Math.min(match, state.log.commit)',
            'const commit = Math.max(match, state.log.commit)',
          ),
          edit(
            CORE,
            'state.log.commitTo(message.commit)',
            'state.log.commitTo(Math.min(message.commit, state.log.lastIndex))',
          ),
        ],
        caughtBy: [script('commit-follower'), script('membership-rollback')],
      },
    ],
  },
  {
    id: 'B19',
    title: 'a retry carries no entries, or the commit check stops early',
    mutants: [
      {
        what: 'after a refusal the message is sent again without its entries',
        edits: [
          edit(
            REPLICATION,
            'if (progress.rejected(message.index, hint)) sendAppend(state, message.from, progress)',
            `if (progress.rejected(message.index, hint)) {
      progress.probeSent = true
      probeInflight(state, message.from, progress)
    }`,
          ),
        ],
        caughtBy: [script('replication-lost-messages')],
      },
      {
        what: 'lost messages are never noticed',
        edits: [
          edit(
            CORE,
            "} else if (progress.state === 'replicate' && progress.stalled &&",
            "} else if (progress.state === 'snapshot' && progress.stalled &&",
          ),
        ],
        caughtBy: [script('replication-lost-messages'), script('replication-lost-answers')],
      },
      {
        what: 'the check stops at the first entry that may not be committed by itself',
        edits: [
          edit(
            REPLICATION,
            '|| log.term(index) !== state.term) return',
            '|| log.term(index) !== state.term || log.term(log.commit + 1) !== state.term) return',
          ),
        ],
        caughtBy: [script('commit-behind-own-entry')],
      },
    ],
  },
  {
    id: 'B20',
    title: 'entries below the commit index are truncated; the node must stop instead',
    mutants: [
      {
        what: 'the leader of a later term is believed without checks',
        edits: [
          edit(LOG, 'assert(index > this.commit, `truncation at', 'assert(index > 0, `truncation at'),
          NO_HISTORY_CHECK,
        ],
        caughtBy: [
          script('commit-truncation'),
          unit(LOG_TESTS, 'log - committed entries are never replaced (B20)'),
        ],
      },
      {
        what: 'entries up to the commit index are skipped without comparing them',
        edits: [
          edit(
            REPLICATION,
            'entries.filter((entry) => entry.index >= log.firstIndex)',
            'entries.filter((entry) => entry.index > log.commit)',
          ),
          NO_HISTORY_CHECK,
        ],
        caughtBy: [script('commit-truncation')],
      },
      {
        what: 'the driver logs a broken invariant and continues',
        edits: [
          edit(
            'src/raft/driver.ts',
            `    } catch (error) {
      this.#fail(toError(error))`,
            `    } catch (error) {
      this.#components.logger.error({ error: errorMessage(toError(error)) }, 'an invariant is broken')`,
          ),
        ],
        caughtBy: [
          unit(
            'unit/raft/driver-member',
            'invariants - a broken one stops the node, and nothing is sent after it',
          ),
        ],
      },
    ],
  },
  {
    id: 'B21',
    title: 'the late write of an overwritten entry counts for its replacement (ABA)',
    mutants: [
      {
        what: 'a completed write counts in full, even if part of it was replaced meanwhile',
        edits: [
          edit(
            LOG,
            'for (const write of this.#writes) write.lastIndex = Math.min(write.lastIndex, index - 1)',
            '',
          ),
        ],
        caughtBy: [
          script('replication-late-write'),
          script('replication-late-write-aba'),
          unit(
            LOG_TESTS,
            'log - the late write of a replaced entry does not count, even of the same term (B21)',
          ),
        ],
      },
      {
        what: 'the same across a snapshot',
        edits: [edit(LOG, 'for (const write of this.#writes) write.lastIndex = 0', '')],
        caughtBy: [
          script('snapshot-late-write'),
          unit(LOG_TESTS, 'log - a write from before a snapshot does not count after it'),
        ],
      },
      {
        what: 'entries that were replaced before they were written are written after their replacement',
        edits: [edit('src/raft/log-persister.ts', 'draft.entries.length = replacedFrom\n', '')],
        caughtBy: [
          unit(
            'unit/raft/group-commit',
            'write queue - entries replaced before they were written are not written',
          ),
        ],
      },
      {
        what: 'entries that were replaced before they were written are confirmed to their leader',
        edits: [
          edit(
            'src/raft/log-persister.ts',
            'draft.messages = withoutConfirmations(draft.messages, first.index)',
            '',
          ),
        ],
        caughtBy: [
          unit('unit/raft/group-commit', 'write queue - nobody is told that replaced entries are on disk'),
        ],
      },
    ],
  },
  {
    id: 'B22',
    title: 'an unbounded pipeline: everything is sent, and sent again',
    mutants: [
      {
        what: 'the messages in transit to a follower are not limited',
        edits: [
          edit(
            PROGRESS,
            'return this.#inflight.length >= this.#limits.messagesMax || this.#inflightBytes >= this.#limits.bytesMax',
            'return false',
          ),
        ],
        caughtBy: [
          script('replication-inflight'),
          script('replication-inflight-bytes'),
          unit(PROGRESS_TESTS, 'progress - the number of unanswered messages is bounded'),
        ],
      },
    ],
  },
  {
    id: 'B23',
    title: 'heartbeats wait behind bulk replication, and their absence causes elections',
    mutants: [
      {
        what: 'control messages wait until all entries for the member have left',
        edits: [
          edit(
            'src/p2p/raft/raft-link.ts',
            '  push(frame: OutboundFrame): void {',
            `  get waitingBytes(): number {
    return this.#stream?.queuedBytes ?? this.#heldBytes
  }

  push(frame: OutboundFrame): void {`,
          ),
          edit(
            'src/p2p/raft/raft-link.ts',
            '    this.#queues[kind].push(frame)',
            `    if (kind === 'control' && this.#queues.append.waitingBytes > 0) {
      setTimeout(() => this.send(kind, frame), 1)
      return
    }
    this.#queues[kind].push(frame)`,
          ),
        ],
        caughtBy: [
          unit(
            'unit/p2p/raft-transport',
            'raft transport - heartbeats do not wait for the entries before them',
          ),
        ],
      },
    ],
  },
]
