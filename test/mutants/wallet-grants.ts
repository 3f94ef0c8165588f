import { type Bug, edit, unit } from './mutant.ts'

const LOCAL_SIGN_INS = 'local sign-ins - only they claim, open or enter what was opened'

export const WALLET_GRANTS: readonly Bug[] = [
  {
    id: 'R91',
    title: 'a wallet without a grant signs in although grants are required',
    mutants: [
      {
        what: "the gateway's own namespace needs no grant",
        edits: [
          edit('src/auth/login/wallet-login.ts', 'if (needsGrant) {', 'if (needsGrant && !options.shared) {'),
        ],
        caughtBy: [
          unit(
            'cluster/wallet-grant',
            'required grants - an unknown wallet neither claims nor opens a namespace',
          ),
        ],
      },
      {
        what: 'a foreign page enters a namespace that a local sign-in has opened',
        edits: [
          edit('src/auth/users/login-rights.ts', 'return this.#isOpened(namespace) &&', 'return false &&'),
        ],
        caughtBy: [unit('cluster/wallet-grant', LOCAL_SIGN_INS)],
      },
      {
        what: "a standalone gateway's callers count as local, because the gateway is",
        edits: [
          edit(
            'src/server/client-protocol/identity-methods.ts',
            '(wire.isLocal ?? wire.site === undefined)',
            'true',
          ),
        ],
        caughtBy: [unit('cluster/wallet-grant', LOCAL_SIGN_INS)],
      },
    ],
  },
  {
    id: 'R97',
    title: "a key outlives its removal from a gateway's settings",
    mutants: [
      {
        what: 'only gateways check the list, so the regular form of the key works elsewhere',
        edits: [edit('src/auth/identity.ts', 'if (isConfigured && !isListed)', 'if (false)')],
        caughtBy: [unit('cluster/gateway-credentials', 'a configured key works only where it is listed')],
      },
      {
        what: 'a key keeps the namespace for which it is no longer listed',
        edits: [
          edit('src/server/gateway/configured-keys.ts', '!namespaces.includes(principal.namespace)', 'false'),
        ],
        caughtBy: [
          unit(
            'cluster/gateway-credentials',
            'the console rejects a configured key that is now listed for another namespace',
          ),
        ],
      },
    ],
  },
  {
    id: 'R92',
    title: 'a credential outlives the replacement of the signing keys',
    mutants: [
      {
        what: 'a request in flight exchanges its old token for a new one',
        edits: [edit('src/auth/users/tokens.ts', 'if (ended !== undefined) throw ended', '')],
        caughtBy: [
          unit(
            'cluster/signing-keys',
            'signing keys - a request in flight gets no new token, and the leader rejects it',
          ),
        ],
      },
    ],
  },
]
