/**
 * Wallets. The form of the address determines which blockchain's rules apply to signatures. Nothing here contacts a
 * blockchain.
 *
 * People and programs write an Ethereum address with or without `0x` and in any case. All of these mean the same
 * wallet, so one spelling is stored and compared: `0x` and lower case. A Solana address has only one.
 */

import { fromString } from 'uint8arrays/from-string'
import type { WalletChain } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'

export interface Wallet {
  readonly chain: WalletChain
  /** The address in canonical form, as stored and compared. */
  readonly address: string
}

const ETHEREUM = /^(?:0x)?([0-9a-f]{40})$/i
const SOLANA_KEY_BYTES = 32

/** Validates and normalizes a wallet address. Pass `chain` if the caller named a blockchain. Throws `WALLET_INVALID`. */
export function parseWallet(text: string, chain?: WalletChain): Wallet {
  const [, hex] = ETHEREUM.exec(text) ?? []
  if (hex !== undefined && chain !== 'solana') {
    return { chain: 'ethereum', address: `0x${hex.toLowerCase()}` }
  }
  const isSolana = chain !== 'ethereum' && decodeBase58(text)?.length === SOLANA_KEY_BYTES
  if (isSolana) return { chain: 'solana', address: text }
  const forms = { ethereum: '"0x" and 40 hex digits', solana: 'the base58 text of 32 bytes' }
  const expected = chain === undefined ? `${forms.ethereum}, or ${forms.solana}` : forms[chain]
  throw new DebrosError('WALLET_INVALID', `this is not the address of a wallet; expected ${expected}`)
}

/**
 * Matches base58 strings, up to a length that fits a signature. The length is capped because decoding takes quadratic
 * time.
 */
const BASE58 = /^[1-9A-HJ-NP-Za-km-z]{1,128}$/

/** Decodes Solana's keys and signatures. Undefined if the string is not base58, or is too long. */
export function decodeBase58(text: string): Uint8Array | undefined {
  return BASE58.test(text) ? fromString(text, 'base58btc') : undefined
}
