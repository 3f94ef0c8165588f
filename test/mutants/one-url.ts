import { type Bug, edit, unit } from './mutant.ts'

const SERVER = 'src/server/client-protocol/client-server.ts'

export const ONE_URL_BUGS: readonly Bug[] = [
  {
    id: 'R79',
    title: 'another machine or cluster gets what only this one should have',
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
      {
        what: 'a deploy key crosses the network unencrypted',
        edits: [edit('src/cli/connect/plain-http.ts', 'isIPv4(hostname) ?', '/^\\d/.test(hostname) ?')],
        caughtBy: [
          unit(
            'unit/cli/connect/plain-http',
            'a deploy key - goes over plain HTTP only to this machine, or with --allow-http',
          ),
        ],
      },
      {
        what: "a restore uses an advertised API that is another cluster's",
        edits: [edit('src/cli/http/find-api.ts', '=== clusterId ?', '!== undefined ?')],
        caughtBy: [
          unit(
            'cluster/which-cluster',
            'an advertised or local API is used only if it has the id of the named cluster',
          ),
        ],
      },
      {
        what: 'the search for an API sends the password to each candidate',
        edits: [
          edit(
            'src/cli/http/find-api.ts',
            'connectionInit(certificates, {})',
            'connectionInit(certificates, io.env)',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/which-cluster',
            'an API gets the password only after it has told the id of the named cluster',
          ),
        ],
      },
      {
        what: 'a client whose API key is undefined gets full access',
        edits: [edit('src/client/network-client.ts', "['apiKey', 'accessToken', ", "['accessToken', ")],
        caughtBy: [
          unit(
            'unit/client/config',
            'an option without a value does not mean this machine, or its full access',
          ),
        ],
      },
    ],
  },
]
