import { type Bug, edit, unit } from './mutant.ts'

const everywhere = (kind: string) =>
  unit('cluster/withdrawal/withdrawal', `withdrawal - of ${kind} holds on every interface`)
const leader = (title: string) => unit('unit/cluster/log/forwarded-keys', `forwarded keys - ${title}`)

const AUTHORIZATION = 'src/api/access/authorization.ts'
const PROPOSER = 'src/cluster/log/proposer.ts'

export const WITHDRAWALS: readonly Bug[] = [
  {
    id: 'R93',
    title: 'a withdrawn right still reads or writes',
    mutants: [
      {
        what: 'a read is only authorized before the node catches up',
        edits: [edit(AUTHORIZATION, 'read.finally(() => reauthorize(identity, authorization))', 'read')],
        caughtBy: [everywhere("a wallet's grant")],
      },
      {
        what: 'the leader only checks the credential of a forwarded request',
        edits: [edit('src/cluster/codec/principal-codec.ts', 'wire.needs.map(needFromWire)', '[]')],
        caughtBy: [everywhere("a wallet's grant, down to rows")],
      },
      {
        what: 'a withdrawal shares its batch with later entries',
        edits: [
          edit(
            'src/cluster/state-machine/state-machine.ts',
            " || (command?.kind === 'sql-entry' && command.head.isSystem))",
            ')',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/withdrawal/lagging-nodes',
            'withdrawal - takes effect before the next entry of its batch is visible',
          ),
        ],
      },
      {
        what: 'a write is only checked before it is queued',
        edits: [edit(PROPOSER, 'log.propose(data, turn, check)', 'log.propose(data, turn, () => {})')],
        caughtBy: [leader('a key that is revoked while its write is queued appends nothing')],
      },
      {
        what: 'a write behind a withdrawal returns its result',
        edits: [
          edit(
            PROPOSER,
            '!hasProposed || this.#kind.changesRights',
            '!hasProposed || !this.#kind.changesRights',
          ),
        ],
        caughtBy: [leader('the result of a write behind a revocation is withheld, and its outcome unknown')],
      },
      {
        what: "a snapshot's data is read by the rights from before it",
        edits: [
          edit('src/node/open-raft.ts', '(restored) => listeners.identity?.reload(restored)', '() => {}'),
        ],
        caughtBy: [
          unit(
            'cluster/withdrawal/lagging-nodes',
            'withdrawal - in a snapshot holds before the rights are reloaded',
          ),
        ],
      },
      {
        what: 'a key that was revoked and deleted stays cached after a snapshot',
        edits: [edit('src/auth/identity.ts', 'this.ring.forgetMissing(cached, results)', '')],
        caughtBy: [
          unit('unit/auth/ended-keys', 'ended keys - a key that a snapshot no longer contains has ended'),
        ],
      },
    ],
  },
  {
    id: 'R94',
    title: 'a publisher is told something wrong about a durable topic',
    mutants: [
      {
        what: 'keep succeeds while a cut-off node still has its lease',
        edits: [
          edit(
            'src/pubsub/durable/topics-lease.ts',
            'await this.#notCaughtUp(EXPIRED_MS)',
            'await this.#notCaughtUp(LEASE_MS / 10)',
          ),
        ],
        caughtBy: [
          unit(
            'unit/pubsub/durable/topics-lease',
            'topics lease - has expired on an unreachable member when keep returns',
          ),
        ],
      },
      {
        what: 'a retry of the first keep does not wait for every member',
        edits: [
          edit(
            'src/pubsub/durable/topics-lease.ts',
            'if (streams.has({ namespace, name: KNOWN })) return',
            'if (streams.hasAny(namespace, MARKER)) return',
          ),
        ],
        caughtBy: [
          unit(
            'unit/pubsub/durable/topics-lease',
            'topics lease - a member that fails during an announcement must confirm the retry',
          ),
        ],
      },
      {
        what: 'a lagging node says that the topic is not durable',
        edits: [
          edit(
            'src/pubsub/pubsub-service.ts',
            'options.mustBeKept === true && !this.#durable.has(publish)',
            'false',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/stored-messages',
            'mustBeKept - a partitioned node does not acknowledge a message that it cannot store',
          ),
        ],
      },
    ],
  },
]
