import { type Bug, edit, unit } from './mutant.ts'

export const FILES: readonly Bug[] = [
  {
    id: 'R74',
    title: 'a file escapes the rule of its row',
    mutants: [
      {
        what: 'a caller who knows a digest is not restricted',
        edits: [
          edit(
            'src/services/sql/files.ts',
            'reads.asCaller(',
            "reads[request.known ? 'inCatalog' : 'asCaller'](",
          ),
        ],
        caughtBy: [
          unit('cluster/files', 'files - a gateway checks the rule before anything else: standalone'),
        ],
      },
      {
        what: 'the file of a row that was hidden stays on the device',
        edits: [edit('src/client/replica/host/replica-state.ts', '.follow(changes)', '.follow([])')],
        caughtBy: [
          unit(
            'cluster/files',
            'files - a cached file is current online, available offline, and leaves with its row',
          ),
        ],
      },
    ],
  },
]
