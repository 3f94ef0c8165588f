import { type Bug, edit, SEEDS, unit } from './mutant.ts'

const ROUTER = 'src/cluster/log/router.ts'
const FORGETTING_TESTS = 'property/forgetting'
const EFFECTS = 'src/cluster/state-machine/effects.ts'
const RPC_CLIENT = 'src/wire/rpc/caller.ts'
const ROUTER_TESTS = 'unit/cluster/log/router'
const CHANGE_SENDER = 'src/feeds/cdc/change-sender.ts'
const CHANGE_SENDER_TESTS = 'unit/feeds/cdc/change-sender'
const CHANGE_LOG = 'src/sql/changes/change-log.ts'
const CHANGE_LOG_TESTS = 'unit/sql/changes/change-log'

/** Answers to callers: B46, B48. */
export const CLIENTS: readonly Bug[] = [
  {
    id: 'B46',
    title: 'a write that may still happen is reported as failed, or repeated',
    mutants: [
      {
        what: 'a call without a request id is repeated after its answer was lost',
        edits: [
          edit(
            ROUTER,
            "if (kind !== 'once' && ASK_AGAIN.has(code)) return true",
            'if (ASK_AGAIN.has(code)) return true',
          ),
        ],
        caughtBy: [
          unit(
            ROUTER_TESTS,
            'retry - a call that must not happen twice is not repeated once it may have happened',
          ),
        ],
      },
      {
        what: 'a repeated key-value write is carried out again',
        edits: [
          edit(
            EFFECTS,
            'stamp, request: tagOf(request), timeMs: request.timeMs }',
            'stamp, request: { ...tagOf(request), id: String(index).padEnd(request.id.length) }, timeMs: request.timeMs }',
          ),
        ],
        caughtBy: [{ kind: 'seeds', first: 1, count: SEEDS, nodes: '3-5' }],
      },
      {
        what: 'a repeated SQL write is carried out again',
        edits: [
          edit(
            'src/sql/engine/applier.ts',
            "const request = command.mode === 'query' ? undefined : item.request",
            "const request = command.mode !== 'load' ? undefined : item.request",
          ),
        ],
        caughtBy: [{ kind: 'seeds', first: 1, count: SEEDS, nodes: '3-5' }],
      },
      {
        what: 'a request that may have been forgotten is treated as a new one',
        edits: [
          edit(
            'src/raft/dedup/dedup-table.ts',
            "return this.#forgottenThrough > since ? { kind: 'forgotten' } : { kind: 'new' }",
            "return since >= 0 ? { kind: 'new' } : { kind: 'forgotten' }",
          ),
        ],
        caughtBy: [
          unit(
            'unit/raft/dedup/dedup-table',
            'a request too old to be remembered is not taken for a new one',
          ),
        ],
      },
      {
        what: "outcomes expire by the leader's clock",
        edits: [
          edit(EFFECTS, 'isAgeless = featureLevel > FIRST_LEVEL', 'isAgeless = featureLevel < FIRST_LEVEL'),
        ],
        caughtBy: [
          unit(
            FORGETTING_TESTS,
            'forgetting - a clock that jumps ahead, back and ahead again causes no early forgetting',
          ),
        ],
      },
      {
        what: 'outcomes expire once a leader has seen them applied',
        edits: [
          edit(
            'src/cluster/state-machine/outcome-expiry.ts',
            'atMs <= now - OUTCOME_LIMITS.ageMaxMs',
            'atMs <= now',
          ),
        ],
        caughtBy: [
          unit(
            FORGETTING_TESTS,
            'forgetting - a request repeated in time gets its first outcome, whatever the clocks say',
          ),
        ],
      },
      {
        what: "the age of requests is read from another machine's clock",
        edits: [edit('src/cluster/state-machine/outcome-expiry.ts', ' || bootId !== head.bootId', '')],
        caughtBy: [
          unit(
            FORGETTING_TESTS,
            'forgetting - a machine that has run for longer does not make requests older',
          ),
        ],
      },
      {
        what: 'a write whose answer was lost is reported as not done',
        edits: [
          edit(
            ROUTER,
            "      'whether the write was applied',\n    { outcome: 'unknown', cause },",
            "      'whether the write was applied',\n    { cause },",
          ),
        ],
        caughtBy: [
          unit(ROUTER_TESTS, 'retry - a write that may have happened stays unknown after RAFT_NO_LEADER'),
        ],
      },
      {
        what: 'a write that another node did not answer in time is reported as not done',
        edits: [
          edit(
            ROUTER,
            "if (failure.code === 'PEER_CALL_TIMEOUT') return callTimeout(timeoutMs, 'unknown')",
            "if (failure.code === 'PEER_CALL_TIMEOUT') return callTimeout(timeoutMs, 'not-applied')",
          ),
        ],
        caughtBy: [
          unit(
            ROUTER_TESTS,
            'timeout - of the call to the leader: unknown for a write, nothing done for a read',
          ),
        ],
      },
      {
        what: 'a write that is not applied in time is reported as not done',
        edits: [
          edit(
            'src/cluster/consensus.ts',
            "'unknown', (resolve) => {\n      try {",
            "'not-applied', (resolve) => {\n      try {",
          ),
        ],
        caughtBy: [
          unit('unit/cluster/consensus', 'timeout - a write may still be applied; a read did nothing'),
        ],
      },
      {
        what: "a leader's unfinished writes are reported as not done when it loses the lead",
        edits: [edit('src/raft/requests.ts', "{ outcome: 'unknown', cause },", '{ cause },')],
        caughtBy: [
          unit(
            'unit/raft/driver-member',
            'lead lost - an unfinished write is unknown until the next leader has decided',
          ),
        ],
      },
      {
        what: "a leader's unfinished writes are reported as dropped at once when it loses the lead",
        edits: [
          edit(
            'src/raft/change-reports.ts',
            'import type { RaftCore }',
            "import { DebrosError } from '../base/index.ts'\nimport type { RaftCore }",
          ),
          edit(
            'src/raft/change-reports.ts',
            "if (seen.role === 'leader' && (role !== 'leader' || term > seen.term)) this.#lostLead(seen.term)",
            `if (seen.role === 'leader' && (role !== 'leader' || term > seen.term)) {
      this.#components.proposals.abandon(
        (proposal) => proposal.term <= seen.term,
        new DebrosError('RAFT_PROPOSAL_DROPPED', 'the lead is lost', { retryable: true }),
      )
      this.#lostLead(seen.term)
    }`,
          ),
        ],
        caughtBy: [
          unit(
            'unit/raft/driver-member',
            'lead lost - an unfinished write is unknown until the next leader has decided',
          ),
        ],
      },
      {
        what: 'the callback of a transaction runs again after a commit with an unknown outcome',
        edits: [
          edit('src/api/transaction.ts', "rejectionOf(cause, end === 'commit')", 'rejectionOf(cause, false)'),
        ],
        caughtBy: [unit('unit/api/transaction', 'a commit with an unknown outcome - is never run again')],
      },
      {
        what: 'a call whose answer was lost with the connection is reported as not done',
        edits: [
          edit(RPC_CLIENT, ", { outcome: 'unknown' })\n}\n\nfunction timedOut", ')\n}\n\nfunction timedOut'),
        ],
        caughtBy: [
          unit(
            'unit/p2p/rpc',
            'rpc - an answer lost with the connection may have happened; the next call connects again',
          ),
        ],
      },
      {
        what: 'a call that is not answered in time is reported as not done',
        edits: [
          edit(
            RPC_CLIENT,
            "('PEER_CALL_TIMEOUT', message, { outcome: 'unknown' })",
            "('PEER_CALL_TIMEOUT', message)",
          ),
        ],
        caughtBy: [
          unit('unit/p2p/rpc', 'rpc - a call that times out may have happened; its handler is notified'),
        ],
      },
    ],
    open:
      'A request that its caller has named is a new one when it comes back after its outcome was forgotten ' +
      '(docs/consistency.md).',
  },
  {
    id: 'B48',
    title: 'a watch or feed loses events, repeats them, or goes back in time',
    mutants: [
      {
        what: 'a new leader starts after its last applied entry, not at the progress of its predecessors',
        edits: [edit(CHANGE_SENDER, 'await caughtUp(signal)', 'if (signal.aborted) await caughtUp(signal)')],
        caughtBy: [
          unit(
            CHANGE_SENDER_TESTS,
            'change sender - a new leader starts once it has applied the progress of its predecessors',
          ),
        ],
      },
      {
        what: 'a change that did not arrive during a handover counts as delivered',
        edits: [edit(CHANGE_SENDER, 'if (!(await sending)) continue', 'await sending')],
        caughtBy: [
          unit(
            CHANGE_SENDER_TESTS,
            'change sender - a change that did not arrive during a handover is not recorded as delivered',
          ),
        ],
      },
      {
        what: 'progress is not recorded before a handover',
        edits: [edit(CHANGE_SENDER, 'await this.#cursor.flush(HANDOVER_GRACE_MS)', 'void HANDOVER_GRACE_MS')],
        caughtBy: [unit(CHANGE_SENDER_TESTS, 'change sender - a handover repeats nothing')],
      },
      {
        what: 'the last message is read again',
        edits: [
          edit(
            CHANGE_LOG,
            '(this.#messages[middle] as ChangeMessage).index <= index',
            '(this.#messages[middle] as ChangeMessage).index < index',
          ),
        ],
        caughtBy: [unit(CHANGE_LOG_TESTS, 'change log - returns undelivered changes in order')],
      },
      {
        what: 'messages dropped to make room are not reported as missing',
        edits: [edit(CHANGE_LOG, 'this.#lost = { from,', 'if (messages > 0) this.#lost = { from,')],
        caughtBy: [
          unit(
            CHANGE_LOG_TESTS,
            'change log - drops the oldest changes when full, and reports them as missing',
          ),
        ],
      },
      {
        what: 'a node that starts from a snapshot lacks an undelivered message',
        edits: [edit(CHANGE_LOG, 'this.#messages = [...messages]', 'this.#messages = messages.slice(1)')],
        caughtBy: [unit('unit/sql/changes/changes', 'changes - are part of a snapshot, and of the digest')],
      },
    ],
  },
]
