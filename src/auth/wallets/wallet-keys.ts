/**
 * API keys of wallets. A wallet that asks again gets the same key, because clients expect that when they log in on
 * several devices. The key need not be stored for that: it contains the wallet, and a code that only the nodes of this
 * cluster can compute. So any number of wallets can have one at no cost.
 *
 *   ak_<kind, number and wallet>_<authentication code>:<namespace>
 *
 * The number is 1. When the wallet revokes its key, the database records the next number.
 */
import { createHmac } from 'node:crypto'
import { isSameDigest } from '../../api/access/index.ts'
import { splitWalletKey } from '../../api/index.ts'

const ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
/** The length of the authentication code in characters (160 bits). */
const CODE_LENGTH = 32

export interface WalletKey {
  /** The wallet's address, as normalized by `parseWallet`. */
  readonly wallet: string
  readonly namespace: string
  readonly keyNumber: number
}

export function writeWalletKey(secret: string, key: WalletKey): string {
  const { wallet, namespace, keyNumber } = key
  const name = wallet.startsWith('0x') ? `e${keyNumber}${wallet.slice(1)}` : `s${keyNumber}x${wallet}`
  return `ak_${name}_${codeOf(secret, key)}:${namespace}`
}

/** Verifies and decodes a wallet's API key, without checking revocation. Undefined if it was not made with this secret. */
export function readWalletKey(secret: string, text: string): WalletKey | undefined {
  const parts = splitWalletKey(text)
  if (parts === undefined) return undefined
  const { kind, number: keyNumber, address, code, namespace } = parts
  const key = { wallet: kind === 'e' ? `0x${address}` : address, namespace, keyNumber }
  return isSameDigest(Buffer.from(code), Buffer.from(codeOf(secret, key))) ? key : undefined
}

function codeOf(secret: string, { wallet, namespace, keyNumber }: WalletKey): string {
  const text = JSON.stringify(['wallet key', wallet, namespace, keyNumber])
  const digest = createHmac('sha256', secret).update(text).digest()
  return Array.from(digest.subarray(0, CODE_LENGTH), (byte) => ALPHABET[byte % ALPHABET.length]).join('')
}
