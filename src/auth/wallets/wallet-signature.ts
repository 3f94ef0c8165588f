/**
 * Verifies wallets' signatures of texts: EIP-191 `personal_sign` for Ethereum, Ed25519 for Solana.
 *
 * Both kinds of signature are malleable: anybody can derive a second one for the same text and key. Only the canonical
 * form is accepted.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { DebrosError } from '../../base/index.ts'
import { decodeBase58, type Wallet } from './wallet.ts'

const ETHEREUM_BYTES = 65
/**
 * The minimum size of a contract wallet's signature (EIP-1271), which has at least three ABI words or two owners'
 * signatures.
 */
const CONTRACT_BYTES_MIN = 96
const SOLANA_BYTES = 64
/**
 * The maximum signature length. It is large because a contract wallet's signature can include the code that deploys the
 * contract.
 */
const SIGNATURE_LENGTH_MAX = 65_536

/**
 * Returns the wallet's public key in hex with `0x`: 65 bytes for Ethereum, 32 for Solana. The wallet must have signed
 * one of `texts`. Throws:
 * - `SIGNATURE_MALFORMED`, `SIGNATURE_UNRECOVERABLE`, `SIGNATURE_MISMATCH`;
 * - `WALLET_CONTRACT_UNSUPPORTED`, `WALLET_TRANSACTION_UNSUPPORTED`: some wallets send these instead of a signature.
 */
export function verifyWalletSignature(wallet: Wallet, signature: string, texts: readonly string[]): string {
  if (signature.length > SIGNATURE_LENGTH_MAX) throw malformed()
  return wallet.chain === 'ethereum'
    ? verifyEthereum(wallet, signature, texts)
    : verifySolana(wallet, signature, texts)
}

function verifyEthereum({ address }: Wallet, signature: string, texts: readonly string[]): string {
  const hex = signature.replace(/^0x/i, '')
  if (!/^(?:[0-9a-f]{2})+$/i.test(hex)) throw malformed()
  const bytes = Buffer.from(hex, 'hex')
  if (bytes.length >= CONTRACT_BYTES_MIN) {
    throw new DebrosError(
      'WALLET_CONTRACT_UNSUPPORTED',
      'this is the signature of a contract wallet, which only its blockchain can verify; log in with a wallet that has a key',
    )
  }
  if (bytes.length !== ETHEREUM_BYTES) throw malformed()
  const v = bytes[ETHEREUM_BYTES - 1] as number // checked above
  const recovery = v >= 27 ? v - 27 : v
  if (recovery !== 0 && recovery !== 1) throw unrecoverable()
  let isRecovered = false
  for (const text of texts) {
    const key = recover(bytes.subarray(0, 64), recovery, text)
    if (key === undefined) continue
    isRecovered = true
    const owner = Buffer.from(keccak_256(key.subarray(1)).subarray(-20)).toString('hex')
    if (`0x${owner}` === address) return `0x${Buffer.from(key).toString('hex')}`
  }
  throw isRecovered ? mismatch() : unrecoverable()
}

function recover(rs: Uint8Array, recovery: number, text: string): Uint8Array | undefined {
  const message = Buffer.from(text)
  const prefix = Buffer.from(`\x19Ethereum Signed Message:\n${message.length}`)
  try {
    const signature = secp256k1.Signature.fromBytes(rs, 'compact').addRecoveryBit(recovery)
    if (signature.hasHighS()) return undefined
    return signature.recoverPublicKey(keccak_256(Buffer.concat([prefix, message]))).toBytes(false)
  } catch {
    return undefined // these numbers do not belong to a point on the curve
  }
}

function verifySolana({ address }: Wallet, signature: string, texts: readonly string[]): string {
  const bytes = decodeSolanaSignature(signature)
  if (bytes === undefined) throw malformed()
  if (bytes.length > SOLANA_BYTES) {
    throw new DebrosError(
      'WALLET_TRANSACTION_UNSUPPORTED',
      'this is a transaction, not a signed message; wallets that cannot sign messages, such as some hardware wallets, cannot log in',
    )
  }
  if (bytes.length !== SOLANA_BYTES) throw malformed()
  const key = decodeBase58(address) ?? new Uint8Array()
  const isValid = texts
    .flatMap((text) => [Buffer.from(text), ...offChainForms(text, key)])
    .some((message) => isSignedBy(key, bytes, message))
  if (isValid) return `0x${Buffer.from(key).toString('hex')}`
  throw mismatch()
}

function isSignedBy(key: Uint8Array, signature: Uint8Array, message: Uint8Array): boolean {
  try {
    // Verify strictly by RFC 8032, because ZIP 215 would also accept non-canonical signatures.
    return ed25519.verify(signature, message, key, { zip215: false })
  } catch {
    return false // the address is not a point on the curve
  }
}

/** Decodes a Solana signature from base64, which the gateway's clients send, or base58, which Solana's tools print. */
function decodeSolanaSignature(text: string): Uint8Array | undefined {
  const base58 = decodeBase58(text)
  if (base58?.length === SOLANA_BYTES) return base58
  return /^[A-Za-z0-9+/_-]+={0,2}$/.test(text) ? Buffer.from(text, 'base64') : undefined
}

const OFF_CHAIN = Buffer.from('\xffsolana offchain', 'latin1')

/**
 * The byte strings that a hardware wallet may have signed. Such wallets prefix the text with an off-chain message
 * header, which exists in two versions (https://docs.anza.xyz/proposals/off-chain-message-signing).
 */
function offChainForms(text: string, key: Uint8Array): readonly Uint8Array[] {
  const message = Buffer.from(text)
  const length = Buffer.alloc(2)
  length.writeUInt16LE(message.length)
  const format = /^[\x20-\x7e]*$/.test(text) ? 0 : 1
  const first = [OFF_CHAIN, [0, format], length, message]
  const later = [OFF_CHAIN, [0], new Uint8Array(32), [format, 1], key, length, message]
  return [first, later].map((parts) => Buffer.concat(parts.map((part) => Uint8Array.from(part))))
}

function malformed(): DebrosError {
  return new DebrosError('SIGNATURE_MALFORMED', 'invalid signature format')
}

function unrecoverable(): DebrosError {
  return new DebrosError('SIGNATURE_UNRECOVERABLE', 'signature recovery failed')
}

function mismatch(): DebrosError {
  return new DebrosError('SIGNATURE_MISMATCH', 'signature does not match wallet')
}
