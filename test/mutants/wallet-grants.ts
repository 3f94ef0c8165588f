import { type Bug, edit, unit } from './mutant.ts'

export const WALLET_GRANTS: readonly Bug[] = [
  {
    id: 'R91',
    title: 'a wallet without a grant signs in although grants are required',
    mutants: [
      {
        what: "the gateway's own namespace needs no grant",
        edits: [
          edit(
            'src/auth/login/wallet-login.ts',
            'if (requireWalletGrant)',
            'if (requireWalletGrant && !options.shared)',
          ),
        ],
        caughtBy: [
          unit(
            'cluster/wallet-grant',
            'required grants - an unknown wallet neither claims nor opens a namespace',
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
