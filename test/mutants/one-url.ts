import { type Bug, edit, unit } from './mutant.ts'

const SERVER = 'src/server/client-protocol/client-server.ts'

export const ONE_URL_BUGS: readonly Bug[] = [
  {
    id: 'R79',
    title: 'a gateway gives strangers what only its own machine should have',
    mutants: [
      {
        what: 'a client behind a local proxy counts as local',
        edits: [edit(SERVER, 'stream, address, gatewayNamespace', 'stream, address')],
        caughtBy: [unit('cluster/one-url', 'strangers inherit no trust')],
      },
      {
        what: 'static files follow symlinks out of their directory',
        edits: [edit('src/server/gateway/public-files.ts', 'isHidden(inside) || ', '')],
        caughtBy: [
          unit(
            'unit/server/gateway/public-files',
            'hidden files and those outside the directory stay private',
          ),
        ],
      },
    ],
  },
]
