import { type Bug, edit, unit } from './mutant.ts'

const CATCH_UP = 'src/raft/catch-up-log.ts'
const REPLICATION = 'src/raft/core/replication.ts'
const PRIORITY = 'src/cluster/membership/leader-priority.ts'
const catchUp = (title: string) => [unit('unit/raft/catch-up-log', `catch-up log - ${title}`)]
const priority = (title: string) => [
  unit('unit/cluster/membership/leader-priority', `leader priority - ${title}`),
]

/** The catch-up log and leader priority. */
export const REGIONS: readonly Bug[] = [
  {
    id: 'R85',
    title: 'the catch-up log keeps too little or too much, or sends the wrong entries',
    mutants: [
      {
        what: 'entries are released between the end of a transfer and its confirmation',
        edits: [edit(REPLICATION, '[reaches, next - 1]', '[reaches]')],
        caughtBy: catchUp('entries compacted during a transfer follow the snapshot, and are then deleted'),
      },
      {
        what: 'entries are sent although the follower needs earlier ones by the end of the read',
        edits: [edit(REPLICATION, 'entries[0]?.index !== progress.next', 'entries.length === 0')],
        caughtBy: catchUp('reading respects the in-flight limit, and lost entries are sent again'),
      },
      {
        what: 'a follower that dies during its transfer keeps its entries',
        edits: [edit(REPLICATION, 'one.recentActive ||', "one.recentActive || one.state === 'snapshot' ||")],
        caughtBy: catchUp('after a long silence, the files go and a snapshot follows'),
      },
      {
        what: 'an erasure does not wait for files that are being removed',
        edits: [edit(CATCH_UP, 'this.#obsolete[0] ?? this.#chunks[0]', 'this.#chunks[0]')],
        caughtBy: catchUp('entries compacted during a transfer follow the snapshot, and are then deleted'),
      },
    ],
  },
  {
    id: 'R86',
    title: 'priorities make leadership flap, or move it to an unfit node',
    mutants: [
      {
        what: 'an equal priority is enough',
        edits: [edit(PRIORITY, 'priority <= this.#init.priority', 'priority < this.#init.priority')],
        caughtBy: priority('equal priorities move nothing'),
      },
      {
        what: 'a voter need not keep up with the log',
        edits: [edit(PRIORITY, 'appliedIndex >= last.commit', 'appliedIndex > 0')],
        caughtBy: priority('a node that is lagging is passed over'),
      },
    ],
  },
]
