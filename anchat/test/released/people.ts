/** What `make.ts` and its test have in common. */
import { ed25519 } from '@noble/curves/ed25519.js'

export const OPERATOR = { username: 'ops', password: 'secret' }
/** With a credentials file, wallets sign in and the rules apply. */
export const USERS = JSON.stringify([{ ...OPERATOR, perms: ['all'] }])
export const NICKS = ['anna', 'bert', 'carl'] as const

export type Nick = (typeof NICKS)[number]

/** The text of a wallet file. Anybody can derive these keys, so they are only for tests. */
export function walletFileOf(nick: Nick): string {
  const seed = new Uint8Array(32).fill(NICKS.indexOf(nick) + 1)
  return JSON.stringify([...seed, ...ed25519.getPublicKey(seed)])
}
