import { type Bug, edit, unit } from './mutant.ts'

const TESTS = 'unit/p2p/distant-members'

export const WINDOW_BUGS: readonly Bug[] = [
  {
    id: 'R88',
    title: 'large windows are available to anybody, or delay heartbeats',
    mutants: [
      {
        what: 'the window of a peer that is not a member grows',
        edits: [
          edit(
            'src/p2p/rpc.ts',
            '    if (members.has(peerId)) adaptWindow(stream, connection)',
            '    adaptWindow(stream, connection)',
          ),
        ],
        caughtBy: [unit(TESTS, 'distant members - the windows for calls grow only between members')],
      },
      {
        what: 'a snapshot shares the connection of the heartbeats',
        edits: [
          edit(
            'src/p2p/raft/raft-transport.ts',
            'link.snapshotWindowBytes < SNAPSHOT_WINDOW_BYTES',
            'link.connected',
          ),
        ],
        caughtBy: [
          unit(TESTS, 'distant members - a snapshot has a connection of its own, and a growing window'),
        ],
      },
    ],
  },
]
