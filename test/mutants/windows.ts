import { type Bug, edit, unit } from './mutant.ts'

export const WINDOW_BUGS: readonly Bug[] = [
  {
    id: 'R88',
    title: 'bulk data delays heartbeats, and causes elections',
    mutants: [
      {
        what: 'a slow link queues a large window ahead of heartbeats',
        edits: [edit('src/p2p/windows.ts', 'WINDOW_BYTES_MIN = 64 * 1024', 'WINDOW_BYTES_MIN = 1024 * 1024')],
        caughtBy: [
          unit(
            'unit/p2p/slow-members',
            'slow members - little data is queued ahead of heartbeats, and an entry is reported while it arrives',
          ),
        ],
      },
      {
        what: 'a link is given up although data arrives on it',
        edits: [
          edit('src/p2p/raft/raft-link.ts', 'connection === this.connection', 'connection === undefined'),
        ],
        caughtBy: [
          unit('unit/p2p/slow-members', 'slow members - a link whose pongs wait behind bulk data stays up'),
        ],
      },
      {
        what: 'a follower campaigns while an entry is arriving',
        edits: [edit('src/raft/core/election.ts', 'EXCUSED_TIMEOUTS = 10', 'EXCUSED_TIMEOUTS = 0')],
        caughtBy: [
          unit(
            'unit/raft/arriving-data',
            "arriving data - the leader's holds back an election, and is answered like a heartbeat",
          ),
        ],
      },
    ],
  },
]
