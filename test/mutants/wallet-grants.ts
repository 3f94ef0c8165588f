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
            'src/auth/users/login.ts',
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
]
