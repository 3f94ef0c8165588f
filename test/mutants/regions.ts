import { type Bug, edit, unit } from './mutant.ts'

const CATCH_UP = 'src/raft/catch-up-log.ts'
const REPLICATION = 'src/raft/core/replication.ts'
const catchUp = (title: string) => [unit('unit/raft/catch-up-log', `catch-up log - ${title}`)]

/** The catch-up log. */
export const REGIONS: readonly Bug[] = [
  {
    id: 'R85',
    title: 'the catch-up log keeps too little or erased data, or sends the wrong entries',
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
        what: 'an erasure does not wait for files that are being removed',
        edits: [edit(CATCH_UP, 'this.#obsolete[0] ?? this.#chunks[0]', 'this.#chunks[0]')],
        caughtBy: catchUp('entries compacted during a transfer follow the snapshot, and are then deleted'),
      },
    ],
  },
]
